package io.flaredb.server;

import com.google.common.collect.Comparators;
import com.google.common.collect.Iterables;
import com.google.common.util.concurrent.Uninterruptibles;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.TargetHostCheck;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.proto.recovery.GetGenerationRequest;
import io.flaredb.proto.recovery.GetGenerationResponse;
import io.flaredb.proto.recovery.StoreCheckpointGrpc;
import io.flaredb.rpc.EventLoops;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.address.AddressVerifier;
import io.flaredb.rpc.address.OneShotCall;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.rpc.auth.PolicyReceiver;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.monitor.ServerStatus;
import io.flaredb.rpc.peer.PeerMonitor;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.rpc.tunnel.TunnelService;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.admission.AdmissionControl;
import io.flaredb.server.checkpoint.CheckpointFile;
import io.flaredb.server.checkpoint.CheckpointService;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.placement.GrpcPdClient;
import io.flaredb.server.placement.PdException;
import io.flaredb.server.proxy.KvProxy;
import io.flaredb.server.proxy.LockProxy;
import io.flaredb.server.rpc.KvService;
import io.flaredb.server.rpc.LockService;
import io.flaredb.server.rpc.StoreService;
import io.flaredb.server.rpc.WatchService;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.grpc.BindableService;
import io.grpc.ServerInterceptors;
import io.grpc.Status;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/** Serves a {@link StoreNode} over gRPC as a member of a cluster. Thread-safe. */
public final class StoreServer implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(StoreServer.class);

    /** Shorter waits are not logged, because they are normal when processes start together. */
    private static final long LOG_WAIT_AFTER_NANOS = TimeUnit.SECONDS.toNanos(5);

    private static final long WARN_WAIT_AFTER_NANOS = TimeUnit.SECONDS.toNanos(20);
    private static final long JOIN_RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    private static final long LOG_WAIT_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(30);

    private static final Duration CLONE_PROBE_TIMEOUT = Duration.ofSeconds(3);

    private static final long READY_CHECK_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    private final Path dataDir;
    private final StoreOptions options;
    private final Consumer<Throwable> onFatal;
    private final AtomicBoolean failed = new AtomicBoolean();
    private final StoreNode node;
    private final KvService kvService;
    private final LockService lockService;
    private final LockProxy locks;
    private final AdmissionControl admission;
    private final WatchService watchService;
    private final RpcServer server;
    private final ServerAddress address;
    private final AddressVerifier addressVerifier;
    private final EventLoops loops;
    private final List<HostAndPort> endpoints;
    private final GrpcPdClient pd;
    private final CheckpointFile checkpoints;
    private final ClusterClient cluster;
    private final KvProxy proxy;
    private final PeerMonitor peers;
    private final TunnelService tunnels;

    private volatile boolean addressVerified;
    private volatile String unresponsiveAddress = ""; // a former address whose probe has timed out
    private final long startedNanos;
    private final TaskScheduler scheduler;
    private final boolean isNew;
    private volatile String loggedWait = ""; // a node calls join() repeatedly
    private volatile @Nullable ExecutorService
            backgroundJoin; // set if the store was ready before bootstrap

    private StoreServer(
            Path dataDir,
            ServerAddress requested,
            List<HostAndPort> endpoints,
            StoreOptions options,
            List<BindableService> otherServices,
            Consumer<Throwable> onFatal) {
        this.dataDir = dataDir;
        this.options = options;
        this.scheduler = options.environment().scheduler();
        this.startedNanos = scheduler.nanoTime();

        this.onFatal =
                failure -> {
                    // Report first, so that the caller has the failure when join() returns.
                    onFatal.accept(failure);
                    failed.set(true);
                };
        node = StoreNode.open(dataDir, options, this.onFatal);
        try {
            checkpoints =
                    new CheckpointFile(
                            scheduler, dataDir, node.engine()::checkDirectoryNotReplaced);
        } catch (RuntimeException e) {
            node.close();
            throw e;
        }
        isNew = node.identity().clusterId() == 0;
        loops = new EventLoops();
        kvService = new KvService(node.handler(), options.readLimits().maxUnsentBytes(), loops);
        List<BindableService> services = new ArrayList<>(otherServices);
        admission = new AdmissionControl(loops, options.environment(), node.requestErrors());
        lockService = new LockService(loops, kvService.responseBudget());
        for (BindableService service :
                Iterables.concat(kvService.services(), List.of(lockService))) {
            services.add(
                    checkingTargetHost(
                            admission.guard(service, KvService.OVERLOADED),
                            requested.advertised()));
        }
        watchService =
                new WatchService(
                        node.watches(),
                        node.requestErrors(),
                        options.environment().accessControl());
        services.add(checkingTargetHost(watchService, requested.advertised()));
        peers =
                new PeerMonitor(
                        options.environment(),
                        requested.advertised(),
                        () -> node.assignedIdentity().clusterId(),
                        endpoints);
        peers.addSource(this::storeAddresses);
        try {
            options.environment().condition().compareClocks(); // before credentials are checked
            // Listen before joining, because the store registers its actual port. Until it has
            // joined, the node has no regions to serve.
            server =
                    RpcServer.start(
                            requested.listen(),
                            options.environment(),
                            services,
                            StoreNode.STOP_GRACE,
                            loops);
            server.memory().onRejection(node.requestErrors()::reject);
        } catch (RuntimeException e) {
            admission.close();
            peers.close();
            node.close();
            throw e;
        }
        address = requested.boundTo(server.address().port());
        addressVerifier = new AddressVerifier(options.environment().channelCredentials());
        server.add(addressVerifier.service());
        // A node may lead the PD, and behind NAT it may not reach its own advertised address.
        this.endpoints =
                options.pdCandidate()
                        ? Stream.concat(endpoints.stream(), Stream.of(address.local()))
                                .distinct()
                                .toList()
                        : endpoints;
        pd = new GrpcPdClient(this.endpoints, options.environment().channelCredentials());
        if (node.identity().clusterId() != 0) {
            pd.requireGeneration(node.identity().clusterId(), checkpoints.latest().getGeneration());
        }
        node.clusterVersion().raiseTo(checkpoints.latest().getClusterVersion());
        pd.exchangeCheckpoints(checkpoints::latest, checkpoints::update);
        peers.addSource(() -> clusterInfo().getMembersList().stream().map(PdMember::getAddress));
        peers.start(server, address.advertised());
        tunnels = TunnelService.serve(server, address);
        tunnels.addView(() -> node.assignedIdentity().clusterId(), this::isAdvertised);
        tunnels.reportLeadership(node.router()::leads);
        server.add(
                new PolicyReceiver(
                        () -> node.assignedIdentity().clusterId(), node.policy()::install));
        server.add(
                new CheckpointService(
                        scheduler,
                        checkpoints,
                        node.policy(),
                        pd,
                        () -> node.identity().clusterId(),
                        () -> node.registration(address().toString()),
                        node::storedRegions,
                        options.environment().clock()));
        cluster =
                ClusterClient.connect(
                        this.endpoints,
                        options.environment().channelCredentials(),
                        node.localRegions(loops::findCurrent),
                        loops.group());
        proxy =
                new KvProxy(
                        cluster,
                        () -> node.identity().clusterId(),
                        options.readLimits().maxResponseBytes());
        locks =
                new LockProxy(
                        cluster.newLocks(),
                        proxy,
                        HeapBudget.GRPC_LOCKS.bytes(),
                        options.environment());
        options.environment().statuses().add(this::status);
    }

    private ServerStatus status() {
        return new ServerStatus(
                address().toString(), peers.contacts(), Optional.of(node.localStatus()));
    }

    /** Uses the checkpoint, which is available before a restarted store has reached the PD. */
    private Stream<String> storeAddresses() {
        return checkpoints.latest().getStoresList().stream()
                .filter(store ->
                        store.getLifecycle() != StoreLifecycle.STORE_LIFECYCLE_DECOMMISSIONED)
                .map(store -> store.getStore().getAddress());
    }

    /** Starts a store that advertises its listen address. */
    public static StoreServer start(
            Path dataDir,
            HostAndPort listen,
            List<HostAndPort> endpoints,
            StoreOptions options,
            Consumer<Throwable> onFatal) {
        return start(dataDir, ServerAddress.of(listen), endpoints, options, onFatal);
    }

    /** Starts a store: calls {@link #listen} and {@link #join}, and throws what they throw. */
    public static StoreServer start(
            Path dataDir,
            ServerAddress address,
            List<HostAndPort> endpoints,
            StoreOptions options,
            Consumer<Throwable> onFatal) {
        StoreServer started = listen(dataDir, address, endpoints, options, List.of(), onFatal);
        try {
            started.join();
            return started;
        } catch (RuntimeException e) {
            started.close();
            throw e;
        }
    }

    /**
     * Opens the data directory and starts listening. The caller must then call {@link #join}.
     *
     * @param endpoints the addresses of nodes or PD members
     * @param otherServices the client services of other components that share the store's port
     * @param onFatal see {@link StoreNode#open}
     * @throws io.flaredb.storage.StorageException if the directory is in use, does not belong to a
     *     store, or is corrupt
     * @throws io.flaredb.rpc.CannotListenException if the address is in use
     */
    public static StoreServer listen(
            Path dataDir,
            ServerAddress address,
            List<HostAndPort> endpoints,
            StoreOptions options,
            List<BindableService> otherServices,
            Consumer<Throwable> onFatal) {
        return new StoreServer(dataDir, address, endpoints, options, otherServices, onFatal);
    }

    /**
     * Joins the cluster. Returns when the store is ready, as decided by {@link ReadinessCheck}. If
     * the cluster cannot be bootstrapped because other stores have not started, the method returns
     * after a few seconds and the store joins in the background.
     *
     * @throws PdException if the placement driver rejects the store, or does not respond within
     *     {@link StoreOptions#joinTimeout()}. The caller may retry if the exception is retryable.
     * @throws io.flaredb.rpc.address.AdvertisedAddressException if the advertised address does not
     *     lead to this server. The store has not registered.
     * @throws CancellationException if the thread is interrupted while the store is joining. The
     *     interrupt flag is cleared.
     */
    public void join() {
        if (!join(grace(options).multipliedBy(2))) {
            joinInBackground();
            server.becomeReady();
        } else if (awaitReadiness()) {
            server.becomeReady();
        }
    }

    /**
     * Verifies a new advertised address once the placement driver is running and can call back. A
     * registered address causes only a warning, so that a store can restart during a partition.
     */
    private void verifyAddress() {
        if (addressVerified) {
            return;
        }
        if (checkRegistration()) {
            addressVerifier.warnInBackground(address, endpoints);
        } else {
            addressVerifier.verify(
                    address,
                    endpoints,
                    Comparators.min(options.joinTimeout(), AddressVerifier.RETRY_TIMEOUT));
        }
        addressVerified = true;
    }

    /** Returns whether the store is already registered at its address. */
    private boolean checkRegistration() {
        // First, because the placement driver would reject most clones only as older copies.
        checkpoints.latest().getStoresList().stream()
                .map(StoreStatus::getStore)
                .filter(store -> store.getId() == node.identity().storeId())
                .forEach(store -> checkNotRunningAt(store.getAddress()));
        var dryRun = node.registration(address().toString()).toBuilder().setDryRun(true);
        String registered = pd.register(dryRun.build()).getRegisteredAddress();
        checkNotRunningAt(registered);
        return registered.equals(address().toString());
    }

    /**
     * Checks that the store has moved from a former address, and is not a clone of a process that
     * still runs there. Blocks for up to 3 s, unless the address is empty or the store's own.
     *
     * @throws DataDirectoryUnusableException if it is a clone
     * @throws CancellationException if the thread is interrupted. The interrupt flag is cleared.
     */
    public void checkNotRunningAt(String former) {
        String own = address().toString();
        if (isNew || former.isEmpty() || former.equals(own) || former.equals(unresponsiveAddress)) {
            return;
        }
        OneShotCall<GetGenerationResponse> call =
                OneShotCall.start(
                        HostAndPort.parse(former),
                        options.environment().channelCredentials(),
                        StoreCheckpointGrpc.getGetGenerationMethod(),
                        GetGenerationRequest.getDefaultInstance(),
                        CLONE_PROBE_TIMEOUT);
        GetGenerationResponse other = call.await();
        if (call.status().getCode() == Status.Code.DEADLINE_EXCEEDED) {
            unresponsiveAddress = former;
        } else if (other != null
                && other.getClusterId() == node.identity().clusterId()
                && other.getStore().getId() == node.identity().storeId()
                && !other.getStore().getAddress().equals(own)) { // both addresses may lead here
            throw new DataDirectoryUnusableException(
                    "data directory %s is a copy of that of store %s, which is running at %s; to add a server, start with an empty data directory"
                            .formatted(
                                    dataDir,
                                    Long.toUnsignedString(node.identity().storeId()),
                                    former),
                    null);
        }
    }

    /**
     * Checks that the placement driver would accept this store, without registering it. Returns
     * normally if no leader responds.
     *
     * @param timeout how long to repeat the search for a leader
     * @throws PdException if the leader rejects the store
     * @throws DataDirectoryUnusableException see {@link #checkNotRunningAt}
     * @throws CancellationException if the thread is interrupted. The interrupt flag is cleared.
     */
    public void checkNotRejected(Duration timeout) {
        long deadlineNanos = scheduler.nanoTime() + timeout.toNanos();
        do {
            try {
                checkRegistration();
                return;
            } catch (PdException e) {
                if (e.isRejection()) {
                    throw e;
                }
            }
            LockSupport.parkNanos(JOIN_RETRY_NANOS);
            if (Thread.interrupted()) {
                throw new CancellationException(
                        "interrupted while waiting for the placement driver");
            }
        } while (scheduler.nanoTime() - deadlineNanos < 0);
    }

    /** Adds the services that need the replicas, and starts the replicas. */
    private void startServing() {
        StoreService storeService =
                new StoreService(
                        scheduler,
                        node.identity(),
                        node.compactor(),
                        node.recoverer(),
                        node.banDetector());
        server.add(checkingTargetHost(node.replication(), address()));
        server.add(checkingTargetHost(node.newRegionService(), address()));
        server.add(checkingTargetHost(storeService, address()));
        node.reportProcessUsage();
        node.start();
        node.detectStalls(loops);
        server.setHealthCondition(
                FlareKvGrpc.SERVICE_NAME,
                "no region on this store has a leader; a majority of the replicas may be unreachable",
                node::hasQuorum);
        node.handler().forwardWith(proxy);
        lockService.forwardWith(locks);
        watchService.forwardWith(proxy.newWatchProxy(options.watchLimits(), node.watches()));
    }

    private static BindableService checkingTargetHost(
            BindableService service, HostAndPort address) {
        return () -> ServerInterceptors.intercept(service, new TargetHostCheck(address.host()));
    }

    /** The time for an election. Leaders learn a changed address at their next heartbeat. */
    private static Duration grace(StoreOptions options) {
        return options.electionTimeout().multipliedBy(3).plus(options.heartbeatInterval());
    }

    private void joinInBackground() {
        log.info(
                "reporting ready without regions, so that the remaining initial stores can be started");
        ExecutorService thread = scheduler.newSerialExecutor("join");
        backgroundJoin = thread;
        thread.execute(() -> {
            try {
                join(null);
            } catch (RuntimeException | Error e) {
                if (e instanceof CancellationException || Thread.interrupted()) {
                    log.debug("stopped while waiting for bootstrap", e);
                } else {
                    onFatal.accept(e);
                }
            }
        });
        thread.shutdown();
    }

    /**
     * Joins the cluster and starts the replicas.
     *
     * @param bootstrapTimeout how long to wait for other stores, or null for no limit
     * @return false if bootstrap still needs other stores after that time
     */
    private boolean join(@Nullable Duration bootstrapTimeout) {
        long startNanos = scheduler.nanoTime();
        long deadlineNanos = startNanos + options.joinTimeout().toNanos();

        while (true) {
            String waitingFor;
            String detail = "";
            try {
                verifyAddress();
                int missingStores = node.join(pd, cluster, address().toString());
                if (missingStores == 0) {
                    startServing();
                    return true;
                }
                if (bootstrapTimeout != null
                        && scheduler.nanoTime() - startNanos >= bootstrapTimeout.toNanos()) {
                    return false;
                }
                waitingFor =
                        missingStores
                                + (missingStores == 1 ? " more store" : " more stores")
                                + " to bootstrap the cluster";
                // The join timeout applies only while PD is unavailable.
                deadlineNanos = scheduler.nanoTime() + options.joinTimeout().toNanos();
            } catch (PdException e) {
                if (!e.isRetryable()) {
                    throw e.isRejection() ? e.withPrefix("data directory " + dataDir) : e;
                }
                if (e.isUpgradePending()) {
                    waitingFor = "the upgrade of the other nodes";
                    deadlineNanos = scheduler.nanoTime() + options.joinTimeout().toNanos();
                } else if (scheduler.nanoTime() - deadlineNanos >= 0) {
                    throw e;
                } else {
                    waitingFor = "the placement driver";
                }
                detail = ": " + e.getMessage(); // may differ between attempts
            }
            server.setWaitingFor(
                    options.pdCandidate() && node.assignedIdentity().clusterId() == 0
                            ? waitingFor + "; a new cluster needs 'flaredb init'"
                            : waitingFor);
            boolean shouldLog = scheduler.nanoTime() - startNanos >= LOG_WAIT_AFTER_NANOS;
            if (shouldLog) {
                logWait(waitingFor, detail);
            }
            LockSupport.parkNanos(JOIN_RETRY_NANOS);
            if (Thread.interrupted()) {
                throw new CancellationException("interrupted while waiting for " + waitingFor);
            }
        }
    }

    /**
     * Logs what the store is waiting for, and warns once if the wait becomes long. A new cluster
     * may wait for its other stores or for {@code flaredb init} for any length of time.
     *
     * @param problem why the store cannot register; empty if it has registered
     */
    private void logWait(String waitingFor, String problem) {
        boolean isExpected =
                problem.isEmpty()
                        || (isNew && options.pdCandidate())
                        || scheduler.nanoTime() - startedNanos < WARN_WAIT_AFTER_NANOS;
        Level level = isExpected ? Level.INFO : Level.WARN;
        if (!loggedWait.equals(level + waitingFor)) {
            loggedWait = level + waitingFor;
            log.atLevel(level).log("waiting for {}{}", waitingFor, problem);
        }
    }

    /** Returns false if the store has failed or the thread was interrupted before it was ready. */
    private boolean awaitReadiness() {
        ReadinessCheck check = new ReadinessCheck(node, pd, grace(options), scheduler::nanoTime);
        Level level = Level.INFO; // catching up normally takes a few seconds
        long nextLogNanos = scheduler.nanoTime() + LOG_WAIT_AFTER_NANOS;
        while (!failed.get() && !Thread.currentThread().isInterrupted()) {
            boolean isReady = check.isReady();
            node.setCatchingUp(!isReady);
            if (isReady) {
                return true;
            }
            server.setWaitingFor(check.describePending());
            if (scheduler.nanoTime() - nextLogNanos >= 0) {
                log.atLevel(level).log("not ready yet: waiting for {}", check.describePending());
                level = Level.WARN;
                nextLogNanos = scheduler.nanoTime() + LOG_WAIT_INTERVAL_NANOS;
            }
            LockSupport.parkNanos(READY_CHECK_NANOS);
        }
        return false;
    }

    /** Returns the advertised address, with the actual port. */
    public HostAndPort address() {
        return address.advertised();
    }

    /** Returns the listen address and the advertised address, with the actual ports. */
    public ServerAddress addresses() {
        return address;
    }

    /**
     * Returns the PD leader's latest description of the cluster; empty until the store has
     * registered.
     */
    public GetClusterInfoResponse clusterInfo() {
        GetClusterInfoResponse info = pd.lastLeaderInfo();
        long clusterId = node.assignedIdentity().clusterId();
        return info.getClusterId() == clusterId
                ? info
                : GetClusterInfoResponse.newBuilder().setStoreClusterId(clusterId).build();
    }

    private boolean isAdvertised(String candidate) {
        return storeAddresses().anyMatch(candidate::equals)
                || clusterInfo().getMembersList().stream()
                        .anyMatch(member -> member.getAddress().equals(candidate));
    }

    /** Returns the service that relays the connections of clients. */
    public TunnelService tunnels() {
        return tunnels;
    }

    /** Returns the gRPC server, to which other components may add services. */
    public RpcServer rpc() {
        return server;
    }

    /** Returns the verifier of this server's advertised address. */
    public AddressVerifier addressVerifier() {
        return addressVerifier;
    }

    /** Returns the budget for unsent responses, which other ports of the process share. */
    public MemoryBudget responseBudget() {
        return kvService.responseBudget();
    }

    /** Returns the admission control, which other ports of the process share. */
    public AdmissionControl admission() {
        return admission;
    }

    public StoreOptions options() {
        return options;
    }

    /** Returns the node that this server serves. */
    public StoreNode node() {
        return node;
    }

    /**
     * Shuts down gracefully: rejects new writes, transfers leadership, stops accepting calls,
     * completes accepted requests and closes the data directory. Acknowledged writes are durable.
     * Waits up to 10 s each for writes, reads and calls.
     */
    @Override
    public void close() {
        close(() -> {});
    }

    /**
     * Like {@link #close()}, for a server that shares its port.
     *
     * @param finishOtherServices ends their streams and requests once no new calls are accepted
     */
    public void close(Runnable finishOtherServices) {
        ExecutorService joining = backgroundJoin;
        if (joining != null) {
            joining.shutdownNow();
            Uninterruptibles.awaitTerminationUninterruptibly(joining);
        }
        peers.close();
        locks.close();
        proxy.close(); // first, because forwarded requests may be addressed to this store
        node.drain(); // while listening, so that clients are still redirected to the new leaders
        cluster.close(); // commits and snapshots need it for as long as this store leads a region
        server.stopAccepting();
        kvService.shutdownStreams();
        finishOtherServices.run();
        checkpoints.close();
        node.close();
        server.close();
        admission.close();
        pd.close();
    }
}
