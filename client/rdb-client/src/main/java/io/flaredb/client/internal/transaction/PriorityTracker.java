package io.flaredb.client.internal.transaction;

import com.google.common.primitives.Ints;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.operation.AsyncCasClient;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.TransactionPriority;
import java.util.List;
import java.util.NavigableSet;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Gives one transaction priority once it has conflicted repeatedly. Its reads then reserve their
 * keys. Thread-safe.
 */
final class PriorityTracker {
    private static final int OPTIMISTIC_RUNS = 2;
    private static final long MIN_DURATION_MILLIS = 100;

    /**
     * A run needs this fraction of the timeout to start with priority. Under overload, every turn
     * would otherwise go to the transaction that is about to time out.
     */
    private static final int RESERVE_DIVISOR = 4;

    private final AsyncCasClient cas;
    private final Deadline deadline;

    // Guarded by this.
    private final NavigableSet<Bytes> lastWritten = new TreeSet<>();
    private int conflicts;
    private int readsInRun;
    private boolean isLate;
    private long timestamp;
    private long runStartNanos;
    private long lastRunMillis;

    PriorityTracker(AsyncCasClient cas, Deadline deadline) {
        this.deadline = deadline;
        this.cas = cas;
    }

    /** Completes when the next run may start. */
    CompletableFuture<Void> beginRun(Backend backend) {
        synchronized (this) {
            runStartNanos = System.nanoTime();
            readsInRun = 0;
            if (conflicts < OPTIMISTIC_RUNS || timestamp != 0) {
                return CompletableFuture.completedFuture(null);
            }
        }
        return backend.timestamps(1, deadline).thenAccept(range -> setTimestamp(range.first()));
    }

    private synchronized void setTimestamp(long value) {
        timestamp = value;
    }

    /** Returns 0 while the transaction has no priority. */
    synchronized long timestamp() {
        return isLate ? 0 : timestamp;
    }

    /** Assumes that the next run takes a similar time and writes the same keys. */
    synchronized void onConflict(CommitRequest request) {
        conflicts++;
        lastRunMillis = elapsedMillis();
        lastWritten.clear();
        request.getOperationsList().stream()
                .filter(each -> !each.hasCheck())
                .forEach(each -> lastWritten.add(KvMessageMapper.toBytes(each.getKey())));
    }

    synchronized AsyncCasClient readerOf(List<Bytes> keys) {
        return timestamp() == 0 ? cas : reserving(keys.stream().anyMatch(lastWritten::contains));
    }

    synchronized AsyncCasClient readerOf(KeyRange range) {
        Bytes first = lastWritten.ceiling(range.startInclusive());
        return timestamp() == 0 ? cas : reserving(first != null && range.contains(first));
    }

    private AsyncCasClient reserving(boolean exclusive) {
        long reserveNanos = readsInRun++ == 0 ? deadline.timeoutNanos() / RESERVE_DIVISOR : 0;
        return cas.with(() -> forAttempt(exclusive, reserveNanos));
    }

    private synchronized TransactionPriority forAttempt(boolean exclusive, long reserveNanos) {
        long remainingMillis = TimeUnit.NANOSECONDS.toMillis(deadline.remainingNanos());
        long waitMillis = remainingMillis - TimeUnit.NANOSECONDS.toMillis(reserveNanos);
        isLate |= waitMillis <= 0;
        return TransactionPriority.newBuilder()
                .setTimestamp(timestamp())
                .setElapsedMs(Ints.saturatedCast(elapsedMillis()))
                .setDurationMs(
                        Ints.saturatedCast(
                                Math.min(remainingMillis, MIN_DURATION_MILLIS + 2 * lastRunMillis)))
                .setMaxWaitMs(Ints.saturatedCast(waitMillis))
                .setExclusive(exclusive)
                .build();
    }

    private long elapsedMillis() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - runStartNanos);
    }
}
