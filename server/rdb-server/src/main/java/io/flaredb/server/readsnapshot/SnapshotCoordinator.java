package io.flaredb.server.readsnapshot;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.kv.command.SnapshotHandle;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.SnapshotOpenRequest;
import io.flaredb.proto.kv.SnapshotOpenResponse;
import io.flaredb.proto.kv.SnapshotUpdateRequest;
import io.flaredb.proto.kv.SnapshotUpdateResponse;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.message.KvRequestValidator;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.storage.mutation.KeyRangeSet;
import io.micrometer.core.instrument.Counter;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Opens, renews and releases the snapshots whose first region this store leads. It makes one cut of
 * a range at a time, and all requests that arrive before a cut starts share it.
 *
 * <p>A slow request gets ServerIsBusy and its retry joins it, so that the client does not take the
 * store for unresponsive. Thread-safe.
 */
public final class SnapshotCoordinator implements AutoCloseable {

    private static final Duration RESPONSE_TIME = Duration.ofMillis(400);
    private static final Duration ABANDONED_AFTER = Duration.ofSeconds(3);

    private static final Duration MIN_INTERVAL = Duration.ofMillis(50);

    /** Work that outlives a request, so that a retry can collect its result. */
    private record Pending<T>(CompletableFuture<T> result, long lastRequestNanos) {}

    private record Opening(KeyRange range, SnapshotHandle handle) {}

    private record Update(KeyRange range, long timestamp, SnapshotHandle handle, boolean release) {}

    private final RegionRouter router;
    private final ControlLoop loop;
    private final Supplier<ClusterClient> cluster;
    private final MetricGroup metrics;
    private final Counter succeeded;
    private final Counter failed;

    @GuardedBy("this")
    private final Map<Opening, Pending<Long>> openings = new HashMap<>();

    @GuardedBy("this")
    private final Map<Update, Pending<Boolean>> updates = new HashMap<>();

    /**
     * The ranges that are being cut, each with the failure of its last attempt or an empty string.
     */
    @GuardedBy("this")
    private final Map<KeyRange, String> cutting = new HashMap<>();

    private final CompletableFuture<Boolean> drained = new CompletableFuture<>();
    private volatile boolean closed;

    public SnapshotCoordinator(
            ControlLoop loop,
            RegionRouter router,
            Supplier<ClusterClient> cluster,
            MetricGroup metrics) {
        this.router = router;
        this.loop = loop;
        this.cluster = cluster;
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
        KeyRange range = rangeOf(request.getStartKey(), request.getEndKey());
        RegionPeer first = firstRegion(request.getContext(), range);
        first.checkNotRestoring();
        first.dispute().check();
        List<SnapshotHandle> waiting = waiting().map(Opening::handle).toList();
        Opening opening = new Opening(range, handle);
        Pending<Long> earlier = openings.get(opening);
        if (earlier == null) {
            List<SnapshotHandle> open = new ArrayList<>(first.pins().handles());
            waiting.forEach(open::remove); // a cut in progress has already pinned them
            open.addAll(waiting);
            if (handle.exceedsLimit(open)) {
                throw new ChangeRejectedException(
                        "too many snapshots are open; the maximum is %d, of which users who are not administrators may have %d each and %d together; close one"
                                .formatted(
                                        SnapshotHandle.MAX_OPEN,
                                        SnapshotHandle.MAX_PER_USER,
                                        SnapshotHandle.MAX_FOR_USERS),
                        null);
            }
        }
        CompletableFuture<Long> timestamp =
                earlier == null ? new CompletableFuture<>() : earlier.result();
        openings.put(opening, pending(timestamp));
        if (!closed && cutting.putIfAbsent(range, "") == null) {
            loop.execute(() -> cutWhileRequested(range));
        }
        return orBusy(timestamp, range)
                .thenApply(value -> SnapshotOpenResponse.newBuilder().setTimestamp(value).build());
    }

    /** Renews or releases a handle of {@code owner} in all regions. Never blocks. */
    public synchronized CompletableFuture<SnapshotUpdateResponse> update(
            SnapshotUpdateRequest request, String owner, boolean privileged, boolean release) {
        var handle = new SnapshotHandle(owner, checkId(request.getHandleId()), 0, privileged);
        KeyRange range = rangeOf(request.getStartKey(), request.getEndKey());
        firstRegion(request.getContext(), range);
        if (release) {
            openings.entrySet()
                    .removeIf(each ->
                            each.getKey().handle().matches(owner, handle.id())
                                    && each.getValue().result().isDone());
        }
        Update update = new Update(range, request.getTimestamp(), handle, release);
        updates.values().removeIf(each -> each.result().isDone() && isAbandoned(each));
        Pending<Boolean> earlier = updates.get(update);
        if (earlier == null
                && handle.exceedsLimit(updates.keySet().stream().map(Update::handle).toList())) {
            throw RegionErrors.serverIsBusy(
                    RejectionReason.READ_SNAPSHOT,
                    "too many snapshots are being renewed or released");
        }
        CompletableFuture<Boolean> lost =
                earlier == null ? loop.spawn(() -> execute(update)) : earlier.result();
        updates.put(update, pending(lost));
        return Futures.always(orBusy(lost, range), () -> removeIfDone(update))
                .thenApply(value -> SnapshotUpdateResponse.newBuilder().setLost(value).build());
    }

    private synchronized void removeIfDone(Update update) {
        updates.computeIfPresent(
                update, (_, pending) -> pending.result().isDone() ? null : pending);
    }

    /** Returns whether a renewal found the snapshot lost. */
    private boolean execute(Update update) {
        var protocol = new SnapshotProtocol(cluster.get(), update.range());
        if (update.release()) {
            protocol.release(update.timestamp(), update.handle());
            return false;
        }
        return !protocol.renew(update.timestamp(), update.handle());
    }

    private void cutWhileRequested(KeyRange range) {
        RegionPeer first = router.findLed(range.startInclusive());
        synchronized (this) {
            if (waitingResults(range).isEmpty() || first == null || closed) {
                cutting.remove(range);
                if (closed && cutting.isEmpty()) {
                    drained.complete(true);
                }
                return;
            }
        }
        var protocol = new SnapshotProtocol(cluster.get(), range);
        var cut = new SnapshotCut(loop, protocol, () -> waitingResults(range));
        var attempt = Futures.started(() -> loop.start("SnapshotCut", first.id(), cut::run));
        Futures.whenEnded(attempt, failure -> onAttemptEnded(range, failure));
    }

    private synchronized void onAttemptEnded(KeyRange range, @Nullable Throwable failure) {
        (failure == null ? succeeded : failed).increment();
        cutting.put(range, failure == null ? "" : String.valueOf(failure.getMessage()));
        loop.schedule(MIN_INTERVAL, () -> cutWhileRequested(range));
    }

    private synchronized String lastFailure(KeyRange range) {
        return cutting.getOrDefault(range, "");
    }

    private <T> Pending<T> pending(CompletableFuture<T> result) {
        return new Pending<>(result, loop.scheduler().nanoTime());
    }

    private boolean isAbandoned(Pending<?> pending) {
        return loop.scheduler().nanoTime() - pending.lastRequestNanos() > ABANDONED_AFTER.toNanos();
    }

    /** Drops the abandoned requests, and returns those that need a cut. */
    private synchronized Stream<Opening> waiting() {
        openings.values().removeIf(this::isAbandoned);
        return openings.entrySet().stream()
                .filter(each -> !each.getValue().result().isDone())
                .map(Map.Entry::getKey);
    }

    private synchronized Map<SnapshotHandle, CompletableFuture<Long>> waitingResults(
            KeyRange range) {
        Map<SnapshotHandle, CompletableFuture<Long>> results = new HashMap<>();
        for (Opening each : waiting().filter(opening -> opening.range().equals(range)).toList()) {
            results.put(each.handle(), Objects.requireNonNull(openings.get(each)).result());
        }
        return results;
    }

    private <T> CompletableFuture<T> orBusy(CompletableFuture<T> result, KeyRange range) {
        return loop.submit(() -> loop.within(RESPONSE_TIME, result))
                .exceptionally(failure -> {
                    String cause =
                            failure instanceof TimeoutException
                                    ? lastFailure(range)
                                    : Futures.unwrap(failure).getMessage();
                    throw RegionErrors.serverIsBusy(
                            RejectionReason.READ_SNAPSHOT,
                            "the snapshot is waiting for all regions and the placement driver"
                                    + (cause == null || cause.isEmpty()
                                            ? ""
                                            : "; the last attempt failed: " + cause));
                });
    }

    @CanIgnoreReturnValue
    private RegionPeer firstRegion(RegionContext target, KeyRange range) {
        RegionPeer region = router.leader(target);
        region.view().checkContains(range.startInclusive());
        return region;
    }

    /** Validates the range of a request. */
    @CanIgnoreReturnValue
    public static KeyRange rangeOf(ByteString start, ByteString end) {
        KeyRange range = KvRequestValidator.range(start, end);
        if (range.isEmpty() || range.startInclusive().compareTo(KeyRangeSet.endOf(range)) >= 0) {
            throw new IllegalArgumentException(
                    "the snapshot's range from %s to %s is empty; its start must be below its end"
                            .formatted(range.startInclusive(), range.endExclusive()));
        }
        return range;
    }

    private static long checkId(long handleId) {
        if (handleId == 0) {
            throw new IllegalArgumentException(
                    "handle_id is 0; choose a random number for each snapshot");
        }
        return handleId;
    }

    /**
     * Starts no further cuts, and completes when those in progress have ended. The other stores
     * would hold their writes for an abandoned cut until it times out.
     */
    public synchronized CompletableFuture<?> drain() {
        closed = true;
        if (cutting.isEmpty()) {
            drained.complete(true);
        }
        return drained;
    }

    @Override
    public void close() {
        closed = true;
        metrics.close();
    }
}
