package io.flaredb.server;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.AllocateSplitRequest;
import io.flaredb.proto.pd.AllocateSplitResponse;
import io.flaredb.proto.pd.Inconsistency;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.raft.group.RaftHost;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.ShutdownSequence.Phase;
import io.flaredb.server.change.ChangeContext;
import io.flaredb.server.change.ConfChangeCoordinator;
import io.flaredb.server.change.DescriptorSync;
import io.flaredb.server.change.MembershipVerifier;
import io.flaredb.server.change.RangeChangeCoordinator;
import io.flaredb.server.change.ReplicaFlusher;
import io.flaredb.server.change.ReplicaReconciler;
import io.flaredb.server.change.StoreAdminClient;
import io.flaredb.server.checkpoint.DisputeFiles;
import io.flaredb.server.checkpoint.PolicyFile;
import io.flaredb.server.clock.StoreClocks;
import io.flaredb.server.compaction.StoreCompactor;
import io.flaredb.server.consistency.ConsistencyChecker;
import io.flaredb.server.contention.LockWaitQueue;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.expiry.DeadlineSource;
import io.flaredb.server.expiry.ExpiryScheduler;
import io.flaredb.server.expiry.KeyDeadlineSource;
import io.flaredb.server.extension.NamespaceGuard;
import io.flaredb.server.extension.StoreExtension;
import io.flaredb.server.heartbeat.HeartbeatScheduler;
import io.flaredb.server.heartbeat.HeartbeatTask;
import io.flaredb.server.history.HistoryRetention;
import io.flaredb.server.lease.LeaseDeadlineSource;
import io.flaredb.server.lease.LeaseMonitor;
import io.flaredb.server.placement.PdClient;
import io.flaredb.server.placement.PdException;
import io.flaredb.server.placement.ServiceDirectory;
import io.flaredb.server.placement.StoreAddressCache;
import io.flaredb.server.recovery.BanDetector;
import io.flaredb.server.recovery.RegionRecoverer;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.ReplicaLifecycle;
import io.flaredb.server.stall.StallDetector;
import io.flaredb.server.traffic.TrafficMeter;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.StoreIdentity;
import io.micrometer.core.instrument.Counter;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** The components that a store creates after it has joined a cluster. */
final class StoreRuntime {
    final RaftHost host;
    final PeerRegistry regions;
    final ReplicaLifecycle lifecycle;
    final ChangeContext changes;
    final ConfChangeCoordinator confChanges;
    final RangeChangeCoordinator rangeChanges;
    final MembershipVerifier verifier;
    final HeartbeatScheduler heartbeats;
    final HeartbeatTask heartbeatTask;
    final StoreCompactor compactor;
    final StallDetector stallDetector;
    final RegionRecoverer recoverer;
    final BanDetector banDetector;
    final ConsistencyChecker consistency;

    final ExpiryScheduler expiry;

    /** The parts that exist before the store joins a cluster, and on which the runtime builds. */
    record Base(
            Path dataDir,
            StoreOptions options,
            StorageEngine engine,
            ControlLoop loop,
            ClusterVersion clusterVersion,
            PolicyFile policy,
            ServiceDirectory services,
            TrafficMeter traffic,
            HistoryRetention historyRetention,
            LeaseMonitor leases,
            LockWaitQueue lockWaits,
            NamespaceGuard namespaceGuard,
            Consumer<Throwable> onFatal) {}

    /**
     * Creates the components without starting them, and registers them for shutdown.
     *
     * @param address the store's advertised address
     */
    StoreRuntime(
            Base base,
            StoreIdentity self,
            long incarnation,
            PdClient pd,
            String address,
            StoreTransport.Factory transports,
            ShutdownSequence shutdown) {
        ControlLoop loop = base.loop();
        StorageEngine engine = base.engine();

        StoreOptions options = base.options();
        ServerEnvironment environment = options.environment();
        Consumer<Throwable> onFatal = base.onFatal();
        StoreAddressCache addresses = new StoreAddressCache();
        addresses.update(pd.stores(self.clusterId()));
        StoreTransport transport = transports.open(self, addresses);
        host = transport.raft();
        shutdown.add(Phase.REPLICAS, host::close);
        heartbeats = new HeartbeatScheduler(environment.scheduler(), options.heartbeatInterval());
        shutdown.add(Phase.HEARTBEATS, heartbeats::close);
        StoreAdminClient storeAdmin = transport.admin();
        changes = new ChangeContext(loop, storeAdmin, options.electionTimeout());
        confChanges =
                new ConfChangeCoordinator(
                        changes, () -> pd.allocatePeerId(self.clusterId()), base.namespaceGuard());
        regions =
                new PeerRegistry(
                        loop,
                        engine,
                        self.storeId(),
                        host,
                        base.historyRetention(),
                        newSessionCache(environment.newMetricGroup()),
                        environment.clock(),
                        new StoreClocks(environment, base.clusterVersion()),
                        base.leases()::onRegionChanged,
                        onFatal);
        shutdown.add(Phase.REPLICAS, regions::close);
        lifecycle = new ReplicaLifecycle(loop, engine, self.storeId(), regions, onFatal);
        verifier = new MembershipVerifier(changes, self.storeId(), regions, lifecycle);
        rangeChanges =
                new RangeChangeCoordinator(
                        changes,
                        engine,
                        regions,
                        (parent, key) -> allocateChild(pd, self, parent, key),
                        new ReplicaFlusher(loop, engine, self.storeId(), regions, storeAdmin),
                        new ReplicaReconciler(
                                loop,
                                regions,
                                verifier,
                                storeAdmin,
                                key -> findRoute(pd, self, key)));
        ControlLoop watchdog = new ControlLoop(loop.scheduler(), "stall-detector", onFatal);
        stallDetector =
                new StallDetector(
                        new ChangeContext(watchdog, storeAdmin, options.electionTimeout()),
                        engine,
                        regions::all);
        shutdown.add(Phase.CONTROL, stallDetector::close);
        recoverer = new RegionRecoverer(engine, regions, lifecycle, environment);
        banDetector =
                new BanDetector(
                        base.dataDir(), self.storeId(), regions, storeAdmin::lostStores, onFatal);
        DisputeFiles disputeFiles =
                new DisputeFiles(
                        environment.scheduler(), base.dataDir(), engine::checkDirectoryNotReplaced);
        shutdown.add(Phase.REPLICAS, disputeFiles::close);
        consistency =
                new ConsistencyChecker(
                        loop,
                        engine,
                        regions,
                        lifecycle,
                        storeAdmin,
                        disputeFiles,
                        options.consistencyCheckPeriod(),
                        environment.newMetricGroup(),
                        heartbeats::trigger);
        heartbeatTask =
                new HeartbeatTask(
                        new HeartbeatTask.Store(
                                self,
                                incarnation,
                                base.clusterVersion(),
                                address,
                                engine,
                                base.policy(),
                                pd,
                                addresses,
                                base.services(),
                                regions,
                                confChanges,
                                rangeChanges,
                                verifier,
                                heartbeats::trigger,
                                stallDetector::isStalled,
                                recoverer,
                                banDetector,
                                consistency::findings,
                                base.traffic(),
                                options.sessionTtl(),
                                environment,
                                onFatal));
        compactor =
                new StoreCompactor(
                        environment.scheduler(),
                        engine,
                        host,
                        () ->
                                regions.all().stream()
                                        .anyMatch(
                                                region -> !region.unresponsivePeerIds().isEmpty()),
                        options.heartbeatInterval().dividedBy(2),
                        environment.meterRegistry());
        shutdown.add(Phase.REPLICAS, compactor::close);
        expiry =
                new ExpiryScheduler(
                        environment.scheduler(),
                        engine,
                        regions,
                        deadlineSources(engine, base.lockWaits(), base.clusterVersion()),
                        environment.newMetricGroup(),
                        onFatal);
        shutdown.add(Phase.REPLICAS, expiry::close);
        // Closes first in its phase, because its disk work in flight still starts and stops
        // replicas.
        shutdown.add(Phase.REPLICAS, lifecycle::close);
    }

    private static SessionCache newSessionCache(MetricGroup metrics) {
        Counter evictions =
                metrics.counter(
                        "flaredb.session.cache.evictions",
                        "Evictions of a region's deduplication records from the heap");
        SessionCache cache =
                new SessionCache(HeapBudget.SESSION_CACHE.bytes(), evictions::increment);
        metrics.gauge(
                "flaredb.session.cache.bytes",
                "Heap used for cached deduplication records",
                cache::usedBytes);
        return cache;
    }

    private static List<DeadlineSource> deadlineSources(
            StorageEngine engine, LockWaitQueue lockWaits, ClusterVersion version) {
        return Stream.concat(
                        Stream.of(
                                new KeyDeadlineSource(engine, lockWaits),
                                new LeaseDeadlineSource(engine, version)),
                        StoreExtension.loadAll().stream().map(each -> each.deadlines(engine)))
                .toList();
    }

    /** The heartbeats report an unavailable placement driver. */
    private static Optional<Region> findRoute(PdClient pd, StoreIdentity self, Bytes key) {
        try {
            return pd.region(self.clusterId(), key);
        } catch (PdException e) {
            return Optional.empty();
        }
    }

    private static Region allocateChild(PdClient pd, StoreIdentity self, Region parent, Bytes key) {
        try {
            AllocateSplitResponse ids =
                    pd.allocateSplit(
                            AllocateSplitRequest.newBuilder()
                                    .setClusterId(self.clusterId())
                                    .setRegion(parent)
                                    .setSplitKey(ByteStrings.toProto(key))
                                    .build());
            return Region.newBuilder()
                    .setId(ids.getRegionId())
                    .addAllPeers(ids.getPeersList())
                    .build();
        } catch (PdException e) {
            throw e.isRejection()
                    ? new ChangeRejectedException("cannot split the region: " + e.getMessage(), e)
                    : e;
        }
    }

    private void onRegionsChanged(List<RegionPeer> changed) {
        lifecycle.followLog();
        rangeChanges.continueMerges();
        for (RegionPeer region : changed) {
            if (region.isLeader()) {
                DescriptorSync.propose(region);
                confChanges.transferToPreferredLeader(region);
            }
        }
        expiry.activate();
        heartbeats.trigger();
    }

    /**
     * Starts the replicas and the heartbeats.
     *
     * @param inconsistencies the findings that the placement driver has stored, by store ID
     */
    void start(Map<Long, List<Inconsistency>> inconsistencies) {
        expiry.start();
        regions.startAll(() -> consistency.start(inconsistencies), this::onRegionsChanged);
        changes.loop.repeat(Duration.ofSeconds(1), lifecycle::followLog); // if an event has failed
        rangeChanges.start();
        heartbeats.start(heartbeatTask);
        compactor.start();
    }

    CompletableFuture<?> abortAdditions() {
        CompletableFuture<?> none = CompletableFuture.completedFuture(true);
        return Futures.forEach(
                regions.all(),
                region -> region.<CompletableFuture<?>>query(RaftGroup::abortAdditions, none));
    }

    /** Transfers leadership of all replicated regions to other stores. */
    CompletableFuture<?> transferAllLeadership() {
        return CompletableFuture.allOf(
                regions.all().stream()
                        .filter(region ->
                                region.isLeader() && region.descriptor().getPeersCount() > 1)
                        .map(confChanges::transferLeaderToAnyPeer)
                        .toArray(CompletableFuture<?>[]::new));
    }
}
