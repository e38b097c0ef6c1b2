package io.flaredb.server.readsnapshot;

import com.google.common.base.Stopwatch;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.internal.store.ClusterClient;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.kv.command.SnapshotHandle;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.SnapshotOpenRequest;
import io.flaredb.proto.kv.SnapshotOpenResponse;
import io.flaredb.proto.kv.SnapshotUpdateRequest;
import io.flaredb.proto.kv.SnapshotUpdateResponse;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.micrometer.core.instrument.Counter;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Opens, renews and releases snapshots while this store leads the first region. It makes one cut at
 * a time, and all requests that arrive before a cut starts share it.
 *
 * <p>A slow request gets ServerIsBusy and its retry joins it, so that the client does not take the
 * store for unresponsive. Thread-safe.
 */
public final class SnapshotCoordinator implements AutoCloseable {
    private static final int MAX_PER_USER = 16;

    /**
     * The remaining handles are reserved for administrators, so that users cannot block a backup.
     */
    private static final int MAX_FOR_USERS = SnapshotHandle.MAX_OPEN / 2;

    private static final long RESPONSE_MILLIS = 400;
    private static final Duration ABANDONED_AFTER = Duration.ofSeconds(3);

    /** Limits the pauses to a tenth of the time, within the following bounds. */
    private static final int INTERVAL_PER_PAUSE = 9;

    private static final Duration MIN_INTERVAL = Duration.ofMillis(50);
    private static final Duration MAX_INTERVAL = Duration.ofSeconds(2);

    /** Work that outlives a request, so that a retry can collect its result. */
    private record Pending<T>(CompletableFuture<T> result, Deadline abandoned) {
        Pending(CompletableFuture<T> result) {
            this(result, Deadline.after(ABANDONED_AFTER));
        }
    }

    private record Update(long timestamp, SnapshotHandle handle, boolean release) {}

    private final RegionRouter router;
    private final SnapshotProtocol protocol;
    private final MetricGroup metrics;
    private final Counter succeeded;
    private final Counter failed;

    @GuardedBy("this")
    private final Map<SnapshotHandle, Pending<Long>> openings = new HashMap<>();

    @GuardedBy("this")
    private final Map<Update, Pending<Boolean>> updates = new HashMap<>();

    @GuardedBy("this")
    private boolean cutting;

    private volatile @Nullable String lastFailure;
    private volatile boolean closed;

    public SnapshotCoordinator(
            RegionRouter router, Supplier<ClusterClient> cluster, MetricGroup metrics) {
        this.router = router;
        this.protocol = new SnapshotProtocol(cluster);
        this.metrics = metrics;
        String name = "flaredb.read.snapshot.attempts";
        String description = "The attempts of this store to cut a read snapshot";
        this.succeeded = metrics.counter(name, description, "result", "ok");
        this.failed = metrics.counter(name, description, "result", "failed");
    }

    /** Opens a snapshot that is cut after the first request with this handle. Never blocks. */
    public synchronized CompletableFuture<SnapshotOpenResponse> open(
            SnapshotOpenRequest request, String owner, boolean privileged) {
        long lifetime = request.getLifetimeMs();
        if (lifetime < Snapshot.MIN_LIFETIME.toMillis()
                || lifetime > Snapshot.MAX_LIFETIME.toMillis()) {
            throw new IllegalArgumentException(
                    "snapshot lifetime is "
                            + lifetime
                            + " ms; it must be between 1 second and 1 hour");
        }
        var handle =
                new SnapshotHandle(owner, checkId(request.getHandleId()), lifetime, privileged);
        RegionPeer first = firstRegion(request.getContext());
        first.checkNotRestoring();
        Set<SnapshotHandle> waiting = waitingResults().keySet();
        Pending<Long> earlier = openings.get(handle);
        if (earlier == null) {
            List<SnapshotHandle> open = new ArrayList<>(first.pins().handles());
            waiting.forEach(open::remove); // a cut in progress has already pinned them
            open.addAll(waiting);
            if (exceedsLimit(handle, open)) {
                throw new ChangeRejectedException(
                        "too many snapshots are open; the maximum is %d, of which users who are not administrators may have %d each and %d together; close one"
                                .formatted(SnapshotHandle.MAX_OPEN, MAX_PER_USER, MAX_FOR_USERS),
                        null);
            }
        }
        CompletableFuture<Long> timestamp =
                earlier == null ? new CompletableFuture<>() : earlier.result();
        openings.put(handle, new Pending<>(timestamp));
        if (!cutting) {
            Thread.startVirtualThread(() -> cutWhileRequested(first));
            cutting = true;
        }
        return orBusy(timestamp)
                .thenApply(value -> SnapshotOpenResponse.newBuilder().setTimestamp(value).build());
    }

    /** Renews or releases a handle of {@code owner} in all regions. Never blocks. */
    public synchronized CompletableFuture<SnapshotUpdateResponse> update(
            SnapshotUpdateRequest request, String owner, boolean privileged, boolean release) {
        var handle = new SnapshotHandle(owner, checkId(request.getHandleId()), 0, privileged);
        firstRegion(request.getContext());
        if (release) {
            openings.keySet().removeIf(each -> each.matches(owner, handle.id()));
        }
        Update update = new Update(request.getTimestamp(), handle, release);
        updates.values().removeIf(each -> each.result().isDone() && each.abandoned().isExpired());
        Pending<Boolean> earlier = updates.get(update);
        if (earlier == null
                && exceedsLimit(handle, updates.keySet().stream().map(Update::handle).toList())) {
            throw RegionErrors.serverIsBusy();
        }
        CompletableFuture<Boolean> lost =
                earlier == null
                        ? CompletableFuture.supplyAsync(
                                () -> execute(update), Thread::startVirtualThread)
                        : earlier.result();
        updates.put(update, new Pending<>(lost));
        return orBusy(lost)
                .whenComplete((_, _) -> removeIfDone(update))
                .thenApply(value -> SnapshotUpdateResponse.newBuilder().setLost(value).build());
    }

    private synchronized void removeIfDone(Update update) {
        updates.computeIfPresent(
                update, (_, pending) -> pending.result().isDone() ? null : pending);
    }

    /** Returns whether a renewal found the snapshot lost. */
    private boolean execute(Update update) {
        if (update.release()) {
            protocol.release(update.timestamp(), update.handle());
            return false;
        }
        return !protocol.renew(update.timestamp(), update.handle());
    }

    private void cutWhileRequested(RegionPeer first) {
        if (!continueCutting(first)) {
            return;
        }
        Stopwatch pause = Stopwatch.createUnstarted();
        try {
            SnapshotProtocol.PreparedCut cut = protocol.prepare();
            Map<SnapshotHandle, CompletableFuture<Long>> sharing = waitingResults();
            if (!sharing.isEmpty()) {
                pause.start();
                long timestamp = cut.execute(List.copyOf(sharing.keySet()));
                pause.stop();
                succeeded.increment();
                sharing.values().forEach(each -> each.complete(timestamp));
            }
            lastFailure = null;
        } catch (RuntimeException | OutOfMemoryError e) {
            failed.increment();
            lastFailure = Futures.unwrap(e).getMessage();
        }
        CompletableFuture.delayedExecutor(
                        intervalNanos(pause.elapsed()),
                        TimeUnit.NANOSECONDS,
                        Thread::startVirtualThread)
                .execute(() -> cutWhileRequested(first));
    }

    private static long intervalNanos(Duration pause) {
        return Math.clamp(
                pause.toNanos() * INTERVAL_PER_PAUSE,
                MIN_INTERVAL.toNanos(),
                MAX_INTERVAL.toNanos());
    }

    private synchronized boolean continueCutting(RegionPeer first) {
        cutting = !waitingResults().isEmpty() && first.isLeader() && !closed;
        return cutting;
    }

    /** Drops the abandoned requests, and returns those that need a cut. */
    private synchronized Map<SnapshotHandle, CompletableFuture<Long>> waitingResults() {
        openings.values().removeIf(each -> each.abandoned().isExpired());
        Map<SnapshotHandle, CompletableFuture<Long>> waiting = new HashMap<>();
        openings.forEach((handle, opening) -> {
            if (!opening.result().isDone()) {
                waiting.put(handle, opening.result());
            }
        });
        return waiting;
    }

    private <T> CompletableFuture<T> orBusy(CompletableFuture<T> result) {
        return result.copy()
                .orTimeout(RESPONSE_MILLIS, TimeUnit.MILLISECONDS)
                .exceptionally(failure -> {
                    String cause =
                            failure instanceof TimeoutException
                                    ? lastFailure
                                    : Futures.unwrap(failure).getMessage();
                    throw RegionErrors.serverIsBusy(
                            Duration.ZERO,
                            "the snapshot is waiting for all regions and the placement driver"
                                    + (cause == null ? "" : "; the last attempt failed: " + cause));
                });
    }

    private static boolean exceedsLimit(SnapshotHandle added, List<SnapshotHandle> existing) {
        List<String> users =
                existing.stream()
                        .filter(each -> !each.privileged())
                        .map(SnapshotHandle::owner)
                        .toList();
        return existing.size() >= SnapshotHandle.MAX_OPEN
                || (!added.privileged()
                        && (users.size() >= MAX_FOR_USERS
                                || Collections.frequency(users, added.owner()) >= MAX_PER_USER));
    }

    @CanIgnoreReturnValue
    private RegionPeer firstRegion(RegionContext target) {
        RegionPeer region = router.leader(target);
        region.view().checkContains(Bytes.EMPTY);
        return region;
    }

    private static long checkId(long handleId) {
        if (handleId == 0) {
            throw new IllegalArgumentException(
                    "handle_id is 0; choose a random number for each snapshot");
        }
        return handleId;
    }

    /** Starts no further cuts. */
    @Override
    public void close() {
        closed = true;
        metrics.close();
    }
}
