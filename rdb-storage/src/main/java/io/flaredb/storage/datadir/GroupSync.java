package io.flaredb.storage.datadir;

import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;

/**
 * Makes durable what was written, once for all who come while the disk is at it. Thread-safe.
 *
 * <p>After a failure nothing is durable for sure any more, so that all who come later fail as well.
 */
public final class GroupSync {
    private final Sync sync;

    // Guarded by this.
    private long begun; // syncs, of which the last one may be under way
    private long ended;
    private long begunNanos; // of System.nanoTime, of the last one
    private @Nullable RocksDBException failure;

    /** Makes durable what was written before it was called. */
    public interface Sync {
        void run() throws RocksDBException;
    }

    public GroupSync(Sync sync) {
        this.sync = sync;
    }

    /** The number of the first sync that is sure to make durable what has been written by now. */
    public synchronized long next() {
        return begun + 1; // the one under way may have begun too early
    }

    /**
     * Returns once a sync has succeeded that is sure to have made something durable.
     *
     * @param covering {@link #next} once it was written
     */
    public void join(long covering) throws RocksDBException {
        if (begins(covering)) {
            run();
        }
    }

    /** Returns once a sync has succeeded that began after this was called. */
    public void join() throws RocksDBException {
        join(next());
    }

    /** For how long a sync has been under way; 0: none is. */
    public synchronized long underWayNanos() {
        return begun == ended ? 0 : System.nanoTime() - begunNanos;
    }

    /** Waits until what the caller wrote is durable, or it is its turn to make it so: true. */
    private synchronized boolean begins(long covering) throws RocksDBException {
        boolean interrupted = false;
        while (ended < covering && begun != ended) {
            try {
                wait();
            } catch (InterruptedException e) {
                interrupted = true; // what is written cannot be taken back
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
        if (failure != null) {
            throw failure;
        }
        if (ended >= covering) {
            return false;
        }
        begun++;
        begunNanos = System.nanoTime();
        return true;
    }

    private void run() throws RocksDBException {
        try {
            sync.run();
        } catch (RocksDBException e) {
            end(e);
            throw e;
        } catch (RuntimeException | Error e) {
            end(new RocksDBException("the sync was cut short: " + e));
            throw e;
        }
        end(null);
    }

    private synchronized void end(@Nullable RocksDBException with) {
        ended = begun;
        failure = with;
        notifyAll();
    }
}
