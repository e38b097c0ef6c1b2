package io.flaredb.server.readsnapshot;

import com.google.common.collect.Lists;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.SnapshotHandle;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.ScannedRange;
import io.flaredb.proto.kv.SnapshotStepRequest;
import io.flaredb.proto.kv.SnapshotStepRequest.Step;
import io.flaredb.proto.kv.SnapshotStepResponse;
import io.flaredb.raft.RaftFailure;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.server.admission.ReadPool;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.storage.engine.StorageEngine;
import io.micrometer.core.instrument.Timer;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Executes the coordinator's steps in this store's regions, and expires their pins. Thread-safe.
 */
public final class SnapshotParticipant implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(SnapshotParticipant.class);
    private static final long SWEEP_INTERVAL_MILLIS = 1_000;
    private static final int MAX_OWNER_CHARS = 1_024;
    private static final int MAX_HOLDS = 16_384;
    private static final int REGIONS_PER_BATCH = 16;

    /** Limits the pauses to a tenth of the time, up to the following interval. */
    private static final int INTERVAL_PER_PAUSE = 9;

    private static final Duration MAX_INTERVAL = Duration.ofSeconds(1);

    private final StorageEngine engine;
    private final RegionRouter router;
    private final Supplier<Collection<RegionPeer>> regions;
    private final ReadPool readPool;
    private final MetricGroup metrics;
    private final Timer pauses;
    private final Timer drains;
    private final TaskScheduler threads;
    private final ScheduledExecutorService scheduler;

    // Changed only on the scheduler's thread.
    private final Map<Long, WriteHold> holds = new ConcurrentHashMap<>();
    private long nextPauseNanos;

    public SnapshotParticipant(
            TaskScheduler threads,
            StorageEngine engine,
            RegionRouter router,
            Supplier<Collection<RegionPeer>> regions,
            ReadPool readPool,
            MetricGroup metrics) {
        this.engine = engine;
        this.scheduler = threads.newSerialExecutor("read-snapshots");
        this.nextPauseNanos = threads.nanoTime();
        this.router = router;
        this.regions = regions;
        this.readPool = readPool;
        this.threads = threads;
        this.metrics = metrics;
        this.pauses =
                metrics.timer(
                        "flaredb.read.snapshot.pause",
                        "The time for which a read snapshot paused the writes of this store");
        this.drains =
                metrics.timer(
                        "flaredb.read.snapshot.drain",
                        "The time for which a read snapshot stopped new transactions on this store");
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
        scheduler.scheduleWithFixedDelay(
                this::sweep, SWEEP_INTERVAL_MILLIS, SWEEP_INTERVAL_MILLIS, TimeUnit.MILLISECONDS);
    }

    private void sweep() {
        try {
            for (RegionPeer region : regions.get()) {
                if (!region.pins().timestamps().isEmpty()) {
                    region.pins().expire(engine.diskSpace().isLow());
                }
            }
            holds.values().removeIf(WriteHold::isObsolete);
        } catch (RuntimeException | OutOfMemoryError e) {
            log.warn("could not expire read snapshots and will retry: {}", e.toString());
        }
    }

    /** Executes a step. Every step is idempotent. Never blocks. */
    public CompletableFuture<SnapshotStepResponse> execute(SnapshotStepRequest request) {
        Step step = request.getStep();
        RegionContext target = request.getContext();
        // The steps of a hold must reach this store even if the key has a new leader.
        RegionPeer addressed =
                step == Step.STEP_PROBE || holds.containsKey(request.getHoldId())
                        ? router.replica(target)
                        : router.leader(target);
        if (step == Step.STEP_LOCATE || step == Step.STEP_PROBE) {
            addressed.checkNotFrozen();
            addressed.view().checkContains(Bytes.wrap(request.getKey().toByteArray()));
        }
        if (step == Step.STEP_PROBE) {
            return CompletableFuture.completedFuture(probe(addressed, request));
        }
        var response = SnapshotStepResponse.newBuilder();
        return CompletableFuture.supplyAsync(() -> start(request, response), scheduler)
                .thenCompose(done -> done)
                .handle((_, failure) -> {
                    if (failure == null) {
                        return response.build();
                    }
                    // The error of another region must not change the sender's route.
                    Throwable cause = Futures.unwrap(failure);
                    String reason =
                            cause instanceof RegionException e
                                    ? e.error().getServerIsBusy().getMessage()
                                    : "";
                    throw cause instanceof RegionException || cause instanceof RaftFailure
                            ? new ChangeRejectedException(
                                    reason.isEmpty()
                                            ? "a region cannot log the cut: " + cause.getMessage()
                                            : reason,
                                    cause)
                            : new CompletionException(cause);
                });
    }

    private CompletableFuture<?> start(
            SnapshotStepRequest request, SnapshotStepResponse.Builder response) {
        KeyRange range = SnapshotProtocol.rangeOf(request.getRange());
        Consumer<List<LeaderTenure>> report =
                led ->
                        led.forEach(each ->
                                response.addRanges(
                                        SnapshotProtocol.toProto(each.range().intersect(range))));
        CompletableFuture<?> done = CompletableFuture.completedFuture(true);
        switch (request.getStep()) {
            case STEP_LOCATE -> {
                report.accept(ledIn(range));
                response.setDelayMs(
                        (int)
                                TimeUnit.NANOSECONDS.toMillis(
                                        Math.max(0, nextPauseNanos - threads.nanoTime())));
            }
            case STEP_PREPARE -> done = prepare(range).thenAccept(response::setHoldId);
            case STEP_DRAIN -> done = holdOf(request).drain(ledIn(range)).thenAccept(report);
            case STEP_HOLD -> holdOf(request).hold();
            case STEP_CUT ->
                    done =
                            holdOf(request)
                                    .cut(
                                            new RaftCommand.Cut(
                                                    request.getTimestamp(),
                                                    range,
                                                    handles(request)));
            case STEP_ABORT -> holdOf(request).abort();
            case STEP_RENEW, STEP_RELEASE ->
                    done =
                            inBatches(
                                    ledIn(range).stream()
                                            .<Supplier<CompletableFuture<?>>>map(
                                                    each -> () -> update(each, request, response))
                                            .toList(),
                                    scheduler);
            default ->
                    throw new IllegalArgumentException(
                            "step is " + request.getStepValue() + "; it must be a known step");
        }
        return done;
    }

    private List<LeaderTenure> ledIn(KeyRange range) {
        return regions.get().stream()
                .map(RegionPeer::tenure)
                .filter(Objects::nonNull)
                .filter(tenure -> !tenure.range().intersect(range).isEmpty())
                .toList();
    }

    /**
     * Starts a few proposals at a time, so that the writes of clients are logged between them.
     * Completes on the thread.
     */
    static CompletableFuture<?> inBatches(
            List<Supplier<CompletableFuture<?>>> proposals, Executor thread) {
        CompletableFuture<?> done = CompletableFuture.completedFuture(true);
        for (var batch : Lists.partition(proposals, REGIONS_PER_BATCH)) {
            done =
                    Futures.after(
                            done,
                            () ->
                                    Futures.forEach(batch, Supplier::get)
                                            .whenCompleteAsync((_, _) -> {}, thread));
        }
        return done;
    }

    /** Does the slow work before any region is held. Returns the ID of the hold. */
    private CompletableFuture<Long> prepare(KeyRange range) {
        if (holds.size() >= MAX_HOLDS) {
            throw new ChangeRejectedException("too many snapshots are being opened", null);
        }
        List<LeaderTenure> led = ledIn(range);
        led.forEach(each -> each.peer().checkNotRestoring());
        led.forEach(each -> each.peer().dispute().check());
        long id = threads.random().nextLong();
        WriteHold hold = new WriteHold(range, scheduler, threads::nanoTime, this::onResumed);
        holds.put(id, hold);
        return hold.prepare(led)
                .thenRunAsync(
                        () -> engine.pin().close(), readPool::submit) // drains the write buffer
                .thenApply(_ -> id);
    }

    private void onResumed(long transactionNanos, long writeNanos) {
        drains.record(transactionNanos, TimeUnit.NANOSECONDS);
        pauses.record(writeNanos, TimeUnit.NANOSECONDS);
        long nowNanos = threads.nanoTime();

        // The coordinators of all ranges wait for the same time, so that their pauses overlap.
        if (nowNanos - nextPauseNanos >= 0) {
            nextPauseNanos =
                    nowNanos
                            + Math.min(
                                    transactionNanos * INTERVAL_PER_PAUSE, MAX_INTERVAL.toNanos());
        }
    }

    /** A region that fails is missing from the response, so the coordinator tries it again. */
    private CompletableFuture<?> update(
            LeaderTenure tenure,
            SnapshotStepRequest request,
            SnapshotStepResponse.Builder response) {
        SnapshotHandle handle = handles(request).getFirst();
        var update =
                new RaftCommand.UpdatePin(
                        request.getTimestamp(),
                        handle.owner(),
                        handle.id(),
                        request.getStep() == Step.STEP_RELEASE);
        ScannedRange part =
                SnapshotProtocol.toProto(
                        tenure.range().intersect(SnapshotProtocol.rangeOf(request.getRange())));
        return Futures.started(
                        () -> {
                            checkSpace(tenure.peer(), update);
                            return tenure.propose(update);
                        })
                .thenRunAsync(
                        () -> {
                            response.addRanges(part);
                            if (!update.release()
                                    && !tenure.peer()
                                            .pins()
                                            .hasHandle(
                                                    update.timestamp(),
                                                    handle.owner(),
                                                    handle.id())) {
                                response.addUnpinned(part);
                            }
                        },
                        scheduler)
                .handle((_, _) -> true);
    }

    private static SnapshotStepResponse probe(RegionPeer region, SnapshotStepRequest request) {
        SnapshotHandle handle = handles(request).getFirst();
        if (!region.pins().hasHandle(request.getTimestamp(), handle.owner(), handle.id())) {
            throw RegionErrors.snapshotNotFound(region, request.getTimestamp());
        }
        return SnapshotStepResponse.getDefaultInstance();
    }

    static void checkSpace(RegionPeer region, RaftCommand command) {
        if (!region.space().hasSpaceFor(command)) {
            throw new ChangeRejectedException(
                    "disk full, and the reserved space is exhausted", null);
        }
    }

    private WriteHold holdOf(SnapshotStepRequest request) {
        WriteHold hold = holds.get(request.getHoldId());
        if (hold == null) {
            throw WriteHold.timedOut();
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
        if (!scheduler.isShutdown()) {
            scheduler.execute(() -> holds.values().forEach(WriteHold::abort));
            scheduler.execute(scheduler::shutdownNow); // drops the timers after the queued writes
        }
        scheduler.close();
        regions.get().forEach(region -> region.pins().close());
        metrics.close();
    }
}
