package io.flaredb.server.admission;

import com.google.common.cache.CacheBuilder;
import com.google.common.cache.CacheLoader;
import com.google.common.cache.LoadingCache;
import io.flaredb.net.flow.CongestionWindow;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.limit.ProtocolTimeouts;
import io.flaredb.proto.meta.Region;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionErrors;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Keeps bulk writes out of the Raft log until they can commit quickly. The log commits in order, so
 * a renewal can overtake a write only while that write waits here. Thread-safe.
 *
 * <p>Regions on the same stores share their windows, because they share links and disks. With one
 * window per store, a region that has lost its quorum would block the others.
 */
public final class WriteThrottle implements AutoCloseable {
    private static final Duration TARGET_DELAY = Duration.ofMillis(250);

    /** Pipelines two values of the maximum size, and takes about 4 s at 10 Mbit/s. */
    private static final long MAX_WINDOW_BYTES = 5L << 20;

    /** A write waits this long, and as long again per MiB. */
    private static final long MAX_WAIT_NANOS = ProtocolTimeouts.MAX_QUEUE_WAIT.toNanos();

    /** Longer than any wait. It replaces an absent or later deadline. */
    private static final Duration MAX_TIMEOUT = Duration.ofHours(1);

    private record WindowKey(List<Long> storeIds, boolean large) {}

    private final LoadingCache<WindowKey, CongestionWindow> windows;
    private final Timer timer;
    private final CompactionBackpressure backpressure;
    private final MetricGroup metrics;

    public WriteThrottle(TaskScheduler scheduler, LongSupplier level0Files, MetricGroup metrics) {
        CacheLoader<Object, CongestionWindow> newWindow =
                CacheLoader.from(() ->
                        new CongestionWindow(TARGET_DELAY, MAX_WINDOW_BYTES, scheduler::nanoTime));
        this.windows =
                CacheBuilder.newBuilder()
                        .expireAfterAccess(Duration.ofMinutes(10))
                        .build(newWindow);
        this.timer = new Timer(scheduler.newSerialExecutor("write-throttle"));
        this.backpressure = new CompactionBackpressure(level0Files, timer);
        this.metrics = metrics;

        metrics.gauge(
                "flaredb.write.throttle.queued",
                "Writes that wait for earlier writes to commit",
                () ->
                        windows.asMap().values().stream()
                                .mapToInt(CongestionWindow::queueLength)
                                .sum());
    }

    /**
     * Completes when a write's window has capacity, or fails with ServerIsBusy. The caller must
     * complete the permit.
     *
     * @param remaining the time until the caller's deadline, or null if it has none
     */
    public CompletableFuture<CongestionWindow.Permit> acquire(
            Region region, int sizeBytes, @Nullable Duration remaining) {
        Deadline deadline =
                Deadline.after(
                        remaining == null || remaining.compareTo(MAX_TIMEOUT) > 0
                                ? MAX_TIMEOUT
                                : remaining);
        long maxWaitNanos = MAX_WAIT_NANOS + ((MAX_WAIT_NANOS * sizeBytes) >> 20);
        return windowOf(region, sizeBytes)
                .acquire(sizeBytes, deadline, maxWaitNanos, timer)
                .thenCompose(permit -> {
                    if (permit == null) {
                        throw RegionErrors.serverIsBusy(RejectionReason.WRITE_THROTTLE);
                    }
                    return afterBackpressure(permit);
                });
    }

    /** The write holds its permit during the delay, so the window shrinks. */
    private CompletableFuture<CongestionWindow.Permit> afterBackpressure(
            CongestionWindow.Permit permit) {
        long delayNanos = backpressure.delayNanos();
        if (delayNanos == 0) {
            return CompletableFuture.completedFuture(permit);
        }
        CompletableFuture<CongestionWindow.Permit> due = new CompletableFuture<>();
        timer.after(delayNanos, () -> due.complete(permit));
        return due;
    }

    private CongestionWindow windowOf(Region region, int sizeBytes) {
        List<Long> storeIds = new ArrayList<>(region.getPeersCount());
        region.getPeersList().forEach(peer -> storeIds.add(peer.getStoreId()));
        storeIds.sort(null);
        return windows.getUnchecked(
                new WindowKey(storeIds, sizeBytes >= CongestionWindow.LARGE_BYTES));
    }

    /** Rejects the waiting writes. */
    @Override
    public void close() {
        timer.close();
        metrics.close();
    }
}
