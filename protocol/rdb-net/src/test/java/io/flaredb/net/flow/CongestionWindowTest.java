package io.flaredb.net.flow;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.net.flow.CongestionWindow.Permit;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.awaitility.Awaitility;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class CongestionWindowTest {
    private static final long MIB = 1 << 20;
    private static final Duration MAX_WAIT = Duration.ofMinutes(10);

    private final AtomicLong now = new AtomicLong();
    private final Timer timer = new Timer("test-timer");
    private final CongestionWindow window =
            new CongestionWindow(Duration.ofMillis(250), 8 * MIB, now::get);
    private final Queue<CompletableFuture<@Nullable Permit>> link = new ArrayDeque<>();

    private final CompletableFuture<Boolean> finished = new CompletableFuture<>();

    @AfterEach
    void close() {
        finished.complete(true);
        timer.close();
    }

    @Test
    void firstBurstStartsWithOneRequestOfAnySize() {
        var first = acquire(100 * MIB);
        var second = acquire(MIB);
        assertThat(second).isNotDone();

        permit(first).complete(true);

        assertThat(second.join()).isNotNull();
    }

    @Test
    void followsTheRateOfTheLink() {
        transfer(Duration.ofMillis(1));
        assertThat(window.inFlightBytes()).isEqualTo(8 * MIB);

        transfer(Duration.ofMillis(100));
        assertThat(window.inFlightBytes()).isEqualTo(2 * MIB);

        transfer(Duration.ofMillis(1));
        assertThat(window.inFlightBytes()).isEqualTo(8 * MIB);
    }

    @Test
    void startsSmallAfterAnIdlePeriod() {
        transfer(Duration.ofMillis(1));
        while (!link.isEmpty()) {
            permit(link.remove()).complete(true);
        }
        advance(Duration.ofSeconds(2));

        assertThat(acquire(MIB)).isDone();
        assertThat(acquire(MIB)).isNotDone();
    }

    @Test
    void rejectsRequestWithLessTimeLeftThanRecentRequestsTook() {
        Deadline aged = Deadline.after(Duration.ofSeconds(1));
        Awaitility.await().until(() -> aged.remainingNanos() < aged.timeoutNanos() * 0.8);
        var slow = acquire(MIB);
        advance(Duration.ofMillis(900));
        permit(slow).complete(true);

        assertThat(window.acquire(1024, aged, MAX_WAIT.toNanos(), timer).join()).isNull();
        assertThat(acquire(MIB).join()).isNotNull();
    }

    @Test
    void rejectsNewRequestThatIsTooLargeForItsTimeoutUntilTheEstimateExpires() {
        var slow = acquire(100 * MIB);
        advance(Duration.ofSeconds(100));
        permit(slow).complete(true);
        Deadline deadline = Deadline.after(Duration.ofSeconds(60));

        advance(Duration.ofSeconds(2));
        assertThat(window.acquire(100 * MIB, deadline, 0, timer).join()).isNull();

        advance(Duration.ofSeconds(200));
        assertThat(window.acquire(100 * MIB, deadline, 0, timer).join()).isNotNull();
    }

    @Test
    void pausesAfterASlowRequest() {
        var slow = acquire(MIB);
        var next = acquire(MIB);
        advance(Duration.ofSeconds(3));

        permit(slow).complete(true);
        assertThat(next).isNotDone();

        advance(Duration.ofMillis(50));
        assertThat(next.join()).isNotNull();
    }

    @Test
    void rejectsWaitersAfterTheirWaitAndWhenTheTimerCloses() {
        acquire(MIB);
        var expired = acquire(MIB);
        advance(MAX_WAIT);
        assertThat(expired.join()).isNull();

        var waiting = acquire(MIB);
        timer.close();
        assertThat(waiting.join()).isNull();
        assertThat(acquire(MIB).join()).isNull();
    }

    @Test
    void earlyReleaseFreesTheCapacityOnce() {
        Permit stalled = permit(acquire(MIB));
        var hedge = acquire(MIB);

        stalled.release();
        assertThat(hedge.join()).isNotNull();
        stalled.complete(false);

        assertThat(window.inFlightBytes()).isEqualTo(MIB);
    }

    @Test
    void handlesManyImmediateCompletionsWithoutStackOverflow() {
        Permit first = permit(acquire(MIB));
        CompletableFuture<?>[] others = new CompletableFuture<?>[20_000];
        for (int i = 0; i < others.length; i++) {
            others[i] = acquire(MIB).thenAccept(permit -> requireNonNull(permit).complete(false));
        }

        first.complete(false);

        CompletableFuture.allOf(others).join();
        assertThat(window.inFlightBytes()).isZero();
    }

    /** Keeps a request waiting while a link delivers 50 requests of 1 MiB in order. */
    private void transfer(Duration perRequest) {
        timer.after(1, finished::join); // a sweep would grant permits while the clock advances

        for (int i = 0; i < 50; i++) {
            fill();
            Permit next = permit(link.remove());
            advance(perRequest);
            next.complete(true);
        }
    }

    private void fill() {
        while (window.queueLength() == 0) {
            link.add(acquire(MIB));
        }
    }

    private void advance(Duration time) {
        now.addAndGet(time.toNanos());
    }

    private CompletableFuture<@Nullable Permit> acquire(long bytes) {
        return window.acquire(
                bytes, Deadline.after(Duration.ofHours(1)), MAX_WAIT.toNanos(), timer);
    }

    private static Permit permit(CompletableFuture<@Nullable Permit> request) {
        return requireNonNull(request.join());
    }
}
