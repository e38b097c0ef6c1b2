package io.flaredb.storage.datadir;

import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Implements group commit: all writers that arrive during an fsync share the next one. One of the
 * waiting writers runs it, so there is no dedicated thread.
 *
 * <p>After a failed fsync the kernel may have discarded the dirty pages, so every later call fails
 * too. Thread-safe.
 *
 * @param <E> the exception that a failed fsync throws
 */
public final class GroupSync<E extends Exception> {
    private final Sync<E> sync;
    private final Function<Throwable, E> wrapper;

    // Guarded by this.
    private long started; // number of fsyncs; the last one may still be running
    private long finished;
    private long startNanos; // System.nanoTime() at the start of the last fsync
    private @Nullable Throwable failure;

    /** Makes durable everything that was written before the call. */
    public interface Sync<E extends Exception> {
        void run() throws E;
    }

    /**
     * Creates a group commit around {@code sync}.
     *
     * @param wrapper converts the failure of an fsync into the exception for the other writers
     */
    public GroupSync(Sync<E> sync, Function<Throwable, E> wrapper) {
        this.sync = sync;
        this.wrapper = wrapper;
    }

    /** Returns the number of the first fsync that is guaranteed to cover all previous writes. */
    public synchronized long ticket() {
        return started + 1; // a running fsync may have started before the write
    }

    /**
     * Returns when the fsync with the given number has succeeded. Not interruptible.
     *
     * @param ticket the value of {@link #ticket} after the caller's write
     */
    public void await(long ticket) throws E {
        if (awaitOrLead(ticket)) {
            run();
        }
    }

    /** Returns when an fsync that started after this call has succeeded. Not interruptible. */
    public void await() throws E {
        await(ticket());
    }

    /** Returns how long the current fsync has been running, or 0 if there is none. */
    public synchronized long runningNanos() {
        return started == finished ? 0 : System.nanoTime() - startNanos;
    }

    /** Returns false once the ticket is durable, or true if the caller must run the next fsync. */
    private synchronized boolean awaitOrLead(long ticket) throws E {
        boolean interrupted = false;
        while (finished < ticket && started != finished) {
            try {
                wait();
            } catch (InterruptedException e) {
                interrupted = true; // the write cannot be undone, so its outcome is still needed
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
        if (failure != null) {
            throw wrapper.apply(failure);
        }
        if (finished >= ticket) {
            return false;
        }
        started++;
        startNanos = System.nanoTime();
        return true;
    }

    private void run() throws E {
        try {
            sync.run();
        } catch (Exception | Error e) {
            finish(e);
            throw e;
        }
        finish(null);
    }

    private synchronized void finish(@Nullable Throwable result) {
        finished = started;
        failure = result;
        notifyAll();
    }
}
