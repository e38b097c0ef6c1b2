package io.flaredb.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.proto.kv.BatchCommand;
import io.flaredb.proto.kv.BatchCommandsRequest;
import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.BatchResponse.ResponseCase;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CompareAndDeleteRequest;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.Conflict;
import io.flaredb.proto.kv.FlareKvInternalGrpc;
import io.flaredb.proto.kv.RawDeleteRequest;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.TestStores;
import io.flaredb.server.admission.ReadLimits;
import io.flaredb.server.region.WriteBarrier;
import io.grpc.Status;
import io.grpc.stub.ClientCallStreamObserver;
import io.grpc.stub.ClientResponseObserver;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests the batch stream over a real socket. */
@Timeout(120)
class ServerCommandStreamTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("key");
    private static final ByteString VALUE = ByteString.copyFromUtf8("value");
    private static final ByteString LATE_KEY = ByteString.copyFromUtf8("late");
    private static final int BULK_COMMANDS = 1_000;

    @TempDir Path dataDir;
    private final MeterRegistry metrics = new SimpleMeterRegistry();
    private final AtomicLong nanos = new AtomicLong();
    private GrpcStoreFixture store;
    private RegionContext context;

    @BeforeEach
    void start() {
        // The monotonic clock stands still, so that a pause of the JVM neither ends a backlog nor
        // expires a command.
        ServerEnvironment environment =
                ServerEnvironment.DEFAULT
                        .withClock(new TimeSource(System::currentTimeMillis, nanos::get))
                        .withMeterRegistry(metrics);
        store =
                new GrpcStoreFixture(
                        dataDir,
                        TestStores.DEFAULTS.withEnvironment(environment),
                        ReadLimits.DEFAULT,
                        ServerCommandStreamTest::rethrow);
        context = store.context();
    }

    private static void rethrow(Throwable failure) {
        throw new AssertionError(failure);
    }

    @AfterEach
    void stop() {
        store.close();
    }

    /**
     * The client side of a stream. A slow client reads nothing until the test requests a message.
     */
    private final class Stream
            implements ClientResponseObserver<BatchCommandsRequest, BatchCommandsResponse> {
        private final boolean slow;
        private final BlockingQueue<BatchResponse> responses = new LinkedBlockingQueue<>();
        private final CompletableFuture<Void> end = new CompletableFuture<>();

        @SuppressWarnings("NullAway.Init") // set by beforeStart
        private ClientCallStreamObserver<BatchCommandsRequest> out;

        @SuppressWarnings("NullAway")
        Stream(boolean slow) {
            this.slow = slow;
            FlareKvInternalGrpc.newStub(store.channel()).batchCommands(this);
        }

        @Override
        public void beforeStart(ClientCallStreamObserver<BatchCommandsRequest> requests) {
            out = requests;
            if (slow) {
                requests.disableAutoRequestWithInitial(0);
            }
        }

        void send(BatchCommand.Builder... commands) {
            BatchCommandsRequest.Builder message = BatchCommandsRequest.newBuilder();
            for (BatchCommand.Builder command : commands) {
                message.addCommands(command);
            }
            out.onNext(message.build());
        }

        /** Waits for responses and returns them by ID. Fails on a duplicate ID. */
        Map<Long, BatchResponse> take(int count) throws InterruptedException {
            Map<Long, BatchResponse> taken = new HashMap<>();
            for (int i = 0; i < count; i++) {
                BatchResponse response = responses.poll(60, TimeUnit.SECONDS);
                assertThat(response).isNotNull();
                assertThat(taken.put(response.getId(), response)).isNull();
            }
            return taken;
        }

        BatchResponse call(BatchCommand.Builder command) throws InterruptedException {
            send(command);
            return of(command.getId(), take(1));
        }

        @Override
        public void onNext(BatchCommandsResponse message) {
            responses.addAll(message.getResponsesList());
            if (slow) {
                out.request(1);
            }
        }

        @Override
        public void onError(Throwable failure) {
            end.completeExceptionally(failure);
        }

        @Override
        public void onCompleted() {
            end.complete(null);
        }
    }

    private static BatchResponse of(long id, Map<Long, BatchResponse> responses) {
        return Objects.requireNonNull(responses.get(id));
    }

    private BatchCommand.Builder put(long id, ByteString key, ByteString value) {
        return BatchCommand.newBuilder()
                .setId(id)
                .setRawPut(
                        RawPutRequest.newBuilder().setContext(context).setKey(key).setValue(value));
    }

    private BatchCommand.Builder get(long id, ByteString key) {
        return BatchCommand.newBuilder()
                .setId(id)
                .setRawGet(RawGetRequest.newBuilder().setContext(context).setKey(key));
    }

    @Test
    void executesEveryRequestType() throws Exception {
        Stream stream = new Stream(false);

        assertThat(stream.call(put(1, KEY, VALUE)).getResponseCase())
                .isEqualTo(ResponseCase.RAW_PUT);
        assertThat(stream.call(get(2, KEY)).getRawGet().getValue()).isEqualTo(VALUE);
        var delete = RawDeleteRequest.newBuilder().setContext(context).setKey(KEY);
        assertThat(
                        stream.call(BatchCommand.newBuilder().setId(3).setRawDelete(delete))
                                .getResponseCase())
                .isEqualTo(ResponseCase.RAW_DELETE);
        assertThat(stream.call(get(4, KEY)).getRawGet().hasValue()).isFalse();

        var swap = CompareAndSwapRequest.newBuilder().setContext(context).setKey(KEY);
        var swapped = stream.call(BatchCommand.newBuilder().setId(5).setCompareAndSwap(swap));
        assertThat(swapped.getCompareAndSwap().getSwapped().getVersion()).isEqualTo(1);
        var casGet = CasGetRequest.newBuilder().setContext(context).setKey(KEY);
        var found = stream.call(BatchCommand.newBuilder().setId(6).setCasGet(casGet));
        assertThat(found.getCasGet().getVersion()).isEqualTo(1);
        var casDelete =
                CompareAndDeleteRequest.newBuilder()
                        .setContext(context)
                        .setKey(KEY)
                        .setExpectedVersion(9);
        var conflicting =
                stream.call(BatchCommand.newBuilder().setId(7).setCompareAndDelete(casDelete));
        assertThat(conflicting.getCompareAndDelete().getConflict().getCurrentVersion())
                .isEqualTo(1);
    }

    @Test
    void flagsOmittedValuesWhenManyConflictsAreLarge() throws Exception {
        Stream stream = new Stream(false);
        ByteString large = ByteString.copyFrom(new byte[1024 * 1024]);
        var create =
                CompareAndSwapRequest.newBuilder().setContext(context).setKey(KEY).setValue(large);
        stream.call(BatchCommand.newBuilder().setId(0).setCompareAndSwap(create));

        BatchCommand.Builder[] commands = new BatchCommand.Builder[100];
        Arrays.setAll(commands, i -> conflictingDelete(i + 1));
        stream.send(commands);

        List<Conflict> conflicts =
                stream.take(commands.length).values().stream()
                        .map(response -> response.getCompareAndDelete().getConflict())
                        .toList();
        assertThat(conflicts).extracting(Conflict::getCurrentVersion).containsOnly(1L);
        assertThat(conflicts)
                .allMatch(conflict -> conflict.hasCurrentValue() != conflict.getValueOmitted())
                .anyMatch(Conflict::hasCurrentValue)
                .anyMatch(Conflict::getValueOmitted);
        Conflict again = stream.call(conflictingDelete(1)).getCompareAndDelete().getConflict();
        assertThat(again.getCurrentValue()).isEqualTo(large);
    }

    @Test
    void omitsConflictValuesForSlowClient() throws Exception {
        ByteString large = ByteString.copyFrom(new byte[4 << 20]);
        var create =
                CompareAndSwapRequest.newBuilder().setContext(context).setKey(KEY).setValue(large);
        new Stream(false).call(BatchCommand.newBuilder().setId(0).setCompareAndSwap(create));
        Stream slow = new Stream(true);
        Stream other = new Stream(false);
        // one log entry can return 4 conflict values
        for (int message = 0; message < 4; message++) {
            BatchCommand.Builder[] commands = new BatchCommand.Builder[4];
            int first = 1 + message * commands.length;
            Arrays.setAll(commands, i -> conflictingDelete(first + i));
            slow.send(commands);
            other.call(put(1, ByteString.copyFromUtf8("other"), VALUE)); // forces a new log entry
        }

        slow.out.request(1);

        List<Conflict> conflicts =
                slow.take(16).values().stream()
                        .map(response -> response.getCompareAndDelete().getConflict())
                        .toList();
        assertThat(conflicts).extracting(Conflict::getCurrentVersion).containsOnly(1L);
        long bytes = conflicts.stream().mapToLong(c -> c.getCurrentValue().size()).sum();
        assertThat(bytes).isBetween(4L << 20, 40L << 20);
        assertThat(conflicts).anyMatch(Conflict::getValueOmitted);
    }

    private BatchCommand.Builder conflictingDelete(long id) {
        return BatchCommand.newBuilder()
                .setId(id)
                .setCompareAndDelete(
                        CompareAndDeleteRequest.newBuilder()
                                .setContext(context)
                                .setKey(KEY)
                                .setExpectedVersion(9)
                                .setWantCurrentValue(true));
    }

    @Test
    void failedCommandDoesNotAffectOthers() throws Exception {
        Stream stream = new Stream(false);
        var misrouted = put(2, KEY, VALUE);
        misrouted.getRawPutBuilder().getContextBuilder().setRegionId(77);

        stream.send(
                put(1, ByteString.EMPTY, VALUE),
                misrouted,
                BatchCommand.newBuilder().setId(3),
                put(4, KEY, VALUE));
        Map<Long, BatchResponse> responses = stream.take(4);

        assertThat(of(1, responses).getError().getCode())
                .isEqualTo(Status.Code.INVALID_ARGUMENT.value());
        assertThat(of(1, responses).getError().getMessage()).contains("key");
        assertThat(of(2, responses).getRawPut().getRegionError().hasRegionNotFound()).isTrue();
        assertThat(of(3, responses).getError().getCode())
                .isEqualTo(Status.Code.UNIMPLEMENTED.value());
        assertThat(of(4, responses).getRawPut().hasRegionError()).isFalse();
        assertThat(stream.call(get(5, KEY)).getRawGet().getValue()).isEqualTo(VALUE);
    }

    @Test
    void respondsToEveryCommandExactlyOnce() throws Exception {
        Stream stream = new Stream(false);
        for (int message = 0; message < 20; message++) {
            BatchCommandsRequest.Builder commands = BatchCommandsRequest.newBuilder();
            for (int i = 0; i < 500; i++) {
                long id = message * 500L + i;
                ByteString key = ByteString.copyFromUtf8("k" + id);
                commands.addCommands(i % 2 == 0 ? put(id, key, VALUE) : get(id, KEY));
            }
            stream.out.onNext(commands.build());
        }

        assertThat(stream.take(10_000)).hasSize(10_000);
        assertThat(stream.responses).isEmpty();
    }

    @Test
    void rejectsMessageWithTooManyCommands() throws Exception {
        Stream stream = new Stream(false);
        BatchCommandsRequest.Builder commands = BatchCommandsRequest.newBuilder();
        for (int id = 0; id < 1_025; id++) {
            commands.addCommands(get(id, KEY));
        }

        stream.out.onNext(commands.build());

        assertThatThrownBy(() -> stream.end.get(60, TimeUnit.SECONDS))
                .isInstanceOf(ExecutionException.class)
                .hasMessageContaining("the maximum is 1024");
        assertThat(new Stream(false).call(get(1, KEY)).hasRawGet()).isTrue();
    }

    /** Parsing the whole message would use 24 times its wire size in memory. */
    @Test
    void stopsParsingMessageWithMillionsOfCommands() throws Exception {
        Stream stream = new Stream(false);
        var empty = Collections.nCopies(2_000_000, BatchCommand.getDefaultInstance());

        stream.out.onNext(BatchCommandsRequest.newBuilder().addAllCommands(empty).build());

        assertThatThrownBy(() -> stream.end.get(60, TimeUnit.SECONDS))
                .hasMessageContaining("INVALID_ARGUMENT")
                .hasMessageContaining("BatchCommandsRequest.commands; the maximum is 100000");
    }

    @Test
    void deliversAllResponsesToSlowClient() throws Exception {
        ByteString large = ByteString.copyFrom(new byte[1 << 20]);
        new Stream(false).call(put(1, KEY, large));
        Stream slow = new Stream(true);
        for (int id = 0; id < 100; id++) {
            slow.send(get(id, KEY));
        }

        slow.out.request(1);

        // Reads that exceeded the response budget were rejected with ServerIsBusy.
        assertThat(slow.take(100).values())
                .allMatch(response ->
                        response.getRawGet().getRegionError().hasServerIsBusy()
                                || response.getRawGet().getValue().equals(large));
    }

    @Test
    void completesHalfClosedStreamAfterLastResponse() throws Exception {
        Stream stream = new Stream(false);
        stream.send(put(1, KEY, VALUE), get(2, KEY));
        stream.out.onCompleted();

        stream.end.get(60, TimeUnit.SECONDS);

        assertThat(stream.take(2)).containsOnlyKeys(1L, 2L);
    }

    @Test
    void completesOpenStreamsOnShutdown() throws Exception {
        Stream stream = new Stream(false);
        stream.call(put(1, KEY, VALUE));

        store.server().stopAccepting();
        store.service().shutdownStreams();

        stream.end.get(60, TimeUnit.SECONDS);
    }

    @Test
    void cancelledStreamDoesNotAffectOthers() throws Exception {
        Stream broken = new Stream(false);
        Stream other = new Stream(false);
        broken.send(put(1, KEY, VALUE));
        broken.out.cancel("for the test", null);

        assertThat(other.call(put(2, KEY, VALUE)).hasRawPut()).isTrue();
        assertThatThrownBy(() -> broken.end.get(60, TimeUnit.SECONDS))
                .isInstanceOf(ExecutionException.class);
    }

    @Test
    void commandThatExpiresWhileItWaitsForAdmissionHasNoEffect() throws Exception {
        Stream stream = new Stream(false);
        WriteBarrier.Hold hold = pauseWrites();
        stream.out.onNext(bulk(0)); // exceeds the admission limit until the hold ends
        stream.send(put(BULK_COMMANDS, LATE_KEY, VALUE).setTimeoutMs(100));
        await().atMost(TestStores.DEADLINE)
                .until(() -> metrics.get("flaredb.admission.queued").gauge().value() == 1);

        nanos.set(TimeUnit.MILLISECONDS.toNanos(100));
        hold.end();

        BatchResponse late = of(BULK_COMMANDS, stream.take(BULK_COMMANDS + 1));
        assertThat(late.getRawPut().getRegionError().getServerIsBusy().getReason())
                .isEqualTo("admission_queue");
        assertThat(stream.call(get(1, LATE_KEY)).getRawGet().hasValue()).isFalse();
    }

    private WriteBarrier.Hold pauseWrites() {
        WriteBarrier.Hold hold =
                store.node().regions().iterator().next().proposer().barrier().newHold();
        hold.pauseWrites();
        return hold;
    }

    private BatchCommandsRequest bulk(int firstId) {
        var message = BatchCommandsRequest.newBuilder();
        IntStream.range(firstId, firstId + BULK_COMMANDS)
                .forEach(id -> message.addCommands(put(id, KEY, VALUE)));
        return message.build();
    }
}
