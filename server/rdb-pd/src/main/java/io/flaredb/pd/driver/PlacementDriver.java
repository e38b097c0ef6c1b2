package io.flaredb.pd.driver;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.PlacementDriverException.InvalidRequest;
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
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.policy.PolicyAdmin;
import io.flaredb.pd.policy.PolicyPusher;
import io.flaredb.pd.tso.RestoreFloor;
import io.flaredb.pd.tso.TimestampOracle;
import io.flaredb.pd.tso.TimestampRateLimiter;
import io.flaredb.pd.unsafe.RecoveryCoordinator;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.limit.HeartbeatLimits;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.pd.AdvanceTsoRequest;
import io.flaredb.proto.pd.AdvanceTsoResponse;
import io.flaredb.proto.pd.AllocateSplitRequest;
import io.flaredb.proto.pd.AllocateSplitResponse;
import io.flaredb.proto.pd.BootstrapRequest;
import io.flaredb.proto.pd.BootstrapResponse;
import io.flaredb.proto.pd.EventRecord;
import io.flaredb.proto.pd.PdCheckpoint;
import io.flaredb.proto.pd.RecordBackupResponse;
import io.flaredb.proto.pd.RecoverRegionsRequest;
import io.flaredb.proto.pd.RecoverRegionsResponse;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionHeartbeatResponse;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.RegisterStoreResponse;
import io.flaredb.proto.pd.SetRegionSettingRequest;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreHeartbeatResponse;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.proto.pd.TrafficSample;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.monitor.ClusterClock;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.storage.RawEntry;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The leader of the placement driver (PD) during one term: allocates timestamps, keeps the store
 * registry, and maps keys to regions. Each term has a new instance, which starts with the committed
 * metadata and without any other state.
 *
 * <p>Thread-safe. Timestamp allocation and lookups never wait for the disk. Methods that modify
 * metadata ({@link #registerStore}, {@link #bootstrap}, {@link #allocatePeerId} and the heartbeats)
 * are serialized, block until their change is durable, and are safe to retry. Parameters and
 * results are the messages of pdpb.proto, so embedded and remote calls have the same semantics.
 *
 * <p>A deposed leader cannot commit a change, but it may not know yet that it is deposed. Its
 * lookups, rejections and timestamps are then stale, so a server must confirm the leadership first.
 *
 * <p>A rejected request throws {@link PlacementDriverException}.
 */
public final class PlacementDriver implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(PlacementDriver.class);

    /** The maximum number of regions that {@link #scanRegions} returns. */
    public static final int MAX_SCAN_REGIONS = 10_000;

    private static final int MAX_STORES_PER_HEARTBEAT = 16;

    /** How far the persisted high-water mark runs ahead of the allocated timestamps. */
    private static final Duration TSO_AHEAD = Duration.ofSeconds(3);

    /** A store is up if it has sent a heartbeat within this time. */
    private static final Duration HEARTBEAT_TIMEOUT = HeartbeatLimits.STORE_TIMEOUT;

    /**
     * A store that waits for bootstrap sends five requests per second. After this timeout it is not
     * assigned replicas, because it may be permanently gone and leave regions without a quorum.
     */
    private static final Duration BOOTSTRAP_WAIT_TIMEOUT = Duration.ofSeconds(2);

    private static final String DISPLACED_STORE_HINT =
            "another store took over the address while this store was down; restart this store at a different address";

    private static final String DUPLICATE_STORE_HINT =
            "one process is using a copy of the other's data directory; stop one of them";

    private final ServerEnvironment environment;
    private final long clusterId;
    private final MetadataStore state;
    private final HeartbeatTracker liveness;
    private final StoreMonitor storeMonitor;
    private final ForkDetector forks;
    private final EventJournal journal;
    private final StoreEventLog storeEvents;
    private final HeartbeatTracker waiting; // stores waiting for bootstrap
    private final RegionStatsCache regionStats;
    private final ActivityTracker activity;
    private final ClusterBootstrap bootstrap;
    private final StepCoordinator steps;
    private final SchedulingAdmin scheduling;
    private final PolicyAdmin policyAdmin;
    private final PolicyPusher policyPusher;
    private final TimestampOracle oracle;
    private final TimestampRateLimiter timestampLimiter;
    private final RouteDisputes disputes;
    private final RouteUpdater routes;
    private final RegionHeartbeatProcessor regionHeartbeats;
    private final SplitPolicy splitPolicy;
    private final VersionUpgrade upgrade;
    private final RecoveryCoordinator recovery;
    private final MetricGroup metrics;

    private PlacementDriver(
            ServerEnvironment environment,
            PdOptions options,
            long clusterId,
            MetadataStore state,
            TimestampOracle oracle) {
        this.environment = environment;
        this.clusterId = clusterId;
        this.state = state;
        this.liveness = new HeartbeatTracker(environment.clock()::nanoTime, HEARTBEAT_TIMEOUT);
        this.storeMonitor =
                new StoreMonitor(liveness, HEARTBEAT_TIMEOUT, options.maxStoreDownTime());
        this.forks = new ForkDetector(state, storeMonitor);
        this.journal = new EventJournal(state.events(), state.current(), environment.clock());
        this.storeEvents =
                new StoreEventLog(
                        LoggerFactory.getLogger(StoreEventLog.class),
                        journal,
                        storeMonitor,
                        state.current());
        this.waiting = new HeartbeatTracker(environment.clock()::nanoTime, BOOTSTRAP_WAIT_TIMEOUT);
        this.regionStats = new RegionStatsCache(environment.clock()::nanoTime, HEARTBEAT_TIMEOUT);
        this.activity = new ActivityTracker(environment.clock());
        this.bootstrap = new ClusterBootstrap(waiting::isUp);
        this.splitPolicy = new SplitPolicy(state, storeMonitor, regionStats::isUnchanging, options);
        this.steps =
                new StepCoordinator(
                        state,
                        storeMonitor,
                        regionStats,
                        splitPolicy::settings,
                        this::allocatePeerId,
                        journal,
                        environment.clock(),
                        environment.meterRegistry());
        this.scheduling = new SchedulingAdmin(state, steps, options.maxStoreDownTime());
        this.policyAdmin = new PolicyAdmin(state, environment.clock()::currentTimeMillis);
        this.policyPusher =
                new PolicyPusher(
                        clusterId, state, environment.channelCredentials(), liveness::isDown);
        this.oracle = oracle;
        this.upgrade =
                new VersionUpgrade(
                        state, options.version(), ClusterVersion.OLDEST, liveness::isDown);
        this.timestampLimiter = new TimestampRateLimiter(environment.clock()::nanoTime);
        this.disputes = new RouteDisputes(environment.clock()::nanoTime, HEARTBEAT_TIMEOUT);
        this.routes =
                new RouteUpdater(
                        state,
                        journal,
                        environment.meterRegistry(),
                        steps::onSplit,
                        this::onMergedAway);
        this.regionHeartbeats =
                new RegionHeartbeatProcessor(state, routes, disputes, regionStats, activity, steps);
        this.recovery =
                new RecoveryCoordinator(
                        clusterId,
                        state,
                        environment.channelCredentials(),
                        id -> storeMonitor.stateOf(id) == StoreState.STORE_STATE_UP,
                        () -> oracle.allocate(1),
                        regionStats::appliedIndex);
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
        environment.condition().compareClocks(); // A timestamp cannot be taken back.

        TimestampOracle oracle =
                TimestampOracle.start(
                        environment.scheduler(),
                        state,
                        () -> undisputedMillis(environment),
                        TSO_AHEAD);
        PlacementDriver driver =
                new PlacementDriver(environment, options, clusterId, state, oracle);
        driver.journal.pdLeaderElected(memberId);
        return driver;
    }

    private static long undisputedMillis(ServerEnvironment environment) {
        ClusterClock cluster = environment.condition().clock();
        return cluster.limitToUndisputed(environment.clock().currentTimeMillis());
    }

    /** Returns the cluster ID, a random positive number. */
    public long clusterId() {
        return clusterId;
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

    /**
     * Allocates {@code count} consecutive timestamps that are greater than all previously allocated
     * ones.
     *
     * @param count 1 to 262,144
     * @return the first timestamp
     * @throws IllegalArgumentException if {@code count} is out of range
     * @throws io.flaredb.pd.tso.TimestampsUnavailableException if the disk is stalled or failing,
     *     or large requests have moved the timestamps a minute ahead of real time
     */
    public long allocateTimestamps(int count) {
        return allocateTimestamps("", count);
    }

    /**
     * Like {@link #allocateTimestamps(int)}, but also enforces the rate limit of a user.
     *
     * @param user empty if the caller is not a user
     */
    public long allocateTimestamps(String user, int count) {
        timestampLimiter.admit(user, count);
        return oracle.allocate(count);
    }

    /** Implements AdvanceTso of pdpb.proto. Blocks until the change is committed. */
    public AdvanceTsoResponse advanceTso(AdvanceTsoRequest request) {
        requireCluster(request.getClusterId());
        long nowMillis = undisputedMillis(environment);
        return AdvanceTsoResponse.newBuilder()
                .setTimestamp(oracle.advanceTo(RestoreFloor.of(request, nowMillis)))
                .build();
    }

    /** Implements RecordBackup of pdpb.proto. Blocks until the time is committed. */
    public RecordBackupResponse recordBackup(long requestClusterId) {
        requireCluster(requestClusterId);
        // The time may decrease, so that a wrong clock has no lasting effect.
        long nowMillis = environment.clock().currentTimeMillis();
        state.change(current -> List.of(MetadataCodec.lastBackup(nowMillis)));
        return RecordBackupResponse.getDefaultInstance();
    }

    /**
     * Registers a store. Idempotent: the same data directory always receives the same store ID. An
     * empty address denotes an embedded store, which keeps any address that it registered earlier.
     *
     * <p>A new store that registers the address of a store that is down replaces that store. The
     * repair scheduler then moves the affected peers. If the replaced store registers again, it
     * keeps the peers that have not been moved yet.
     */
    public RegisterStoreResponse registerStore(RegisterStoreRequest request) {
        StoreRegistration registration = StoreRegistration.of(request);
        if (request.getNoReplace()) {
            registration.checkReplacesNoStore(state.current(), clusterId);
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
                .setClusterId(clusterId)
                .setStoreId(store.id())
                .setPolicy(state.policy())
                .setClusterVersion(state.current().clusterVersion())
                .build();
    }

    private List<RawEntry> decide(StoreRegistration registration, ClusterState current) {
        return registration.decide(
                current,
                clusterId,
                environment.clock().currentTimeMillis(),
                liveness::isDown,
                storeMonitor::withLatestHeartbeat,
                HEARTBEAT_TIMEOUT);
    }

    /**
     * Creates the initial regions once enough stores, one per replica, have requested the same
     * layout. The response lists the regions on the calling store.
     *
     * <p>A store must repeat the call until the response reports that the cluster is bootstrapped.
     * Each call counts as a heartbeat.
     */
    public BootstrapResponse bootstrap(BootstrapRequest request) {
        requireCluster(request.getClusterId());
        BootstrapSpec spec = ClusterBootstrap.specOf(request, state.current().config());
        long storeId = request.getStoreId();
        requireIncarnation(state.current().requireStore(storeId), request.getIncarnation());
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

    public VersionUpgrade versionUpgrade() {
        return upgrade;
    }

    /** Allocates a peer ID. IDs are never 0 and are never reused, even after a restart. */
    public long allocatePeerId() {
        ClusterState after =
                state.change(
                        current -> List.of(MetadataCodec.nextPeerId(current.nextPeerId() + 1)));
        return after.nextPeerId() - 1;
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
    public StoreHeartbeatResponse storeHeartbeat(StoreHeartbeatRequest request) {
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
                                requireActive(current, request.getStoreId()),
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
            response.addAllStores(stores());
        }
        recovery.addInstructions(request.getStoreId(), response);
        return response.build();
    }

    /**
     * Validates a heartbeat and marks the store as up. This is the non-blocking part of {@link
     * #storeHeartbeat}: it succeeds even if the disk is stalled or failing.
     */
    public void markStoreUp(StoreHeartbeatRequest request) {
        storeEvents.handleHeartbeat(
                request.getStoreId(),
                request.getIncarnation(),
                0,
                () -> {
                    acceptStoreHeartbeat(request);
                    return request;
                });
    }

    /**
     * Records the changes since the previous call as events, and blocks while it commits any new
     * ones. One thread must call it periodically.
     */
    public void recordEvents() {
        ClusterState current = state.current();
        storeEvents.observe(current);
        journal.observe(current);
        try {
            state.persistEvents(journal.list());
        } catch (PlacementDriverException e) {
            log.debug("cannot persist the events; the next call retries", e);
        }
    }

    /** Returns the newest 200 events, oldest first, including any that are not committed yet. */
    public List<EventRecord> events() {
        return journal.list();
    }

    private void acceptStoreHeartbeat(StoreHeartbeatRequest request) {
        requireCluster(request.getClusterId());
        RequestLimits.check(request);
        StoreRecord store = requireActive(state.current(), request.getStoreId());
        requireAddress(store, StoreRegistration.canonical(request.getAddress()));
        requireIncarnation(store, request.getIncarnation());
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

    /**
     * Records a heartbeat from a region's leader. Information from a stale term or epoch is
     * ignored. {@link RouteDisputes} describes the exception.
     *
     * @return the next instruction of the region's scheduler step, if it has one
     */
    public RegionHeartbeatResponse regionHeartbeat(RegionHeartbeatRequest request) {
        return storeEvents.handleHeartbeat(
                request.getLeader().getStoreId(),
                request.getIncarnation(),
                request.getRegion().getId(),
                () -> acceptRegionHeartbeats(List.of(request)).getFirst());
    }

    /**
     * Records several heartbeats. An invalid one gets a response with a rejection, and does not
     * affect the others.
     */
    public List<RegionHeartbeatResponse> regionHeartbeats(List<RegionHeartbeatRequest> requests) {
        RequestLimits.checkAtMost(
                "the number of heartbeats", requests.size(), HeartbeatLimits.MAX_BATCH_REGIONS);
        try {
            return acceptRegionHeartbeats(requests);
        } catch (PlacementDriverException.InvalidRequest e) {
            return requests.stream().map(this::acceptOrReject).toList();
        }
    }

    private RegionHeartbeatResponse acceptOrReject(RegionHeartbeatRequest request) {
        try {
            return regionHeartbeat(request);
        } catch (PlacementDriverException.InvalidRequest e) {
            return RegionHeartbeatResponse.newBuilder()
                    .setRejection(String.valueOf(e.getMessage()))
                    .build();
        }
    }

    private List<RegionHeartbeatResponse> acceptRegionHeartbeats(
            List<RegionHeartbeatRequest> requests) {
        for (RegionHeartbeatRequest request : requests) {
            requireCluster(request.getClusterId());
            requireIncarnation(
                    state.current().requireStore(request.getLeader().getStoreId()),
                    request.getIncarnation());
        }
        return regionHeartbeats.process(requests);
    }

    /** Checks a split key and allocates the IDs of the new region. */
    public AllocateSplitResponse allocateSplit(AllocateSplitRequest request) {
        requireCluster(request.getClusterId());
        return splitPolicy.allocate(request);
    }

    /** Changes one of the settings for splits and merges. */
    public void setRegionSetting(SetRegionSettingRequest request) {
        requireCluster(request.getClusterId());
        splitPolicy.set(request);
    }

    private void onMergedAway(long regionId, long targetId) {
        regionStats.merge(regionId, targetId);
        disputes.end(regionId);
        steps.forget(regionId);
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
     * Returns the region that contains the key, with the addresses of its stores, or empty if there
     * is none.
     */
    public Optional<RegionRoute> route(Bytes key) {
        ClusterState current = state.current();
        return Optional.ofNullable(current.regionOf(key)).map(found -> withDetails(current, found));
    }

    /** Returns the start key of a region, unless the region does not exist. */
    public Optional<Bytes> startOfRegion(long regionId) {
        return Optional.ofNullable(state.current().regions().find(regionId))
                .map(ClusterState::startOf);
    }

    /**
     * Returns the regions that overlap the range, in key order, from a consistent snapshot.
     *
     * @param limit the maximum number of regions, 1 to {@link #MAX_SCAN_REGIONS}
     */
    public List<RegionRoute> scanRegions(KeyRange range, int limit) {
        InvalidRequest.checkBetween("limit", Integer.toUnsignedLong(limit), 1, MAX_SCAN_REGIONS);
        ClusterState current = state.current();
        return current.regionsIn(range)
                .limit(limit)
                .map(found -> withDetails(current, found))
                .toList();
    }

    /**
     * Removes a permanently stopped store from the registry. Idempotent.
     *
     * @throws PlacementDriverException.FailedPrecondition if the store has sent a heartbeat within
     *     the last 10 seconds, holds a replica, or replaces another store; or if any region has no
     *     leader although one of its stores is up
     * @throws PlacementDriverException.NotFound if no store ever had this ID
     */
    public void removeStore(long storeId) {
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
     * Plans or starts an unsafe recovery. Blocks for several seconds while it queries the stores.
     */
    public RecoverRegionsResponse recoverRegions(RecoverRegionsRequest request) {
        requireCluster(request.getClusterId());
        return recovery.recover(request);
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

    /** Returns the oldest samples of the request rates after a time, up to 200 and 1 MiB. */
    public List<TrafficSample> activity(long afterMillis) {
        return activity.samplesAfter(afterMillis);
    }

    /**
     * Checks the cluster ID of a request. 0 disables the check.
     *
     * @throws PlacementDriverException.WrongCluster if it is not this cluster's ID
     */
    public void requireCluster(long requestClusterId) {
        if (requestClusterId != 0 && requestClusterId != clusterId) {
            throw new PlacementDriverException.WrongCluster(
                    "the request is for cluster %s, this placement driver serves cluster %s"
                            .formatted(
                                    Long.toUnsignedString(requestClusterId),
                                    Long.toUnsignedString(clusterId)));
        }
    }

    /** Stops allocating timestamps and stops the term's threads. Idempotent. */
    @Override
    public void close() {
        metrics.close();
        oracle.close();
    }

    private static StoreRecord requireActive(ClusterState state, long id) {
        if (state.wasRemoved(id)) {
            throw new PlacementDriverException.AddressTaken(
                    "store %s was removed; its data directory cannot be used again"
                            .formatted(Long.toUnsignedString(id)));
        }
        StoreRecord store = state.requireStore(id);
        StoreRecord successor = state.stores().get(store.replacedBy());
        if (successor != null) {
            throw new PlacementDriverException.AddressTaken(
                    "store %s missed its heartbeats and was replaced by store %s%s"
                                    .formatted(
                                            Long.toUnsignedString(id),
                                            Long.toUnsignedString(successor.id()),
                                            successor.address().isEmpty()
                                                    ? ""
                                                    : " at " + successor.address())
                            + "; restart it at a different address and keep its data directory");
        }
        return store;
    }

    private static void requireAddress(StoreRecord store, String address) {
        if (address.isEmpty() || address.equals(store.address())) {
            return;
        }
        String current = store.address().isEmpty() ? "no address" : store.address();
        String hint = store.address().isEmpty() ? DISPLACED_STORE_HINT : DUPLICATE_STORE_HINT;
        throw new PlacementDriverException.AddressTaken(
                "store %s is now registered at %s, not at %s: %s"
                        .formatted(Long.toUnsignedString(store.id()), current, address, hint));
    }

    /** No RPC returns the incarnation, so only the process that registered the store knows it. */
    private static void requireIncarnation(StoreRecord store, long incarnation) {
        if (store.status().getIncarnation() != incarnation) {
            throw new PlacementDriverException.AddressTaken(
                    "store %s is also running in another process: %s"
                            .formatted(Long.toUnsignedString(store.id()), DUPLICATE_STORE_HINT));
        }
    }

    /** Adds the region's statistics and store addresses to a stored route. */
    private RegionRoute withDetails(ClusterState state, RegionRoute route) {
        RegionRoute.Builder builder = route.toBuilder();
        regionStats.addTo(builder, state.config().getReplicas());
        activity.ratesOf(route.getRegion()).ifPresent(builder::setRates);
        for (Peer peer : route.getRegion().getPeersList()) {
            StoreRecord store = state.stores().get(peer.getStoreId());
            if (store != null) {
                builder.addStores(store.status().getStore());
            }
        }
        return builder.build();
    }
}
