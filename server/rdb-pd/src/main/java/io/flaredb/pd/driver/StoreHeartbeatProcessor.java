package io.flaredb.pd.driver;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.activity.ActivityTracker;
import io.flaredb.pd.execution.StepCoordinator;
import io.flaredb.pd.heartbeat.HeartbeatTracker;
import io.flaredb.pd.heartbeat.RegionStatsCache;
import io.flaredb.pd.heartbeat.StoreMonitor;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.policy.PolicyAdmin;
import io.flaredb.pd.unsafe.RecoveryCoordinator;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreHeartbeatResponse;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.version.ClusterVersion;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Processes the heartbeats of stores, and returns the cluster's settings to them. Thread-safe. */
public final class StoreHeartbeatProcessor {
    private static final Logger log = LoggerFactory.getLogger(StoreHeartbeatProcessor.class);

    private static final int MAX_STORES_PER_HEARTBEAT = 16;

    private final ClusterId clusterId;
    private final ServerEnvironment environment;
    private final MetadataStore state;
    private final HeartbeatTracker liveness;
    private final StoreMonitor storeMonitor;
    private final ForkDetector forks;
    private final StoreEventLog storeEvents;
    private final RegionStatsCache regionStats;
    private final ActivityTracker activity;
    private final StepCoordinator steps;
    private final RouteUpdater routes;
    private final StoreRegistry registry;
    private final SplitPolicy splitPolicy;
    private final PolicyAdmin policyAdmin;
    private final RecoveryCoordinator recovery;

    StoreHeartbeatProcessor(
            ClusterId clusterId,
            ServerEnvironment environment,
            MetadataStore state,
            HeartbeatTracker liveness,
            StoreMonitor storeMonitor,
            ForkDetector forks,
            StoreEventLog storeEvents,
            RegionStatsCache regionStats,
            ActivityTracker activity,
            StepCoordinator steps,
            RouteUpdater routes,
            StoreRegistry registry,
            SplitPolicy splitPolicy,
            PolicyAdmin policyAdmin,
            RecoveryCoordinator recovery) {
        this.clusterId = clusterId;
        this.environment = environment;
        this.state = state;
        this.liveness = liveness;
        this.storeMonitor = storeMonitor;
        this.forks = forks;
        this.storeEvents = storeEvents;
        this.regionStats = regionStats;
        this.activity = activity;
        this.steps = steps;
        this.routes = routes;
        this.registry = registry;
        this.splitPolicy = splitPolicy;
        this.policyAdmin = policyAdmin;
        this.recovery = recovery;
    }

    /**
     * Records a store's heartbeat. It is persisted if the store's log position has advanced.
     *
     * <p>The heartbeat is rejected, and does not mark the store as up, in two cases:
     *
     * <ul>
     *   <li>Another store has taken over its address. The store is unreachable and must register
     *       again.
     *   <li>Another process has since registered the same store. That process has a copy of the
     *       data directory, and both would accept writes.
     * </ul>
     *
     * <p>It is also rejected if its checkpoint shows a fork (see {@link ForkDetector}), or if the
     * store's release is too old for the cluster version.
     *
     * @return the highest durable log position that the store has reported
     */
    public StoreHeartbeatResponse process(StoreHeartbeatRequest request) {
        markStoreUp(request);
        forks.check(
                request.getStoreId(),
                request.getCheckpoint(),
                PlacementDriverException.AddressTaken::new);
        for (var region : request.getChangedRegionsList()) {
            try {
                routes.report(region);
            } catch (PlacementDriverException.InvalidRequest e) {
                log.debug("ignoring a descriptor from store {}", request.getStoreId(), e);
            }
        }
        if (request.hasTraffic()) {
            activity.record(request.getStoreId(), request.getTraffic(), state.current());
        }
        ClusterState after =
                state.change(current ->
                        storeMonitor.decideHeartbeat(
                                StoreChecks.requireActive(current, request.getStoreId()),
                                request,
                                environment.clock().currentTimeMillis()));
        StoreRecord store = after.requireStore(request.getStoreId());
        String tooOld =
                ClusterVersion.findProblem(store.status().getVersion(), after.clusterVersion());
        if (tooOld != null) { // It was partitioned when the version rose. This error stops it.
            throw new PlacementDriverException.AddressTaken("this store " + tooOld);
        }
        StoreHeartbeatResponse.Builder response =
                StoreHeartbeatResponse.newBuilder()
                        .setLogPosition(store.stats().getLogPosition())
                        .setReplicas(after.config().getReplicas())
                        .setLifecycle(store.lifecycle())
                        .setRegionSettings(splitPolicy.settings())
                        .setAutoSplit(splitPolicy.splitsAutomatically())
                        .setClusterVersion(after.clusterVersion());
        AccessPolicy policy = policyAdmin.recordEtcdCas(request.getEtcdCaKeysList());
        if (policy.getRevision() > request.getPolicyRevision()) {
            response.setPolicy(policy);
        }
        if (after.stores().size() <= MAX_STORES_PER_HEARTBEAT) {
            response.addAllStores(registry.stores());
        }
        recovery.addInstructions(request.getStoreId(), response);
        return response.build();
    }

    /**
     * Validates a heartbeat and marks the store as up. This is the non-blocking part of {@link
     * #process}: it succeeds even if the disk is stalled or failing.
     */
    public void markStoreUp(StoreHeartbeatRequest request) {
        storeEvents.handleHeartbeat(
                request.getStoreId(),
                request.getIncarnation(),
                0,
                () -> {
                    accept(request);
                    return request;
                });
    }

    private void accept(StoreHeartbeatRequest request) {
        clusterId.require(request.getClusterId());
        RequestLimits.check(request);
        StoreRecord store = StoreChecks.requireActive(state.current(), request.getStoreId());
        StoreChecks.requireAddress(store, StoreRegistration.canonical(request.getAddress()));
        StoreChecks.requireIncarnation(store, request.getIncarnation());
        if (storeMonitor.stateOf(store.id()) != StoreState.STORE_STATE_UP) {
            steps.stability().connected(store.id());
        }
        if (request.getStalled() || !request.getStats().getImpairment().isEmpty()) {
            steps.stability().failed(store.id());
        }
        if (request.getCatchingUp()) {
            steps.stability().catchingUp(store.id());
        }
        liveness.recordHeartbeat(request.getStoreId());
        regionStats.update(request);
    }
}
