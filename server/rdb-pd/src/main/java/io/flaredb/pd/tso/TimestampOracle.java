package io.flaredb.pd.tso;

import static java.lang.Long.compareUnsigned;

import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.runtime.TickExecutor;
import java.time.Duration;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Allocates strictly increasing timestamps in the format of {@link TimestampLayout}. The
 * invariants, in order of importance:
 *
 * <ol>
 *   <li>Every allocated timestamp is below a high-water mark that is already durable. After a
 *       restart, allocation resumes at the persisted mark, so no timestamp is allocated twice.
 *   <li>A counter overflow carries into the milliseconds. Timestamps run ahead of the clock instead
 *       of waiting for it.
 *   <li>A background thread raises the mark in advance, so callers never wait for the disk.
 *   <li>A backward clock jump has no effect. If the clock jumps past the mark, or the process was
 *       paused, the oracle follows the clock once a higher mark is durable. Until then it keeps
 *       counting below the old mark.
 *   <li>If the mark cannot be raised, allocation fails at the mark and resumes after a successful
 *       write.
 * </ol>
 *
 * <p>Thread-safe. Allocation is a single compare-and-set, without locks, heap allocation or I/O.
 */
public final class TimestampOracle implements AutoCloseable {
    /** The maximum number of timestamps per request, equal to one millisecond. */
    public static final int MAX_COUNT = TimestampLayout.PER_MILLI;

    private static final Logger LOG = LoggerFactory.getLogger(TimestampOracle.class);

    /**
     * Greater than every timestamp. It is never allocated, so it can serve as an exclusive bound.
     */
    private static final long END = -1L;

    private static final long RETRY_NANOS = TickExecutor.TICK.toNanos();

    private final HighWaterMarkStore store;
    private final WallClock clock;
    private final long window; // in timestamps
    private final long raiseThreshold; // The mark is raised when fewer timestamps than this remain.
    private volatile @Nullable ScheduledExecutorService extender; // null until started

    /** The next unallocated timestamp, or {@link #END} if the oracle is closed or exhausted. */
    private final AtomicLong next;

    /**
     * The durable exclusive bound on allocations. After startup, only {@link #raiseMark} writes it.
     */
    private volatile long highWaterMark;

    /** Whether a wake-up of the extender is pending. Avoids one task per request. */
    private volatile boolean wakeUpPending;

    /** The cause of the last failure to raise the mark. Only the extender thread writes it. */
    private volatile @Nullable Throwable failure;

    private volatile boolean closed;

    private TimestampOracle(
            HighWaterMarkStore store, WallClock clock, Duration ahead, long firstFree) {
        this.store = store;
        this.clock = clock;
        this.window = TimestampLayout.firstOf(ahead.toMillis());
        this.raiseThreshold = window / 2;

        this.next = new AtomicLong(firstFree);
        this.highWaterMark = firstFree;
    }

    /**
     * Loads the persisted high-water mark, persists a higher one, and starts the background thread.
     *
     * @param ahead how far the mark runs ahead of the allocated timestamps, 10 ms to 1 hour. A disk
     *     stall shorter than half of this does not affect callers. After a crash, timestamps can be
     *     this far ahead of the clock
     * @throws RuntimeException if {@code store} cannot be read or written
     */
    public static TimestampOracle start(
            TaskScheduler scheduler, HighWaterMarkStore store, WallClock clock, Duration ahead) {
        TimestampOracle oracle = load(store, clock, ahead);
        ScheduledExecutorService thread = scheduler.newSerialExecutor("tso-bound");
        oracle.extender = thread;
        long nanos = Math.min(ahead.toNanos() / 4, RETRY_NANOS);
        thread.scheduleWithFixedDelay(oracle::extend, nanos, nanos, TimeUnit.NANOSECONDS);
        return oracle;
    }

    /** Like {@link #start}, but without the background thread that raises the mark. */
    static TimestampOracle load(HighWaterMarkStore store, WallClock clock, Duration ahead) {
        if (ahead.toMillis() < 10 || ahead.compareTo(Duration.ofHours(1)) > 0) {
            throw new IllegalArgumentException(
                    "tso.ahead is " + ahead + "; it must be between 10 ms and 1 hour");
        }
        // 0 is never a valid timestamp, even if the clock reads 1970.
        long firstFree = maxUnsigned(store.load(), 1);
        TimestampOracle oracle = new TimestampOracle(store, clock, ahead, firstFree);
        oracle.raiseMark();
        return oracle;
    }

    /**
     * Allocates {@code count} consecutive timestamps.
     *
     * @param count 1 to {@link #MAX_COUNT}
     * @return the first timestamp
     * @throws IllegalArgumentException if {@code count} is out of range
     * @throws TimestampsUnavailableException if they would exceed the durable high-water mark
     */
    public long allocate(int count) {
        if (count < 1 || count > MAX_COUNT) {
            throw new IllegalArgumentException(
                    "count is " + count + "; it must be between 1 and " + MAX_COUNT);
        }
        for (; ; ) {
            long limit = highWaterMark;
            long from = next.get();
            long byClock = clockFloor();
            long first = maxUnsigned(from, byClock);
            if (!fits(first, count, limit)) {
                first = from; // The clock is past the mark, so keep counting below it.
                if (!fits(first, count, limit)) {
                    wakeExtender();
                    throw unavailable();
                }
            }
            long end = first + count;
            if (next.compareAndSet(from, end)) {
                if (needsRaise(limit, maxUnsigned(end, byClock))) {
                    wakeExtender();
                }
                return first;
            }
        }
    }

    /**
     * Stops allocation, waits for the background thread, and lowers the persisted mark to the next
     * unallocated timestamp, so that a clean restart does not move timestamps ahead of the clock.
     * The store may reject the lower mark. Blocks while the disk is stalled. An interrupt ends the
     * wait early and leaves the interrupt flag set. Idempotent.
     */
    @Override
    public void close() {
        closed = true;
        // This also fails the compare-and-set of a concurrent caller. Its timestamp could
        // otherwise be above the lowered mark, where the next oracle starts.
        long firstFree = next.getAndSet(END);
        ScheduledExecutorService thread = extender;
        try {
            if (thread != null) {
                thread.shutdown();
                thread.awaitTermination(Long.MAX_VALUE, TimeUnit.NANOSECONDS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return;
        }
        if (firstFree != END) {
            lowerMark(firstFree);
        }
    }

    /**
     * Skips the timestamps below {@code floor}, and allocates one. Blocks until the new mark is
     * durable. Other allocations may fail meanwhile.
     *
     * @throws RuntimeException if the mark cannot be written
     */
    public long advanceTo(long floor) {
        next.accumulateAndGet(floor, TimestampOracle::maxUnsigned);
        raiseMark();
        return allocate(1);
    }

    /** Returns how far the next timestamp is ahead of the clock. It is 0 after {@link #close}. */
    public long aheadMillis() {
        long first = next.get();
        long byClock = clockFloor();
        return first == END
                ? 0
                : Long.divideUnsigned(
                        maxUnsigned(first, byClock) - byClock, TimestampLayout.PER_MILLI);
    }

    private void lowerMark(long firstFree) {
        try {
            store.persist(firstFree);
        } catch (RuntimeException e) {
            LOG.debug("the timestamp high-water mark was not lowered: {}", e.getMessage());
        }
    }

    private void extend() {
        // After a failure, wakeUpPending stays set, so requests cannot cause a busy loop.
        while (!closed && tryRaiseMark()) {
            wakeUpPending = false;
            if (!needsRaise(highWaterMark, maxUnsigned(next.get(), clockFloor()))) {
                return;
            }
        }
    }

    /** Raises the mark if necessary. Returns false if the write failed. */
    private boolean tryRaiseMark() {
        try {
            raiseMark();
            if (failure != null) {
                LOG.info("timestamps are available again");
                failure = null;
            }
            return true;
            // This thread must survive; no other raises the mark.
        } catch (RuntimeException | Error e) {
            if (failure == null) {
                LOG.warn(
                        "cannot persist the timestamp high-water mark; retrying: {}",
                        e.getMessage());
            }
            failure = e;
            return false;
        }
    }

    private synchronized void raiseMark() {
        long from = next.get();
        if (from == END) {
            return; // Closed. Persisting END would leave no timestamps after a restart.
        }
        long used = maxUnsigned(from, clockFloor());
        if (!needsRaise(highWaterMark, used)) {
            return;
        }
        long raised = compareUnsigned(used, END - window) < 0 ? used + window : END;
        store.persist(raised);
        highWaterMark = raised; // Publish only after it is durable.
    }

    private boolean needsRaise(long limit, long used) {
        if (limit == END) {
            return false; // The mark cannot be raised further.
        }
        return compareUnsigned(used, limit) >= 0
                || compareUnsigned(limit - used, raiseThreshold) < 0;
    }

    private static boolean fits(long first, int count, long limit) {
        long end = first + count;
        boolean wrapped = compareUnsigned(end, first) < 0;
        return !wrapped && compareUnsigned(end, limit) <= 0;
    }

    private void wakeExtender() {
        ScheduledExecutorService thread = extender;
        if (!wakeUpPending && thread != null) {
            wakeUpPending = true;
            try {
                thread.execute(this::extend);
            } catch (RejectedExecutionException e) {
                LOG.debug("the oracle is closed", e);
            }
        }
    }

    /**
     * Returns the first timestamp of the current millisecond. A clock reading outside the 46-bit
     * range is ignored, because following it would exhaust the timestamp space.
     */
    private long clockFloor() {
        long millis = clock.millis();
        return millis >= 0 && millis <= TimestampLayout.MAX_MILLIS
                ? TimestampLayout.firstOf(millis)
                : 0;
    }

    private TimestampsUnavailableException unavailable() {
        if (closed) {
            return new TimestampsUnavailableException(
                    "cannot allocate timestamps: the placement driver is closed", null);
        }
        if (highWaterMark == END) {
            return new TimestampsUnavailableException(
                    "cannot allocate timestamps: the timestamp space is exhausted", null);
        }
        Throwable cause = failure;
        String reason = cause == null ? "the write has not completed" : cause.getMessage();
        return new TimestampsUnavailableException(
                "cannot allocate timestamps: the new high-water mark is not durable: " + reason,
                cause);
    }

    private static long maxUnsigned(long a, long b) {
        return compareUnsigned(a, b) >= 0 ? a : b;
    }
}
