package io.flaredb.pd.driver;

import io.flaredb.pd.PdOptions;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.activity.ActivityTracker;
import io.flaredb.pd.event.EventJournal;
import io.flaredb.pd.execution.SchedulingAdmin;
import io.flaredb.pd.execution.StepCoordinator;
import io.flaredb.pd.heartbeat.HeartbeatTracker;
import io.flaredb.pd.heartbeat.RegionStatsCache;
import io.flaredb.pd.heartbeat.StoreMonitor;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.pd.policy.PolicyAdmin;
import io.flaredb.pd.policy.PolicyPusher;
import io.flaredb.pd.tso.TimestampOracle;
import io.flaredb.pd.unsafe.RecoveryCoordinator;
import io.flaredb.proto.limit.HeartbeatLimits;
import io.flaredb.proto.pd.PdCheckpoint;
import io.flaredb.proto.pd.RecordBackupResponse;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.version.ClusterVersion;
import java.time.Duration;
import java.util.List;
import org.slf4j.LoggerFactory;

/**
 * The leader of the placement driver (PD) during one term. It assembles the parts that allocate
 * timestamps, keep the store registry, and map keys to regions. Each term has a new instance, which
 * starts with the committed metadata and without any other state.
 *
 * <p>Thread-safe. Timestamp allocation and lookups never wait for the disk. Methods that modify
 * metadata (registration, bootstrap, {@link #allocatePeerId} and the heartbeats) are serialized,
 * block until their change is durable, and are safe to retry. Parameters and results are the
 * messages of pdpb.proto, so embedded and remote calls have the same semantics.
 *
 * <p>A deposed leader cannot commit a change, but it may not know yet that it is deposed. Its
 * lookups, rejections and timestamps are then stale, so a server must confirm the leadership first.
 *
 * <p>A rejected request throws {@link PlacementDriverException}.
 */
public final class PlacementDriver implements AutoCloseable {
    /** A store is up if it has sent a heartbeat within this time. */
    private static final Duration HEARTBEAT_TIMEOUT = HeartbeatLimits.STORE_TIMEOUT;

    private final ServerEnvironment environment;
    private final ClusterId clusterId;
    private final MetadataStore state;
    private final TimestampOracle oracle;
    private final EventJournal journal;
    private final TimestampAllocator timestamps;
    private final StoreRegistry registry;
    private final StoreHeartbeatProcessor storeHeartbeats;
    private final RegionHeartbeatProcessor regionHeartbeats;
    private final RouteLookup routes;
    private final SplitPolicy splits;
    private final RecoveryCoordinator recovery;
    private final EventRecorder events;
    private final ActivityTracker activity;
    private final SchedulingAdmin scheduling;
    private final PolicyAdmin policyAdmin;
    private final PolicyPusher policyPusher;
    private final VersionUpgrade upgrade;
    private final MetricGroup metrics;

    private PlacementDriver(
            ServerEnvironment environment,
            PdOptions options,
            long id,
            MetadataStore state,
            TimestampOracle oracle) {
        this.environment = environment;
        this.clusterId = new ClusterId(id);
        this.state = state;
        this.oracle = oracle;
        var liveness = new HeartbeatTracker(environment.clock()::nanoTime, HEARTBEAT_TIMEOUT);
        var storeMonitor =
                new StoreMonitor(liveness, HEARTBEAT_TIMEOUT, options.maxStoreDownTime());
        var forks = new ForkDetector(state, storeMonitor);
        this.journal = new EventJournal(state.events(), state.current(), environment.clock());
        var storeEvents =
                new StoreEventLog(
                        LoggerFactory.getLogger(StoreEventLog.class),
                        journal,
                        storeMonitor,
                        state.current());
        var regionStats = new RegionStatsCache(environment.clock()::nanoTime, HEARTBEAT_TIMEOUT);
        this.activity = new ActivityTracker(environment.clock());
        this.splits =
                new SplitPolicy(clusterId, state, storeMonitor, regionStats::isUnchanging, options);
        var steps =
                new StepCoordinator(
                        state,
                        storeMonitor,
                        regionStats,
                        splits::settings,
                        this::allocatePeerId,
                        journal,
                        environment.clock(),
                        environment.meterRegistry());
        this.scheduling = new SchedulingAdmin(state, steps, options.maxStoreDownTime());
        this.policyAdmin = new PolicyAdmin(state, environment.clock()::currentTimeMillis);
        this.policyPusher =
                new PolicyPusher(id, state, environment.channelCredentials(), liveness::isDown);
        this.upgrade =
                new VersionUpgrade(
                        state, options.version(), ClusterVersion.OLDEST, liveness::isDown);
        var disputes = new RouteDisputes(environment.clock()::nanoTime, HEARTBEAT_TIMEOUT);
        var routeUpdater =
                new RouteUpdater(
                        state,
                        journal,
                        environment.meterRegistry(),
                        steps::onSplit,
                        (regionId, targetId) -> {
                            regionStats.merge(regionId, targetId);
                            disputes.end(regionId);
                            steps.forget(regionId);
                        });
        this.regionHeartbeats =
                new RegionHeartbeatProcessor(
                        clusterId,
                        storeEvents,
                        state,
                        routeUpdater,
                        disputes,
                        regionStats,
                        activity,
                        steps);
        this.recovery =
                new RecoveryCoordinator(
                        id,
                        state,
                        environment.channelCredentials(),
                        store -> storeMonitor.stateOf(store) == StoreState.STORE_STATE_UP,
                        () -> oracle.allocate(1),
                        regionStats::appliedIndex);
        this.timestamps = new TimestampAllocator(clusterId, environment, oracle);
        this.registry =
                new StoreRegistry(
                        clusterId,
                        environment,
                        state,
                        liveness,
                        storeMonitor,
                        forks,
                        regionStats,
                        activity,
                        steps,
                        upgrade);
        this.storeHeartbeats =
                new StoreHeartbeatProcessor(
                        clusterId,
                        environment,
                        state,
                        liveness,
                        storeMonitor,
                        forks,
                        storeEvents,
                        regionStats,
                        activity,
                        steps,
                        routeUpdater,
                        registry,
                        splits,
                        policyAdmin,
                        recovery);
        this.routes = new RouteLookup(state, regionStats, activity);
        this.events = new EventRecorder(state, journal, storeEvents);
        this.metrics = environment.newMetricGroup();
        ClusterMetrics.register(metrics, state, storeMonitor, regionStats, oracle);
    }

    /**
     * Starts the leader of a term. Blocks until it has committed a new timestamp high-water mark.
     *
     * @throws PlacementDriverException if the mark cannot be committed
     */
    public static PlacementDriver start(
            long clusterId, long memberId, MetadataStore state, PdOptions options) {
        ServerEnvironment environment = options.environment();
        TimestampOracle oracle = TimestampAllocator.startOracle(environment, state);
        PlacementDriver driver =
                new PlacementDriver(environment, options, clusterId, state, oracle);
        driver.journal.pdLeaderElected(memberId);
        return driver;
    }

    /** Returns the cluster ID, a random positive number. */
    public long clusterId() {
        return clusterId.value();
    }

    /** Returns the number of times that the cluster's placement driver has been rebuilt. */
    public long generation() {
        return state.generation();
    }

    /** Returns the metadata that the stores keep for a rebuild. */
    public PdCheckpoint checkpoint() {
        return state.checkpoint();
    }

    /** Returns whether the initial regions have been created. */
    public boolean isBootstrapped() {
        return state.current().isBootstrapped();
    }

    /** Implements RecordBackup of pdpb.proto. Blocks until the time is committed. */
    public RecordBackupResponse recordBackup(long requestClusterId) {
        clusterId.require(requestClusterId);
        // The time may decrease, so that a wrong clock has no lasting effect.
        long nowMillis = environment.clock().currentTimeMillis();
        state.change(current -> List.of(MetadataCodec.lastBackup(nowMillis)));
        return RecordBackupResponse.getDefaultInstance();
    }

    /** Allocates a peer ID. IDs are never 0 and are never reused, even after a restart. */
    public long allocatePeerId() {
        ClusterState after =
                state.change(
                        current -> List.of(MetadataCodec.nextPeerId(current.nextPeerId() + 1)));
        return after.nextPeerId() - 1;
    }

    /** Returns the allocator of timestamps. */
    public TimestampAllocator timestamps() {
        return timestamps;
    }

    /** Returns the registry of stores. */
    public StoreRegistry registry() {
        return registry;
    }

    /** Returns the processor of the stores' heartbeats. */
    public StoreHeartbeatProcessor storeHeartbeats() {
        return storeHeartbeats;
    }

    /** Returns the processor of the region leaders' heartbeats. */
    public RegionHeartbeatProcessor regionHeartbeats() {
        return regionHeartbeats;
    }

    /** Returns the lookup of regions by key. */
    public RouteLookup routes() {
        return routes;
    }

    /** Returns the settings and the admission of splits. */
    public SplitPolicy splits() {
        return splits;
    }

    /** Returns the unsafe recovery of regions that have lost their quorum. */
    public RecoveryCoordinator recovery() {
        return recovery;
    }

    /** Returns the cluster's events. */
    public EventRecorder events() {
        return events;
    }

    /** Returns the samples of the request rates. */
    public ActivityTracker activity() {
        return activity;
    }

    /** Returns the component that raises the cluster version. */
    public VersionUpgrade versionUpgrade() {
        return upgrade;
    }

    /** Returns the operations on users and roles. */
    public PolicyAdmin policyAdmin() {
        return policyAdmin;
    }

    /** Returns the component that sends a changed access policy to the other processes. */
    public PolicyPusher policyPusher() {
        return policyPusher;
    }

    /** Returns the operations that control the schedulers. */
    public SchedulingAdmin scheduling() {
        return scheduling;
    }

    /**
     * Checks the cluster ID of a request. 0 disables the check.
     *
     * @throws PlacementDriverException.WrongCluster if it is not this cluster's ID
     */
    public void requireCluster(long requestClusterId) {
        clusterId.require(requestClusterId);
    }

    /** Stops allocating timestamps and stops the term's threads. Idempotent. */
    @Override
    public void close() {
        metrics.close();
        oracle.close();
    }
}
