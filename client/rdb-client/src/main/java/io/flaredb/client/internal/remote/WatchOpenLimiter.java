package io.flaredb.client.internal.remote;

import com.google.common.util.concurrent.MoreExecutors;
import io.flaredb.client.UnavailableException;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;

/**
 * Limits the watch streams that are being opened to each region. After a failover, thousands of
 * watches would otherwise retry at once, and starve renewals in the client and on the new leader.
 * Thread-safe.
 *
 * <p>The earliest deadline goes first, so a new watch normally passes those that reconnect. A queue
 * has at most one entry per watch.
 */
final class WatchOpenLimiter {
    private record Waiter(long deadlineNanos, long sequence, CompletableFuture<Void> admitted) {}

    private static final class RegionState {
        final NavigableSet<Waiter> waiting =
                new TreeSet<>(
                        Comparator.comparingLong(Waiter::deadlineNanos)
                                .thenComparingLong(Waiter::sequence));
        int opening;
    }

    private final int maxOpening;
    private final Timer timer;

    /** Owns the following fields. Unlike a lock, it avoids recursion if opens fail immediately. */
    private final Executor serial = MoreExecutors.newSequentialExecutor(Runnable::run);

    private final Map<Long, RegionState> regions = new HashMap<>();
    private long nextSequence;

    WatchOpenLimiter(int maxOpening, Timer timer) {
        this.maxOpening = maxOpening;
        this.timer = timer;
    }

    /** Opens a stream when the region is below the limit, or fails at the deadline. */
    <T> CompletableFuture<T> open(
            long regionId, Deadline deadline, Supplier<CompletableFuture<T>> open) {
        CompletableFuture<Void> admitted = new CompletableFuture<>();
        serial.execute(() -> admit(regionId, deadline, admitted));
        return admitted.thenCompose(unused ->
                Futures.started(open)
                        .whenComplete((stream, error) -> serial.execute(() -> release(regionId))));
    }

    private void admit(long regionId, Deadline deadline, CompletableFuture<Void> admitted) {
        RegionState region = regions.computeIfAbsent(regionId, absent -> new RegionState());
        if (region.opening < maxOpening) {
            region.opening++;
            admitted.complete(null);
            return;
        }
        long remainingNanos = deadline.remainingNanos();
        Waiter waiter = new Waiter(System.nanoTime() + remainingNanos, nextSequence++, admitted);
        region.waiting.add(waiter);
        Runnable expire =
                () -> {
                    region.waiting.remove(waiter);
                    admitted.completeExceptionally(
                            new UnavailableException(
                                    "region %s has not yet accepted this client's earlier watches%s"
                                            .formatted(
                                                    Long.toUnsignedString(regionId),
                                                    deadline.timeoutSuffix())));
                };
        admitted.thenRun(timer.after(remainingNanos, () -> serial.execute(expire)));
    }

    private void release(long regionId) {
        RegionState region = Objects.requireNonNull(regions.get(regionId));
        Waiter next = region.waiting.pollFirst();
        if (next != null) {
            next.admitted().complete(null);
        } else if (--region.opening == 0) {
            regions.remove(regionId);
        }
    }
}
