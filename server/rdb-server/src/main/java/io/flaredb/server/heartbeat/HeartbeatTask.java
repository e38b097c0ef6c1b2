package io.flaredb.server.heartbeat;

import static io.flaredb.proto.limit.HeartbeatLimits.MAX_BATCH_REGIONS;
import static io.flaredb.proto.limit.HeartbeatLimits.MAX_CHANGED_REGIONS;
import static io.flaredb.proto.limit.HeartbeatLimits.MAX_LEADERLESS_REGIONS;

import com.google.common.collect.Lists;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.proto.epoch.RegionEpochs;
import io.flaredb.proto.limit.HeartbeatLimits;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.Inconsistency;
import io.flaredb.proto.pd.ProcessStats;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionHeartbeatResponse;
import io.flaredb.proto.pd.RegionSettings;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreHeartbeatResponse;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.proto.pd.StoreStats;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.raft.GroupState;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.logging.LogBurstLimiter;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.rpc.monitor.ProcessUsage;
import io.flaredb.rpc.monitor.ServerCondition;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.change.ConfChangeCoordinator;
import io.flaredb.server.change.DescriptorSync;
import io.flaredb.server.change.MembershipVerifier;
import io.flaredb.server.change.RangeChangeCoordinator;
import io.flaredb.server.checkpoint.PolicyFile;
import io.flaredb.server.placement.PdClient;
import io.flaredb.server.placement.PdException;
import io.flaredb.server.placement.ServiceDirectory;
import io.flaredb.server.placement.StoreAddressCache;
import io.flaredb.server.recovery.BanDetector;
import io.flaredb.server.recovery.RegionRecoverer;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.traffic.RequestCounts;
import io.flaredb.server.traffic.TrafficMeter;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageStats;
import io.flaredb.storage.engine.RangeEstimator;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.StoreIdentity;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Reports the store and the regions that it leads to the placement driver (PD). It also refreshes
 * store addresses and region metadata, and starts the scheduler steps that PD sends. Heartbeat
 * thread only.
 */
public final class HeartbeatTask implements Runnable {
    private static final Logger log = LoggerFactory.getLogger(HeartbeatTask.class);
    private static final LogBurstLimiter REJECTION_LOG =
            new LogBurstLimiter(log, Level.WARN, "rejected region heartbeats");

    /** The number of heartbeats after which a leaderless replica checks its membership with PD. */
    private static final int MAX_LEADERLESS_HEARTBEATS = 5;

    /** Well below the time without a heartbeat after which a store may be replaced. */
    private static final long MAX_HEARTBEAT_GAP_NANOS = HeartbeatLimits.MAX_GAP.toNanos();

    private static final long MAINTENANCE_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final long SESSION_EXPIRY_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(10);

    private final Store store;
    private final TimeSource clock;
    private final Executor maintenanceThreads;
    private final FullDiskHandler fullDiskHandler;
    private final StepRunner steps;
    private final RegionSizeTracker sizes;
    private final AutoSplitter splitter;
    private final ServerCondition condition;
    private final @Nullable TlsFiles tls;
    private final LogRateLimiter unconfirmedLog = new LogRateLimiter();
    private final Map<RegionId, Integer> leaderlessHeartbeats = new HashMap<>();
    private final Map<Long, Long> reportedVersions = new HashMap<>(); // by region ID
    // Owned by the maintenance thread.
    private final Map<RegionId, Leadership> leaderships = new HashMap<>();
    private long lastSessionExpiryNanos;

    private final Set<RegionId> rejectedRegions = new HashSet<>();
    private final Set<RegionId> verifying = ConcurrentHashMap.newKeySet();
    private final AtomicBoolean maintenanceRunning = new AtomicBoolean();
    private long lastHeartbeatNanos; // last successful store heartbeat
    private long lastMaintenanceNanos;
    private volatile RegionSettings settings = RegionSettings.getDefaultInstance();
    private volatile boolean autoSplit;
    private volatile boolean catchingUp;
    private volatile ProcessUsage.@Nullable Sampler process;

    /** The latest term in which this store led a region, and when that term was first observed. */
    private record Leadership(long term, long nanos) {}

    /**
     * The parts of a store that its heartbeats report on, and that the responses control.
     *
     * @param incarnation the value with which this process registered
     * @param address the store's advertised address
     * @param triggerHeartbeat schedules an extra run of this task
     * @param isStalled tests whether the store cannot serve clients
     * @param onFatal called if another store has taken this store's address, or if the data
     *     directory has been replaced or rolled back
     */
    public record Store(
            StoreIdentity self,
            long incarnation,
            ClusterVersion clusterVersion,
            String address,
            StorageEngine engine,
            PolicyFile policy,
            PdClient pd,
            StoreAddressCache addresses,
            ServiceDirectory services,
            PeerRegistry regions,
            ConfChangeCoordinator confChanges,
            RangeChangeCoordinator rangeChanges,
            MembershipVerifier verifier,
            Runnable triggerHeartbeat,
            BooleanSupplier isStalled,
            RegionRecoverer recoverer,
            BanDetector banDetector,
            Supplier<List<Inconsistency>> inconsistencies,
            TrafficMeter traffic,
            Duration sessionTtl,
            ServerEnvironment environment,
            Consumer<Throwable> onFatal) {}

    public HeartbeatTask(Store store) {
        this.store = store;
        this.clock = store.environment.clock();
        this.maintenanceThreads =
                store.environment.scheduler().platformThreads("region-maintenance");
        this.lastMaintenanceNanos = clock.nanoTime() - MAINTENANCE_INTERVAL_NANOS;
        this.steps = new StepRunner(store.confChanges, store.rangeChanges, store.triggerHeartbeat);
        this.sizes = new RegionSizeTracker(store.engine, clock);
        this.splitter =
                new AutoSplitter(
                        store.engine.rangeEstimator(),
                        sizes,
                        store.rangeChanges,
                        clock,
                        maintenanceThreads);
        this.lastSessionExpiryNanos = clock.nanoTime() - SESSION_EXPIRY_INTERVAL_NANOS;
        this.condition = store.environment.condition();
        this.tls = TlsFiles.sourceOf(store.environment.channelCredentials());
        this.fullDiskHandler =
                new FullDiskHandler(
                        store.environment.scheduler(),
                        store.engine.diskSpace(),
                        store.regions,
                        store.confChanges);
    }

    @Override
    public void run() {
        try {
            store.engine.checkDirectoryNotReplaced();
        } catch (DataCorruptionException e) {
            store.onFatal.accept(e);
            throw e;
        }
        fullDiskHandler.check();
        store.banDetector.check();
        leaderlessHeartbeats.keySet().removeIf(id -> store.regions.find(id) == null);
        rejectedRegions.removeIf(id -> store.regions.find(id) == null);
        startMaintenanceIfDue();
        // Compact only if that frees enough space, because lagging followers would then need a
        // snapshot.
        if (store.engine.spaceGuard().isUsingReservedSpace()
                && store.engine.raftLogs().hasReclaimableSpace()) {
            store.regions.compactLogs();
        }
        List<StoreStatus> stores = reportStore().getStoresList();
        if (stores.isEmpty()) {
            stores = store.pd.stores(store.self.clusterId());
        }
        store.addresses.update(stores);
        store.services.update(stores);
        for (List<RegionPeer> batch :
                Lists.partition(List.copyOf(store.regions.all()), MAX_BATCH_REGIONS)) {
            reportStoreIfOverdue();
            reportLeaders(batch);
        }
        for (RegionPeer region : store.regions.all()) {
            reportStoreIfOverdue();
            if (region.state().leader() != null) {
                leaderlessHeartbeats.remove(region.id());
            } else if (leaderlessHeartbeats.merge(region.id(), 1, Integer::sum)
                    >= MAX_LEADERLESS_HEARTBEATS) {
                leaderlessHeartbeats.remove(region.id());
                reportedVersions.remove(region.id().value()); // no leader repeats it
                refreshMembership(region);
            }
        }
    }

    /** Sets whether the heartbeats report that the replicas are catching up. Thread-safe. */
    public void setCatchingUp(boolean value) {
        catchingUp = value;
    }

    /** Adds the CPU and memory usage of this process to the heartbeats. Thread-safe. */
    public void reportProcessUsage() {
        process = new ProcessUsage.Sampler();
    }

    /** Reporting thousands of new regions takes a while. */
    private void reportStoreIfOverdue() {
        if (clock.nanoTime() - lastHeartbeatNanos >= MAX_HEARTBEAT_GAP_NANOS) {
            reportStore();
        }
    }

    /**
     * Expires sessions, estimates sizes and splits regions on a separate thread, because a write
     * stall blocks it.
     */
    private void startMaintenanceIfDue() {
        boolean isDue =
                clock.nanoTime() - lastMaintenanceNanos
                                >= Math.min(MAINTENANCE_INTERVAL_NANOS, store.sessionTtl.toNanos())
                        || store.regions.all().stream()
                                .anyMatch(region ->
                                        region.isLeader()
                                                && sizes.estimateOf(region.descriptor()) == null);
        if (!isDue || !maintenanceRunning.compareAndSet(false, true)) {
            return;
        }
        lastMaintenanceNanos = clock.nanoTime();
        runMaintenance();
    }

    private void runMaintenance() {
        Futures.started(() -> CompletableFuture.supplyAsync(this::maintain, maintenanceThreads))
                .thenCompose(split -> split)
                .whenComplete((again, failure) -> {
                    if (failure != null) { // the store reports it elsewhere
                        log.debug("region maintenance failed", failure);
                    }
                    if (failure == null && again) {
                        runMaintenance();
                    } else {
                        maintenanceRunning.set(false);
                    }
                });
    }

    /** Returns whether it has split a region. */
    private CompletableFuture<Boolean> maintain() {
        expireIdleSessionsIfDue();
        List<RegionPeer> led = store.regions.all().stream().filter(RegionPeer::isLeader).toList();
        sizes.refresh(
                led.stream().map(RegionPeer::descriptor).toList(), settings.getMaxSizeBytes());
        return autoSplit
                ? splitter.splitLargest(led, settings)
                : CompletableFuture.completedFuture(false);
    }

    private StoreHeartbeatResponse reportStore() {
        StorageStats stats = store.engine.stats();
        Map<Long, RequestCounts> counts = new HashMap<>();
        store.regions
                .all()
                .forEach(region -> counts.put(region.id().value(), region.requestCounts()));
        StoreHeartbeatRequest.Builder heartbeat = StoreHeartbeatRequest.newBuilder();
        reportedVersions.keySet().retainAll(counts.keySet());
        List<Region> changed = changedRegions();
        heartbeat.addAllChangedRegions(changed);
        if (tls != null) {
            heartbeat.addAllEtcdCaKeys(tls.separatedKeys());
        }
        store.traffic.report(counts).ifPresent(heartbeat::setTraffic);
        StoreStats.Builder reported = StoreStats.newBuilder();
        ProcessUsage.Sampler sampler = process;
        if (sampler != null) {
            reported.setProcess(statsOf(sampler.sample()));
        }
        StoreHeartbeatResponse response =
                sendStoreHeartbeat(
                        heartbeat
                                .setClusterId(store.self.clusterId())
                                .setStoreId(store.self.storeId())
                                .setAddress(store.address)
                                .setVersion(ClusterVersion.LOCAL)
                                .setStalled(store.isStalled.getAsBoolean())
                                .setCatchingUp(catchingUp)
                                .setIncarnation(store.incarnation)
                                .setPolicyRevision(store.policy.revision())
                                .addAllLeaderlessRegionIds(leaderlessRegionIds())
                                .setStats(
                                        reported.setCapacityBytes(stats.diskBytes())
                                                .setAvailableBytes(stats.freeDiskBytes())
                                                .setImpairment(condition.diagnosis().impairment())
                                                .addAllInconsistencies(store.inconsistencies.get())
                                                .setUsedBytes(stats.sstBytes())
                                                .putAllServiceUrls(store.services.ownUrls())
                                                .setRegionCount(store.regions.all().size())
                                                .setLogPosition(
                                                        store.engine.raftLogs().durablePosition())
                                                .setWritable(
                                                        store.engine
                                                                        .spaceGuard()
                                                                        .notWritableReason()
                                                                == null))
                                .build());
        changed.forEach(
                region -> reportedVersions.put(region.getId(), region.getEpoch().getVersion()));
        lastHeartbeatNanos = clock.nanoTime();
        return response;
    }

    private static ProcessStats.Builder statsOf(ProcessUsage usage) {
        return ProcessStats.newBuilder()
                .setUptimeMs(usage.uptime().toMillis())
                .setCpuMillicores((int) Math.round(usage.cpuUsedCores() * 1_000))
                .setCpuCores(usage.cpuCores())
                .setHeapUsedBytes(usage.heapUsedBytes())
                .setHeapMaxBytes(usage.heapMaxBytes())
                .setResidentBytes(usage.residentBytes().orElse(0));
    }

    /**
     * Returns the descriptors with an unreported key range. PD itself created those of version 1.
     */
    private List<Region> changedRegions() {
        return store.regions.all().stream()
                .filter(region -> !region.metadata().isMembershipAssumed())
                .map(RegionPeer::descriptor)
                .filter(region ->
                        region.getEpoch().getVersion()
                                > reportedVersions.getOrDefault(region.getId(), 1L))
                .limit(MAX_CHANGED_REGIONS)
                .toList();
    }

    private List<Long> leaderlessRegionIds() {
        return store.regions.all().stream()
                .filter(region -> region.state().leader() == null)
                .limit(MAX_LEADERLESS_REGIONS)
                .map(region -> region.id().value())
                .toList();
    }

    /**
     * A store that has lost its address is unreachable, so it must stop instead of appearing
     * healthy.
     */
    private StoreHeartbeatResponse sendStoreHeartbeat(StoreHeartbeatRequest heartbeat) {
        try {
            long sentNanos = clock.nanoTime();
            StoreHeartbeatResponse response = store.pd.storeHeartbeat(heartbeat);
            store.regions.installGate().onHeartbeatAccepted(sentNanos);
            checkNotRolledBack(response.getLogPosition());
            store.clusterVersion.raiseTo(response.getClusterVersion());
            store.policy.update(store.self.clusterId(), response.getPolicy());
            settings = response.getRegionSettings();
            autoSplit = response.getAutoSplit();
            store.confChanges.setConfiguredReplicas(response.getReplicas());
            store.verifier.setDecommissioning(
                    response.getLifecycle() != StoreLifecycle.STORE_LIFECYCLE_ACTIVE);
            store.banDetector.setLostStores(response.getLostStoreIdsList());
            store.recoverer.start(response.getRecoveriesList());
            return response;
        } catch (PdException e) {
            if (e.isAddressTaken()) {
                try {
                    store.engine
                            .replicas()
                            .flush(); // after a fork, the log may have been overwritten
                } finally {
                    store.onFatal.accept(e);
                }
            }
            throw e;
        }
    }

    /**
     * Detects that the machine was restored from a VM snapshot. The restored process would
     * otherwise keep running without the writes that it has acknowledged since.
     *
     * @param reportedPosition the highest durable log position that PD has received from this
     *     process
     */
    private void checkNotRolledBack(long reportedPosition) {
        if (Long.compareUnsigned(store.engine.raftLogs().durablePosition(), reportedPosition) < 0) {
            store.onFatal.accept(
                    PdException.rejected(
                            "store %s has lost writes that it acknowledged since it started: the machine"
                                            .formatted(Long.toUnsignedString(store.self.storeId()))
                                    + " was restored from an earlier snapshot"));
        }
    }

    /**
     * Expires idle sessions to bound the deduplication records. A leader first waits for one
     * session TTL, because its clock may be ahead of the previous leader's.
     */
    private void expireIdleSessionsIfDue() {
        if (clock.nanoTime() - lastSessionExpiryNanos
                < Math.min(SESSION_EXPIRY_INTERVAL_NANOS, store.sessionTtl.toNanos())) {
            return;
        }
        lastSessionExpiryNanos = clock.nanoTime();
        leaderships.keySet().removeIf(id -> store.regions.find(id) == null);
        long cutoffMillis = clock.currentTimeMillis() - store.sessionTtl.toMillis();
        for (RegionPeer region : store.regions.all()) {
            if (region.dispute().isOpen()) {
                leaderships.remove(region.id()); // no client can retry or resolve its writes
            } else if (region.isLeader()
                    && hasLedFor(store.sessionTtl, region)
                    && region.stateMachine().sessions().idleSinceMillis() < cutoffMillis) {
                region.propose(new RaftCommand.ExpireSessions(cutoffMillis))
                        .exceptionally(failure -> {
                            log.debug(
                                    "session expiry in region {} failed and will be retried: {}",
                                    region.id(),
                                    failure);
                            return new ApplyResult.Done();
                        });
            }
        }
    }

    private boolean hasLedFor(Duration time, RegionPeer region) {
        long term = region.state().term();
        Leadership now = new Leadership(term, clock.nanoTime());
        Leadership since =
                leaderships.merge(
                        region.id(), now, (last, next) -> last.term == term ? last : next);
        return now.nanos - since.nanos >= time.toNanos();
    }

    private void reportLeaders(List<RegionPeer> replicas) {
        List<RegionPeer> led = new ArrayList<>();
        List<RegionHeartbeatRequest> requests = new ArrayList<>();
        for (RegionPeer region : replicas) {
            GroupState state = region.state();
            if (state.role() == GroupState.Role.LEADER) {
                led.add(region);
                requests.add(heartbeatOf(region, state.term()));
            }
        }
        if (led.isEmpty()) {
            return;
        }
        List<RegionHeartbeatResponse> responses = store.pd.regionHeartbeats(requests);
        for (int i = 0; i < led.size(); i++) {
            RegionPeer region = led.get(i);
            RegionHeartbeatResponse response = responses.get(i);
            if (response.getRejection().isEmpty()) {
                rejectedRegions.remove(region.id());
                steps.start(region, response);
            } else {
                onRejected(region, requests.get(i).getRegion(), response.getRejection());
            }
        }
    }

    private RegionHeartbeatRequest heartbeatOf(RegionPeer region, long term) {
        DescriptorSync.propose(region);
        RegionHeartbeatRequest.Builder request =
                steps.newHeartbeat(region)
                        .setClusterId(store.self.clusterId())
                        .setRegion(region.descriptor())
                        .setLeader(region.self())
                        .setTerm(term)
                        .addAllUnresponsivePeerIds(region.unresponsivePeerIds())
                        .setIncarnation(store.incarnation)
                        .setAppliedIndex(store.engine.appliedIndex(region.id()));
        RangeEstimator.Estimate size = sizes.estimateOf(request.getRegion());
        return size == null
                ? request.setSizeUnknown(true).build()
                : request.setApproximateSizeBytes(size.bytes())
                        .setApproximateKeys(size.keys())
                        .build();
    }

    /**
     * Handles a rejected region heartbeat without affecting other regions. A new peer can become
     * leader before the descriptor that adds it is committed, and then reports itself as a member
     * under the old epoch. After a restart, it no longer knows that its membership was only
     * assumed.
     */
    private void onRejected(RegionPeer region, Region reported, String rejection) {
        if (rejectedRegions.add(region.id())) {
            REJECTION_LOG.log(
                    "the placement driver rejected the heartbeat of region {}: {}",
                    region.id(),
                    rejection);
        }
        Region fromPd = fetchPdDescriptor(region);
        if (fromPd != null
                && fromPd.getEpoch().equals(reported.getEpoch())
                && !fromPd.equals(reported)) {
            region.metadata()
                    .assumeMembership(reported); // forces a descriptor update with the next epoch
        }
    }

    /** Returns PD's descriptor of a region, or null if PD has no such region at its start key. */
    private @Nullable Region fetchPdDescriptor(RegionPeer region) {
        return store.pd
                .region(store.self.clusterId(), region.range().startInclusive())
                .filter(fromPd -> fromPd.getId() == region.id().value())
                .orElse(null);
    }

    /** Learns from PD about configuration changes that this store missed while it was down. */
    private void refreshMembership(RegionPeer peer) {
        Region fromPd = fetchPdDescriptor(peer);
        if (fromPd == null) {
            return;
        }
        int order = RegionEpochs.comparePeers(fromPd, peer.descriptor());
        if (fromPd.getPeersList().contains(peer.self())) {
            if (order > 0) {
                peer.metadata().setPdDescriptor(fromPd);
            }
        } else if (order >= 0 && verifying.add(peer.id())) {
            // The versions are equal if the peer was removed while it was receiving a snapshot.
            removeIfConfirmed(peer, fromPd);
        }
    }

    /** PD's descriptor is only a hint. The region's other replicas must confirm the removal. */
    private void removeIfConfirmed(RegionPeer peer, Region fromPd) {
        Futures.whenEnded(
                store.verifier.remove(fromPd, peer.self()),
                failure -> {
                    verifying.remove(peer.id());
                    if (failure != null && unconfirmedLog.isDue()) {
                        log.warn(
                                "the placement driver no longer lists this store in region {}: {}",
                                peer.id(),
                                failure.getMessage());
                    }
                });
    }
}
