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

    private final LargeRequestLimiter requests = new LargeRequestLimiter();

    @Test
    void letsTwoOfTheLargestPassAndTheOthersInTheirOrder() {
        assertThat(requests.enter(16 * MIB)).isDone();
        assertThat(requests.enter(16 * MIB)).isDone();
        CompletableFuture<Void> third = requests.enter(16 * MIB);
        CompletableFuture<Void> fourth = requests.enter(16 * MIB);
        assertThat(third).isNotDone();
        assertThat(fourth).isNotDone();

        requests.leave(16 * MIB);
        assertThat(third).isDone();
        assertThat(fourth).isNotDone();

        requests.leave(16 * MIB);
        assertThat(fourth).isDone();
    }

    @Test
    void letsAnyPassAlone() {
        assertThat(requests.enter(100 * MIB)).isDone();
        CompletableFuture<Void> next = requests.enter(100 * MIB);
        assertThat(next).isNotDone();
        requests.leave(100 * MIB);
        assertThat(next).isDone();
    }

    @Test
    void standsThousandsThatEndAsSoonAsTheyBegin() {
        assertThat(requests.enter(32 * MIB)).isDone();
        AtomicInteger ended = new AtomicInteger();
        for (int i = 0; i < 100_000; i++) {
            requests.enter(32 * MIB)
                    .thenRun(() -> {
                        ended.incrementAndGet();
                        requests.leave(32 * MIB);
                    });
        }
        requests.leave(32 * MIB);
        assertThat(ended).hasValue(100_000);
    }

    @Test
    void passesOverWhoHasGivenUp() {
        assertThat(requests.enter(32 * MIB)).isDone();
        CompletableFuture<Void> late = requests.enter(32 * MIB);
        CompletableFuture<Void> next = requests.enter(32 * MIB);
        late.completeExceptionally(new IllegalStateException("late"));

        requests.leave(32 * MIB);
        assertThat(next).isDone();

        requests.leave(32 * MIB);
        assertThat(requests.enter(32 * MIB)).isDone();
    }

    /** Else the next attempt at the same request would wait for it. */
    @Test
    @Timeout(60)
    void whoIsNotAnsweredGivesItsRoomBackWhenItsPatienceIsOver() {
        try (Timer timer = new Timer("test-timer")) {
            CompletableFuture<String> late = new CompletableFuture<>();
            long patience = MILLISECONDS.toNanos(50);
            // Again, if a pause of the machine has used that up before the call was made.
            var slow =
                    await().until(
                                    () -> requests.send(32 * MIB, patience, timer, nanos -> late),
                                    sent -> !sent.isDone());
            var next =
                    requests.send(
                            32 * MIB,
                            SECONDS.toNanos(30),
                            timer,
                            nanos -> CompletableFuture.completedFuture("next"));
            assertThat(next.join()).isEqualTo("next");

            late.complete("late");
            assertThat(slow).isCompletedWithValue("late");
            assertThat(requests.underWayBytes()).isZero();
        }
    }

    @Test
    void whoFitsDoesNotWaitBehindWhoHasGivenUp() {
        assertThat(requests.enter(20 * MIB)).isDone();
        CompletableFuture<Void> tooLarge = requests.enter(16 * MIB);
        CompletableFuture<Void> small = requests.enter(MIB);
        tooLarge.completeExceptionally(new IllegalStateException("late"));

        requests.leave(0); // as who has given up does
        assertThat(small).isDone();
    }
}
