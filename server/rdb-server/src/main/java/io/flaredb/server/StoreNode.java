package io.flaredb.server;

import com.google.common.util.concurrent.Uninterruptibles;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.limit.ProtocolTimeouts;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.Inconsistency;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.rpc.EventLoops;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.UuidBytes;
import io.flaredb.rpc.auth.PolicyReceiver;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.monitor.ServerStatus.LocalReplica;
import io.flaredb.rpc.monitor.ServerStatus.LocalStore;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.ShutdownSequence.Phase;
import io.flaredb.server.admission.ReadPool;
import io.flaredb.server.admission.WriteAdmission;
import io.flaredb.server.admission.WriteThrottle;
import io.flaredb.server.change.ConfChangeCoordinator;
import io.flaredb.server.change.MembershipVerifier;
import io.flaredb.server.change.RangeChangeCoordinator;
import io.flaredb.server.checkpoint.PolicyFile;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.compaction.StoreCompactor;
import io.flaredb.server.contention.FinishBatcher;
import io.flaredb.server.contention.KeyReservations;
import io.flaredb.server.contention.LockWaitQueue;
import io.flaredb.server.contention.WaitQueues;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.expiry.ExpiryScheduler;
import io.flaredb.server.extension.NamespaceGuard;
import io.flaredb.server.history.HistoryRetention;
import io.flaredb.server.lease.LeaseMonitor;
import io.flaredb.server.migration.Format16Migration;
import io.flaredb.server.placement.PdClient;
import io.flaredb.server.placement.ServiceDirectory;
import io.flaredb.server.readsnapshot.SnapshotCoordinator;
import io.flaredb.server.readsnapshot.SnapshotParticipant;
import io.flaredb.server.recovery.BanDetector;
import io.flaredb.server.recovery.RegionRecoverer;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.server.request.KvHandler;
import io.flaredb.server.rpc.GuardedRegionFetch;
import io.flaredb.server.rpc.RegionService;
import io.flaredb.server.stall.StallProbe;
import io.flaredb.server.traffic.RequestErrors;
import io.flaredb.server.traffic.TrafficMeter;
import io.flaredb.server.transaction.TransactionCoordinator;
import io.flaredb.server.watch.WatchHandler;
import io.flaredb.server.write.WritePipeline;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.engine.StoreFormat;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.StoreIdentity;
import io.grpc.BindableService;
import io.grpc.ServerInterceptors;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A store without a network transport. It owns the data directory, the region peers and the {@link
 * KvHandler} that executes all key-value requests. {@link StoreServer} serves a node over gRPC, and
 * an embedded store calls the handler directly.
 *
 * <p>A node is {@link #open opened}, {@link #join joins} a cluster and then {@link #start starts}
 * its peers. Until then it rejects requests with {@code RegionNotFound}. Thread-safe.
 */
public final class StoreNode implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(StoreNode.class);
    private static final long POLL_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

    /** The time that shutdown allows each for writes, reads and calls to end. */
    static final Duration STOP_GRACE = Duration.ofSeconds(10);

    private final Path dataDir;
    private final TaskScheduler scheduler;
    private final ControlLoop loop;
    private final StorageEngine engine;
    private final StoreOptions options;
    private final Consumer<Throwable> onFatal;
    private final ReadPool readPool;
    private final WriteAdmission writeAdmission;
    private final RegionRouter router;
    private final LeaseMonitor leases;
    private final LockWaitQueue lockWaits;
    private final TransactionCoordinator transactions;
    private final SnapshotCoordinator snapshots;
    private final SnapshotParticipant snapshotSteps;
    private final TrafficMeter traffic;
    private final NamespaceGuard namespaceGuard;
    private final KvHandler handler;
    private final HistoryRetention historyRetention;
    private final WatchHandler watches;
    private final PolicyFile policy;
    private final ClusterVersion clusterVersion = new ClusterVersion(this::raiseFormatFor);
    private final ServiceDirectory services;
    private final StoreJoiner joiner;
    private final ShutdownSequence shutdown;

    // Null until the store has joined.
    private volatile @Nullable ClusterClient cluster;
    private volatile @Nullable StoreRuntime runtime;

    private volatile boolean failed;
    private volatile boolean drained;

    private StoreNode(
            Path dataDir,
            StorageEngine engine,
            StoreIdentity identity,
            StoreOptions options,
            ShutdownSequence shutdown,
            Consumer<Throwable> onFatal) {
        this.dataDir = dataDir;
        this.shutdown = shutdown;
        this.engine = engine;
        this.options = options;
        this.onFatal = onFatal;
        this.scheduler = options.environment().scheduler();
        this.loop = new ControlLoop(scheduler, "control", this::fail);
        shutdown.add(Phase.CONTROL, loop::close);
        this.services = new ServiceDirectory(scheduler, this::triggerHeartbeat);

        ClusterVersion.registerGauge(
                options.environment().meterRegistry(), "store", clusterVersion::get);
        this.policy =
                new PolicyFile(
                        scheduler,
                        dataDir,
                        identity.clusterId(),
                        engine::checkDirectoryNotReplaced,
                        options.environment().accessControl());
        shutdown.add(Phase.STORAGE, policy::close);
        this.joiner = new StoreJoiner(engine, options, identity, clusterVersion, policy, services);
        if (options.environment().meterRegistry() != ServerEnvironment.NO_METRICS) {
            PolicyReceiver.registerGauge(
                    options.environment().meterRegistry(), "store", policy::revision);
        }
        this.readPool = new ReadPool(scheduler, options.readLimits());
        shutdown.add(Phase.REQUESTS, () -> readPool.drain(STOP_GRACE));
        shutdown.add(Phase.READ_THREADS, readPool::close);
        options.environment()
                .newMetricGroup()
                .gauge(
                        "flaredb.reads.expensive",
                        "Expensive reads that are running or waiting for their turn",
                        readPool::expensiveReads);
        this.router = new RegionRouter(() -> identity().clusterId(), this::peersIfJoined);
        this.historyRetention =
                new HistoryRetention(
                        scheduler,
                        engine.diskSpace(),
                        options.watchLimits().historyBytes(),
                        options.watchLimits().historyAge(),
                        options.environment().clock().wallClock(),
                        options.environment().newMetricGroup(),
                        onFatal);
        shutdown.add(Phase.STORAGE, historyRetention::close);
        MetricGroup waitMetrics = options.environment().newMetricGroup();
        shutdown.add(Phase.REQUESTS, waitMetrics::close);
        var waitQueues =
                new WaitQueues(scheduler.newSerialExecutor("lock-waits"), scheduler::nanoTime);
        shutdown.add(Phase.REQUESTS, waitQueues::close);
        var finishes = new FinishBatcher(waitQueues);
        long waitBytes = HeapBudget.LOCK_WAITS.bytes() / 2;
        var reservations = new KeyReservations(waitQueues, waitBytes, waitMetrics);
        this.lockWaits =
                new LockWaitQueue(
                        waitQueues,
                        finishes,
                        waitBytes,
                        ProtocolTimeouts.MAX_QUEUE_WAIT,
                        waitMetrics);
        this.transactions =
                new TransactionCoordinator(
                        loop,
                        engine,
                        readPool,
                        this::regions,
                        this::cluster,
                        options.environment().newMetricGroup(),
                        onFatal);
        shutdown.add(Phase.REQUESTS, transactions::close);
        this.watches =
                new WatchHandler(
                        engine,
                        router,
                        readPool,
                        lockWaits,
                        options.watchLimits(),
                        options.environment(),
                        onFatal);
        shutdown.add(Phase.STORAGE, watches::close);
        Consistency readConsistency =
                options.leaseReads() ? Consistency.LEASE : Consistency.READ_INDEX;
        this.leases =
                new LeaseMonitor(
                        loop,
                        engine,
                        router,
                        this::cluster,
                        clusterVersion,
                        readConsistency,
                        options.leaseReleaseBytes(),
                        options.environment().newMetricGroup(),
                        onFatal);
        shutdown.add(Phase.REQUESTS, leases::close);
        this.snapshots =
                new SnapshotCoordinator(
                        loop, router, this::cluster, options.environment().newMetricGroup());
        shutdown.add(Phase.CONTROL, snapshots::close);
        this.snapshotSteps =
                new SnapshotParticipant(
                        scheduler,
                        engine,
                        router,
                        this::regions,
                        readPool,
                        options.environment().newMetricGroup());
        shutdown.add(Phase.STORAGE, snapshotSteps::close);
        WriteThrottle writeThrottle =
                new WriteThrottle(
                        scheduler,
                        engine::compactionBacklog,
                        options.environment().newMetricGroup());
        shutdown.add(Phase.REQUESTS, writeThrottle::close);
        this.writeAdmission = new WriteAdmission(engine, HeapBudget.WRITES.bytes());
        this.traffic = new TrafficMeter(options.environment().clock()::nanoTime);
        traffic.addLimitMeters(options.environment().newMetricGroup());
        this.namespaceGuard =
                new NamespaceGuard(engine.extensions(), options.environment().accessControl());
        this.handler =
                new KvHandler(
                        engine,
                        router,
                        readPool,
                        readConsistency,
                        new WritePipeline(
                                finishes,
                                lockWaits,
                                leases.checker(),
                                writeAdmission,
                                writeThrottle),
                        lockWaits,
                        reservations,
                        options.environment(),
                        clusterVersion,
                        leases,
                        transactions,
                        snapshots,
                        snapshotSteps,
                        namespaceGuard,
                        traffic,
                        onFatal);
    }

    /**
     * Opens the data directory, and creates it if it does not exist.
     *
     * @param onFatal called from any thread, possibly more than once, with an unrecoverable error
     *     such as corruption or a disk failure. It should terminate the process.
     * @throws io.flaredb.storage.StorageException if the directory is in use, does not belong to a
     *     store, or is corrupt
     */
    public static StoreNode open(Path dataDir, StoreOptions options, Consumer<Throwable> onFatal) {
        BanDetector.checkNotBanned(dataDir);
        StorageEngine engine = StorageEngine.open(dataDir, options.storage(), ProcessRole.STORE);
        ShutdownSequence shutdown = new ShutdownSequence();
        shutdown.add(Phase.STORAGE, engine::close);
        try {
            Format16Migration.run(engine);
            engine.raiseFormat(StoreFormat.BASELINE);
            if (engine.format() < StoreFormat.FIRST_WITH_LEASE_INDEX) {
                engine.leaseKeys().build(); // an earlier release may have run since the last time
            }
            if (engine.identity().isEmpty()) {
                // Persist the UUID first, so that registration is idempotent across a crash.
                byte[] random = new byte[UuidBytes.LENGTH];
                options.environment().scheduler().random().nextBytes(random);
                UUID uuid = UUID.nameUUIDFromBytes(random);
                engine.writeIdentity(new StoreIdentity(ProcessRole.STORE, uuid, 0, 0));
            }
            return new StoreNode(
                    dataDir, engine, engine.identity().orElseThrow(), options, shutdown, onFatal);
        } catch (RuntimeException | Error e) {
            shutdown.close();
            throw e;
        }
    }

    /**
     * Joins the placement driver's cluster. A new store also requests bootstrap. It creates its
     * bootstrap replicas only once, because a replica that restarts empty under its old peer ID
     * would lose its votes and acknowledged entries.
     *
     * @param client sends the requests of this store to other regions; the caller closes it
     * @param address the advertised {@code host:port}, or empty if the store has no network address
     * @return 0 if the store has joined. Otherwise, the number of stores that bootstrap is still
     *     waiting for; the caller must retry.
     */
    public int join(PdClient pd, ClusterClient client, String address) {
        return join(pd, client, address, StoreTransport.grpc(engine, pd, options, this::fail));
    }

    /** Like {@link #join(PdClient, ClusterClient, String)}, with another transport. */
    public synchronized int join(
            PdClient pd, ClusterClient client, String address, StoreTransport.Factory transport) {
        int missingStores = joiner.join(pd, address);
        if (missingStores == 0) {
            client.bindTo(identity().clusterId());
            cluster = client;
            var base =
                    new StoreRuntime.Base(
                            dataDir,
                            options,
                            engine,
                            loop,
                            clusterVersion,
                            policy,
                            services,
                            traffic,
                            historyRetention,
                            leases,
                            lockWaits,
                            namespaceGuard,
                            this::fail);
            runtime =
                    new StoreRuntime(
                            base,
                            identity(),
                            joiner.incarnation(),
                            pd,
                            address,
                            transport,
                            shutdown);
            shutdown.add(Phase.CONTROL, this::drain);
        }
        return missingStores;
    }

    /** Returns the request with which this store registers at an address. */
    RegisterStoreRequest registration(String address) {
        return joiner.registration(address);
    }

    /** Starts to include the process's CPU and memory usage in the heartbeats. */
    void reportProcessUsage() {
        requireRuntime().heartbeatTask.reportProcessUsage();
    }

    /** Tells the placement driver, with the next heartbeats, whether replicas are catching up. */
    void setCatchingUp(boolean value) {
        StoreRuntime current = runtime;
        if (current != null) {
            current.heartbeatTask.setCatchingUp(value);
        }
    }

    private void raiseFormatFor(int version) {
        if (version >= ClusterVersion.FORMAT_20) {
            engine.raiseFormat(20);
        } else if (version >= ClusterVersion.FORMAT_19) {
            engine.raiseFormat(19);
        } else if (version >= ClusterVersion.FORMAT_18) {
            engine.raiseFormat(18);
        }
    }

    private void fail(Throwable reason) {
        failed = true;
        onFatal.accept(reason);
    }

    /** Returns the Raft transport service, which must be served before {@link #start}. */
    public BindableService replication() {
        BindableService raft = requireRuntime().host.service();
        return () ->
                ServerInterceptors.intercept(raft, new GuardedRegionFetch(router, namespaceGuard));
    }

    /** Starts the replicas and the heartbeats. */
    public synchronized void start() {
        banDetector().checkBeforeStart(storedRegions());
        requireRuntime().start(services.inconsistencies());
        transactions.start();
        snapshotSteps.start();
    }

    /**
     * Starts transferring leadership to other stores whenever this store cannot serve clients. Call
     * it once, after {@link #start}. A store without a network address does not need it.
     *
     * @param loops the event loops that serve the store's clients
     */
    public synchronized void detectStalls(EventLoops loops) {
        List<StallProbe> probes = new ArrayList<>();
        loops.all()
                .forEach(each ->
                        probes.add(
                                StallProbe.ofEventLoop(
                                        "an event loop", each, () -> EventLoops.progressOf(each))));
        probes.add(StallProbe.ofEventLoop("the control loop", loop, loop::handledEvents));
        probes.add(StallProbe.ofReadPool(readPool::backlogPosition));
        probes.add(StallProbe.ofGarbageCollector(scheduler::nanoTime));
        requireRuntime().stallDetector.start(probes);
    }

    /**
     * Waits until every replica knows its leader. A region's only replica becomes leader after it
     * has applied its log.
     *
     * @return false if {@code timeout} elapsed or the thread was interrupted. The interrupt flag
     *     stays set.
     */
    public boolean awaitLeaders(Duration timeout) {
        long deadlineNanos = scheduler.nanoTime() + timeout.toNanos();
        for (RegionPeer region : regions()) {
            while (region.state().leader() == null) {
                if (scheduler.nanoTime() - deadlineNanos >= 0
                        || Thread.currentThread().isInterrupted()) {
                    return false;
                }
                LockSupport.parkNanos(POLL_INTERVAL_NANOS);
            }
        }
        return true;
    }

    /** Returns the store's identity. The cluster ID and store ID are 0 until it has joined. */
    public StoreIdentity identity() {
        return joiner.identity();
    }

    /** Like {@link #identity}, but also has the IDs while the store waits for bootstrap. */
    public StoreIdentity assignedIdentity() {
        return joiner.assignedIdentity();
    }

    /** Returns the replicas on this store. Empty until the store has started. */
    public Collection<RegionPeer> regions() {
        StoreRuntime current = runtime;
        return current == null ? List.of() : current.regions.all();
    }

    /**
     * Returns false if the store has replicas and none of them knows a leader. The store is then
     * cut off from the others, or they have failed. Never blocks.
     */
    public boolean hasQuorum() {
        Collection<RegionPeer> all = regions();
        return all.isEmpty() || all.stream().anyMatch(region -> region.state().leader() != null);
    }

    /** Returns the storage engine. Callers must only read from it. */
    public StorageEngine engine() {
        return engine;
    }

    public ServerEnvironment environment() {
        return options.environment();
    }

    /** Returns the regions of which this store will host a replica once it has started. */
    public List<Region> storedRegions() {
        return engine.regions().entrySet().stream()
                .filter(stored -> !engine.installStates().isBeingDestroyed(stored.getKey()))
                .map(stored ->
                        RegionDescriptors.withBounds(
                                RegionDescriptors.parse(stored.getKey(), stored.getValue()),
                                engine.applyState(stored.getKey()).bounds()))
                .filter(region -> RegionDescriptors.peerOn(region, identity().storeId()) != null)
                .toList();
    }

    /** Returns the state that the store knows without the placement driver. */
    LocalStore localStatus() {
        boolean started = runtime != null;
        List<RegionPeer> running = List.copyOf(regions());
        List<LocalReplica> replicas =
                started
                        ? running.stream()
                                .map(region ->
                                        replicaOf(region.descriptor(), region.state().leader()))
                                .toList()
                        : storedRegions().stream().map(region -> replicaOf(region, null)).toList();
        return new LocalStore(
                assignedIdentity().storeId(),
                started,
                engine.stats().freeDiskBytes(),
                traffic.totals(running.stream().map(RegionPeer::requestCounts).toList()),
                replicas);
    }

    private static LocalReplica replicaOf(Region region, @Nullable RaftPeer leader) {
        return new LocalReplica(
                region.getId(),
                RegionDescriptors.rangeOf(region),
                region.getPeersList().stream().map(Peer::getStoreId).toList(),
                leader == null ? OptionalLong.empty() : OptionalLong.of(leader.storeId()));
    }

    RequestErrors requestErrors() {
        return traffic.errors();
    }

    /** Creates the service for region administration. */
    public RegionService newRegionService() {
        return new RegionService(
                loop,
                router,
                confChanges(),
                membershipVerifier(),
                rangeChanges(),
                engine,
                options.environment().accessControl());
    }

    public ControlLoop controlLoop() {
        return loop;
    }

    /** Returns the coordinator of configuration changes and leadership transfers. */
    public ConfChangeCoordinator confChanges() {
        return requireRuntime().confChanges;
    }

    /** Returns the coordinator of splits and merges. */
    public RangeChangeCoordinator rangeChanges() {
        return requireRuntime().rangeChanges;
    }

    /** Returns the verifier that confirms membership changes with a region's other replicas. */
    public MembershipVerifier membershipVerifier() {
        return requireRuntime().verifier;
    }

    /** Returns the unresolved findings of this store's consistency checks. */
    public List<Inconsistency> inconsistencies() {
        StoreRuntime current = runtime;
        return current == null ? List.of() : current.consistency.findings();
    }

    /** Returns the component that reclaims the disk space of deleted data. */
    public StoreCompactor compactor() {
        return requireRuntime().compactor;
    }

    /** Returns the component that expires keys and leases. */
    public ExpiryScheduler expiry() {
        return requireRuntime().expiry;
    }

    /** Returns the component that executes unsafe recoveries. */
    public RegionRecoverer recoverer() {
        return requireRuntime().recoverer;
    }

    /** Returns the component that knows which stores an unsafe recovery has banned. */
    public BanDetector banDetector() {
        return requireRuntime().banDetector;
    }

    /** Returns the gate that decides which log commands, formats and RPCs this store may use. */
    public ClusterVersion clusterVersion() {
        return clusterVersion;
    }

    /** Returns the store's copy of the users and roles. */
    public PolicyFile policy() {
        return policy;
    }

    /** Returns the URLs of the additional ports of all stores. */
    public ServiceDirectory services() {
        return services;
    }

    private void triggerHeartbeat() {
        StoreRuntime current = runtime;
        if (current != null) {
            current.heartbeats.trigger();
        }
    }

    /** Returns the component that protects etcd key spaces on a store without TLS. */
    public NamespaceGuard namespaceGuard() {
        return namespaceGuard;
    }

    /** Returns the handler for key-value requests. */
    public KvHandler handler() {
        return handler;
    }

    /** Returns the client for requests to any region, and for timestamps. */
    public ClusterClient cluster() {
        return Objects.requireNonNull(cluster, "the store has not joined a cluster yet");
    }

    /**
     * Gives a namespace its own region. Idempotent.
     *
     * @return fails if the store has not joined or the split is not possible now; repeat it then
     */
    public CompletableFuture<?> isolate(Namespace namespace, Deadline deadline) {
        Bytes start = namespace.prefix();
        if (regions().stream().anyMatch(region -> region.range().startInclusive().equals(start))) {
            return CompletableFuture.completedFuture(null);
        }
        return Futures.started(() -> cluster().locate(start, deadline))
                .thenCompose(range ->
                        range.startInclusive().equals(start)
                                ? CompletableFuture.completedFuture(true)
                                : cluster().split(start, deadline).thenApply(_ -> true));
    }

    /** Returns the access to this store that its cluster client needs. */
    public ClusterClient.LocalRegions localRegions() {
        return localRegions(Optional::empty);
    }

    /**
     * The same for a store with event loops. The writes that one task of a loop starts, such as the
     * prepares of a commit, are proposed together after it, and so share a disk sync.
     */
    ClusterClient.LocalRegions localRegions(Supplier<Optional<Executor>> currentLoop) {
        return new ClusterClient.LocalRegions() {
            @Override
            public @Nullable Region findLed(Bytes key) {
                RegionPeer region = router.findLed(key);
                if (region == null) {
                    return null;
                }
                Region descriptor = region.descriptor(); // a split may have followed the lookup
                return RegionDescriptors.rangeOf(descriptor).contains(key) ? descriptor : null;
            }

            @Override
            public <Q, R> CompletableFuture<R> execute(KvMethod<Q, R> method, Q request) {
                return handler.executeAsNode(
                        method, request, currentLoop.get().orElse(WritePipeline.UNBATCHED));
            }
        };
    }

    /** Returns the handler for watches. */
    public WatchHandler watches() {
        return watches;
    }

    /** Returns the router that finds the peer for a request. */
    public RegionRouter router() {
        return router;
    }

    /**
     * Returns the peer of the region that contains a key.
     *
     * @throws RegionException RegionNotFound
     */
    public RegionPeer regionOf(Bytes key) {
        return requireRuntime().regions.ofKey(key);
    }

    private @Nullable PeerRegistry peersIfJoined() {
        StoreRuntime current = runtime;
        return current == null ? null : current.regions;
    }

    StoreRuntime requireRuntime() {
        StoreRuntime current = runtime;
        if (current == null) {
            throw new IllegalStateException("the store has not joined a cluster yet");
        }
        return current;
    }

    /**
     * Prepares for shutdown. While it still serves, the store aborts the additions of replicas,
     * which would prevent the transfers, and finishes the snapshots that it is opening. Then new
     * writes are rejected with {@code ServerIsBusy} until leadership has moved, and then with
     * {@code NotLeader}. The method waits up to one election timeout for the leadership transfers,
     * and up to 10 s for in-flight writes. A store that has failed skips all waits. Idempotent.
     */
    public void drain() {
        StoreRuntime current = runtime;
        if (current == null || failed || drained) {
            writeAdmission.close();
            return;
        }
        drained = true;
        Duration election = options.electionTimeout();
        await("aborting new replicas", current.abortAdditions(), election.multipliedBy(3));
        await("opening read snapshots", snapshots.drain(), election.multipliedBy(3));
        writeAdmission.close();
        await("logging the region time", current.expiry.tickAll(), election);
        await("leadership transfer", current.transferAllLeadership(), election);
        long deadlineNanos = scheduler.nanoTime() + STOP_GRACE.toNanos();
        while (!writeAdmission.isIdle()) {
            if (scheduler.nanoTime() - deadlineNanos >= 0) {
                log.warn("writes are still in flight after {}; continuing shutdown", STOP_GRACE);
                return;
            }
            LockSupport.parkNanos(POLL_INTERVAL_NANOS);
        }
    }

    private static void await(String step, Future<?> done, Duration timeout) {
        try {
            Uninterruptibles.getUninterruptibly(done, timeout);
        } catch (ExecutionException | TimeoutException e) {
            log.info("{} did not complete for all regions: {}", step, e.toString());
        }
    }

    /**
     * Transfers leadership, waits for accepted writes and reads, stops the peers and closes the
     * data directory. Reads that have not started after {@link #STOP_GRACE} are dropped without a
     * response.
     */
    @Override
    public synchronized void close() {
        shutdown.close();
    }
}
