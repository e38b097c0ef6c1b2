package io.flaredb.client.internal.pd;

import static io.flaredb.client.scripted.ScriptedDeadlines.gaveUp;
import static io.flaredb.client.scripted.ScriptedPlacementDriver.timestamps;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.transport.ChannelPool;
import io.flaredb.client.internal.transport.TestPools;
import io.flaredb.client.scripted.SingleStoreFixture;
import io.flaredb.client.tso.AsyncTso;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.client.tso.Tso;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.grpc.Status;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

@Execution(ExecutionMode.CONCURRENT) // the tests mostly wait for timeouts
class TimestampStreamTest extends SingleStoreFixture {
    @Test
    void returnsIncreasingTimestamps() {
        long last = 0;
        for (int i = 0; i < 100; i++) {
            TimestampRange range = db.tso().next(1 + i % 3);
            assertThat(range.first()).isGreaterThan(last);
            last = range.last();
        }
        assertThat(placement.openStreams).hasValue(1);
    }

    @Test
    void batchesWaitingCallers() {
        List<TimestampRange> ranges =
                queueBehindFirstCall(tso -> IntStream.range(0, 50).mapToObj(i -> tso.next(2)));

        for (int i = 1; i < ranges.size(); i++) { // in arrival order
            assertThat(ranges.get(i).first()).isEqualTo(ranges.get(i - 1).last() + 1);
        }
        assertThat(placement.timestampCounts).containsExactly(1, 100);
    }

    @Test
    void batchesCallsStartedByDependentStages() {
        List<TimestampRange> ranges =
                queueBehindFirstCall(tso ->
                        IntStream.range(0, 50)
                                .mapToObj(i -> tso.next().thenCompose(timestamp -> tso.next(1))));

        assertThat(ranges.stream().skip(1).map(TimestampRange::first))
                .isSorted()
                .allMatch(timestamp -> timestamp > ranges.get(0).first() + 50);
        assertThat(placement.timestampCounts).containsExactly(1, 50, 50);
    }

    @Test
    void limitsTimestampsPerRequest() {
        queueBehindFirstCall(
                tso -> IntStream.of(Tso.MAX_COUNT, Tso.MAX_COUNT - 1, 1).mapToObj(tso::next));

        assertThat(placement.timestampCounts).containsExactly(1, Tso.MAX_COUNT, Tso.MAX_COUNT);
    }

    /**
     * Starts calls while the response to a first call is delayed.
     *
     * @return the first call's timestamps, followed by those of the other calls
     */
    private List<TimestampRange> queueBehindFirstCall(
            Function<AsyncTso, Stream<CompletableFuture<TimestampRange>>> others) {
        CountDownLatch release = new CountDownLatch(1);
        placement.timestamps =
                request -> {
                    awaitUninterruptibly(release);
                    return placement.allocate(request);
                };
        try (FlareDb direct = connect(LONG_TIMEOUT.withExecutor(Runnable::run))) {
            AsyncTso tso = direct.tso().async();
            CompletableFuture<TimestampRange> first = tso.next(1);
            await().until(() -> !placement.timestampCounts.isEmpty());
            var calls = Stream.concat(Stream.of(first), others.apply(tso)).toList();
            release.countDown();
            return calls.stream().map(CompletableFuture::join).toList();
        }
    }

    @Test
    void reportsCorruptionWhenTimestampsDoNotIncrease() {
        placement.timestamps = request -> timestamps(5_000, request.getCount());
        assertThat(db.tso().next(10).last()).isEqualTo(5_009);
        placement.timestamps = request -> timestamps(5_009, request.getCount());

        assertThatThrownBy(() -> db.tso().next())
                .isInstanceOf(CorruptionException.class)
                .hasMessage(
                        "placement driver at "
                                + placementServer.address()
                                + " returned timestamp 5009 after 5009; timestamps must increase");
    }

    @Test
    void comparesTimestampsUnsigned() {
        placement.timestamps = request -> timestamps(Long.MAX_VALUE, request.getCount());
        db.tso().next();
        placement.timestamps = request -> timestamps(Long.MIN_VALUE, request.getCount());

        assertThat(db.tso().next()).isEqualTo(Long.MIN_VALUE);
    }

    @Test
    void reportsCorruptionWhenResponseHasTooFewTimestamps() {
        placement.timestamps = request -> timestamps(5_000, request.getCount() - 1);

        assertThatThrownBy(() -> db.tso().next(3))
                .isInstanceOf(CorruptionException.class)
                .hasMessageContaining("received a request for 3 timestamps but returned 2");
    }

    @Test
    void retriesWhenStreamFails() {
        AtomicInteger failures = new AtomicInteger(3);
        placement.timestamps =
                request -> {
                    if (failures.getAndDecrement() > 0) {
                        throw Status.UNAVAILABLE.asRuntimeException();
                    }
                    return placement.allocate(request);
                };

        assertThat(db.tso().next()).isPositive();
        assertThat(placement.openStreams).hasValue(4);
    }

    @Test
    void timestampsIncreaseAcrossPlacementDriverRestart() {
        long before = db.tso().next();
        placementServer.stop();
        placementServer.restart();

        assertThat(db.tso().next()).isGreaterThan(before);
    }

    @Test
    void timesOutWhenPlacementDriverDoesNotRespond() {
        db.tso().next(); // opens the connection
        placement.timestamps = request -> null;

        assertThatThrownBy(() -> shortTimeoutClient().tso().next())
                .isInstanceOf(UnavailableException.class)
                .hasMessageMatching(
                        gaveUp(
                                "placement driver at "
                                        + placementServer.address()
                                        + " has not responded",
                                "3 s"));

        deadlines.reset();
        deadlines.hedge();
        placement.timestamps = placement::allocate;
        assertThat(db.tso().next()).isPositive(); // on a new stream
    }

    @Test
    void usesNewConnectionAfterCallTimesOut() {
        placement.timestamps =
                request ->
                        placementServer.connections.get() == 1 ? null : placement.allocate(request);
        try (Timer timer = new Timer("test-timer");
                ChannelPool channels = TestPools.plaintext();
                TimestampStream stream = stream(channels, timer)) {
            var first =
                    stream.next(
                            1,
                            Deadline.after(
                                    LONG_TIMEOUT.timeout(),
                                    () -> !placement.timestampCounts.isEmpty()));
            await().until(first::isDone); // timed out, or served on the next connection

            assertThat(stream.next(1, Deadline.after(LONG_TIMEOUT.timeout())))
                    .succeedsWithin(LONG_TIMEOUT.timeout());
        }
    }

    @Test
    void retriesOnNewConnectionAfterAttemptTimeout() {
        try (FlareDb client = connect(LONG_TIMEOUT)) {
            long before = client.tso().next(); // opens the connection
            deadlines.hedge();
            int deadConnection = placementServer.connections.get();
            placement.timestamps =
                    request ->
                            placementServer.connections.get() == deadConnection
                                    ? null
                                    : placement.allocate(request);
            var first = client.tso().async().next();
            await().until(() -> placement.timestampCounts.size() >= 2);
            var second = client.tso().async().next();

            assertThat(first.join()).isGreaterThan(before);
            assertThat(second.join()).isGreaterThan(first.join()); // in arrival order
        }
    }

    @Test
    void failsEachCallAtItsOwnDeadline() {
        placement.timestamps = request -> null;
        try (Timer timer = new Timer("test-timer");
                ChannelPool channels = TestPools.plaintext();
                TimestampStream stream = stream(channels, timer)) {
            var soon =
                    stream.next(
                            1,
                            Deadline.after(
                                    Duration.ofDays(1),
                                    () -> placement.timestampCounts.contains(3)));
            var late = stream.next(2, Deadline.after(Duration.ofDays(1)));

            assertThat(soon)
                    .failsWithin(LONG_TIMEOUT.timeout())
                    .withThrowableOfType(ExecutionException.class); // it has failed
            assertThat(late).isNotDone();
            assertThat(placement.timestampCounts).contains(3); // one request covered both calls
        }
    }

    private TimestampStream stream(ChannelPool channels, Timer timer) {
        HostAndPort address = HostAndPort.parseReachable(placementServer.address());
        return new TimestampStream(new PdConnection(List.of(address), channels, timer), timer);
    }

    @Test
    void doesNotReportEarlierFailureAfterRecovery() {
        AtomicInteger failures = new AtomicInteger(1);
        placement.timestamps =
                request -> {
                    if (failures.getAndDecrement() > 0) {
                        throw Status.UNAVAILABLE.asRuntimeException();
                    }
                    return placement.allocate(request);
                };
        try (Timer timer = new Timer("test-timer");
                ChannelPool channels = TestPools.plaintext();
                TimestampStream stream = stream(channels, timer)) {
            stream.next(1, Deadline.after(LONG_TIMEOUT.timeout())).join();
            placement.timestamps = request -> null;

            // Shorter than the per-attempt timeout, so the call expires before the stream is
            // replaced.
            var next = stream.next(1, Deadline.after(Duration.ofMillis(20)));

            assertThatThrownBy(next::join)
                    .cause()
                    .hasMessageMatching(
                            gaveUp(
                                    "placement driver at "
                                            + placementServer.address()
                                            + " has not responded",
                                    "20 ms"));
        }
    }

    @Test
    void timesOutWhenPlacementDriverIsUnreachable() {
        placementServer.stop();
        deadlines.timeOutAfter(SHORT_TIMEOUT.timeout());
        deadlines.hedgeWhile(() -> false);

        assertThatThrownBy(() -> db.tso().next())
                .isInstanceOf(UnavailableException.class)
                .hasMessageMatching(
                        gaveUp(
                                "placement driver at "
                                        + placementServer.address()
                                        + " cannot be reached: connection refused",
                                "3 s"));
    }

    private static void awaitUninterruptibly(CountDownLatch latch) {
        try {
            latch.await();
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }
}
