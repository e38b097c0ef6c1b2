package io.flaredb.server.control;

import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.rpc.time.CoalescingTrigger;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.storage.RegionId;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a store's control decisions one event at a time, like the event queue of Kafka's controller.
 * State that only events use needs no lock. An operation with several steps is a procedure:
 * sequential code that a {@link Coroutine} runs as a series of events.
 *
 * <p>An event must not wait for the disk or the network, because that would delay every region; see
 * {@link #offload}. The sources of events bound the queue: administrative calls are limited, a
 * procedure waits for one event, and notifications are coalesced. Thread-safe unless noted.
 */
public final class ControlLoop implements Executor, AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(ControlLoop.class);

    /** Keeps a busy store from waking the loop for each applied batch. */
    private static final Duration RECHECK_DELAY = Duration.ofMillis(1);

    private final TaskScheduler scheduler;
    private final ScheduledExecutorService thread;
    private final Executor workers;
    private final Executor procedureThreads;
    private final Set<Coroutine<?>> suspended = new HashSet<>(); // loop only
    private final Consumer<Throwable> onFatal;
    private final LogRateLimiter failureLog = new LogRateLimiter();
    private final Set<CompletableFuture<?>> submitted = ConcurrentHashMap.newKeySet();
    private final List<Waiter> waiters = new CopyOnWriteArrayList<>();
    private final Runnable recheck =
            new CoalescingTrigger(
                    event -> schedule(RECHECK_DELAY, event), () -> waiters.forEach(Waiter::check));
    private final AtomicLong handledEvents = new AtomicLong();
    private volatile Consumer<Transition> observer = each -> log.debug("{}", each);
    private volatile boolean closed;

    private record Waiter(BooleanSupplier condition, CompletableFuture<Boolean> met) {
        void check() {
            try {
                if (condition.getAsBoolean()) {
                    met.complete(true);
                }
            } catch (RuntimeException e) {
                met.completeExceptionally(e);
            }
        }
    }

    /**
     * Creates a loop. It calls {@code onFatal} if it cannot queue an event, because a procedure
     * would wait forever.
     */
    public ControlLoop(TaskScheduler scheduler, String name, Consumer<Throwable> onFatal) {
        this.onFatal = onFatal;
        this.scheduler = scheduler;
        this.thread = scheduler.newSerialExecutor(name);
        this.workers = scheduler.platformThreads(name + "-worker");
        this.procedureThreads = scheduler.platformThreads(name + "-procedure");
    }

    public TaskScheduler scheduler() {
        return scheduler;
    }

    /** Queues an event. A closed loop drops it. */
    @Override
    public void execute(Runnable event) {
        schedule(Duration.ZERO, event);
    }

    /** Queues an event after a delay, unless the result is cancelled first. */
    public Future<?> schedule(Duration delay, Runnable event) {
        try {
            return thread.schedule(() -> handle(event), delay.toNanos(), TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException e) {
            return CompletableFuture.failedFuture(e);
        } catch (OutOfMemoryError e) {
            onFatal.accept(e);
            throw e;
        }
    }

    /** Repeats an event, also after it has thrown. Missed repetitions are skipped. */
    public Future<?> repeat(Duration delay, Runnable event) {
        return thread.scheduleWithFixedDelay(
                () -> handle(event), delay.toNanos(), delay.toNanos(), TimeUnit.NANOSECONDS);
    }

    private void handle(Runnable event) {
        try {
            if (!closed) {
                handledEvents.incrementAndGet();
                event.run();
            }
        } catch (RuntimeException | Error e) {
            if (failureLog.isDue()) {
                log.warn("a control event failed", e);
            }
        }
    }

    /**
     * Starts an operation on the loop.
     *
     * @return its outcome, or a {@link ChangeFailedException} if the loop closes first. Dependent
     *     stages must not block.
     */
    @SuppressWarnings("CollectionUndefinedEquality") // futures are compared by identity
    public <T extends @Nullable Object> CompletableFuture<T> submit(
            Supplier<CompletableFuture<T>> operation) {
        CompletableFuture<T> result = new CompletableFuture<>();
        submitted.add(result);
        Futures.always(result, () -> submitted.remove(result));
        execute(() -> Futures.relay(Futures.started(operation), Runnable::run, result));
        if (closed) {
            failSubmitted();
        }
        return result;
    }

    /**
     * Runs a procedure until it first waits, and reports its transitions. Its state is not
     * persisted: after a crash, the replicated state decides what happens next. Loop only.
     *
     * @return completes on the loop
     * @throws OutOfMemoryError if its thread cannot start
     */
    public <T extends @Nullable Object> CompletableFuture<T> start(
            String name, @Nullable RegionId region, Supplier<T> body) {
        return new Coroutine<T>(this, name, region).start(procedureThreads, body);
    }

    /** Starts a procedure that reports no transitions. Loop only. */
    public <T extends @Nullable Object> CompletableFuture<T> start(Supplier<T> body) {
        return start("", null, body);
    }

    /**
     * Queues the start of a procedure, from any thread. The result is like that of {@link #submit}.
     */
    public <T extends @Nullable Object> CompletableFuture<T> spawn(Supplier<T> body) {
        return submit(() -> start(body));
    }

    public CompletableFuture<?> spawn(Runnable body) {
        return spawn(() -> {
            body.run();
            return true;
        });
    }

    /**
     * Reports one step as a procedure of its own, but needs no thread. Loop only.
     *
     * @return completes like the step, on the loop
     */
    public <T extends @Nullable Object> CompletableFuture<T> track(
            String name, RegionId region, String state, CompletableFuture<T> step) {
        var run = new Transition.Run(name);
        report(new Transition(region, run, state, null));
        return step.whenCompleteAsync(
                (_, failure) ->
                        report(
                                Transition.end(
                                        region,
                                        run,
                                        failure == null ? null : Futures.unwrap(failure))),
                this);
    }

    void setSuspended(Coroutine<?> procedure, boolean isSuspended) {
        if (isSuspended) {
            suspended.add(procedure);
        } else {
            suspended.remove(procedure);
        }
    }

    /** Returns a future that completes on the loop after a delay. */
    public CompletableFuture<?> after(Duration delay) {
        CompletableFuture<Boolean> elapsed = new CompletableFuture<>();
        schedule(delay, () -> elapsed.complete(true));
        return elapsed;
    }

    /** Runs blocking work on another thread. */
    public <T extends @Nullable Object> CompletableFuture<T> offload(Supplier<T> work) {
        return CompletableFuture.supplyAsync(work, workers);
    }

    public CompletableFuture<Void> offload(Runnable work) {
        return CompletableFuture.runAsync(work, workers);
    }

    /** Returns a future that follows another, or fails with a {@link TimeoutException}. */
    public <T extends @Nullable Object> CompletableFuture<T> within(
            Duration timeout, CompletableFuture<T> future) {
        CompletableFuture<T> result = new CompletableFuture<>();
        Future<?> timer =
                schedule(
                        timeout,
                        () ->
                                result.completeExceptionally(
                                        new TimeoutException(
                                                "the change did not finish within " + timeout)));
        Futures.always(result, () -> timer.cancel(false));
        return Futures.relay(future, Runnable::run, result);
    }

    /**
     * Completes with true when a condition holds after a {@link #signal}, or with false after the
     * timeout. Loop only.
     */
    public CompletableFuture<Boolean> until(Duration timeout, BooleanSupplier condition) {
        Waiter waiter = new Waiter(condition, new CompletableFuture<>());
        Future<?> timer =
                schedule(
                        timeout,
                        () -> {
                            waiter.check();
                            waiter.met().complete(false);
                        });
        Futures.always(
                waiter.met(),
                () -> {
                    waiters.remove(waiter);
                    timer.cancel(false);
                });
        waiters.add(waiter); // before the check, so that no signal is missed
        waiter.check();
        return waiter.met();
    }

    /**
     * Reports that a replica has changed or applied entries. Without waiters, it only reads a
     * field.
     */
    public void signal() {
        if (!waiters.isEmpty()) {
            recheck.run();
        }
    }

    public long handledEvents() {
        return handledEvents.get();
    }

    /** Sends the transitions of all procedures to an observer instead of the debug log. */
    public void observe(Consumer<Transition> value) {
        observer = value;
    }

    void report(Transition transition) {
        observer.accept(transition);
    }

    private synchronized void stopProcedures() {
        List.copyOf(suspended).forEach(Coroutine::stop);
    }

    private void failSubmitted() {
        submitted.forEach(each ->
                each.completeExceptionally(
                        new ChangeFailedException("the store is stopping", null)));
    }

    /**
     * Waits for the running event, and drops all others. Procedures only clean up, and their
     * threads end. Idempotent.
     */
    @Override
    public void close() {
        closed = true;
        if (!thread.isShutdown()) {
            thread.execute(() -> {
                stopProcedures();
                thread.shutdownNow(); // from another thread, it would interrupt the running event
            });
        }
        thread.close();
        stopProcedures(); // an interrupt of this thread drops the queued task
        failSubmitted();
    }
}
