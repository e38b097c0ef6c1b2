package io.flaredb.server;

import static org.awaitility.Awaitility.await;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.jraft.JRaftTimerFactory;
import io.flaredb.rpc.EventLoops;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.monitor.ServerCondition;
import io.flaredb.server.change.ChangeContext;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.ReplicaLifecycle;
import io.flaredb.storage.StorageOptions;
import io.grpc.ServerInterceptors;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * An in-process cluster of stores that replicate one region over loopback. Store IDs are assigned
 * from 1 in the order of first start. Not thread-safe.
 */
public final class TestStores implements AutoCloseable {
    public static final StoreOptions DEFAULTS = StoreOptions.defaults();

    public static final Duration DEADLINE = Duration.ofSeconds(60);

    /** A peer counts as alive for 90% of this time, which outlasts a JVM pause of 2 s. */
    private static final Duration ELECTION_TIMEOUT = Duration.ofSeconds(3);

    /** Earns the longest grace period before an election or a step-down. */
    private static final int ASSUMED_LAG_MILLIS = 1_000;

    private static final StoreOptions OPTIONS =
            StoreOptions.defaults()
                    .withStorage(new StorageOptions(8 << 20, 1 << 20, 1 << 20))
                    .withElectionTimeout(ELECTION_TIMEOUT)
                    .withHeartbeatInterval(Duration.ofMillis(100));

    private final Path dir;
    private final SharedPdClient pd;
    private final SnapshotGate snapshots = new SnapshotGate();
    private final TreeMap<Long, Running> running = new TreeMap<>();
    private volatile int runningCount;

    private record Running(StoreNode node, RpcServer server, EventLoops loops) {
        void close() {
            node.close();
            server.close();
        }
    }

    /**
     * Creates the cluster without starting any store.
     *
     * @param members the IDs of the region's initial stores, which are also their peer IDs
     */
    public TestStores(Path dir, long... members) {
        this.dir = dir;
        this.pd = new SharedPdClient(members);
    }

    /** Starts or restarts a store. */
    public StoreNode start(long id) {
        return start(id, ServerEnvironment.DEFAULT);
    }

    /** Starts or restarts a store with its own clock or metrics registry. */
    public StoreNode start(long id, ServerEnvironment environment) {
        return start(id, OPTIONS.withEnvironment(environment));
    }

    /** Starts or restarts a store that serves reads under a leader lease. */
    public StoreNode startWithLeaseReads(long id) {
        return start(id, OPTIONS.withLeaseReads(true));
    }

    private StoreNode start(long id, StoreOptions options) {
        StoreNode node =
                StoreNode.open(
                        dir.resolve("store" + id),
                        options.withEnvironment(assumingLag(options.environment())),
                        failure -> {});
        EventLoops loops = new EventLoops();
        RpcServer server =
                RpcServer.start(
                        new HostAndPort("127.0.0.1", 0),
                        ServerEnvironment.DEFAULT,
                        List.of(),
                        Duration.ofMillis(100),
                        loops);
        running.put(id, new Running(node, server, loops));
        runningCount = running.size();
        node.join(pd, FakeClusterClient.of(node), server.address().toString());
        server.add(() -> ServerInterceptors.intercept(node.replication(), snapshots));
        server.add(node.newRegionService());
        node.start();
        return node;
    }

    /**
     * Makes a store's failure detection assume a busy machine, so that a leader survives several
     * pauses in a row. A store that runs alone has no lag, and none is sent to other stores, so the
     * last store detects the loss of its quorum promptly.
     */
    private ServerEnvironment assumingLag(ServerEnvironment base) {
        ServerCondition condition = new ServerCondition(base.condition().clock());
        condition.verifyTimeWith(base::verifiedTime);
        condition.measureLagWith(() ->
                runningCount > 1 && JRaftTimerFactory.isDetectingFailure()
                        ? ASSUMED_LAG_MILLIS
                        : 0);
        return new ServerEnvironment(
                base.clock(),
                base.meterRegistry(),
                base.serverCredentials(),
                base.channelCredentials(),
                base.connectionLimits(),
                base.accessControl(),
                base.readiness(),
                base.statuses(),
                condition,
                base.scheduler());
    }

    /** Stops a store without notifying the placement driver. */
    public void stop(long id) {
        Running stopping = running.remove(id);
        if (stopping != null) {
            stopping.close();
            runningCount = running.size();
        }
    }

    /** Returns the address of a running store. */
    public HostAndPort address(long id) {
        return Objects.requireNonNull(running.get(id)).server().address();
    }

    /** Returns a running store. */
    public StoreNode node(long id) {
        Running found = running.get(id);
        if (found == null) {
            throw new IllegalArgumentException("store " + id + " is down");
        }
        return found.node();
    }

    /** Returns the event loops of a running store's server. */
    public EventLoops loops(long id) {
        return Objects.requireNonNull(running.get(id)).loops();
    }

    /** Waits for a leader and returns it. */
    public RegionPeer leader() {
        return await().atMost(DEADLINE).until(this::currentLeader, leader -> leader != null);
    }

    /** Makes a store campaign now, unless its region has had an election in the meantime. */
    public void campaign(long id) {
        RegionPeer candidate = node(id).regions().iterator().next();
        long term = candidate.term();
        int before = pd.heartbeats.count(id);
        // Between two heartbeats, the store reads the addresses of the others.
        await().pollInterval(Duration.ofMillis(10))
                .until(() -> pd.heartbeats.count(id) >= before + 2);
        if (candidate.term() == term) {
            ImmediateElection.start(pd.clusterId, candidate, address(id));
        }
    }

    /** Waits for a leader that will not transfer its leadership to the preferred one, peer 1. */
    public RegionPeer awaitStableLeader() {
        if (running.containsKey(1L)
                && node(1).regions().stream()
                        .anyMatch(region ->
                                region.term() == 0 && region.descriptor().getPeersCount() > 1)) {
            campaign(1);
        }
        return await().atMost(DEADLINE)
                .until(
                        this::currentLeader,
                        leader ->
                                leader != null
                                        && (leader.self().getId() == 1
                                                || leader.state().term() > 1));
    }

    /**
     * Waits until a split's child can elect a leader at once: a store grants no vote during its
     * first election timeout.
     */
    public void awaitVoting() {
        awaitStableLeader().group().aliveVoters().join();
    }

    private @Nullable RegionPeer currentLeader() {
        return running.values().stream()
                .flatMap(each -> each.node().regions().stream())
                .filter(RegionPeer::isLeader)
                .findFirst()
                .orElse(null);
    }

    /** Returns the placement driver's descriptor of the region. */
    public Region pdDescriptor() {
        return pd.descriptor();
    }

    /** Gives the placement driver a wrong descriptor, and waits until stores have read it often. */
    public void misinformPd(Region wrong) {
        pd.overwrite(wrong);
        long before = pd.regionLookups.get();
        await().atMost(DEADLINE).until(() -> pd.regionLookups.get() >= before + 2);
    }

    /** Replaces the descriptor that the placement driver returns for every key. */
    public void reportToPd(Region region) {
        pd.overwrite(region);
    }

    public SnapshotGate snapshots() {
        return snapshots;
    }

    SharedPdClient pd() {
        return pd;
    }

    public long clusterId() {
        return pd.clusterId;
    }

    @Override
    public void close() {
        running.values().forEach(Running::close);
        running.clear();
    }

    public static ReplicaLifecycle lifecycleOf(StoreNode node) {
        return node.requireRuntime().lifecycle;
    }

    public static PeerRegistry registryOf(StoreNode node) {
        return node.requireRuntime().regions;
    }

    public static ChangeContext changesOf(StoreNode node) {
        return node.requireRuntime().changes;
    }
}
