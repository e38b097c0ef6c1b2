package io.flaredb.client.internal.remote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.UnavailableException;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class WatchOpenLimiterTest {
    private static final Duration LONG = Duration.ofHours(2);

    private final Timer timer = new Timer("open-limiter");
    private final WatchOpenLimiter limiter = new WatchOpenLimiter(1, timer);
    private final AtomicInteger opened = new AtomicInteger();
    private final CompletableFuture<Void> stalled = new CompletableFuture<>();

    @AfterEach
    void closeTimer() {
        timer.close();
    }

    @Test
    void backlogOfARegionDelaysNeitherOtherRegionsNorEarlierDeadlines() {
        limiter.open(1, Deadline.after(LONG), () -> stalled);
        for (int i = 0; i < 10_000; i++) {
            open(1, LONG);
        }
        CompletableFuture<Integer> urgent = open(1, LONG.dividedBy(2));
        assertThat(open(2, LONG)).isCompletedWithValue(1);

        stalled.completeExceptionally(new UnavailableException("no leader"));

        assertThat(urgent).isCompletedWithValue(2);
        assertThat(opened).hasValue(10_002);
    }

    @Test
    void queuedOpenFailsAtItsDeadline() {
        limiter.open(1, Deadline.after(LONG), () -> stalled);
        assertThatThrownBy(open(1, Duration.ofMillis(1))::join)
                .hasCauseInstanceOf(UnavailableException.class);

        stalled.complete(null);

        assertThat(open(1, LONG).join()).isOne();
    }

    private CompletableFuture<Integer> open(long regionId, Duration timeout) {
        return limiter.open(
                regionId,
                Deadline.after(timeout),
                () -> CompletableFuture.completedFuture(opened.incrementAndGet()));
    }
}
