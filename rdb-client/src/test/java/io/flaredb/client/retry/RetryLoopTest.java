package io.flaredb.client.retry;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.concurrent.Timer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class RetryLoopTest {
    private final Timer timer = new Timer("test-timer");
    private final RetryLoop retry = new RetryLoop(timer);
    private final Deadline later = Deadline.after(Duration.ofSeconds(30));

    @AfterEach
    void close() {
        timer.close();
    }

    private static Supplier<CompletableFuture<String>> failing(RuntimeException... failures) {
        Queue<RuntimeException> left = new ArrayDeque<>(List.of(failures));
        return () -> {
            RuntimeException next = left.poll();
            return next == null
                    ? CompletableFuture.completedFuture("done")
                    : CompletableFuture.failedFuture(next);
        };
    }

    @Test
    void triesUntilItIsDone() {
        var attempt = failing(new RetryableException("a"), new RetryableException("b"));

        assertThat(retry.run(later, attempt).join()).isEqualTo("done");
    }

    @Test
    void stopsAtAFailureForGood() {
        var attempt = failing(new RetryableException("a"), new RequestRejectedException("no"));

        assertThatThrownBy(retry.run(later, attempt)::join)
                .cause()
                .isInstanceOf(RequestRejectedException.class)
                .hasMessage("no");
    }

    @Test
    void takesWhatAnAttemptThrowsForItsFailure() {
        Supplier<CompletableFuture<String>> attempt =
                () -> {
                    throw new RequestRejectedException("no");
                };
        assertThatThrownBy(retry.run(later, attempt)::join)
                .cause()
                .isInstanceOf(RequestRejectedException.class);
    }

    @Test
    void doesNotBeginAPauseThatOutlastsTheDeadline() {
        long tooLong = TimeUnit.HOURS.toNanos(1);

        assertThatThrownBy(
                        retry.run(later, failing(new RetryableException("busy", tooLong, null)))
                                ::join)
                .cause()
                .isInstanceOf(UnavailableException.class)
                .hasMessage("busy (gave up after 30 s)");
    }

    /** After a garbage collection, say. A write that was refused would end as unknown. */
    @Test
    void beginsNoAttemptAfterAPauseThatEndedTooLateForOne() {
        Deadline soon = Deadline.after(Duration.ofSeconds(1));
        long tooLittle = TimeUnit.MILLISECONDS.toNanos(90);
        timer.after(0, () -> await().until(() -> soon.remainingNanos() < tooLittle));

        assertThatThrownBy(retry.run(soon, failing(new RetryableException("busy")))::join)
                .cause()
                .isInstanceOf(UnavailableException.class)
                .hasMessage("busy (gave up after 1 s)");
    }

    @Test
    void tellsOfTheFailureBeforeTheOneThatTheDeadlineCutOff() {
        Deadline soon = Deadline.after(Duration.ofMillis(100));
        Supplier<CompletableFuture<String>> first = failing(new RetryableException("refused"));
        CompletableFuture<String> hanging = new CompletableFuture<>();
        timer.after(
                TimeUnit.MILLISECONDS.toNanos(150),
                () -> hanging.completeExceptionally(new RetryableException("no answer")));

        CompletableFuture<String> result =
                retry.run(
                        soon,
                        () -> {
                            CompletableFuture<String> begun = first.get();
                            return begun.isCompletedExceptionally() ? begun : hanging;
                        });

        assertThatThrownBy(result::join)
                .cause()
                .isInstanceOf(UnavailableException.class)
                .hasMessage("refused (gave up after 100 ms)");
    }

    @Test
    void triesNothingAgainOnceClosed() {
        retry.close();

        assertThatThrownBy(retry.run(later, failing(new RetryableException("a")))::join)
                .cause()
                .isInstanceOf(UnavailableException.class)
                .hasMessage("the client was closed before an answer came");
    }

    @Test
    void triesNothingAgainWhereClosingCutsThePauseShort() {
        AtomicInteger attempts = new AtomicInteger();
        CompletableFuture<String> result =
                retry.run(
                        later,
                        () -> {
                            attempts.incrementAndGet();
                            return CompletableFuture.failedFuture(longPause());
                        });

        retry.close();
        timer.close(); // which ends the pause

        assertThat(Futures.failureOf(result))
                .isInstanceOf(UnavailableException.class)
                .hasMessage("the client was closed before an answer came");
        assertThat(attempts).hasValue(1);
    }

    /** Each lets the next one begin, but for the last. */
    private static CompletableFuture<String> oneOfThree(
            List<CompletableFuture<String>> attempts,
            RetryLoop.AttemptContext turn,
            RetryableException why) {
        CompletableFuture<String> begun = new CompletableFuture<>();
        attempts.add(begun);
        if (attempts.size() < 3) {
            turn.goOn(why);
        }
        return begun;
    }

    @Test
    void takesTheAnswerOfAnAttemptThatWasOvertaken() {
        List<CompletableFuture<String>> attempts = new CopyOnWriteArrayList<>();
        CompletableFuture<String> result =
                retry.run(
                        later, turn -> oneOfThree(attempts, turn, new RetryableException("slow")));
        await().until(() -> attempts.size() == 3);

        attempts.get(0).completeExceptionally(RetryLoop.OVERTAKEN);
        assertThat(result).isNotDone();
        attempts.get(1).complete("late");

        assertThat(result).isCompletedWithValue("late");
    }

    @Test
    void endsOnceAndTriesNothingAgainWhereAttemptsOverlap() {
        List<CompletableFuture<String>> attempts = new CopyOnWriteArrayList<>();
        List<String> answers = new CopyOnWriteArrayList<>();
        CompletableFuture<Boolean> result =
                retry.run(
                        later,
                        turn ->
                                oneOfThree(
                                        attempts, turn, RetryableException.withoutBackoff("slow")),
                        answers::add);

        attempts.get(1).complete("first");
        attempts.get(0).complete("late");
        attempts.get(2).completeExceptionally(RetryableException.withoutBackoff("elsewhere"));

        assertThat(result).isCompletedWithValue(true);
        assertThat(answers).containsExactly("first");
        assertThat(attempts).hasSize(3);
    }

    @Test
    void waitsForAnAttemptThatWasOvertakenToTheEnd() {
        Deadline soon = Deadline.after(Duration.ofSeconds(1));
        CompletableFuture<String> slow = new CompletableFuture<>();

        CompletableFuture<String> result =
                retry.run(
                        soon,
                        turn -> {
                            turn.goOn(longPause()); // there is no time for another
                            return slow;
                        });
        assertThat(result).isNotDone();
        slow.complete("late");

        assertThat(result).isCompletedWithValue("late");
    }

    @Test
    void failsForGoodOnceNoAttemptCanBeAnsweredAnyMore() {
        List<CompletableFuture<String>> attempts = new CopyOnWriteArrayList<>();
        Supplier<CompletableFuture<String>> secondRefused =
                () -> {
                    attempts.clear();
                    return retry.run(
                            later,
                            turn -> {
                                CompletableFuture<String> begun = new CompletableFuture<>();
                                attempts.add(begun);
                                if (attempts.size() == 1) {
                                    turn.goOn(RetryableException.withoutBackoff("slow"));
                                } else {
                                    begun.completeExceptionally(
                                            new RequestRejectedException("full"));
                                }
                                return begun;
                            });
                };

        CompletableFuture<String> answered = secondRefused.get();
        assertThat(answered).isNotDone();
        attempts.get(0).complete("late");
        assertThat(answered).isCompletedWithValue("late");

        CompletableFuture<String> refused = secondRefused.get();
        assertThat(refused).isNotDone();
        attempts.get(0).completeExceptionally(RetryLoop.OVERTAKEN);
        assertThat(Futures.failureOf(refused)).hasMessage("full");
    }

    private static RetryableException longPause() {
        return new RetryableException("busy", TimeUnit.SECONDS.toNanos(20), null);
    }

    @Test
    void makesSomeAttemptsAtOnceAndPausesThen() {
        RetryableException hint = RetryableException.withoutBackoff("elsewhere");
        var done = retry.run(later, failing(hint, hint, hint));
        assertThat(done).isCompletedWithValue("done");

        assertThat(retry.run(later, failing(hint, hint, hint, hint)).join()).isEqualTo("done");
    }
}
