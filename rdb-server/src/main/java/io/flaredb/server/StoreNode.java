package io.flaredb.server;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.BootstrapRequest;
import io.flaredb.proto.pd.BootstrapResponse;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.RegisterStoreResponse;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.rpc.UuidBytes;
import io.flaredb.server.admission.ReadPool;
import io.flaredb.server.admission.WriteAdmission;
import io.flaredb.server.placement.PdClient;
import io.flaredb.server.region.ConfChangeCoordinator;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.server.request.KvHandler;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.StoreIdentity;
import io.grpc.BindableService;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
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
    private static final long QUIET_CHECK_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

    /**
     * How long what was accepted may take once a store stops: first the writes, then the reads,
     * then the calls.
     */
    static final Duration STOP_GRACE = Duration.ofSeconds(10);

    private final StorageEngine engine;
    private final StoreOptions options;
    private final Consumer<Throwable> onFatal;
    private final ReadPool readPool;
    private final WriteAdmission writeAdmission;
    private final RegionRouter router;
    private final KvHandler handler;
    private volatile StoreIdentity identity;
    private volatile @Nullable StoreRuntime membership; // null: has not joined
    private volatile boolean failed;
    private volatile boolean handedOver;

    private StoreNode(
            StorageEngine engine,
            StoreIdentity identity,
            StoreOptions options,
            Consumer<Throwable> onFatal) {
        this.engine = engine;
        this.identity = identity;
        this.options = options;
        this.onFatal = onFatal;
        this.readPool = new ReadPool(options.readLimits());
        this.writeAdmission = new WriteAdmission(engine);
        this.router = new RegionRouter(() -> identity().clusterId(), this::peersIfJoined);
        this.handler =
                new KvHandler(
                        engine,
                        router,
                        readPool,
                        options.leaseReads() ? Consistency.LEASE : Consistency.READ_INDEX,
                        writeAdmission,
                        options.authorizer(),
                        options.environment(),
                        onFatal);
    }

    /**
     * Opens the data folder, creating it if need be.
     *
     * @param onFatal called at most a few times, from any thread, with what the store must not go
     *     on after, say corruption or a disk that fails; the callee ends the process
     * @throws io.flaredb.storage.StorageException if the folder is in use, not a store's, or
     *     corrupt
     */
    public static StoreNode open(Path dataDir, StoreOptions options, Consumer<Throwable> onFatal) {
        StorageEngine engine = StorageEngine.open(dataDir, options.storage(), ProcessRole.STORE);
        try {
            StoreIdentity identity =
                    engine.identity()
                            .orElseGet(() ->
                                    new StoreIdentity(ProcessRole.STORE, UUID.randomUUID(), 0, 0));
            if (engine.identity().isEmpty()) {
                // Before the first registration, so that a repeat of it after a crash is one.
                engine.writeIdentity(identity);
            }
            return new StoreNode(engine, identity, options, onFatal);
        } catch (RuntimeException | Error e) {
            engine.close();
            throw e;
        }
    }

    /**
     * Makes the store a member of the placement driver's cluster. A new store asks for the
     * cluster's first regions; it takes those it is given exactly once, since a replica that comes
     * back empty under its old peer id would break the promises it made.
     *
     * @param address where clients and other stores reach this store, "host:port"; empty: nowhere
     * @return how many other stores have yet to come before the cluster can begin: to be repeated;
     *     0: the store is a member
     */
    public synchronized int join(PdClient placement, String address) {
        engine.checkFolder(); // the disk may have been mounted while it waited
        StoreIdentity known = identity;
        RegisterStoreResponse registered =
                placement.register(
                        RegisterStoreRequest.newBuilder()
                                .setStoreUuid(ByteString.copyFrom(UuidBytes.encode(known.uuid())))
                                .setClusterId(known.clusterId())
                                .setStoreId(known.storeId())
                                .setAddress(address)
                                .setLogPosition(engine.replicas().durableLogPosition())
                                .setAllowDataLoss(options.allowDataLoss())
                                .build());
        StoreIdentity member =
                new StoreIdentity(
                        ProcessRole.STORE,
                        known.uuid(),
                        registered.getClusterId(),
                        registered.getStoreId());
        if (!member.equals(known)) {
            BootstrapResponse bootstrap = placement.bootstrap(firstRegions(member));
            if (!bootstrap.getBootstrapped()) {
                return Math.max(1, bootstrap.getMissingStores());
            }
            for (Region region : bootstrap.getRegionsList()) {
                engine.putRegion(new RegionId(region.getId()), region.toByteArray());
            }
            if (bootstrap.getRegionsCount() == 0) {
                warnOfFewerReplicas(placement, member);
            }
            engine.writeIdentity(member); // last: what is not finished is begun again
            identity = member;
        }
        membership = StoreRuntime.of(address, engine, member, placement, options, this::fail);
        return 0;
    }

    /** The first store may have been started without being told how many there are to be. */
    private void warnOfFewerReplicas(PdClient placement, StoreIdentity member) {
        int wanted = options.initialRegions().replicas();
        int there =
                placement
                        .region(member.clusterId(), Bytes.EMPTY)
                        .map(Region::getPeersCount)
                        .orElse(wanted);
        if (there < wanted) {
            log.warn(
                    "the cluster has begun with fewer replicas of each region, {} instead of {}:"
                            + " add some with region add-peer",
                    there,
                    wanted);
        }
    }

    private void fail(Throwable reason) {
        failed = true;
        onFatal.accept(reason);
    }

    private BootstrapRequest firstRegions(StoreIdentity member) {
        BootstrapRequest.Builder request =
                BootstrapRequest.newBuilder()
                        .setClusterId(member.clusterId())
                        .setStoreId(member.storeId())
                        .setReplicas(options.initialRegions().replicas());
        for (Bytes key : options.initialRegions().splitKeys()) {
            request.addSplitKeys(UnsafeByteOperations.unsafeWrap(key.unsafeArray()));
        }
        return request.build();
    }

    /** What other stores call to replicate: to be served before {@link #start}. */
    public BindableService replication() {
        return member().host().service();
    }

    /** Starts the replicas and the heartbeats. */
    public synchronized void start() {
        member().start();
    }

    /**
     * Waits until each replica knows its leader; with a replica that is alone in its group, until
     * everything in its log is applied.
     *
     * @return false: some still do not after {@code limit}, or when this thread was interrupted,
     *     whose flag stays set
     */
    public boolean awaitLeaders(Duration limit) {
        long deadlineNanos = System.nanoTime() + limit.toNanos();
        for (RegionPeer region : regions()) {
            while (region.state().leader() == null) {
                if (System.nanoTime() - deadlineNanos >= 0
                        || Thread.currentThread().isInterrupted()) {
                    return false;
                }
                LockSupport.parkNanos(QUIET_CHECK_NANOS);
            }
        }
        return true;
    }

    /** Who this store is; cluster and store id are 0 until it has joined. */
    public StoreIdentity identity() {
        return identity;
    }

    /** The replicas on this store; none until it has started. */
    public Collection<RegionPeer> regions() {
        StoreRuntime member = membership;
        return member == null ? List.of() : member.regions().all();
    }

    /** What the regions' data lies in: for reading. */
    public StorageEngine engine() {
        return engine;
    }

    /** Returns the regions of which this store will host a replica once it has started. */
    public List<Region> storedRegions() {
        return engine.regions().entrySet().stream()
                .filter(stored -> !engine.replicas().isBeingDestroyed(stored.getKey()))
                .map(stored -> RegionPeer.parse(stored.getKey(), stored.getValue()))
                .filter(region -> RegionPeer.peerOn(region, identity.storeId()) != null)
                .toList();
    }

    /** Changes of regions' members and leaders. */
    public ConfChangeCoordinator confChanges() {
        return member().confChanges();
    }

    /** Returns the handler for key-value requests. */
    public KvHandler handler() {
        return handler;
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
        return member().regions().ofKey(key);
    }

    private @Nullable PeerRegistry peersIfJoined() {
        StoreRuntime member = membership;
        return member == null ? null : member.regions();
    }

    private StoreRuntime member() {
        StoreRuntime member = membership;
        if (member == null) {
            throw new IllegalStateException("the store has not joined a cluster yet");
        }
        return member;
    }

    /**
     * Gets ready to close: takes no more writes (they are refused with ServerIsBusy: once
     * leadership is handed over their client is told who leads), hands leadership to other stores
     * where there are any, for an election timeout at most, then waits for the writes that were
     * accepted, for 10 s at most. Repeating it does nothing. A store that has failed can do
     * neither.
     */
    public void drain() {
        writeAdmission.close();
        StoreRuntime member = membership;
        if (member == null || failed || handedOver) {
            return;
        }
        handedOver = true;
        member.transferAllLeadership(options.electionTimeout());
        long deadlineNanos = System.nanoTime() + STOP_GRACE.toNanos();
        while (!writeAdmission.isIdle()) {
            if (System.nanoTime() - deadlineNanos >= 0) {
                log.warn("writes have no outcome after {}, and are left so", STOP_GRACE);
                return;
            }
            LockSupport.parkNanos(QUIET_CHECK_NANOS);
        }
    }

    /**
     * Transfers leadership, waits for accepted writes and reads, stops the peers and closes the
     * data directory. Reads that have not started after {@link #STOP_GRACE} are dropped without a
     * response.
     */
    @Override
    public synchronized void close() {
        StoreRuntime member = membership;
        if (member != null) {
            member.heartbeats().close();
            drain();
        }
        readPool.drain(STOP_GRACE);
        if (member != null) {
            member.close();
        }
        engine.close();
        readPool.close();
    }
}
