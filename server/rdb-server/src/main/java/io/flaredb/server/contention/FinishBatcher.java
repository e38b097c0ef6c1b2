package io.flaredb.server.contention;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionErrors;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Delays the second phase of commits briefly, so that it shares a log entry with the region's next
 * write. No client waits for it, and any request that needs its keys ends the delay. Thread-safe.
 */
public final class FinishBatcher {
    private static final Duration MAX_DELAY = Duration.ofMillis(10);

    private final WaitQueues timer;

    /**
     * Starts the delayed proposals of each region. The coordinators' memory budgets bound their
     * number.
     */
    @GuardedBy("this")
    private final Map<TransactionTable, CompletableFuture<Boolean>> due = new LinkedHashMap<>();

    private volatile boolean isScheduled;

    public FinishBatcher(WaitQueues timer) {
        this.timer = timer;
    }

    /** Completes when the delayed proposals of a region start. */
    public synchronized CompletableFuture<?> nextFlush(TransactionTable table) {
        if (!isScheduled && !timer.schedule(this::flushAll, MAX_DELAY)) {
            throw RegionErrors.serverIsBusy(RejectionReason.SHUTTING_DOWN);
        }
        isScheduled = true;
        return due.computeIfAbsent(table, _ -> new CompletableFuture<>());
    }

    /** Starts the delayed proposals of a region, on this thread. */
    public void flush(TransactionTable table) {
        CompletableFuture<Boolean> delayed = isScheduled ? remove(table) : null;
        if (delayed != null) {
            delayed.complete(true);
        }
    }

    private synchronized @Nullable CompletableFuture<Boolean> remove(TransactionTable table) {
        return due.remove(table);
    }

    private void flushAll() {
        List<CompletableFuture<Boolean>> delayed;
        synchronized (this) {
            delayed = List.copyOf(due.values());
            due.clear();
            isScheduled = false;
        }
        delayed.forEach(each -> each.complete(true));
    }
}
