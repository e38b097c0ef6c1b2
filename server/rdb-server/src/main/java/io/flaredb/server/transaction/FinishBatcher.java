package io.flaredb.server.transaction;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionErrors;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Delays the second phase of commits briefly, so that it shares a log entry with the region's next
 * write. No client waits for it, and any request that needs its keys ends the delay. Thread-safe.
 */
final class FinishBatcher {
    private static final Duration MAX_DELAY = Duration.ofMillis(10);

    private final ScheduledExecutorService timer;

    /**
     * Starts the delayed proposals of each region. The coordinators' memory budgets bound their
     * number.
     */
    @GuardedBy("this")
    private final Map<TransactionTable, CompletableFuture<Boolean>> due = new LinkedHashMap<>();

    private volatile boolean isScheduled;

    FinishBatcher(ScheduledExecutorService timer) {
        this.timer = timer;
    }

    synchronized <R> CompletableFuture<R> add(
            TransactionTable table, Supplier<CompletableFuture<R>> proposal) {
        if (!isScheduled) {
            try {
                timer.schedule(this::flushAll, MAX_DELAY.toNanos(), TimeUnit.NANOSECONDS);
            } catch (RejectedExecutionException closed) {
                throw RegionErrors.serverIsBusy(RejectionReason.SHUTTING_DOWN);
            }
            isScheduled = true;
        }
        var flushed = due.computeIfAbsent(table, _ -> new CompletableFuture<>());
        return Futures.after(flushed, proposal);
    }

    void flush(TransactionTable table) {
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
