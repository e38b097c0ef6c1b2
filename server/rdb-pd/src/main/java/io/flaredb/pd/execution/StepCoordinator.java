package io.flaredb.pd.execution;

import io.flaredb.pd.event.EventJournal;
import io.flaredb.pd.heartbeat.RegionStatsCache;
import io.flaredb.pd.heartbeat.StoreMonitor;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.pd.schedule.SchedulerKind;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionHeartbeatResponse;
import io.flaredb.proto.pd.RegionSettings;
import io.flaredb.proto.pd.ReplacePeer;
import io.flaredb.proto.pd.ScheduledStep;
import io.flaredb.proto.pd.StepKind;
import io.flaredb.rpc.logging.LogBurstLimiter;
import io.flaredb.rpc.time.TimeSource;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Runs the schedulers and executes their steps during one term of the placement driver.
 *
 * <p>Region heartbeats drive all work, so a leader that receives none decides nothing. A step is
 * committed to the metadata before the region's leader receives it. Thread-safe.
 */
public final class StepCoordinator {
    private static final Logger log = LoggerFactory.getLogger(StepCoordinator.class);
    private static final LogBurstLimiter END_LOG =
            new LogBurstLimiter(log, Level.INFO, "ended scheduler steps");

    private static final Duration ROUND_INTERVAL = Duration.ofSeconds(1);

    /** A round takes linear time, and must leave most of the thread to the heartbeats. */
    private static final Duration PAUSE_PER_THOUSAND_REGIONS = Duration.ofMillis(30);

    private static final String FINISHED = "finished";
    private static final String ABANDONED = "abandoned";

    /** The instructions that a region's leader has received at one epoch, and their last error. */
    private record Attempts(RegionEpoch epoch, int count, String lastError) {}

    private final MetadataStore metadata;
    private final EventJournal events;
    private final TimeSource clock;
    private final MeterRegistry metrics;
    private final LongSupplier newPeerIds;
    private final StoreStability stability;
    private final ClusterObserver observer;
    private final MergeTimer mergeTimer;
    private final Map<Long, Attempts> attempts = new ConcurrentHashMap<>(); // by region ID
    private final Map<Long, Long> leaderStores = new HashMap<>(); // by region ID; guarded by this
    private long lastRoundNanos; // guarded by this
    private volatile boolean roundRequested = true;

    /**
     * Creates the coordinator of a term.
     *
     * @param newPeerIds allocates an unused peer ID; may block
     */
    public StepCoordinator(
            MetadataStore metadata,
            StoreMonitor stores,
            RegionStatsCache regions,
            Supplier<RegionSettings> regionSettings,
            LongSupplier newPeerIds,
            EventJournal events,
            TimeSource clock,
            MeterRegistry metrics) {
        this.metrics = metrics;
        this.metadata = metadata;
        this.events = events;
        this.clock = clock;
        this.lastRoundNanos = clock.nanoTime();
        this.newPeerIds = newPeerIds;
        this.stability = new StoreStability(clock::nanoTime);
        this.mergeTimer = new MergeTimer(clock::nanoTime);
        this.observer =
                new ClusterObserver(
                        stores,
                        regions,
                        stability,
                        mergeTimer,
                        regionSettings,
                        clock::nanoTime,
                        lastRoundNanos);
        for (SchedulerKind kind :
                SchedulerKind.values()) { // rate() misses the first increment of a new series
            endedSteps(kind.label(), FINISHED);
            endedSteps(kind.label(), ABANDONED);
        }
    }

    private Counter endedSteps(String scheduler, String result) {
        return Counter.builder("flaredb.scheduler.steps")
                .description("Scheduler steps that have ended under this member's leadership")
                .tags("scheduler", scheduler, "result", result)
                .register(metrics);
    }

    public StoreStability stability() {
        return stability;
    }

    ClusterObserver observer() {
        return observer;
    }

    /** Makes the schedulers run at the next region heartbeat. Does not block. */
    public void requestRound() {
        roundRequested = true;
    }

    /** Discards the state of a region that was merged away. */
    public synchronized void forget(long regionId) {
        attempts.remove(regionId);
        leaderStores.remove(regionId);
        mergeTimer.forget(regionId);
    }

    /** Delays the merge of one part of a split. */
    public void onSplit(long regionId) {
        mergeTimer.onSplit(regionId);
    }

    /** Returns the last error that a region's leader reported for its step, or an empty string. */
    String lastError(long regionId) {
        Attempts known = attempts.get(regionId);
        return known == null ? "" : known.lastError();
    }

    /** Records the store that leads a region according to its stored route. */
    public synchronized void onLeader(long regionId, long storeId) {
        Long previous = leaderStores.put(regionId, storeId);
        if (previous != null && previous != storeId) {
            stability.lostLeadership(previous);
        }
    }

    /**
     * Advances a region's step, runs the schedulers if they are due, and returns the instruction
     * for the region's leader. Blocks until any change is committed.
     *
     * @param heartbeat must match the stored route of its region
     */
    public synchronized RegionHeartbeatResponse onHeartbeat(RegionHeartbeatRequest heartbeat) {
        RegionHeartbeatResponse response = advance(heartbeat);
        if (!isRoundDue()) {
            return response;
        }
        roundRequested = false;
        lastRoundNanos = clock.nanoTime();
        Map<Long, ScheduledStep> before = metadata.current().steps();
        boolean hadStep = before.containsKey(heartbeat.getRegion().getId());
        metadata.change(
                state -> SchedulingRound.decide(state, observer, clock.currentTimeMillis()));
        metadata.current().steps().values().stream()
                .filter(step -> !before.containsKey(step.getRegionId()))
                .forEach(events::stepStarted);
        return hadStep ? response : advance(heartbeat.toBuilder().clearStepError().build());
    }

    private boolean isRoundDue() {
        long elapsedNanos = clock.nanoTime() - lastRoundNanos;
        long thousands = metadata.current().regions().size() / 1_000;
        return (roundRequested || elapsedNanos >= ROUND_INTERVAL.toNanos())
                && elapsedNanos >= thousands * PAUSE_PER_THOUSAND_REGIONS.toNanos();
    }

    private RegionHeartbeatResponse advance(RegionHeartbeatRequest heartbeat) {
        long regionId = heartbeat.getRegion().getId();
        ScheduledStep step = metadata.current().steps().get(regionId);
        if (step == null) {
            return RegionHeartbeatResponse.getDefaultInstance();
        }
        Attempts made = recordOutcome(heartbeat);
        StepAction action =
                StepMapper.isKnown(step)
                        ? new StepEvaluator(observer, metadata.current(), heartbeat, made.count())
                                .evaluate(StepMapper.fromProto(step))
                        : new StepAction.Abandon("this version cannot execute it");
        RegionHeartbeatResponse.Builder response = RegionHeartbeatResponse.newBuilder();
        switch (action) {
            case StepAction.Wait() -> {}
            case StepAction.Finish() -> {
                end(step, "finished");
                events.stepFinished(step);
                if (step.getKind() == StepKind.STEP_KIND_MERGE) {
                    mergeTimer.forget(regionId);
                }
                endedSteps(step.getScheduler(), FINISHED).increment();
                requestRound();
            }
            case StepAction.Abandon(String reason) -> {
                abandon(step, reason, made.lastError());
                events.stepAbandoned(step, reason); // The store's error could contain a key.
                endedSteps(step.getScheduler(), ABANDONED).increment();
            }
            case StepAction.ChangePeers change ->
                    response.setReplace(instruction(change, made.epoch()));
            case StepAction.Transfer(Peer to) -> response.setTransferLeaderTo(to);
            case StepAction.Absorb(long sourceId) -> response.setMergeRegionId(sourceId);
        }
        if (response.hasReplace()
                || response.hasTransferLeaderTo()
                || response.getMergeRegionId() != 0) {
            attempts.put(regionId, new Attempts(made.epoch(), made.count() + 1, made.lastError()));
        }
        return response.build();
    }

    /** Records the reported error. New peers mean progress, and reset the count. */
    private Attempts recordOutcome(RegionHeartbeatRequest heartbeat) {
        RegionEpoch epoch = heartbeat.getRegion().getEpoch();
        String error = heartbeat.getStepError().replaceAll("\\p{Cntrl}", " ");
        return attempts.merge(
                heartbeat.getRegion().getId(),
                new Attempts(epoch, 0, error),
                (known, fresh) ->
                        known.epoch().getConfVersion() == epoch.getConfVersion()
                                ? new Attempts(
                                        epoch,
                                        known.count(),
                                        error.isEmpty() ? known.lastError() : error)
                                : fresh);
    }

    /** Each attempt gets a new peer ID, because the previous attempt's peer may be destroyed. */
    private ReplacePeer instruction(StepAction.ChangePeers change, RegionEpoch epoch) {
        ReplacePeer.Builder instruction =
                ReplacePeer.newBuilder()
                        .setEpoch(epoch)
                        .setReplicas(metadata.current().config().getReplicas());
        if (change.addOn() != 0) {
            instruction.setAdd(
                    Peer.newBuilder().setId(newPeerIds.getAsLong()).setStoreId(change.addOn()));
        }
        if (change.remove() != null) {
            instruction.setRemove(change.remove());
        }
        return instruction.build();
    }

    private void abandon(ScheduledStep step, String reason, String lastError) {
        if (step.getScheduler().equals(SchedulerKind.MERGE.label())) {
            mergeTimer.onFailure(step.getRegionId());
        }
        if (lastError.isEmpty()) {
            end(step, "abandoned because " + reason);
            return;
        }
        if (step.getTargetStoreId() != 0) {
            stability.failed(step.getTargetStoreId());
        }
        end(step, "abandoned because " + reason + "; last error: " + lastError);
    }

    private void end(ScheduledStep step, String outcome) {
        long regionId = step.getRegionId();
        metadata.change(state -> List.of(MetadataCodec.endedStep(regionId)));
        attempts.remove(regionId);
        END_LOG.log("{}: {}", SchedulingRound.describe(step), outcome);
    }
}
