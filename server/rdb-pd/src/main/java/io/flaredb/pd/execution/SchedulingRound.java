package io.flaredb.pd.execution;

import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.schedule.Schedulers;
import io.flaredb.pd.schedule.Step;
import io.flaredb.proto.pd.ClusterConfig;
import io.flaredb.proto.pd.ScheduledStep;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.rpc.logging.LogBurstLimiter;
import io.flaredb.storage.RawEntry;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/** Computes the metadata change of one run of the schedulers. */
final class SchedulingRound {
    private static final Logger log = LoggerFactory.getLogger(SchedulingRound.class);
    private static final LogBurstLimiter START_LOG =
            new LogBurstLimiter(log, Level.INFO, "started scheduler steps");

    private SchedulingRound() {}

    static List<RawEntry> decide(ClusterState state, ClusterObserver observer, long nowMillis) {
        List<RawEntry> records =
                startSteps(state, Schedulers.plan(observer.cluster(state)), nowMillis);
        ClusterState started = state.after(records);
        for (StoreRecord store : started.stores().values()) {
            StoreLifecycle lifecycle =
                    store.isActive() ? store.lifecycle() : drainingLifecycle(started, store);
            if (lifecycle != store.lifecycle()) {
                records.add(MetadataCodec.store(store.withLifecycle(lifecycle)));
            }
        }
        if (hasRemovedSurplus(started)) {
            records.add(
                    MetadataCodec.config(
                            started.config().toBuilder().clearRemovingSurplus().build()));
        }
        return records;
    }

    private static List<RawEntry> startSteps(
            ClusterState state, List<Step> planned, long nowMillis) {
        List<RawEntry> records = new ArrayList<>();
        Set<Long> busyRegions = new HashSet<>(state.steps().keySet());
        for (Step step : planned) {
            if (busyRegions.add(step.regionId())) {
                ScheduledStep stored = StepMapper.toProto(step, nowMillis);
                START_LOG.log("{}: started", describe(stored));
                records.add(MetadataCodec.step(stored));
            }
        }
        return records;
    }

    /** Returns the lifecycle of a store that an operator has decommissioned. */
    static StoreLifecycle drainingLifecycle(ClusterState state, StoreRecord store) {
        boolean isNeeded =
                state.regionsOn(store.id()).findAny().isPresent()
                        || state.steps().values().stream()
                                .anyMatch(step -> step.getTargetStoreId() == store.id())
                        || runsManagedMember(state, store);
        return isNeeded
                ? StoreLifecycle.STORE_LIFECYCLE_DECOMMISSIONING
                : StoreLifecycle.STORE_LIFECYCLE_DECOMMISSIONED;
    }

    /** Returns whether the store's process runs a PD member that the leader replaces by itself. */
    private static boolean runsManagedMember(ClusterState state, StoreRecord store) {
        return state.config().getPdMembers() > 0
                && store.status().getPdCandidate()
                && state.members().members().stream()
                        .anyMatch(member -> member.getAddress().equals(store.address()));
    }

    private static boolean hasRemovedSurplus(ClusterState state) {
        ClusterConfig config = state.config();
        return config.getRemovingSurplus()
                && state.steps().isEmpty()
                && state.regions().stream()
                        .allMatch(
                                route -> route.getRegion().getPeersCount() <= config.getReplicas());
    }

    /** Describes a step for the log. */
    static String describe(ScheduledStep step) {
        String source = "store " + Long.toUnsignedString(step.getSourceStoreId());
        String target = "store " + Long.toUnsignedString(step.getTargetStoreId());
        String action =
                switch (step.getKind()) {
                    case STEP_KIND_ADD_REPLICA -> "add a replica on " + target;
                    case STEP_KIND_MOVE_REPLICA ->
                            "move the replica from " + source + " to " + target;
                    case STEP_KIND_REMOVE_REPLICA -> "remove the replica on " + source;
                    case STEP_KIND_TRANSFER_LEADER ->
                            "transfer leadership from " + source + " to " + target;
                    case STEP_KIND_MERGE ->
                            "absorb region " + Long.toUnsignedString(step.getSourceRegionId());
                    case STEP_KIND_UNSPECIFIED, UNRECOGNIZED -> "unknown step";
                };
        return "region %s: %s (%s)"
                .formatted(Long.toUnsignedString(step.getRegionId()), action, step.getScheduler());
    }
}
