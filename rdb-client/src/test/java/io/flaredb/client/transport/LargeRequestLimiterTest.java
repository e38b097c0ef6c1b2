package io.flaredb.client.transport;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.concurrent.Timer;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class LargeRequestLimiterTest {
    private static final long MIB = 1 << 20;

    private final LargeRequestLimiter limiter = new LargeRequestLimiter();

    @Test
    void admitsTwoMaximumSizeRequestsAndQueuesTheRestInOrder() {
        assertThat(limiter.acquire(16 * MIB)).isDone();
        assertThat(limiter.acquire(16 * MIB)).isDone();
        CompletableFuture<Void> third = limiter.acquire(16 * MIB);
        CompletableFuture<Void> fourth = limiter.acquire(16 * MIB);
        assertThat(third).isNotDone();
        assertThat(fourth).isNotDone();

        limiter.release(16 * MIB);
        assertThat(third).isDone();
        assertThat(fourth).isNotDone();

        limiter.release(16 * MIB);
        assertThat(fourth).isDone();
    }

    @Test
    void admitsSingleRequestOfAnySize() {
        assertThat(limiter.acquire(100 * MIB)).isDone();
        CompletableFuture<Void> next = limiter.acquire(100 * MIB);
        assertThat(next).isNotDone();
        limiter.release(100 * MIB);
        assertThat(next).isDone();
    }

    @Test
    void handlesManyImmediateCompletionsWithoutStackOverflow() {
        assertThat(limiter.acquire(32 * MIB)).isDone();
        AtomicInteger ended = new AtomicInteger();
        for (int i = 0; i < 100_000; i++) {
            limiter.acquire(32 * MIB)
                    .thenRun(() -> {
                        ended.incrementAndGet();
                        limiter.release(32 * MIB);
                    });
        }
        limiter.release(32 * MIB);
        assertThat(ended).hasValue(100_000);
    }

    @Test
    void skipsAbandonedRequest() {
        assertThat(limiter.acquire(32 * MIB)).isDone();
        CompletableFuture<Void> late = limiter.acquire(32 * MIB);
        CompletableFuture<Void> next = limiter.acquire(32 * MIB);
        late.completeExceptionally(new IllegalStateException("late"));

        limiter.release(32 * MIB);
        assertThat(next).isDone();

        limiter.release(32 * MIB);
        assertThat(limiter.acquire(32 * MIB)).isDone();
    }

    /** Otherwise the hedged attempt of the same request would wait for that capacity. */
    @Test
    @Timeout(60)
    void releasesCapacityAfterAttemptTimeout() {
        try (Timer timer = new Timer("test-timer")) {
            CompletableFuture<String> late = new CompletableFuture<>();
            long attemptTimeoutNanos = MILLISECONDS.toNanos(50);
            // Repeated if a machine pause uses up the timeout before the call starts.
            var slow =
                    await().until(
                                    () ->
                                            limiter.send(
                                                    32 * MIB,
                                                    attemptTimeoutNanos,
                                                    timer,
                                                    nanos -> late),
                                    sent -> !sent.isDone());
            var next =
                    limiter.send(
                            32 * MIB,
                            SECONDS.toNanos(30),
                            timer,
                            nanos -> CompletableFuture.completedFuture("next"));
            assertThat(next.join()).isEqualTo("next");

            late.complete("late");
            assertThat(slow).isCompletedWithValue("late");
            assertThat(limiter.inFlightBytes()).isZero();
        }
    }

    @Test
    void admitsSmallRequestQueuedBehindAbandonedOne() {
        assertThat(limiter.acquire(20 * MIB)).isDone();
        CompletableFuture<Void> tooLarge = limiter.acquire(16 * MIB);
        CompletableFuture<Void> small = limiter.acquire(MIB);
        tooLarge.completeExceptionally(new IllegalStateException("late"));

        limiter.release(0); // as send() does for an abandoned request
        assertThat(small).isDone();
    }
}
