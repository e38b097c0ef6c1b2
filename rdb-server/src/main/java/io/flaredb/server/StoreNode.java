package io.flaredb.server;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.BootstrapRequest;
import io.flaredb.proto.pd.BootstrapResponse;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.RegisterStoreResponse;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.rpc.UuidBytes;
import io.flaredb.server.admission.RequestMemoryBudget;
import io.flaredb.server.placement.PdClient;
import io.flaredb.server.region.ConfChangeCoordinator;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.NotWritableException;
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
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A store without its gRPC server: its data folder, its replicas, and how operations get to them.
 * {@link StoreServer} puts gRPC in front of it; an embedded store is a node alone.
 *
 * <p>A node is {@link #open opened}, {@link #join joins} a cluster and {@link #start starts} its
 * replicas; before that it has no regions to answer for. Thread-safe.
 */
public final class StoreNode implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(StoreNode.class);
    private static final long QUIET_CHECK_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

    /**
     * How long what was accepted may take once a store stops: first the writes, then the reads,
     * then the calls.
     */
    static final Duration STOP_GRACE = Duration.ofSeconds(10);

    /**
     * Most bytes of writes that wait to be replicated and applied, over all regions: keys, values
     * and 2 KiB for each write, which bounds how many there may be.
     *
     * <p>64 MiB may wait, or a sixteenth of the heap if that is less: on its way a write is held
     * several times, as what was received, as an entry and as what is sent to each follower.
     */
    private static final long MAX_WAITING_BYTES =
            Math.min(64L << 20, Runtime.getRuntime().maxMemory() / 16);

    /** For who has only one write to make. */
    private static final Executor AT_ONCE = Runnable::run;

    private final StorageEngine engine;
    private final StoreOptions options;
    private final Consumer<Throwable> onFatal;
    private final RequestMemoryBudget backlog;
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
        this.backlog = new RequestMemoryBudget(MAX_WAITING_BYTES);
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

    /** Changes of regions' members and leaders. */
    public ConfChangeCoordinator changes() {
        return member().changes();
    }

    /**
     * The replica a request is meant for, whatever its epoch and whoever leads.
     *
     * @throws RegionException ClusterMismatch or RegionNotFound
     */
    public RegionPeer replica(RegionContext context) {
        checkCluster(context.getClusterId());
        StoreRuntime member = membership;
        RegionPeer peer =
                member == null ? null : member.regions().find(new RegionId(context.getRegionId()));
        if (peer == null) {
            throw RegionErrors.regionNotFound(context.getRegionId());
        }
        return peer;
    }

    /**
     * The region a request is meant for, which this store leads.
     *
     * @throws RegionException ClusterMismatch, RegionNotFound, NotLeader or EpochNotMatch
     */
    public RegionPeer region(RegionContext context) {
        RegionPeer peer = replica(context);
        peer.checkLeads(); // first: a replica that is behind knows an old epoch
        peer.checkEpoch(context.getRegionEpoch());
        return peer;
    }

    /**
     * The region that holds a key.
     *
     * @throws RegionException RegionNotFound
     */
    public RegionPeer regionOf(Bytes key) {
        return member().regions().ofKey(key);
    }

    /**
     * Hands a command to the region's log; never blocks. The caller has checked that the region
     * holds the command's keys.
     *
     * @return completed once the effect is durable on a majority. Fails with a {@link
     *     RegionException} or {@link NotWritableException} if the command surely has no effect,
     *     with {@code IllegalArgumentException} if it can never have one, and with {@link
     *     io.flaredb.raft.RaftOutcomeUnknownException} or anything else if its fate is unknown
     */
    public CompletableFuture<CommandResult> propose(RegionPeer region, Command command) {
        return write(region, command, null, AT_ONCE)
                .thenApply(fate -> {
                    if (fate instanceof DedupResult.Applied(CommandResult outcome)) {
                        return outcome;
                    }
                    throw new IllegalStateException("a write without an id came to " + fate);
                });
    }

    /**
     * As {@link #propose}, of a write that may have come before: then it is not done again.
     *
     * @param id null: it is new
     * @param soon runs tasks when what came together with this has been seen, so that it can share
     *     an entry of the log; may run them at once
     * @return {@link DedupResult.Applied} or {@link DedupResult.Duplicate}; fails also with a
     *     {@link RegionException} of SessionExpired
     */
    public CompletableFuture<DedupResult> write(
            RegionPeer region, Command command, @Nullable ClientRequestId id, Executor soon) {
        return log(
                region,
                id == null
                        ? new RaftCommand.Write(command)
                        : new RaftCommand.IdempotentWrite(id, System.currentTimeMillis(), command),
                soon);
    }

    /**
     * Finds out what became of a write, and if it has not happened makes sure that it never will.
     * Also where the disk is too full for writes, as long as half of what is set aside is left.
     *
     * @return {@link DedupResult.Duplicate} or {@link DedupResult.Fenced}; fails as {@link #write}
     */
    public CompletableFuture<DedupResult> settle(RegionPeer region, ClientRequestId id) {
        return log(region, new RaftCommand.ResolveWrite(id, System.currentTimeMillis()), AT_ONCE);
    }

    private CompletableFuture<DedupResult> log(
            RegionPeer region, RaftCommand.ClientCommand entry, Executor soon) {
        try {
            if (!(entry instanceof RaftCommand.ResolveWrite) || !engine.replicas().isOnReserve()) {
                engine.replicas().refuseIfFull();
            }
        } catch (NotWritableException e) {
            return CompletableFuture.failedFuture(e);
        }
        int bytes = RaftCommandCodec.sizeOf(entry);
        if (!backlog.enter(bytes)) {
            return CompletableFuture.failedFuture(RegionErrors.serverIsBusy());
        }
        return region.propose(entry, soon, () -> backlog.leave(bytes), StoreNode::fate);
    }

    private static DedupResult fate(ApplyResult applied) {
        return switch (applied) {
            case ApplyResult.Completed(DedupResult.Expired(long rememberedFromMillis)) ->
                    throw RegionErrors.sessionExpired(rememberedFromMillis);
            case ApplyResult.Completed(DedupResult fate) -> fate;
            case ApplyResult.Rejected(String why) -> throw new IllegalArgumentException(why);
            case ApplyResult.Batch _, ApplyResult.Done _ ->
                    throw new IllegalStateException("a write came to " + applied);
        };
    }

    /**
     * Waits until what is read from the engine afterwards is linearizable; never blocks. Leader
     * only.
     *
     * @return fails with a {@link RegionException}
     */
    public CompletableFuture<?> readable(RegionPeer region) {
        return region.readIndex(options.leaseReads() ? Consistency.LEASE : Consistency.READ_INDEX);
    }

    /**
     * Makes a replica for another store's leader, see {@link PeerRegistry#create}.
     *
     * @throws RegionException ClusterMismatch
     */
    public void createReplica(long clusterId, Region region, Peer self, long sizeBytes) {
        checkCluster(clusterId);
        member().regions().create(region, self, sizeBytes);
    }

    /**
     * Removes a replica for another store's leader, see {@link PeerRegistry#remove}.
     *
     * @throws RegionException ClusterMismatch
     */
    public void destroyReplica(long clusterId, Region region, Peer gone) {
        checkCluster(clusterId);
        member().regions().remove(region, gone);
    }

    private void checkCluster(long clusterId) {
        long own = identity.clusterId();
        if (clusterId != 0 && own != 0 && clusterId != own) { // 0: of none yet, and has no regions
            throw RegionErrors.clusterMismatch(own);
        }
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
    public void handOver() {
        backlog.close();
        StoreRuntime member = membership;
        if (member == null || failed || handedOver) {
            return;
        }
        handedOver = true;
        member.handOver(options.electionTimeout());
        long deadlineNanos = System.nanoTime() + STOP_GRACE.toNanos();
        while (!backlog.isEmpty()) {
            if (System.nanoTime() - deadlineNanos >= 0) {
                log.warn("writes have no outcome after {}, and are left so", STOP_GRACE);
                return;
            }
            LockSupport.parkNanos(QUIET_CHECK_NANOS);
        }
    }

    /** Hands over, stops the replicas and heartbeats, closes the data folder. */
    @Override
    public synchronized void close() {
        StoreRuntime member = membership;
        if (member != null) {
            member.heartbeats().close();
            handOver();
            member.close();
        }
        engine.close();
    }
}
