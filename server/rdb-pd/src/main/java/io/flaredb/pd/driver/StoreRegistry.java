package io.flaredb.pd.driver;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.activity.ActivityTracker;
import io.flaredb.pd.execution.StepCoordinator;
import io.flaredb.pd.heartbeat.HeartbeatTracker;
import io.flaredb.pd.heartbeat.RegionStatsCache;
import io.flaredb.pd.heartbeat.StoreMonitor;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.limit.HeartbeatLimits;
import io.flaredb.proto.pd.BootstrapRequest;
import io.flaredb.proto.pd.BootstrapResponse;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.RegisterStoreResponse;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.storage.RawEntry;
import java.time.Duration;
import java.util.List;

/**
 * Registers and removes stores, reports their status, and bootstraps the cluster once enough of
 * them are waiting. Thread-safe. Changes block until they are committed, and are safe to retry.
 */
public final class StoreRegistry {
    /**
     * A store that waits for bootstrap sends five requests per second. After this timeout it is not
     * assigned replicas, because it may be permanently gone and leave regions without a quorum.
     */
    private static final Duration BOOTSTRAP_WAIT_TIMEOUT = Duration.ofSeconds(2);

    private final ClusterId clusterId;
    private final ServerEnvironment environment;
    private final MetadataStore state;
    private final HeartbeatTracker liveness;
    private final StoreMonitor storeMonitor;
    private final ForkDetector forks;
    private final RegionStatsCache regionStats;
    private final ActivityTracker activity;
    private final StepCoordinator steps;
    private final VersionUpgrade upgrade;
    private final HeartbeatTracker waiting; // stores waiting for bootstrap
    private final ClusterBootstrap bootstrap;

    StoreRegistry(
            ClusterId clusterId,
            ServerEnvironment environment,
            MetadataStore state,
            HeartbeatTracker liveness,
            StoreMonitor storeMonitor,
            ForkDetector forks,
            RegionStatsCache regionStats,
            ActivityTracker activity,
            StepCoordinator steps,
            VersionUpgrade upgrade) {
        this.clusterId = clusterId;
        this.environment = environment;
        this.state = state;
        this.liveness = liveness;
        this.storeMonitor = storeMonitor;
        this.forks = forks;
        this.regionStats = regionStats;
        this.activity = activity;
        this.steps = steps;
        this.upgrade = upgrade;
        this.waiting = new HeartbeatTracker(environment.clock()::nanoTime, BOOTSTRAP_WAIT_TIMEOUT);
        this.bootstrap = new ClusterBootstrap(waiting::isUp);
    }

    /**
     * Registers a store. Idempotent: the same data directory always receives the same store ID. An
     * empty address denotes an embedded store, which keeps any address that it registered earlier.
     *
     * <p>A new store that registers the address of a store that is down replaces that store. The
     * repair scheduler then moves the affected peers. If the replaced store registers again, it
     * keeps the peers that have not been moved yet.
     */
    public RegisterStoreResponse register(RegisterStoreRequest request) {
        StoreRegistration registration = StoreRegistration.of(request);
        if (request.getNoReplace()) {
            registration.checkReplacesNoStore(state.current(), clusterId.value());
        }
        StoreRecord known = state.current().storeOf(registration.uuid());
        if (known != null) {
            forks.check(
                    known.id(),
                    request.getCheckpoint(),
                    PlacementDriverException.WrongCluster::new);
        }
        if (request.getDryRun()) {
            decide(registration, state.current());
            return RegisterStoreResponse.newBuilder()
                    .setRegisteredAddress(known == null ? "" : known.address())
                    .build();
        }
        StoreRecord store =
                state.change(current -> decide(registration, current)).storeOf(registration.uuid());
        if (store == null) {
            throw new AssertionError("store is missing after registration");
        }
        liveness.recordHeartbeat(store.id());
        storeMonitor.forget(store.id());
        steps.stability().connected(store.id());
        steps.requestRound();
        if (registration.address().isEmpty()) {
            upgrade.attemptEmbedded(); // An embedded placement driver has no membership thread.
        } else {
            upgrade.attemptAsOnlyMember();
        }
        return RegisterStoreResponse.newBuilder()
                .setClusterId(clusterId.value())
                .setStoreId(store.id())
                .setPolicy(state.policy())
                .setClusterVersion(state.current().clusterVersion())
                .build();
    }

    private List<RawEntry> decide(StoreRegistration registration, ClusterState current) {
        return registration.decide(
                current,
                clusterId.value(),
                environment.clock().currentTimeMillis(),
                liveness::isDown,
                storeMonitor::withLatestHeartbeat,
                HeartbeatLimits.STORE_TIMEOUT);
    }

    /**
     * Creates the initial regions once enough stores, one per replica, have requested the same
     * layout. The response lists the regions on the calling store.
     *
     * <p>A store must repeat the call until the response reports that the cluster is bootstrapped.
     * Each call counts as a heartbeat.
     */
    public BootstrapResponse bootstrap(BootstrapRequest request) {
        clusterId.require(request.getClusterId());
        BootstrapSpec spec = ClusterBootstrap.specOf(request, state.current().config());
        long storeId = request.getStoreId();
        StoreChecks.requireIncarnation(
                state.current().requireStore(storeId), request.getIncarnation());
        liveness.recordHeartbeat(storeId);
        waiting.recordHeartbeat(storeId);
        BootstrapResponse.Builder response = BootstrapResponse.newBuilder();
        ClusterState after =
                state.change(current -> {
                    List<RawEntry> records = bootstrap.decide(current, storeId, spec);
                    response.setMissingStores(
                            current.isBootstrapped() ? 0 : bootstrap.missing(spec));
                    return records;
                });
        return response.setBootstrapped(after.isBootstrapped())
                .addAllRegions(after.regionsOn(storeId).toList())
                .build();
    }

    /**
     * Removes a permanently stopped store from the registry. Idempotent.
     *
     * @throws PlacementDriverException.FailedPrecondition if the store has sent a heartbeat within
     *     the last 10 seconds, holds a replica, or replaces another store; or if any region has no
     *     leader although one of its stores is up
     * @throws PlacementDriverException.NotFound if no store ever had this ID
     */
    public void remove(long storeId) {
        state.change(current -> {
            if (current.wasRemoved(storeId)) {
                return List.of();
            }
            current.requireStore(storeId);
            StoreRemoval.requireUnused(
                    current, storeId, liveness::isDown, liveness::isUp, regionStats::hasLeader);
            return List.of(MetadataCodec.removedStore(storeId));
        });
        liveness.forget(storeId);
        waiting.forget(storeId);
        storeMonitor.forget(storeId);
        steps.stability().forget(storeId);
    }

    /**
     * Returns the status of a store.
     *
     * @throws PlacementDriverException.NotFound if the store is not registered
     */
    public StoreStatus store(long storeId) {
        return status(state.current().requireStore(storeId));
    }

    /** Returns the status of up to {@code limit} stores in ID order, starting at an unsigned ID. */
    public List<StoreStatus> stores(long startStoreId, int limit) {
        return state.current().stores().tailMap(startStoreId, true).values().stream()
                .limit(limit)
                .map(this::status)
                .toList();
    }

    /** Returns the status of all stores, ordered by ID. */
    public List<StoreStatus> stores() {
        return stores(0, Integer.MAX_VALUE);
    }

    private StoreStatus status(StoreRecord store) {
        StoreStatus.Builder status = storeMonitor.status(store);
        activity.ratesOfStore(store.id()).ifPresent(status::setRates);
        return status.build();
    }
}
