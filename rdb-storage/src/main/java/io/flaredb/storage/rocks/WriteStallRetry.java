package io.flaredb.storage.rocks;

import io.flaredb.storage.RocksErrors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.rocksdb.RocksDBException;

/**
 * Tries a write again while RocksDB turns it away because flushing or compacting does not keep up.
 *
 * <p>Without limit as long as neither fails: what is behind catches up, and to give up would end
 * the store, with it all others that have the same load. If one fails meanwhile, or has and the
 * disk is full, for {@link #AFTER_FAILURE_NANOS} at most; there RocksDB's own waiting, which knows
 * no limit, would go on until there is space again.
 *
 * <p>A full disk is also waited out once it is full no more, by what needs no log: after a flush or
 * compaction that found it full, RocksDB refuses all until it looks again, every five seconds.
 *
 * <p>Thread-safe.
 */
public final class WriteStallRetry {
    static final long AFTER_FAILURE_NANOS = TimeUnit.SECONDS.toNanos(10);

    /** The same for who has more patience. */
    private static final long AFTER_FAILURES_NANOS = TimeUnit.SECONDS.toNanos(60);

    /** The number of flushes and compactions that have failed, as RocksDB calls it. */
    public static final String BACKGROUND_ERRORS = "rocksdb.background-errors";

    private static final long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

    /** Until a look at the disk is not an old one. */
    private static final long LOOK_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** Each flush that is refused keeps RocksDB's thread, which has to recover, for a second. */
    private static final long FLUSH_PAUSE_NANOS = TimeUnit.SECONDS.toNanos(2);

    private final LongSupplier backgroundErrors;
    private final BooleanSupplier hasSpace;
    private final LongSupplier nanoClock;

    /** A write that RocksDB must not let wait. */
    public interface Attempt {
        void run() throws RocksDBException;
    }

    /**
     * @param backgroundErrors {@link #BACKGROUND_ERRORS} since the database was opened
     * @param hasSpace whether the disk has some to spare
     */
    public WriteStallRetry(
            LongSupplier backgroundErrors, BooleanSupplier hasSpace, LongSupplier nanoClock) {
        this.backgroundErrors = backgroundErrors;
        this.hasSpace = hasSpace;
        this.nanoClock = nanoClock;
    }

    /**
     * @throws RocksDBException with {@link RocksErrors#isStall} if it waited in vain and has
     *     written nothing
     */
    public void insist(Attempt attempt) throws RocksDBException {
        insist(attempt, AFTER_FAILURE_NANOS);
    }

    private void insist(Attempt attempt, long failingNanos) throws RocksDBException {
        // That number never falls, though all be well again.
        long errorsBefore = backgroundErrors.getAsLong();
        repeat(
                attempt,
                (failure, sinceNanos) ->
                        waitForRoom(failure, sinceNanos, errorsBefore, failingNanos));
    }

    /**
     * The same for what is written to memory only, which nobody can take back: more patient with
     * flushes and compactions that fail, as long as the disk has space.
     */
    void insistOnMemory(Attempt attempt) throws RocksDBException {
        insist(attempt, AFTER_FAILURES_NANOS);
    }

    /**
     * Repeats a flush, or a write to memory only, while it fails because the disk was full and is
     * no more; for {@link #AFTER_FAILURE_NANOS} at most.
     *
     * @throws RocksDBException if it failed for another reason, or the disk is full
     */
    void outlastFullDisk(Attempt attempt) throws RocksDBException {
        repeat(attempt, this::waitForSpace);
    }

    /** Waits before the next attempt; false: there is to be none. */
    private interface Waiting {
        boolean after(RocksDBException failure, long sinceNanos);
    }

    private void repeat(Attempt attempt, Waiting waiting) throws RocksDBException {
        long startNanos = nanoClock.getAsLong();
        while (true) {
            try {
                attempt.run();
                return;
            } catch (RocksDBException e) {
                if (!waiting.after(e, nanoClock.getAsLong() - startNanos)) {
                    throw e;
                }
            }
        }
    }

    private boolean waitForRoom(
            RocksDBException failure, long sinceNanos, long errorsBefore, long failingNanos) {
        if (!RocksErrors.isStall(failure)) {
            return false;
        }
        if (sinceNanos > AFTER_FAILURE_NANOS) {
            long errors = backgroundErrors.getAsLong();
            boolean failsStill = errors > errorsBefore && sinceNanos > failingNanos;
            if (failsStill || (errors > 0 && !hasSpace.getAsBoolean())) {
                return false;
            }
        }
        LockSupport.parkNanos(PAUSE_NANOS);
        return true;
    }

    private boolean waitForSpace(RocksDBException failure, long sinceNanos) {
        if (!RocksErrors.isDiskFull(failure) || sinceNanos > AFTER_FAILURE_NANOS) {
            return false;
        }
        LockSupport.parkNanos(LOOK_PAUSE_NANOS);
        if (!hasSpace.getAsBoolean()) {
            return false;
        }
        LockSupport.parkNanos(FLUSH_PAUSE_NANOS);
        return true;
    }
}
