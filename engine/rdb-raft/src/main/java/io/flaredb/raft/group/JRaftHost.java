package io.flaredb.raft.group;

import io.flaredb.net.HostAndPort;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.HostRole;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.RaftTiming;
import io.flaredb.raft.StateMachine;
import io.flaredb.raft.StoreAddresses;
import io.flaredb.raft.jraft.JRaftExecutors;
import io.flaredb.raft.jraft.NodeInternals;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.scheduler.RaftTimer;
import io.flaredb.raft.snapshot.LogCompactionScheduler;
import io.flaredb.raft.snapshot.ReplicaContext;
import io.flaredb.raft.snapshot.SnapshotFetcher;
import io.flaredb.raft.snapshot.SnapshotInstallRecovery;
import io.flaredb.raft.snapshot.SnapshotManager;
import io.flaredb.raft.snapshot.SnapshotSender;
import io.flaredb.raft.transport.AppendAdmission;
import io.flaredb.raft.transport.ConnectionPool;
import io.flaredb.raft.transport.LeaseVoteGuard;
import io.flaredb.raft.transport.RaftService;
import io.flaredb.raft.transport.RaftServiceName;
import io.flaredb.raft.transport.TransportOptions;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.monitor.ServerCondition;
import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.NodeManager;
import io.flaredb.shaded.jraft.RaftServiceFactory;
import io.flaredb.shaded.jraft.entity.PeerId;
import io.flaredb.shaded.jraft.option.ReadOnlyOption;
import io.flaredb.storage.DataDirectoryInUseException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.raftlog.RaftLog;
import io.grpc.BindableService;
import io.grpc.ChannelCredentials;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.LoggerFactory;

/**
 * Runs the Raft groups of one store and owns the connections and services that they share. A
 * process can run a second host for the placement driver; see {@link HostRole}.
 *
 * <p>Thread-safe. Failures that must terminate the process are reported to {@code onFatal}:
 *
 * <ul>
 *   <li>A disk failure or an exception from a state machine. The affected groups have stopped.
 *   <li>Data corruption detected while sending a snapshot. The groups keep running.
 * </ul>
 */
public final class JRaftHost implements RaftHost {
    /**
     * The capacity of a group's proposal queue. Further proposals are rejected with {@link
     * GroupBusyException}. JRaft requires a power of two.
     */
    private static final int MAX_PROPOSALS = 1_024;

    /**
     * The maximum number of AppendEntries requests in flight per follower and group. A request
     * holds 512 KiB, or one entry of up to 16 MiB. With JRaft's default of 256, one slow follower
     * could fill the heap.
     */
    private static final int MAX_IN_FLIGHT_MESSAGES = 4;

    /**
     * The maximum lag, in entries, at which a new replica becomes a voter. Writes may stall until
     * it has received these entries. Under load, a replica with 100 ms of latency always lags by
     * several hundred entries.
     */
    private static final int CATCH_UP_MARGIN = 500;

    private final StorageEngine engine;
    private final RaftOptions options;
    private final Consumer<Throwable> onFatal;
    private final ConnectionPool connections;
    private final LeaseVoteGuard voteGuard;
    private final RaftService service;
    private final LeaderEvictor evictor;
    private final SnapshotSender snapshotSender;
    private final LogCompactionScheduler compactionScheduler = new LogCompactionScheduler();
    private final Map<RegionId, JRaftGroup<?>> groups = new ConcurrentHashMap<>();
    private final List<Future<?>> periodicTasks = new CopyOnWriteArrayList<>();

    /** Both are null until {@link #publishMetrics} is called. */
    private volatile @Nullable MetricGroup metrics;

    private volatile @Nullable RaftMetrics raftMetrics;

    /** Creates a host whose {@link LeaseVoteGuard} reads the given clock, in nanoseconds. */
    public JRaftHost(
            StorageEngine engine,
            RaftOptions options,
            StoreAddresses addresses,
            ChannelCredentials credentials,
            Consumer<Throwable> onFatal,
            LongSupplier voteClock) {

        this.engine = engine;
        this.options = options;
        this.onFatal = onFatal;
        this.connections =
                new ConnectionPool(
                        addresses,
                        credentials,
                        options.role(),
                        JRaftExecutors.of(options.role())::execute);
        this.snapshotSender =
                new SnapshotSender(
                        options, engine, this::find, onFatal, SnapshotSender.STALL_TIMEOUT);
        this.voteGuard = new LeaseVoteGuard(options.timing().electionTimeout(), voteClock);
        this.service = new RaftService(snapshotSender, voteGuard);
        service.reportLowDiskSpace(engine.diskSpace()::isLow);
        this.evictor = new LeaderEvictor(addresses);
        startSampling(addresses);
    }

    private void startSampling(StoreAddresses addresses) {
        LeadershipLog leadership =
                new LeadershipLog(
                        LoggerFactory.getLogger(LeadershipLog.class),
                        options.role(),
                        options.timing().electionTimeout(),
                        id -> {
                            HostAndPort address = addresses.of(id);
                            return options.role().describe(id)
                                    + (address == null ? "" : " at " + address);
                        });
        Runnable sample =
                () -> {
                    groups.values().forEach(JRaftGroup::sweepReads);
                    leadership.observe(groups.values().stream().map(JRaftHost::sample).toList());
                };
        periodicTasks.add(RaftTimer.repeat(sample, LeadershipLog.INTERVAL));
    }

    private static LeadershipLog.Sample sample(JRaftGroup<?> group) {
        return new LeadershipLog.Sample(group.region(), group.state(), group.isElected());
    }

    /**
     * Creates a host with no groups.
     *
     * @param engine the storage engine, which must stay open until the host is closed
     * @param onFatal the fatal error handler; it may be called repeatedly from any thread and must
     *     not block
     */
    public static JRaftHost open(
            StorageEngine engine,
            RaftOptions options,
            StoreAddresses addresses,
            ChannelCredentials credentials,
            Consumer<Throwable> onFatal) {
        return new JRaftHost(engine, options, addresses, credentials, onFatal, System::nanoTime);
    }

    /**
     * Publishes the metrics of the groups and the storage engine until the host is closed. Call it
     * before starting a group.
     */
    public void publishMetrics(ServerEnvironment environment) {
        MetricGroup group = environment.newMetricGroup("component", options.role().label());
        StorageMetrics.register(group, engine);
        raftMetrics =
                new RaftMetrics(
                        group,
                        () -> groups.values().stream(),
                        each ->
                                service.leaderCommitIndex(
                                        PeerIdCodec.groupId(options.clusterId(), each.region())));
        metrics = group;
    }

    /**
     * Starts to transfer leadership to other servers whenever this one is impaired, and to tell
     * them how much it lags.
     */
    public void adaptTo(ServerCondition condition) {
        if (!condition.equals(ServerCondition.UNMONITORED)) {
            connections.reportLag(condition::lagMillis);
            service.reportLag(condition::lagMillis);
            periodicTasks.add(
                    RaftTimer.repeat(
                            () -> evictor.check(condition.diagnosis(), groups.values()),
                            LeaderEvictor.INTERVAL));
        }
    }

    @Override
    public BindableService service() {
        return RaftServiceName.of(options.role()).serve(service);
    }

    @Override
    public <R> JRaftGroup<R> start(
            RegionId region, long peerId, RaftConfiguration initial, StateMachine<R> machine) {
        String groupId = PeerIdCodec.groupId(options.clusterId(), region);
        JRaftExecutors.of(options.role()).registerGroup(groupId);
        RaftPeer self = new RaftPeer(options.storeId(), peerId);
        var replica =
                new ReplicaContext(region, self, options, engine, machine, connections, onFatal);
        SnapshotFetcher fetcher = new SnapshotFetcher(replica);
        JRaftGroup<R> group =
                new JRaftGroup<>(
                        replica,
                        machine,
                        fetcher,
                        () -> {
                            fetcher.close();
                            compactionScheduler.remove(region);
                            service.unregister(groupId);
                            groups.remove(region);
                        });
        if (groups.putIfAbsent(region, group) != null) {
            throw new IllegalStateException(
                    "region " + region + " is already running on this store");
        }
        if (raftMetrics != null) {
            raftMetrics.observe(group);
        }
        SnapshotManager snapshots = new SnapshotManager(replica, fetcher, compactionScheduler);
        snapshots.setSnapshotTask(() ->
                group.snapshot().whenComplete((done, failure) -> snapshots.onSnapshotFinished()));
        compactionScheduler.add(region, group::isOnlyVoter, snapshots);
        if (engine.installStates().isInstalling(region)) {
            group.startAfter(
                    new SnapshotInstallRecovery(
                            replica,
                            fetcher,
                            () -> startNode(groupId, group, snapshots, initial),
                            group::fail));
        } else {
            startNode(groupId, group, snapshots, initial);
        }
        return group;
    }

    @Override
    public CompletableFuture<Boolean> compactLogs() {
        List<JRaftGroup<?>> all = List.copyOf(groups.values());
        CompletableFuture<?>[] snapshots =
                all.stream()
                        .filter(group -> !compactionScheduler.isHeld(group.region()))
                        .map(JRaftGroup::snapshot)
                        .toArray(CompletableFuture<?>[]::new);
        // A group fails if it is stopping, or is already saving or installing a snapshot.
        return CompletableFuture.allOf(snapshots).handle((_, _) -> snapshots.length == all.size());
    }

    @Override
    public Executor proposalExecutor() {
        return service.logWrites();
    }

    private void startNode(
            String groupId,
            JRaftGroup<?> group,
            SnapshotManager snapshots,
            RaftConfiguration initial) {
        PeerId self = PeerIdCodec.of(group.self());
        if (NodeManager.getInstance().get(groupId, self) != null) {
            groups.remove(group.region(), group);
            throw new DataDirectoryInUseException(
                    ("replica %s of region %s is already running in this process: a"
                                    + " copy of its data directory is open")
                            .formatted(group.self(), group.region()),
                    null);
        }
        RegionId region = group.region();
        var stored =
                new StoredReplica(
                        region,
                        group.self(),
                        engine.raftLogs().log(region),
                        engine,
                        group.machine(),
                        !initial.voters().isEmpty());
        group.setReplayEndIndex(stored.commitIndex());
        NodeManager.getInstance().addAddress(self.getEndpoint());
        Node node = RaftServiceFactory.createRaftNode(groupId, self);
        group.attachNode(node); // callbacks may run before init() returns
        boolean ready = false;
        try {
            ready = node.init(createNodeOptions(group, stored, snapshots, initial));
        } finally {
            if (!ready) {
                // Detach the node so that close() does not join it: JRaft would wait forever for
                // components that it never started.
                group.detachNode();
                groups.remove(group.region(), group);
                node.shutdown();
            }
        }
        if (!ready) {
            throw new IllegalStateException("region " + group.region() + " could not be started");
        }
        NodeInternals.removeThreads(node);
        NodeInternals.applier(node).addLastAppliedLogIndexListener(index -> group.onApplied());
        NodeInternals.restoreCommitIndex(node, group.replayEndIndex());
        service.register(groupId, stored, () -> JRaftGroup.mayConfirmReads(group, stored::term));
    }

    private <R> TransportOptions createNodeOptions(
            JRaftGroup<R> group,
            StoredReplica stored,
            SnapshotManager snapshots,
            RaftConfiguration initial) {
        RaftTiming timing = options.timing();
        RaftLog log = stored.log();
        TransportOptions nodeOptions =
                new TransportOptions(
                        connections,
                        voteGuard,
                        snapshots.compactionHolds(),
                        () -> catchUpMargin(log));
        String groupId = PeerIdCodec.groupId(options.clusterId(), group.region());
        nodeOptions.setLeaderLag(() -> service.leaderLagMillis(groupId));
        nodeOptions.setBlockedStores(group::blocks);
        DiskSpaceMonitor space = engine.diskSpace();
        nodeOptions.setAppendAdmission(
                new AppendAdmission(
                        space::hasSpaceForReplication,
                        space::tryUseReserve,
                        space::tryUseReserveForData,
                        group.machine()::addsData,
                        System::nanoTime));
        nodeOptions.setFsm(new StateMachineAdapter<>(group, stored, snapshots));
        nodeOptions.setServiceFactory(new JRaftStorageFactory(log, snapshots, onFatal));
        nodeOptions.setInitialConf(PeerIdCodec.of(initial));
        // JRaft requires storage URIs, but JRaftStorageFactory ignores them.
        nodeOptions.setLogUri("engine");
        nodeOptions.setRaftMetaUri("engine");
        nodeOptions.setSnapshotUri("engine");
        nodeOptions.setSnapshotIntervalSecs(0); // SnapshotManager triggers snapshots by log size
        nodeOptions.setElectionTimeoutMs((int) timing.electionTimeout().toMillis());
        // A timer task waits for its group's lock, which a stalled store holds while it saves a
        // vote.
        boolean sharedTimers = options.role() == HostRole.STORE;
        nodeOptions.setSharedElectionTimer(sharedTimers);
        nodeOptions.setSharedVoteTimer(sharedTimers);
        nodeOptions.setSharedStepDownTimer(sharedTimers);
        nodeOptions.setSharedSnapshotTimer(true);
        nodeOptions.setSharedTimerPool(sharedTimers);

        nodeOptions.setAppendEntriesExecutors(JRaftExecutors.responseExecutors());
        nodeOptions.setDisableCli(true);
        io.flaredb.shaded.jraft.option.RaftOptions raft =
                new io.flaredb.shaded.jraft.option.RaftOptions();
        raft.setSync(true);
        raft.setSyncMeta(true); // by default, votes are not durable
        raft.setOpenStatistics(false);
        raft.setReadOnlyOptions(ReadOnlyOption.ReadOnlySafe);
        raft.setElectionHeartbeatFactor(timing.heartbeatsPerTimeout());
        raft.setDisruptorBufferSize(MAX_PROPOSALS);
        raft.setMaxElectionDelayMs((int) timing.electionSpread().toMillis());
        raft.setMaxReplicatorInflightMsgs(MAX_IN_FLIGHT_MESSAGES);
        nodeOptions.setRaftOptions(raft);
        return nodeOptions;
    }

    /**
     * Returns how many entries a new replica may lag when it becomes a voter.
     *
     * <p>The margin is at most {@link #CATCH_UP_MARGIN} and never reaches back past the latest
     * configuration entry. A new voter thus has the current members, and in a group with few writes
     * nearly the whole log.
     */
    static int catchUpMargin(RaftLog log) {
        List<Long> configurationIndexes = log.configurations();
        long lastConfigurationIndex =
                configurationIndexes.isEmpty()
                        ? log.firstIndex() - 1
                        : configurationIndexes.getLast();
        return (int) Math.min(CATCH_UP_MARGIN, log.lastIndex() - lastConfigurationIndex);
    }

    private @Nullable JRaftGroup<?> find(RegionId region, RaftPeer self) {
        JRaftGroup<?> group = groups.get(region);
        return group != null && group.self().equals(self) ? group : null;
    }

    @Override
    public void close() {
        if (metrics != null) {
            metrics.close();
        }
        periodicTasks.forEach(task -> task.cancel(false));
        new ArrayList<>(groups.values()).forEach(JRaftGroup::close);
        snapshotSender.close();
        service.close();
        connections.close();
    }
}
