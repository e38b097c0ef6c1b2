package io.flaredb.pd.replication;

import com.google.common.io.MoreFiles;
import com.google.common.io.RecursiveDeleteOption;
import io.flaredb.bytes.KeyRange;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.raft.HostRole;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.RaftTiming;
import io.flaredb.raft.group.JRaftHost;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.AddressVerifier;
import io.flaredb.rpc.address.OneShotCall;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.rpc.auth.PolicyReceiver;
import io.flaredb.rpc.monitor.ServerCondition.Diagnosis;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.engine.StoreFormat;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.StoreIdentity;
import io.grpc.BindableService;
import io.grpc.MethodDescriptor;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One member of the placement driver (PD): its data directory and its replica of the metadata.
 *
 * <p>The replica runs once the directory is initialized and {@link #start} has been called, in
 * either order. {@link #createCluster} or {@link #createMember} initializes a new directory. Until
 * then the node rejects requests like a follower that knows no leader.
 *
 * <p>The node opens no port. A server must serve its {@linkplain #serveRaftWith Raft service} at
 * the advertised address. Thread-safe.
 */
public final class PdNode implements AutoCloseable {
    /** The ID of PD's Raft group. No region has this ID. */
    public static final RegionId GROUP = new RegionId(Long.MAX_VALUE);

    /** The caches are small because {@link ClusterState} holds all metadata in memory. */
    public static final StorageOptions STORAGE = new StorageOptions(8 << 20, 0, 4 << 20);

    private static final long FIRST_MEMBER_ID = 1;
    private static final Logger LOG = LoggerFactory.getLogger(PdNode.class);

    private record Replica(
            JRaftHost host, RaftGroup<Boolean> group, LeadershipMonitor leadership) {}

    private final Path dataDir;
    private final PdOptions options;
    private final Consumer<Throwable> onFatal;

    // The following fields are written while holding this object's monitor.
    private volatile StorageEngine engine;
    private volatile MemberAddresses addresses;
    private volatile MetadataStateMachine machine;
    private volatile @Nullable String advertisedAddress; // null before start
    private volatile @Nullable Replica replica;
    private Consumer<BindableService> raftServer = _ -> {};
    private volatile boolean closed;
    private volatile boolean suspended;

    private volatile Supplier<GetClusterInfoResponse> outsideView =
            GetClusterInfoResponse::getDefaultInstance;

    private PdNode(
            Path dataDir, StorageEngine engine, PdOptions options, Consumer<Throwable> onFatal) {
        this.dataDir = dataDir;
        this.engine = engine;
        this.options = options;
        this.onFatal = onFatal;
        this.addresses = new MemberAddresses(engine, GROUP);
        this.machine = loadMachine();
    }

    /**
     * Opens a data directory. A missing or empty directory stays uninitialized.
     *
     * @param onFatal called when the disk fails or corruption is detected, from any thread and
     *     possibly more than once. It must shut the node down and must not block
     * @throws io.flaredb.storage.StorageException if the directory is in use, does not belong to a
     *     placement driver, or cannot be read or written
     * @throws IllegalStateException if the directory contains an entry that is not placement driver
     *     metadata
     */
    public static PdNode open(Path dataDir, PdOptions options, Consumer<Throwable> onFatal) {
        SupersededMarker.check(dataDir);
        StorageEngine engine = StorageEngine.open(dataDir, STORAGE, ProcessRole.PLACEMENT_DRIVER);
        try {
            engine.raiseFormat(StoreFormat.BASELINE); // The PD's records need no migration.
            PdNode node = new PdNode(dataDir, engine, options, onFatal);
            if (options.environment().meterRegistry() != ServerEnvironment.NO_METRICS) {
                PolicyReceiver.registerGauge(
                        options.environment().meterRegistry(),
                        "pd",
                        () -> node.state().policy().policy().getRevision());
            }
            return node;
        } catch (RuntimeException | Error e) {
            engine.close();
            throw e;
        }
    }

    /**
     * Opens and starts a node that no other process can reach. Creates a cluster if the directory
     * is uninitialized. The node is the leader on return, unless the cluster has other members.
     *
     * @see #open
     */
    public static PdNode openInProcess(
            Path dataDir, PdOptions options, Consumer<Throwable> onFatal) {
        PdNode node = open(dataDir, options, onFatal);
        try {
            if (!node.isInitialized()) {
                node.createCluster();
            }
            node.start("");
            return node;
        } catch (RuntimeException | Error e) {
            node.close();
            throw e;
        }
    }

    /** Returns whether the data directory belongs to a cluster. */
    public boolean isInitialized() {
        return engine.identity().isPresent();
    }

    /** Returns the cluster ID, or 0 if the node is uninitialized. */
    public long clusterId() {
        return engine.identity().map(StoreIdentity::clusterId).orElse(0L);
    }

    /** Returns this member's ID, or 0 if the node is uninitialized. */
    public long memberId() {
        return engine.identity().map(StoreIdentity::storeId).orElse(0L);
    }

    /** Creates an empty cluster with a random ID; see {@link #createCluster(long, long, List)}. */
    public void createCluster() {
        createCluster(List.of());
    }

    /**
     * Creates a cluster with a random ID, at the highest version that this member supports; see
     * {@link #createCluster(long, long, List)}.
     */
    public void createCluster(List<RawEntry> records) {
        List<RawEntry> all = new ArrayList<>(records);
        all.add(MetadataCodec.clusterVersion(options.version().getMaxClusterVersion()));
        createCluster(new SecureRandom().nextLong(1, Long.MAX_VALUE), FIRST_MEMBER_ID, all);
    }

    /**
     * Creates a cluster whose only member is this node. The creation is atomic and durable. If the
     * node has been started, it is the leader on return.
     *
     * @param memberId later members receive higher IDs
     * @param records the initial metadata, without a member list
     * @throws IllegalStateException if the node is already initialized
     */
    public synchronized void createCluster(long clusterId, long memberId, List<RawEntry> records) {
        initialize(clusterId, memberId, records, List.of());
    }

    /**
     * Durably makes this node a member without data, which waits for the leader to add it to the
     * Raft group.
     *
     * @param members the existing members; not empty
     * @throws IllegalStateException if the node is already initialized
     */
    public synchronized void createMember(long clusterId, long memberId, List<PdMember> members) {
        if (members.isEmpty()) {
            throw new IllegalArgumentException("a new member needs the list of existing members");
        }
        initialize(clusterId, memberId, List.of(), members);
    }

    /** Writes the identity last, so an interrupted call leaves the directory uninitialized. */
    private void initialize(
            long clusterId, long memberId, List<RawEntry> records, List<PdMember> members) {
        if (clusterId == 0 || memberId == 0) {
            throw new IllegalArgumentException("cluster ID and member ID must not be 0");
        }
        if (closed) {
            throw new IllegalStateException("this node is shutting down");
        }
        if (isInitialized()) {
            throw new IllegalStateException(
                    "this node is already a member of cluster "
                            + Long.toUnsignedString(clusterId()));
        }
        try (StorageBatch batch = engine.newBatch(RegionId.STORE)) {
            if (engine.count(KeyRange.ALL, 1).count() > 0) { // left by an interrupted call
                batch.deleteRange(KeyRange.ALL);
            }
            batch.putAll(records);
            batch.commit();
        }
        addresses.reset(members);
        machine = loadMachine();
        engine.writeIdentity(
                new StoreIdentity(
                        ProcessRole.PLACEMENT_DRIVER, UUID.randomUUID(), clusterId, memberId));
        startReplicaIfReady();
    }

    /**
     * Passes the Raft service to {@code server} when the replica starts. Call it before {@link
     * #start}.
     */
    public synchronized void serveRaftWith(Consumer<BindableService> server) {
        raftServer = server;
    }

    /**
     * Verifies an advertised address that the member list does not have yet. Call it before {@link
     * #start}, which publishes the address.
     *
     * @param peers the servers that may call back, besides the known members
     * @throws io.flaredb.rpc.address.AdvertisedAddressException if the address is wrong
     */
    public void verifyNewAddress(
            AddressVerifier verifier, ServerAddress address, List<HostAndPort> peers) {
        if (addresses.addressOf(memberId()).equals(address.advertised().toString())) {
            return;
        }
        Set<HostAndPort> known = new LinkedHashSet<>(peers);
        for (PdMember member : addresses.members()) {
            if (member.getId() != memberId() && !member.getAddress().isEmpty()) {
                known.add(HostAndPort.parse(member.getAddress()));
            }
        }
        List<HostAndPort> all = List.copyOf(known);
        verifier.verify(
                address, all, all.isEmpty() ? Duration.ZERO : AddressVerifier.RETRY_TIMEOUT);
    }

    /**
     * Starts the replica, or lets it start when the node is initialized. The only member of a
     * cluster is the leader on return. Any other member returns without waiting for an election.
     *
     * @param address the advertised "host:port", or empty to keep the recorded address
     * @throws io.flaredb.storage.StorageException if the only member cannot write
     * @throws IllegalStateException if the node has already been started
     */
    public synchronized void start(String address) {
        if (advertisedAddress != null) {
            throw new IllegalStateException("the placement driver has already been started");
        }
        advertisedAddress = address;
        startReplicaIfReady();
    }

    private void startReplicaIfReady() {
        String address = advertisedAddress;
        if (closed || address == null || !isInitialized()) {
            return;
        }
        long self = memberId();
        JRaftHost host =
                JRaftHost.open(
                        engine,
                        new RaftOptions(
                                clusterId(),
                                self,
                                RaftTiming.of(options.electionTimeout()),
                                options.snapshotCount(),
                                HostRole.PLACEMENT_DRIVER),
                        addresses,
                        options.environment().channelCredentials(),
                        onFatal);
        host.publishMetrics(options.environment());
        host.adaptTo(options.environment().condition());
        // Only the creator of a cluster starts without knowing a member.
        RaftConfiguration initial =
                addresses.members().isEmpty()
                        ? new RaftConfiguration(List.of(peer(self)))
                        : RaftConfiguration.UNKNOWN;
        RaftGroup<Boolean> group;
        try {
            group = host.start(GROUP, self, initial, machine);
        } catch (RuntimeException | Error e) {
            host.close();
            throw e;
        }
        boolean isOnlyVoter = group.isElected(); // It elects itself while it starts.
        LeadershipMonitor leadership =
                new LeadershipMonitor(
                        engine,
                        group,
                        this::notLeader,
                        log -> LeaderTerm.begin(log, engine, clusterId(), address, options),
                        onFatal);
        replica = new Replica(host, group, leadership);
        leadership.start();
        raftServer.accept(host.service());
        if (isOnlyVoter) {
            leadership.awaitFirstTerm();
        }
    }

    private MetadataStateMachine loadMachine() {
        return new MetadataStateMachine(
                engine, GROUP, addresses, options.environment().accessControl());
    }

    /** Starts a call to another process, with this node's credentials. */
    public <Q, R> OneShotCall<R> call(
            HostAndPort address, MethodDescriptor<Q, R> method, Q request, Duration timeout) {
        return OneShotCall.start(
                address, options.environment().channelCredentials(), method, request, timeout);
    }

    public PdOptions options() {
        return options;
    }

    /** Returns the advertised "host:port", or an empty string before {@link #start}. */
    public String advertisedAddress() {
        return Objects.requireNonNullElse(advertisedAddress, "");
    }

    /**
     * Marks the data directory as that of a replaced placement driver, and reports a fatal error.
     */
    public void failAsSuperseded() {
        onFatal.accept(SupersededMarker.write(dataDir));
    }

    public boolean isClosed() {
        return closed;
    }

    /** Reports as a fatal error that this member has been removed. The directory stays as it is. */
    public void failAsRemoved() {
        onFatal.accept(
                new IllegalStateException(
                        "PD member %s has been removed from cluster %s; to add this server again, delete %s and start it with --join"
                                .formatted(
                                        Long.toUnsignedString(memberId()),
                                        Long.toUnsignedString(clusterId()),
                                        dataDir)));
    }

    /**
     * Stops a member that has been removed, and makes the node uninitialized, so that it can become
     * a member under a new ID. The old directory is renamed to NAME.removed and replaces an earlier
     * one. A failure is fatal.
     */
    public synchronized void discardMember() {
        if (closed || !isInitialized()) {
            return;
        }
        long removed = memberId();
        Path retired = dataDir.resolveSibling(dataDir.getFileName() + ".removed");
        stopReplica();
        replica = null;
        engine.close();
        try {
            if (Files.exists(retired, LinkOption.NOFOLLOW_LINKS)) {
                MoreFiles.deleteRecursively(retired, RecursiveDeleteOption.ALLOW_INSECURE);
            }
            Files.move(dataDir, retired, StandardCopyOption.ATOMIC_MOVE);
            engine = StorageEngine.open(dataDir, STORAGE, ProcessRole.PLACEMENT_DRIVER);
            addresses = new MemberAddresses(engine, GROUP);
            machine = loadMachine();
            suspended = false;
            LOG.info(
                    "PD member {} has been removed from the cluster; its data is now in {}",
                    Long.toUnsignedString(removed),
                    retired);
        } catch (IOException | RuntimeException e) {
            onFatal.accept(
                    new IllegalStateException(
                            "PD member %s has been removed, but %s cannot be renamed: %s; empty that directory and restart"
                                    .formatted(Long.toUnsignedString(removed), dataDir, e),
                            e));
        }
    }

    /** Sets whether this member rejects requests as if it knew no leader. It keeps replicating. */
    public synchronized void setSuspended(boolean value) {
        suspended = value;
    }

    /**
     * Suspends a member and runs an action that discards it or ends the process.
     *
     * @return false, without any effect, if the node is closed or now runs another member
     */
    public synchronized boolean retireMember(long memberId, Runnable action) {
        if (closed || memberId() != memberId) {
            return false;
        }
        suspended = true;
        action.run();
        return true;
    }

    /**
     * Atomically {@linkplain #discardMember discards} any current member and {@linkplain
     * #createCluster(long, long, List) creates a cluster}.
     */
    public synchronized void replaceCluster(long clusterId, long memberId, List<RawEntry> records) {
        discardMember();
        createCluster(clusterId, memberId, records);
    }

    /** Returns the Raft identity of a member. */
    public static RaftPeer peer(long memberId) {
        return new RaftPeer(memberId, memberId);
    }

    /** Returns this member's replica, or null if it has not started. */
    public @Nullable RaftGroup<?> group() {
        Replica running = replica;
        return running == null ? null : running.group();
    }

    /** Returns the addresses at which this member reaches the others. */
    public MemberAddresses addresses() {
        return addresses;
    }

    /** Returns the metadata that this member has applied, which may be outdated. */
    public ClusterState state() {
        return machine.current();
    }

    /** Returns this member's view of the cluster without contacting another member. */
    public GetClusterInfoResponse info() {
        if (!isInitialized()) {
            return outsideView.get().toBuilder().clearResponder().clearImpairment().build();
        }
        GetClusterInfoResponse.Builder info = GetClusterInfoResponse.newBuilder();
        info.setClusterId(clusterId())
                .setBootstrapped(state().isBootstrapped())
                .addAllMembers(addresses.members())
                .setLeaderId(leaderId());
        String address = advertisedAddress;
        if (address != null) {
            info.setResponder(PdMember.newBuilder().setId(memberId()).setAddress(address));
        }
        Diagnosis diagnosis = options.environment().condition().diagnosis();
        if (diagnosis.isImpaired()
                && state().stores().values().stream()
                        .noneMatch(store -> store.address().equals(address))) {
            info.setImpairment(diagnosis.impairment());
        }
        return info.build();
    }

    /**
     * Sets the source of {@link #info} and of redirects while this node is uninitialized. A process
     * whose store has joined a cluster knows the members without being one.
     *
     * @param view must not block
     */
    public void describeClusterWith(Supplier<GetClusterInfoResponse> view) {
        outsideView = view;
    }

    /**
     * Waits until this member has applied the entries that were committed before the call. Returns
     * true immediately if the node runs no member.
     *
     * @return false if the timeout expired or the thread was interrupted. The interrupt flag stays
     *     set
     */
    public boolean awaitCatchUp(Duration timeout) {
        long deadlineNanos = System.nanoTime() + timeout.toNanos();
        try {
            for (RaftGroup<?> group = group(); group != null; group = group()) {
                long remainingNanos = deadlineNanos - System.nanoTime();
                if (remainingNanos <= 0 || Thread.currentThread().isInterrupted()) {
                    return false;
                }
                try {
                    group.catchUp()
                            .get(
                                    Math.min(remainingNanos, options.electionTimeout().toNanos()),
                                    TimeUnit.NANOSECONDS);
                    return true;
                } catch (ExecutionException | TimeoutException e) { // no leader yet, or a new one
                    LockSupport.parkNanos(options.electionTimeout().toNanos() / 10);
                }
            }
            return true;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    private long leaderId() {
        RaftGroup<?> group = group();
        RaftPeer leader = group == null || suspended ? null : group.state().leader();
        return leader == null ? 0 : leader.storeId();
    }

    /**
     * Returns the term that this member leads. The member may have been deposed without knowing it,
     * in which case the term's metadata is stale and its changes fail.
     *
     * @throws PlacementDriverException.NotLeader if this member is not the leader
     */
    public LeaderTerm leaderTerm() {
        LeaderTerm term = currentTerm();
        if (term == null) {
            throw notLeader();
        }
        return term;
    }

    /** Returns the placement driver of the {@link #leaderTerm}. */
    public PlacementDriver leader() {
        return leaderTerm().driver();
    }

    /**
     * Confirms with a quorum that this member was the leader after this call began. Reads and
     * timestamps of the returned placement driver are then linearizable. Never blocks.
     *
     * @return a future that may complete on a Raft thread, so its callbacks must not block. It
     *     fails with {@link PlacementDriverException.NotLeader}, or with {@link
     *     PlacementDriverException.Unavailable} if too many calls are waiting
     */
    public CompletableFuture<PlacementDriver> confirmLeadership() {
        LeaderTerm term = currentTerm();
        return term == null ? CompletableFuture.failedFuture(notLeader()) : term.confirm();
    }

    /** Returns the leader's address, or an empty string if this member leads or knows no leader. */
    public String remoteLeaderAddress() {
        return currentTerm() != null ? "" : notLeader().leaderAddress();
    }

    /** Returns the term that this member leads, or null if there is none. */
    public @Nullable LeaderTerm currentTerm() {
        Replica running = replica;
        return running == null || suspended ? null : running.leadership().current();
    }

    /** Returns the exception that redirects a caller to the leader. */
    public PlacementDriverException.NotLeader notLeader() {
        if (!isInitialized()) {
            GetClusterInfoResponse known = outsideView.get();
            return new PlacementDriverException.NotLeader(
                    known.getMembersList().stream()
                            .filter(member -> member.getId() == known.getLeaderId())
                            .map(PdMember::getAddress)
                            .findFirst()
                            .orElse(""),
                    "this server is not a member of a placement driver");
        }
        long leader = leaderId();
        String address = leader == memberId() ? "" : addresses.addressOf(leader);
        return new PlacementDriverException.NotLeader(
                address,
                address.isEmpty()
                        ? "the placement driver has no leader"
                        : "this member is not the placement driver's leader; the leader is at "
                                + address);
    }

    /**
     * Transfers leadership to another member, if this member is the leader and another one exists.
     * Waits for at most two election timeouts. Call it before the server stops, so that clients
     * need not wait for an election.
     */
    public void resign() {
        RaftGroup<?> group = group();
        if (group == null || !group.isElected() || group.members().voters().size() < 2) {
            return;
        }
        try {
            group.transferLeadership()
                    .get(2 * options.electionTimeout().toNanos(), TimeUnit.NANOSECONDS);
        } catch (ExecutionException | TimeoutException e) {
            LOG.info("no other member took over the leadership: {}", e.toString());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Stops the replica and closes the data directory. Idempotent. */
    @Override
    public synchronized void close() {
        if (closed) {
            return;
        }
        closed = true;
        stopReplica();
        engine.close();
    }

    private void stopReplica() {
        Replica running = replica;
        if (running != null) {
            running.leadership().close();
            running.host().close(); // A leader makes a follower start an election immediately.
        }
    }
}
