package io.flaredb.it.torture.workload;

import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;

/** Counts operations by type and outcome, and acknowledged operations per second. Thread-safe. */
public final class OperationStats {
    /** The operation types. */
    public enum Kind {
        CAS_PUT,
        CAS_DELETE,
        CAS_GET,
        CAS_BATCH,
        CAS_OVERWRITE,
        CAS_INCREMENT,
        CAS_UPDATE,
        CAS_DELETE_RANGE,
        RAW_PUT,
        RAW_DELETE,
        RAW_GET,
        RAW_BATCH,
        RAW_DELETE_RANGE,
        EXPIRY_PUT,
        LEASE_GRANT,
        LEASE_RENEW,
        LEASE_REVOKE,
        WATCH,
        LOCK_ACQUIRE,
        LIST_TRANSACTION,
        LIST_BATCH,
        LIST_PUT,
        LIST_GET,
        LIST_SNAPSHOT,
        BANK_TRANSFER,
        BANK_AUDIT,
        BANK_BATCH_GET,
        TIMESTAMPS
    }

    /** The outcome of an operation. */
    public enum Outcome {
        /** The client received a response. Conflicts count as acknowledged. */
        ACKNOWLEDGED,
        UNKNOWN,
        /** The operation definitely had no effect. */
        FAILED
    }

    private static final int SECONDS_PER_DAY = 24 * 60 * 60;
    private static final int MAX_DAYS = 4; // covers the longest run at the minimum rate
    private static final long NO_LOAD = Long.MAX_VALUE; // makes every gap negative

    private final AtomicLongArray counts =
            new AtomicLongArray(Kind.values().length * Outcome.values().length);
    private final AtomicLongArray bySecond = new AtomicLongArray(SECONDS_PER_DAY * MAX_DAYS);
    private final AtomicLong lastNanos = new AtomicLong(NO_LOAD);
    private final AtomicLong longestGapNanos = new AtomicLong();
    private final AtomicLong resolved = new AtomicLong();
    private final long startNanos = System.nanoTime();

    /** Records a completed key-value operation. */
    void record(Kind kind, Outcome end) {
        count(kind, end);
        if (end == Outcome.ACKNOWLEDGED) {
            long now = nanos();
            bySecond.incrementAndGet((int) (now / 1_000_000_000L));
            long before = lastNanos.getAndAccumulate(now, Math::max);
            longestGapNanos.accumulateAndGet(now - before, Math::max);
        }
    }

    /** Starts to measure gaps. Outside the load, a gap says nothing about availability. */
    public void onLoadStarted() {
        lastNanos.set(nanos());
    }

    /** Ends the current gap, and measures no further ones. */
    public void onLoadEnded() {
        longestGapNanos.accumulateAndGet(nanos() - lastNanos.getAndSet(NO_LOAD), Math::max);
    }

    /** Records an operation without counting it toward availability. */
    void count(Kind kind, Outcome end) {
        counts.incrementAndGet(index(kind, end));
    }

    private static int index(Kind kind, Outcome end) {
        return kind.ordinal() * Outcome.values().length + end.ordinal();
    }

    public long of(Kind kind, Outcome end) {
        return counts.get(index(kind, end));
    }

    /** Records that an unknown outcome was resolved. */
    void resolved() {
        resolved.incrementAndGet();
    }

    public long resolvedSoFar() {
        return resolved.get();
    }

    /** Returns the number of key-value operations with this outcome. */
    public long of(Outcome end) {
        long sum = 0;
        for (Kind kind : Kind.values()) {
            sum += kind == Kind.TIMESTAMPS ? 0 : of(kind, end);
        }
        return sum;
    }

    public long tried() {
        return of(Outcome.ACKNOWLEDGED) + of(Outcome.UNKNOWN) + of(Outcome.FAILED);
    }

    /** Returns the time since the start of the run. */
    public long nanos() {
        return System.nanoTime() - startNanos;
    }

    /**
     * Returns the longest interval of the load in which no client had an operation acknowledged.
     */
    public long longestGapMillis() {
        return longestGapNanos.get() / 1_000_000;
    }

    /** Returns the number of acknowledged operations in each second so far. */
    public long[] perSecond() {
        long[] seconds = new long[(int) (nanos() / 1_000_000_000L)];
        for (int i = 0; i < seconds.length; i++) {
            seconds[i] = bySecond.get(i);
        }
        return seconds;
    }
}
