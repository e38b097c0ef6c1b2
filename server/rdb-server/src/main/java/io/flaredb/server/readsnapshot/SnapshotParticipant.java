package io.flaredb.server.readsnapshot;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.SnapshotHandle;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.SnapshotStepRequest;
import io.flaredb.proto.kv.SnapshotStepRequest.Step;
import io.flaredb.proto.kv.SnapshotStepResponse;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.server.admission.ReadPool;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.server.region.ReplicaView;
import io.flaredb.storage.engine.StorageEngine;
import io.micrometer.core.instrument.Timer;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Executes the coordinator's steps in this store's regions, and expires their pins. Thread-safe.
 */
public final class SnapshotParticipant implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(SnapshotParticipant.class);
    private static final long SWEEP_INTERVAL_MILLIS = 500;
    private static final int MAX_OWNER_CHARS = 1_024;

    private final StorageEngine engine;
    private final RegionRouter router;
    private final Supplier<Collection<RegionPeer>> regions;
    private final ReadPool readPool;
    private final Function<RegionPeer, CompletableFuture<Void>> finishCommits;
    private final MetricGroup metrics;
    private final Timer pauses;
    private final Map<RegionPeer, WriteHold> holds = new ConcurrentHashMap<>();
    private final ScheduledExecutorService scheduler;

    /**
     * Creates the participant of a store.
     *
     * @param finishCommits completes when the transactions that a region has committed are applied
     *     in all their regions
     */
    public SnapshotParticipant(
            TaskScheduler threads,
            StorageEngine engine,
            RegionRouter router,
            Supplier<Collection<RegionPeer>> regions,
            ReadPool readPool,
            Function<RegionPeer, CompletableFuture<Void>> finishCommits,
            MetricGroup metrics) {
        this.engine = engine;
        this.scheduler = threads.newSerialExecutor("snapshot-timer");
        this.router = router;
        this.regions = regions;
        this.readPool = readPool;
        this.finishCommits = finishCommits;
        this.metrics = metrics;
        this.pauses =
                metrics.timer(
                        "flaredb.read.snapshot.pause",
                        "The time for which a read snapshot paused the writes of a region");
        metrics.gauge(
                "flaredb.read.snapshots",
                "The read snapshots that this store has pinned",
                () ->
                        (double)
                                regions.get().stream()
                                        .flatMap(each -> each.pins().timestamps().stream())
                                        .distinct()
                                        .count());
    }

    /** Starts to expire pins. */
    public void start() {
        var _ =
                scheduler.scheduleWithFixedDelay(
                        this::sweep,
                        SWEEP_INTERVAL_MILLIS,
                        SWEEP_INTERVAL_MILLIS,
                        TimeUnit.MILLISECONDS);
    }

    private void sweep() {
        try {
            for (RegionPeer region : regions.get()) {
                if (!region.pins().timestamps().isEmpty()) {
                    region.pins().expire(engine.replicas().diskSpace().isLow());
                }
            }
            holds.forEach((region, hold) -> {
                if (!hold.tenure().isCurrent()) {
                    hold.interrupt();
                    holds.remove(region, hold);
                }
            });
        } catch (RuntimeException | OutOfMemoryError e) {
            log.warn("could not expire read snapshots and will retry: {}", e.toString());
        }
    }

    /** Executes a step. Every step is idempotent. Never blocks. */
    public CompletableFuture<SnapshotStepResponse> execute(SnapshotStepRequest request) {
        RegionContext target = request.getContext();
        RegionPeer region =
                request.getStep() == Step.STEP_PROBE
                        ? router.replica(target)
                        : router.leader(target);
        ReplicaView view = region.view();
        view.checkContains(Bytes.wrap(request.getKey().toByteArray()));
        var response = SnapshotStepResponse.newBuilder().setEndKey(view.descriptor().getEndKey());
        CompletableFuture<?> done =
                switch (request.getStep()) {
                    case STEP_PREPARE -> prepare(region, request).thenAccept(response::setHoldId);
                    case STEP_HOLD ->
                            holdOf(region, request).hold().thenCompose(_ -> finishCommits(region));
                    case STEP_EXTEND -> {
                        var _ = holdOf(region, request).hold();
                        yield CompletableFuture.completedFuture(null);
                    }
                    case STEP_CUT -> cut(region, request);
                    case STEP_RESUME -> holdOf(region, request).resume();
                    case STEP_RENEW, STEP_RELEASE ->
                            update(region, request)
                                    .thenRun(() -> checkRangeUnchanged(region, target));
                    case STEP_PROBE -> probe(region, request);
                    case STEP_UNSPECIFIED, UNRECOGNIZED ->
                            throw new IllegalArgumentException(
                                    "step is "
                                            + request.getStepValue()
                                            + "; it must be a known step");
                };
        return done.thenApply(_ -> response.build());
    }

    /** Does the slow work, and detects an unavailable region, before any region is held. */
    private CompletableFuture<Long> prepare(RegionPeer region, SnapshotStepRequest request) {
        region.checkNotRestoring();
        LeaderTenure tenure = region.requireTenure();
        region.view()
                .checkEpoch(
                        request.getContext()
                                .getRegionEpoch()); // the response has the tenure's range
        WriteHold hold =
                holds.compute(
                        region,
                        (_, last) -> {
                            if (last != null) {
                                if (last.attempt() == request.getTimestamp()
                                        && last.tenure() == tenure) {
                                    return last;
                                }
                                last.interrupt();
                            }
                            return new WriteHold(
                                    request.getTimestamp(),
                                    WriteHold.timeoutAfter(request.getFailedCuts()),
                                    tenure,
                                    scheduler,
                                    pauses);
                        });
        return propose(region, new RaftCommand.Tick())
                .thenCompose(_ -> finishCommits(region))
                .thenRunAsync(
                        () -> engine.pin().close(), readPool::submit) // drains the write buffer
                .thenApply(_ -> hold.id());
    }

    private CompletableFuture<Void> finishCommits(RegionPeer region) {
        return finishCommits
                .apply(region)
                .exceptionally(failure -> {
                    throw new ChangeRejectedException(
                            "region %s cannot finish a committed transaction: %s"
                                    .formatted(region.id(), Futures.unwrap(failure).getMessage()),
                            null);
                });
    }

    private CompletableFuture<Void> cut(RegionPeer region, SnapshotStepRequest request) {
        var cut = new RaftCommand.Cut(request.getTimestamp(), handles(request));
        return holdOf(region, request)
                .hold()
                .thenRun(region::checkNotRestoring)
                .thenCompose(_ -> propose(region, cut))
                .thenRun(() -> {
                    if (region.pins().find(cut.timestamp()) == null) {
                        throw new ChangeRejectedException(
                                "region "
                                        + region.id()
                                        + " has too many open snapshots, or a later one",
                                null);
                    }
                });
    }

    private static CompletableFuture<?> update(RegionPeer region, SnapshotStepRequest request) {
        SnapshotHandle handle = handles(request).getFirst();
        return propose(
                region,
                new RaftCommand.UpdatePin(
                        request.getTimestamp(),
                        handle.owner(),
                        handle.id(),
                        request.getStep() == Step.STEP_RELEASE));
    }

    /** An update that follows a split in the log does not reach the new region. */
    private static void checkRangeUnchanged(RegionPeer region, RegionContext target) {
        region.checkEpochVersion(target.getRegionEpoch().getVersion());
    }

    private static CompletableFuture<?> probe(RegionPeer region, SnapshotStepRequest request) {
        SnapshotHandle handle = handles(request).getFirst();
        if (!region.pins().hasHandle(request.getTimestamp(), handle.owner(), handle.id())) {
            throw RegionErrors.snapshotNotFound(region, request.getTimestamp());
        }
        return CompletableFuture.completedFuture(null);
    }

    private static CompletableFuture<?> propose(RegionPeer region, RaftCommand command) {
        if (!region.space().hasSpaceFor(command)) {
            throw RegionErrors.serverIsBusy(
                    RegionErrors.DISK_FULL_BACKOFF,
                    "disk full, and the reserved space is exhausted");
        }
        return region.propose(command);
    }

    private WriteHold holdOf(RegionPeer region, SnapshotStepRequest request) {
        WriteHold hold = holds.get(region);
        if (hold == null || hold.id() != request.getHoldId()) {
            throw WriteHold.interrupted(region);
        }
        return hold;
    }

    private static List<SnapshotHandle> handles(SnapshotStepRequest request) {
        int count = request.getHandlesCount();
        if (count < 1 || count > SnapshotHandle.MAX_OPEN) {
            throw new IllegalArgumentException(
                    "request has %d handles; it must have between 1 and %d"
                            .formatted(count, SnapshotHandle.MAX_OPEN));
        }
        return request.getHandlesList().stream().map(SnapshotParticipant::handle).toList();
    }

    private static SnapshotHandle handle(SnapshotStepRequest.Handle handle) {
        if (handle.getOwner().length() > MAX_OWNER_CHARS) {
            throw new IllegalArgumentException(
                    "owner has %d characters; the maximum is %d"
                            .formatted(handle.getOwner().length(), MAX_OWNER_CHARS));
        }
        return new SnapshotHandle(
                handle.getOwner(), handle.getId(), handle.getLifetimeMs(), handle.getPrivileged());
    }

    /** Releases all pins. Call it after the replicas have stopped and before the engine closes. */
    @Override
    public void close() {
        holds.values().forEach(WriteHold::interrupt);
        if (!scheduler.isShutdown()) {
            scheduler.execute(scheduler::shutdownNow); // drops the timers after the queued writes
        }
        scheduler.close();
        regions.get().forEach(region -> region.pins().close());
        metrics.close();
    }
}
