package io.flaredb.pd.execution;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.PlacementDriverException.InvalidRequest;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MemberList;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.schedule.SchedulerKind;
import io.flaredb.pd.schedule.Schedulers;
import io.flaredb.proto.limit.ClusterLimits;
import io.flaredb.proto.pd.ClusterConfig;
import io.flaredb.proto.pd.GetConfigResponse;
import io.flaredb.proto.pd.ListSchedulersResponse;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.proto.pd.SchedulerStatus;
import io.flaredb.proto.pd.StoreLifecycle;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;

/**
 * Serves the requests that control the schedulers: cluster settings, pausing and decommissioning.
 * Queries do not block. Changes are idempotent and block until they are committed. Thread-safe.
 */
public final class SchedulingAdmin {
    /** The highest configurable number of replicas per region. */
    public static final int MAX_REPLICAS = ClusterLimits.MAX_REPLICAS;

    /** More than the step limits allow, unless regions have lost their leaders. */
    private static final int MAX_LISTED_STEPS = 256;

    private static final int MAX_PRINTED_NAME_LENGTH = 64;

    private final MetadataStore metadata;
    private final StepCoordinator coordinator;
    private final Duration maxStoreDownTime;

    public SchedulingAdmin(
            MetadataStore metadata, StepCoordinator coordinator, Duration maxStoreDownTime) {
        this.metadata = metadata;
        this.coordinator = coordinator;
        this.maxStoreDownTime = maxStoreDownTime;
    }

    public GetConfigResponse config() {
        return GetConfigResponse.newBuilder()
                .setConfig(metadata.current().config())
                .setRegionSettings(coordinator.observer().regionSettings())
                .setClusterVersion(metadata.current().clusterVersion())
                .setMaxStoreDownTimeMs(maxStoreDownTime.toMillis())
                .build();
    }

    /** Returns the schedulers in the order of their priority, with their steps in flight. */
    public ListSchedulersResponse schedulers() {
        ClusterState state = metadata.current();
        ListSchedulersResponse.Builder response = ListSchedulersResponse.newBuilder();
        for (SchedulerKind kind : SchedulerKind.values()) {
            boolean isPaused = state.config().getPausedSchedulersList().contains(kind.label());
            SchedulerStatus.Builder scheduler =
                    response.addSchedulersBuilder().setName(kind.label()).setPaused(isPaused);
            state.steps().values().stream()
                    .filter(step -> step.getScheduler().equals(kind.label()))
                    .limit(MAX_LISTED_STEPS)
                    .map(step ->
                            step.toBuilder()
                                    .setLastError(coordinator.lastError(step.getRegionId())))
                    .forEach(scheduler::addSteps);
        }
        return response.build();
    }

    /**
     * Pauses or resumes a scheduler. Its steps in flight continue.
     *
     * @throws PlacementDriverException.InvalidRequest if no scheduler has this name
     */
    public void setPaused(String name, boolean paused) {
        if (SchedulerKind.ofLabel(name).isEmpty()) {
            String printed = name.substring(0, Math.min(name.length(), MAX_PRINTED_NAME_LENGTH));
            List<String> known =
                    Arrays.stream(SchedulerKind.values()).map(SchedulerKind::label).toList();
            throw new InvalidRequest(
                    "scheduler \"%s\" does not exist; the schedulers are %s"
                            .formatted(
                                    printed.replaceAll("[^ -~]", "?"), String.join(", ", known)));
        }
        changeConfig(state -> {
            Set<String> names = new TreeSet<>(state.config().getPausedSchedulersList());
            if (paused) {
                names.add(name);
            } else {
                names.remove(name);
            }
            return state.config().toBuilder().clearPausedSchedulers().addAllPausedSchedulers(names);
        });
    }

    /**
     * Sets the number of replicas per region. The repair scheduler then adds or removes replicas.
     *
     * @throws PlacementDriverException.InvalidRequest if the number is out of range
     * @throws PlacementDriverException.FailedPrecondition if the number rises above that of the
     *     usable stores, or if the cluster has no regions yet
     */
    public void setReplicas(int replicas) {
        InvalidRequest.checkBetween("replicas", Integer.toUnsignedLong(replicas), 1, MAX_REPLICAS);
        changeConfig(state -> {
            ClusterConfig config = state.config();
            if (!state.isBootstrapped()) {
                throw new PlacementDriverException.FailedPrecondition(
                        "the cluster has no regions yet; start its stores first");
            }
            int missing = missingStores(state, 0, replicas);
            if (replicas > config.getReplicas() && missing > 0) {
                throw new PlacementDriverException.FailedPrecondition(
                        "%d replicas need %d stores, but the number of stores that are up, writable and not decommissioned is %d; add stores first"
                                .formatted(replicas, replicas, replicas - missing));
            }
            return config.toBuilder()
                    .setReplicas(replicas)
                    .setRemovingSurplus(
                            config.getRemovingSurplus() || replicas < config.getReplicas());
        });
    }

    /**
     * Starts moving all replicas off a store.
     *
     * @throws PlacementDriverException.NotFound if the store is not registered
     * @throws PlacementDriverException.FailedPrecondition if fewer usable stores than replicas
     *     would remain, or too few nodes for the PD members
     */
    public void decommission(long storeId) {
        changeLifecycle(
                storeId,
                state -> {
                    StoreRecord store = state.requireStore(storeId);
                    int needed = Math.max(1, state.config().getReplicas());
                    int missing = missingStores(state, storeId, needed);
                    if (store.isActive() && missing > 0) {
                        throw new PlacementDriverException.FailedPrecondition(
                                "cannot decommission store %s: replicas is %d, but the number of other stores that are up, writable and not decommissioned is %d; add a store first"
                                        .formatted(
                                                Long.toUnsignedString(storeId),
                                                needed,
                                                needed - missing));
                    }
                    if (store.isActive()
                            && store.status().getPdCandidate()
                            && state.config().getPdMembers() > 0) {
                        checkMemberHostsRemain(state, storeId);
                    }
                    return SchedulingRound.drainingLifecycle(state, store);
                });
    }

    /**
     * Checks that the remaining nodes can run three PD members, or one if the PD has fewer than
     * three. This also applies to a node without a member, which may be needed as a replacement.
     */
    private void checkMemberHostsRemain(ClusterState state, long storeId) {
        List<PdMember> members = state.members().members();
        int size = Math.min(members.size(), state.config().getPdMembers());
        int needed =
                size >= MemberList.MIN_FAULT_TOLERANT_SIZE ? MemberList.MIN_FAULT_TOLERANT_SIZE : 1;
        long nodes =
                coordinator.observer().storesAssumedUp(state).stream()
                        .filter(other -> other.id() != storeId && other.canReceive())
                        .filter(other -> state.requireStore(other.id()).status().getPdCandidate())
                        .count();
        long standalone =
                members.stream()
                        .filter(member -> state.storeAt(member.getAddress()) == null)
                        .count();
        if (nodes + standalone < needed) {
            throw new PlacementDriverException.FailedPrecondition(
                    "cannot decommission store %s: the PD needs %d member%s, but the number of other nodes that can run one is %d; add a node first"
                            .formatted(
                                    Long.toUnsignedString(storeId),
                                    needed,
                                    needed == 1 ? "" : "s",
                                    nodes + standalone));
        }
    }

    /**
     * Makes a store active again. The moves in flight finish.
     *
     * @throws PlacementDriverException.NotFound if the store is not registered
     */
    public void cancelDecommission(long storeId) {
        changeLifecycle(storeId, state -> StoreLifecycle.STORE_LIFECYCLE_ACTIVE);
    }

    /** Returns how many more usable stores the replicas need, not counting one store. */
    private int missingStores(ClusterState state, long exceptStoreId, int replicas) {
        return Schedulers.storesMissingToDecommission(
                exceptStoreId, coordinator.observer().storesAssumedUp(state), replicas);
    }

    private void changeConfig(Function<ClusterState, ClusterConfig.Builder> decision) {
        metadata.changeConfig(decision);
        coordinator.requestRound();
    }

    private void changeLifecycle(long storeId, Function<ClusterState, StoreLifecycle> decision) {
        metadata.change(state -> {
            StoreRecord store = state.requireStore(storeId);
            return List.of(MetadataCodec.store(store.withLifecycle(decision.apply(state))));
        });
        coordinator.requestRound();
    }
}
