package io.flaredb.client.internal.retry;

import static io.flaredb.client.scripted.ScriptedDeadlines.gaveUp;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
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
    private final Deadline distantDeadline = Deadline.after(Duration.ofSeconds(30));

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
    void retriesUntilSuccess() {
        var attempt = failing(new RetryableException("a"), new RetryableException("b"));

        assertThat(retry.run(distantDeadline, attempt).join()).isEqualTo("done");
    }

    @Test
    void retriesNeedAPermitOnlyDuringALongOutage() {
        AtomicInteger attempts = new AtomicInteger();
        List<Integer> attemptsByRequest = new CopyOnWriteArrayList<>();
        RetryLoop throttled =
                new RetryLoop(
                        timer,
                        ClientMetrics.NONE,
                        () ->
                                attemptsByRequest.add(attempts.get())
                                        && attemptsByRequest.size() == 3);

        throttled
                .run(
                        distantDeadline,
                        () -> {
                            attempts.incrementAndGet();
                            if (attemptsByRequest.isEmpty()) {
                                throw new RetryableException("no leader");
                            }
                            return CompletableFuture.completedFuture("done");
                        })
                .join();

        assertThat(attemptsByRequest).hasSize(3).containsOnly(attempts.get() - 1);
    }

    @Test
    void stopsAtPermanentFailure() {
        var attempt = failing(new RetryableException("a"), new RequestRejectedException("no"));

        assertThatThrownBy(retry.run(distantDeadline, attempt)::join)
                .cause()
                .isInstanceOf(RequestRejectedException.class)
                .hasMessage("no");
    }

    @Test
    void treatsThrownExceptionAsFailedAttempt() {
        Supplier<CompletableFuture<String>> attempt =
                () -> {
                    throw new RequestRejectedException("no");
                };
        assertThatThrownBy(retry.run(distantDeadline, attempt)::join)
                .cause()
                .isInstanceOf(RequestRejectedException.class);
    }

    @Test
    void skipsBackoffThatExceedsDeadline() {
        long tooLong = TimeUnit.HOURS.toNanos(1);

        assertThatThrownBy(
                        retry.run(
                                        distantDeadline,
                                        failing(new RetryableException("busy", tooLong, null)))
                                ::join)
                .cause()
                .isInstanceOf(UnavailableException.class)
                .hasMessage("busy (gave up after 30 s)");
    }

    /**
     * A GC pause can extend a backoff. A late attempt would turn a rejected write into an unknown
     * outcome.
     */
    @Test
    void startsNoAttemptWhenBackoffEndsTooLate() {
        Deadline nearDeadline = Deadline.after(Duration.ofSeconds(1));
        long tooLittle = TimeUnit.MILLISECONDS.toNanos(90);
        timer.after(0, () -> await().until(() -> nearDeadline.remainingNanos() < tooLittle));

        assertThatThrownBy(retry.run(nearDeadline, failing(new RetryableException("busy")))::join)
                .cause()
                .isInstanceOf(UnavailableException.class)
                .hasMessageMatching(gaveUp("busy", "1 s"));
    }

    @Test
    void reportsPreviousFailureWhenDeadlineInterruptsLastAttempt() {
        Deadline nearDeadline = Deadline.after(Duration.ofMillis(100));
        Supplier<CompletableFuture<String>> first = failing(new RetryableException("refused"));
        CompletableFuture<String> hanging = new CompletableFuture<>();
        timer.after(
                TimeUnit.MILLISECONDS.toNanos(150),
                () -> hanging.completeExceptionally(new RetryableException("no response")));

        CompletableFuture<String> result =
                retry.run(
                        nearDeadline,
                        () -> {
                            CompletableFuture<String> started = first.get();
                            return started.isCompletedExceptionally() ? started : hanging;
                        });

        assertThatThrownBy(result::join)
                .cause()
                .isInstanceOf(UnavailableException.class)
                .hasMessageMatching(gaveUp("refused", "100 ms"));
    }

    @Test
    void doesNotRetryAfterClose() {
        retry.close();

        assertThatThrownBy(retry.run(distantDeadline, failing(new RetryableException("a")))::join)
                .cause()
                .isInstanceOf(UnavailableException.class)
                .hasMessage("the client was closed before a response arrived");
    }

    @Test
    void doesNotRetryWhenClosedDuringBackoff() {
        AtomicInteger attempts = new AtomicInteger();
        CompletableFuture<String> result =
                retry.run(
                        distantDeadline,
                        () -> {
                            attempts.incrementAndGet();
                            return CompletableFuture.failedFuture(longBackoff());
                        });

        retry.close();
        timer.close(); // ends the backoff early

        assertThat(Futures.failureOf(result))
                .isInstanceOf(UnavailableException.class)
                .hasMessage("the client was closed before a response arrived");
        assertThat(attempts).hasValue(1);
    }

    /** Starts an attempt. The first two attempts each start a hedged attempt. */
    private static CompletableFuture<String> oneOfThree(
            List<CompletableFuture<String>> attempts,
            RetryLoop.AttemptContext context,
            RetryableException reason) {
        CompletableFuture<String> started = new CompletableFuture<>();
        attempts.add(started);
        if (attempts.size() < 3) {
            context.hedge(reason);
        }
        return started;
    }

    @Test
    void acceptsResultOfSupersededAttempt() {
        List<CompletableFuture<String>> attempts = new CopyOnWriteArrayList<>();
        CompletableFuture<String> result =
                retry.run(
                        distantDeadline,
                        context -> oneOfThree(attempts, context, new RetryableException("slow")));
        await().until(() -> attempts.size() == 3);

        attempts.get(0).completeExceptionally(RetryLoop.SUPERSEDED);
        assertThat(result).isNotDone();
        attempts.get(1).complete("late");

        assertThat(result).isCompletedWithValue("late");
    }

    @Test
    void completesOnceWhenAttemptsOverlap() {
        List<CompletableFuture<String>> attempts = new CopyOnWriteArrayList<>();
        List<String> results = new CopyOnWriteArrayList<>();
        CompletableFuture<Boolean> result =
                retry.run(
                        distantDeadline,
                        context ->
                                oneOfThree(
                                        attempts,
                                        context,
                                        RetryableException.withoutBackoff("slow")),
                        results::add);

        attempts.get(1).complete("first");
        attempts.get(0).complete("late");
        attempts.get(2).completeExceptionally(RetryableException.withoutBackoff("elsewhere"));

        assertThat(result).isCompletedWithValue(true);
        assertThat(results).containsExactly("first");
        assertThat(attempts).hasSize(3);
    }

    @Test
    void waitsForSupersededAttemptUntilDeadline() {
        Deadline nearDeadline = Deadline.after(Duration.ofSeconds(19));
        CompletableFuture<String> slow = new CompletableFuture<>();

        CompletableFuture<String> result =
                retry.run(
                        nearDeadline,
                        context -> {
                            context.hedge(longBackoff()); // no time remains for another attempt
                            return slow;
                        });
        assertThat(result).isNotDone();
        slow.complete("late");

        assertThat(result).isCompletedWithValue("late");
    }

    @Test
    void failsPermanentlyOnlyAfterAllAttemptsComplete() {
        List<CompletableFuture<String>> attempts = new CopyOnWriteArrayList<>();
        Supplier<CompletableFuture<String>> secondAttemptRejected =
                () -> {
                    attempts.clear();
                    return retry.run(
                            distantDeadline,
                            context -> {
                                CompletableFuture<String> started = new CompletableFuture<>();
                                attempts.add(started);
                                if (attempts.size() == 1) {
                                    context.hedge(RetryableException.withoutBackoff("slow"));
                                } else {
                                    started.completeExceptionally(
                                            new RequestRejectedException("full"));
                                }
                                return started;
                            });
                };

        CompletableFuture<String> succeeded = secondAttemptRejected.get();
        assertThat(succeeded).isNotDone();
        attempts.get(0).complete("late");
        assertThat(succeeded).isCompletedWithValue("late");

        CompletableFuture<String> rejected = secondAttemptRejected.get();
        assertThat(rejected).isNotDone();
        attempts.get(0).completeExceptionally(RetryLoop.SUPERSEDED);
        assertThat(Futures.failureOf(rejected)).hasMessage("full");
    }

    @Test
    void backoffGrowsAcrossTheOperationsOfOneOutage() {
        AtomicInteger attempts = new AtomicInteger();
        try (Timer ownTimer = new Timer("outage")) {
            RetryLoop outage = new RetryLoop(ownTimer);
            for (int seconds : new int[] {4, 1}) {
                attempts.set(0);
                outage.run(
                                Deadline.after(Duration.ofSeconds(seconds)),
                                () -> {
                                    attempts.incrementAndGet();
                                    return CompletableFuture.failedFuture(
                                            new RetryableException("down"));
                                })
                        .exceptionally(error -> error)
                        .join();
            }
        }

        assertThat(attempts)
                .hasValueLessThanOrEqualTo(12); // the first second of an outage has 14 or more
    }

    private static RetryableException longBackoff() {
        return new RetryableException("busy", TimeUnit.SECONDS.toNanos(20), null);
    }

    @Test
    void backsOffAfterThreeImmediateRetries() {
        RetryableException hint = RetryableException.withoutBackoff("elsewhere");
        var done = retry.run(distantDeadline, failing(hint, hint, hint));
        assertThat(done).isCompletedWithValue("done");

        assertThat(retry.run(distantDeadline, failing(hint, hint, hint, hint)).join())
                .isEqualTo("done");
    }
}
