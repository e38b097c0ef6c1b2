package io.flaredb.server.control;

import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.storage.RegionId;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Runs a procedure of a {@link ControlLoop} as sequential code on its own thread.
 *
 * <ul>
 *   <li>The code between two calls of {@link #await} is one event of the loop. The loop's thread
 *       waits meanwhile, so the code may use all control state, and must not block.
 *   <li>Other events run during each {@code await}, even if its future is already complete. A check
 *       before it may no longer hold after it.
 *   <li>When the loop closes, {@code await} throws an {@link Error}. The {@code finally} blocks
 *       run, the thread ends, and the result never completes.
 * </ul>
 *
 * <p>Do not start a procedure or call {@code await} while holding a lock.
 *
 * <p>The loop waits for the procedure's thread, so that is a {@linkplain
 * TaskScheduler#platformThreads platform thread} unless many procedures run. A virtual thread needs
 * a free carrier, and a stalled disk or the application of an embedded store can occupy them all.
 */
public final class Coroutine<T extends @Nullable Object> {
    private static final ScopedValue<Coroutine<?>> CURRENT = ScopedValue.newInstance();

    private final ControlLoop loop;
    private final Transition.Run run;
    private final @Nullable RegionId region; // null if the transitions are not reported
    private final CompletableFuture<T> result = new CompletableFuture<>();

    // The two threads alternate, and these semaphores order their access to all other state.
    private final Semaphore resumed = new Semaphore(0);
    private final Semaphore suspended = new Semaphore(0);
    private final CompletableFuture<T> outcome = new CompletableFuture<>();
    private boolean stopping;

    /** Not an exception, so that no procedure handles it as the failure of a step. */
    private static final class LoopClosedError extends Error {
        private static final long serialVersionUID = 1L;
    }

    Coroutine(ControlLoop loop, String name, @Nullable RegionId region) {
        this.loop = loop;
        this.run = new Transition.Run(name);
        this.region = region;
    }

    /** Reports that the current procedure enters a state, and waits for that state's event. */
    public static <V extends @Nullable Object> V await(String state, CompletableFuture<V> event) {
        Coroutine<?> self = current();
        if (self.region != null) {
            self.loop.report(new Transition(self.region, self.run, state, null));
        }
        return await(event);
    }

    /**
     * Lets the loop run other events until a future completes, and returns its value. It rethrows
     * the future's failure, in a {@link CompletionException} unless that is a runtime exception.
     *
     * @throws IllegalStateException outside a procedure, where it would block the loop
     */
    public static <V extends @Nullable Object> V await(CompletableFuture<V> event) {
        current().suspendUntil(event);
        if (!event.isCompletedExceptionally()) {
            return event.resultNow();
        }
        Throwable failure = Futures.failureOf(event);
        throw failure instanceof RuntimeException e ? e : new CompletionException(failure);
    }

    private static Coroutine<?> current() {
        return CURRENT.orElseThrow(() -> new IllegalStateException("only a procedure can await"));
    }

    private void suspendUntil(CompletableFuture<?> event) {
        if (!stopping) {
            event.whenCompleteAsync((_, _) -> resume(), loop);
            suspended.release();
            resumed.acquireUninterruptibly();
        }
        if (stopping) {
            throw new LoopClosedError();
        }
    }

    /** Runs the procedure until its first {@link #await}. */
    CompletableFuture<T> start(Executor threads, Supplier<T> body) {
        threads.execute(() -> ScopedValue.where(CURRENT, this).run(() -> run(body)));
        awaitSuspension();
        return result;
    }

    private void run(Supplier<T> body) {
        try {
            outcome.complete(body.get());
        } catch (RuntimeException | Error e) {
            outcome.completeExceptionally(e);
        } finally {
            suspended.release();
        }
    }

    private void resume() {
        resumed.release();
        awaitSuspension();
    }

    /** Unwinds the suspended procedure, so that its thread ends. */
    void stop() {
        stopping = true;
        resume();
    }

    private void awaitSuspension() {
        suspended.acquireUninterruptibly();
        loop.setSuspended(this, !outcome.isDone());
        if (!outcome.isDone() || stopping) {
            return;
        }
        Throwable failure = outcome.isCompletedExceptionally() ? Futures.failureOf(outcome) : null;
        if (region != null) {
            loop.report(Transition.end(region, run, failure));
        }
        if (failure == null) {
            result.complete(outcome.resultNow());
        } else {
            result.completeExceptionally(failure);
        }
    }
}
