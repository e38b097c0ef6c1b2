package io.flaredb.storage.rocks;

import io.flaredb.storage.RocksErrors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.rocksdb.RocksDBException;

/**
 * Retries a write that RocksDB rejects because of a write stall.
 *
 * <p>There is no time limit while flushes and compactions succeed. The stall will end, and failing
 * the write would stop this store and every other store under the same load. The retries time out
 * after {@link #STALL_TIMEOUT_NANOS} if a background job fails during the stall, or if one failed
 * earlier and the disk is full. RocksDB's own waiting has no timeout and would block until space is
 * freed.
 *
 * <p>Flushes and writes without the WAL are also retried after a full disk has regained space,
 * because RocksDB rejects them until its next disk check, which runs every five seconds.
 *
 * <p>Thread-safe.
 */
public final class WriteStallRetry {
    static final long STALL_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(10);

    /** The longer timeout of {@link #retryMemtableWrite}. */
    private static final long MEMTABLE_STALL_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(60);

    /** The RocksDB property that counts failed flushes and compactions. */
    public static final String BACKGROUND_ERRORS = "rocksdb.background-errors";

    private static final long STALL_BACKOFF_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

    /** Long enough for the cached free-space measurement to expire. */
    private static final long SPACE_CHECK_DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** Each rejected flush occupies RocksDB's recovery thread for one second. */
    private static final long FLUSH_BACKOFF_NANOS = TimeUnit.SECONDS.toNanos(2);

    private final LongSupplier backgroundErrors;
    private final BooleanSupplier hasSpace;
    private final LongSupplier nanoClock;

    /** A write that fails instead of blocking inside RocksDB. */
    public interface Attempt {
        void run() throws RocksDBException;
    }

    /**
     * Creates a retry policy.
     *
     * @param backgroundErrors the value of {@link #BACKGROUND_ERRORS} since the database was opened
     * @param hasSpace whether the disk has enough free space
     */
    public WriteStallRetry(
            LongSupplier backgroundErrors, BooleanSupplier hasSpace, LongSupplier nanoClock) {
        this.backgroundErrors = backgroundErrors;
        this.hasSpace = hasSpace;
        this.nanoClock = nanoClock;
    }

    /**
     * Runs the write, retrying it during a write stall.
     *
     * @throws RocksDBException if the write failed. If {@link RocksErrors#isStall} is true, the
     *     stall timed out and nothing was written
     */
    public void retry(Attempt attempt) throws RocksDBException {
        retry(attempt, STALL_TIMEOUT_NANOS);
    }

    private void retry(Attempt attempt, long timeoutNanos) throws RocksDBException {
        // The counter never decreases, even after RocksDB recovers.
        long errorsBefore = backgroundErrors.getAsLong();
        repeat(
                attempt,
                (failure, elapsedNanos) ->
                        waitForStall(failure, elapsedNanos, errorsBefore, timeoutNanos));
    }

    /**
     * Retries a write without the WAL. Such a write is already applied and cannot be rolled back,
     * so it tolerates failing background jobs for longer while the disk has space.
     */
    void retryMemtableWrite(Attempt attempt) throws RocksDBException {
        retry(attempt, MEMTABLE_STALL_TIMEOUT_NANOS);
    }

    /**
     * Retries a flush or a write without the WAL while it fails with a disk-full error although the
     * disk has space again, for at most {@link #STALL_TIMEOUT_NANOS}.
     *
     * @throws RocksDBException if it failed for another reason or the disk is still full
     */
    void retryAfterDiskFull(Attempt attempt) throws RocksDBException {
        repeat(attempt, this::waitForSpace);
    }

    /** Waits before the next attempt, or returns false to stop retrying. */
    private interface Backoff {
        boolean await(RocksDBException failure, long elapsedNanos);
    }

    private void repeat(Attempt attempt, Backoff backoff) throws RocksDBException {
        long startNanos = nanoClock.getAsLong();
        while (true) {
            try {
                attempt.run();
                return;
            } catch (RocksDBException e) {
                if (!backoff.await(e, nanoClock.getAsLong() - startNanos)) {
                    throw e;
                }
            }
        }
    }

    private boolean waitForStall(
            RocksDBException failure, long elapsedNanos, long errorsBefore, long timeoutNanos) {
        if (!RocksErrors.isStall(failure)) {
            return false;
        }
        if (elapsedNanos > STALL_TIMEOUT_NANOS) {
            long errors = backgroundErrors.getAsLong();
            boolean stillFailing = errors > errorsBefore && elapsedNanos > timeoutNanos;
            if (stillFailing || (errors > 0 && !hasSpace.getAsBoolean())) {
                return false;
            }
        }
        LockSupport.parkNanos(STALL_BACKOFF_NANOS);
        return true;
    }

    private boolean waitForSpace(RocksDBException failure, long elapsedNanos) {
        if (!RocksErrors.isDiskFull(failure) || elapsedNanos > STALL_TIMEOUT_NANOS) {
            return false;
        }
        LockSupport.parkNanos(SPACE_CHECK_DELAY_NANOS);
        if (!hasSpace.getAsBoolean()) {
            return false;
        }
        LockSupport.parkNanos(FLUSH_BACKOFF_NANOS);
        return true;
    }
}
