package io.flaredb.server.proxy;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.proto.kv.RawPutResponse;
import io.flaredb.proto.meta.Region;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.RequestFailure.Code;
import io.flaredb.server.request.Responder;
import io.grpc.InsecureChannelCredentials;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/**
 * Tests the limits of a proxy whose placement driver is unreachable, so that requests stay in
 * flight.
 */
class KvProxyTest {
    /** Much shorter than the timeout of the requests. */
    private static final Duration WAIT = Duration.ofSeconds(30);

    private final ClusterClient cluster =
            ClusterClient.connect(
                    List.of(HostAndPort.parse("127.0.0.1:1")),
                    InsecureChannelCredentials.create(),
                    new NoRegions());
    private final KvProxy proxy = new KvProxy(cluster, () -> 0, 1 << 20, 10 << 10);

    @AfterEach
    void close() {
        proxy.close();
        cluster.close();
    }

    @Test
    void rejectsRequestsAboveTheBudgetUntilCancellationReleasesIt() {
        Put first = put();
        assertThat(put().failure)
                .succeedsWithin(WAIT)
                .returns(Code.RESOURCE_EXHAUSTED, RequestFailure::code);
        assertThat(first.failure).isNotDone();

        first.cancelled = true;
        assertThat(first.failure).succeedsWithin(WAIT);
        Put third = put();
        third.cancelled = true;
        assertThat(third.failure)
                .succeedsWithin(WAIT)
                .returns(Code.UNAVAILABLE, RequestFailure::code);
    }

    @Test
    void admitsSmallRequestWhenLargeOnesExhaustTheBudget() {
        put();

        assertThat(put(1).failure).isNotDone();
    }

    @Test
    void oneUserCannotExhaustTheBudget() {
        KvProxy shared = new KvProxy(cluster, () -> 0, 1 << 20, 64 << 10);
        for (int i = 0; i < 20; i++) {
            put(shared, CallerIdentity.user("busy"), 4_096);
        }

        assertThat(put(shared, CallerIdentity.user("busy"), 4_096).failure).isDone();
        assertThat(put(shared, CallerIdentity.user("other"), 4_096).failure).isNotDone();
    }

    @Test
    void closeFailsRequestsInFlightAndRejectsNewOnes() {
        Put inFlight = put();
        proxy.close();
        cluster.close();

        for (Put each : new Put[] {inFlight, put()}) {
            assertThat(each.failure)
                    .succeedsWithin(WAIT)
                    .returns(Code.UNAVAILABLE, RequestFailure::code)
                    .returns(
                            "the request had no effect: the store is shutting down; use another node [shutting_down]",
                            RequestFailure::message);
        }
    }

    @Test
    void timeoutEndsBeforeTheDeadlineOfTheCaller() {
        assertThat(KvProxy.timeoutFor(null)).hasSeconds(5);
        assertThat(KvProxy.timeoutFor(Duration.ofSeconds(1))).hasMillis(900);
        assertThat(KvProxy.timeoutFor(Duration.ofSeconds(10))).hasMillis(9_750);
        assertThat(KvProxy.timeoutFor(Duration.ofDays(1))).hasMinutes(1);
        assertThat(KvProxy.timeoutFor(Duration.ofSeconds(-1))).isZero();
    }

    @Test
    void givesUpAtTheTimeoutThatFollowsFromTheDeadlineOfTheCaller() {
        Put put = new Put();
        put.remainingTime = Duration.ofMillis(100);

        forward(proxy, put, 1);

        assertThat(put.failure)
                .succeedsWithin(WAIT)
                .returns(Code.UNAVAILABLE, RequestFailure::code)
                .extracting(RequestFailure::message)
                .asString()
                .contains("the request had no effect", "gave up after 90 ms");
    }

    private Put put() {
        return put(4_096);
    }

    private Put put(int valueBytes) {
        return put(proxy, CallerIdentity.ANONYMOUS, valueBytes);
    }

    private static Put put(KvProxy proxy, CallerIdentity caller, int valueBytes) {
        Put put = new Put();
        put.caller = caller;
        forward(proxy, put, valueBytes);
        return put;
    }

    private static void forward(KvProxy proxy, Put put, int valueBytes) {
        proxy.forward(
                KvMethod.RAW_PUT,
                RawPutRequest.newBuilder()
                        .setKey(ByteString.copyFromUtf8("k"))
                        .setValue(ByteString.copyFrom(new byte[valueBytes]))
                        .build(),
                put,
                null,
                put);
    }

    private static final class Put implements RequestContext, Responder<RawPutResponse> {
        final CompletableFuture<RequestFailure> failure = new CompletableFuture<>();
        volatile boolean cancelled;
        volatile CallerIdentity caller = CallerIdentity.ANONYMOUS;
        volatile Duration remainingTime = Duration.ofHours(1);

        @Override
        public CallerIdentity caller() {
            return caller;
        }

        @Override
        public boolean isCancelled() {
            return cancelled;
        }

        @Override
        public Duration remainingTime() {
            return remainingTime;
        }

        @Override
        public void respond(RawPutResponse response) {
            failure.completeExceptionally(new AssertionError("the put succeeded"));
        }

        @Override
        public void fail(RequestFailure reason) {
            failure.complete(reason);
        }
    }

    private static final class NoRegions implements ClusterClient.LocalRegions {
        @Override
        public @Nullable Region findLed(Bytes key) {
            return null;
        }

        @Override
        public <Q, R> CompletableFuture<R> execute(KvMethod<Q, R> method, Q request) {
            throw new AssertionError();
        }
    }
}
