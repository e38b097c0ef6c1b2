package io.flaredb.server.control;

import static io.flaredb.server.control.Coroutine.await;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.rpc.time.CoalescingTrigger;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.storage.RegionId;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class ControlLoopTest {
    private static final Duration FOREVER = Duration.ofDays(1);

    private final ControlLoop loop = new ControlLoop(TaskScheduler.SYSTEM, "control", _ -> {});

    @AfterEach
    void close() {
        loop.close();
    }

    private void awaitQueuedEvents() {
        loop.submit(() -> CompletableFuture.completedFuture(true)).join();
    }

    @Test
    void checksAConditionAgainOnlyAfterASignal() {
        AtomicBoolean condition = new AtomicBoolean();
        var met = loop.submit(() -> loop.until(FOREVER, condition::get));
        awaitQueuedEvents();
        condition.set(true);
        awaitQueuedEvents();
        assertThat(met).isNotDone();

        loop.signal();

        assertThat(met.join()).isTrue();
    }

    @Test
    void interruptedCloseStillEndsTheProcedures() {
        AtomicBoolean cleanedUp = new AtomicBoolean();
        loop.spawn(() -> {
            try {
                await(new CompletableFuture<Boolean>());
            } finally {
                cleanedUp.set(true);
            }
        });
        CompletableFuture<Boolean> busy = new CompletableFuture<>();
        loop.execute(() -> {
            busy.complete(true);
            while (!Thread.currentThread().isInterrupted()) {
                LockSupport.park();
            }
        });
        busy.join();

        Thread.currentThread().interrupt();
        loop.close();

        assertThat(Thread.interrupted()).isTrue();
        assertThat(cleanedUp).isTrue();
    }

    @Test
    void endsWaitsAfterTheirTimeout() {
        assertThat(loop.submit(() -> loop.until(Duration.ZERO, () -> false)).join()).isFalse();
        assertThatThrownBy(loop.within(Duration.ZERO, new CompletableFuture<Boolean>())::join)
                .hasCauseInstanceOf(TimeoutException.class);
    }

    @Test
    void repeatsAnEventThatThrows() throws InterruptedException {
        CountDownLatch runs = new CountDownLatch(2);
        loop.repeat(
                Duration.ofMillis(1),
                () -> {
                    runs.countDown();
                    throw new OutOfMemoryError("expected");
                });
        runs.await();
    }

    @Test
    void queuesACoalescedEventOnce() {
        AtomicInteger runs = new AtomicInteger();
        Runnable trigger = new CoalescingTrigger(loop, runs::incrementAndGet);
        loop.execute(() -> {
            trigger.run();
            trigger.run();
        });
        awaitQueuedEvents();
        awaitQueuedEvents();
        assertThat(runs).hasValue(1);
    }

    @Test
    void runsOtherEventsOnlyWhileAProcedureAwaits() {
        List<String> order = new ArrayList<>();

        loop.spawn(
                        () -> {
                            loop.execute(() -> order.add("event"));
                            order.add("before");
                            order.add(await(CompletableFuture.completedFuture("after")));
                        })
                .join();

        assertThat(order).containsExactly("before", "event", "after");
    }

    @Test
    void reportsTheStatesOfAProcedureAndFailsItAfterItsCleanup() {
        List<String> order = new ArrayList<>();
        loop.observe(each -> order.add(each.procedure() + " " + each.state()));
        Supplier<Boolean> body =
                () -> {
                    try {
                        await("FIRST", loop.start("Inner", new RegionId(1), () -> true));
                        return await(
                                "SECOND",
                                loop.within(Duration.ZERO, new CompletableFuture<Boolean>()));
                    } finally {
                        order.add("cleanup");
                    }
                };

        assertThatThrownBy(loop.submit(() -> loop.start("Outer", new RegionId(1), body))::join)
                .hasCauseInstanceOf(TimeoutException.class);
        assertThat(order)
                .containsExactly(
                        "Inner FINISHED", "Outer FIRST", "Outer SECOND", "cleanup", "Outer FAILED");
    }

    @Test
    void rejectsAnAwaitThatWouldBlockTheLoop() {
        var result = loop.submit(() -> await(new CompletableFuture<CompletableFuture<Boolean>>()));

        assertThatThrownBy(result::join).hasCauseInstanceOf(IllegalStateException.class);
    }

    @Test
    void closeEndsTheThreadOfAProcedureWithoutAFurtherStep() throws InterruptedException {
        CompletableFuture<Thread> thread = new CompletableFuture<>();
        List<String> steps = new ArrayList<>();
        var result =
                loop.spawn(() -> {
                    thread.complete(Thread.currentThread());
                    try {
                        await(loop.after(FOREVER));
                        steps.add("next step");
                    } catch (RuntimeException _) {
                        steps.add("failure handler");
                    } finally {
                        steps.add("cleanup");
                        await(loop.after(FOREVER));
                    }
                });
        Thread running = thread.join();

        loop.close();

        running.join();
        assertThat(steps).containsExactly("cleanup");
        assertThatThrownBy(result::join).hasCauseInstanceOf(ChangeFailedException.class);
    }

    @Test
    void closeFailsRunningAndLaterOperationsWithoutWaitingForTimers() {
        var running = loop.submit(() -> loop.until(FOREVER, () -> false));
        awaitQueuedEvents();

        loop.close();

        assertThatThrownBy(running::join).hasCauseInstanceOf(ChangeFailedException.class);
        assertThatThrownBy(this::awaitQueuedEvents).hasCauseInstanceOf(ChangeFailedException.class);
    }
}
