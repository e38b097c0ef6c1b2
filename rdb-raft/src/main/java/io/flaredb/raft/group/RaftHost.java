package io.flaredb.raft.group;

import io.flaredb.raft.ClosedException;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.RaftTiming;
import io.flaredb.raft.StateMachine;
import io.flaredb.raft.StoreAddresses;
import io.flaredb.raft.jraft.JRaftExecutors;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.snapshot.LogCompactionScheduler;
import io.flaredb.raft.snapshot.SnapshotFetcher;
import io.flaredb.raft.snapshot.SnapshotInstallRecovery;
import io.flaredb.raft.snapshot.SnapshotManager;
import io.flaredb.raft.snapshot.SnapshotSender;
import io.flaredb.raft.transport.ConnectionPool;
import io.flaredb.raft.transport.LeaseVoteGuard;
import io.flaredb.raft.transport.RaftService;
import io.flaredb.raft.transport.TransportOptions;
import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.NodeManager;
import io.flaredb.shaded.jraft.RaftServiceFactory;
import io.flaredb.shaded.jraft.entity.PeerId;
import io.flaredb.shaded.jraft.option.ReadOnlyOption;
import io.flaredb.storage.DataDirectoryInUseException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.raftlog.RaftLog;
import io.grpc.BindableService;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Runs the groups of one store: their logs in its engine, their connections, their threads.
 *
 * <p>Thread-safe. What must end the process is told to {@code onFatal}: a disk that fails, a state
 * machine that throws, records that are found damaged when they are sent, a rejected task. After
 * the first two the groups concerned have stopped. After damage they have not. Nor after a rejected
 * task, and {@link #close()} may wait forever for it: the process must be halted, not closed down.
 */
public final class RaftHost implements AutoCloseable {
    /**
     * Most proposals of one group that wait to be logged; the next is refused with {@link
     * GroupBusyException}. The library wants a power of two.
     */
    private static final int MAX_PROPOSALS = 1_024;

    /**
     * To each follower of each group. They have half a MiB each, or one entry of up to 16: with the
     * library's own 256 a slow follower alone could fill the heap.
     */
    private static final int MESSAGES_IN_FLIGHT = 4;

    /**
     * How many entries a new replica may be behind at most when it begins to vote: all writes may
     * have to wait until it has them. One that is 100 ms away is some hundreds behind at all times.
     */
    private static final int CATCH_UP_MARGIN = 500;

    private final StorageEngine engine;
    private final RaftOptions options;
    private final Consumer<Throwable> onFatal;
    private final ConnectionPool links;
    private final LeaseVoteGuard elections;
    private final RaftService service;
    private final SnapshotSender sending;
    private final LogCompactionScheduler jointCuts = new LogCompactionScheduler();
    private final Map<RegionId, RaftGroup<?>> groups = new ConcurrentHashMap<>();

    private RaftHost(
            StorageEngine engine,
            RaftOptions options,
            StoreAddresses addresses,
            Consumer<Throwable> onFatal) {
        this.engine = engine;
        this.options = options;
        this.onFatal = onFatal;
        this.links = new ConnectionPool(addresses, JRaftExecutors::execute);
        this.sending = new SnapshotSender(options, engine.replicas(), this::find, onFatal);
        this.elections = new LeaseVoteGuard(options.timing().electionTimeout());
        this.service = new RaftService(sending, elections);
    }

    /**
     * Makes a host without groups.
     *
     * @param engine outlives the host
     * @param onFatal called from any thread, perhaps several times; must not block
     */
    public static RaftHost open(
            StorageEngine engine,
            RaftOptions options,
            StoreAddresses addresses,
            Consumer<Throwable> onFatal) {
        JRaftExecutors.join(onFatal);
        return new RaftHost(engine, options, addresses, onFatal);
    }

    /** What other stores call: to be served where {@link StoreAddresses} says. */
    public BindableService service() {
        return service;
    }

    /**
     * Starts this store's replica of a region.
     *
     * <p>A replica whose installation was cut short by a crash first fetches its records again, in
     * the background; until then it refuses everything with {@link ClosedException}.
     *
     * @param peerId of the replica
     * @param initial the members of a group that is new; {@link RaftConfiguration#UNKNOWN} for a
     *     replica that is added to one. Ignored if the replica has a log already
     * @throws IllegalStateException if the region runs here already, or the library refuses
     * @throws DataDirectoryInUseException if this very replica runs in this process, of a copied
     *     folder: the library knows replicas by their names
     */
    public <R> RaftGroup<R> start(
            RegionId region, long peerId, RaftConfiguration initial, StateMachine<R> machine) {
        String name = PeerIdCodec.group(options.clusterId(), region);
        JRaftExecutors.serve(name);
        RaftPeer self = new RaftPeer(options.storeId(), peerId);
        SnapshotFetcher fetch =
                new SnapshotFetcher(region, self, options, engine.replicas(), links);
        RaftLog log = engine.replicas().log(region);
        RaftGroup<R> group =
                new RaftGroup<>(
                        region,
                        self,
                        options,
                        machine,
                        () -> log.hardState().term(),
                        onFatal,
                        () -> {
                            fetch.close();
                            jointCuts.remove(region);
                            groups.remove(region);
                        });
        if (groups.putIfAbsent(region, group) != null) {
            throw new IllegalStateException("region " + region + " runs here already");
        }
        SnapshotManager snapshots =
                new SnapshotManager(region, engine.replicas(), options, fetch, jointCuts, onFatal);
        snapshots.whenDue(
                () -> group.snapshot().whenComplete((done, failure) -> snapshots.saved()));
        jointCuts.add(region, group::isOnlyVoter, snapshots);
        if (engine.replicas().isInstalling(region)) {
            group.startAfter(
                    new SnapshotInstallRecovery(
                            region,
                            engine.replicas(),
                            fetch,
                            machine,
                            () -> run(name, group, snapshots, initial),
                            group::fail));
        } else {
            run(name, group, snapshots, initial);
        }
        return group;
    }

    private void run(
            String name, RaftGroup<?> group, SnapshotManager snapshots, RaftConfiguration initial) {
        PeerId self = PeerIdCodec.of(group.self());
        if (NodeManager.getInstance().get(name, self) != null) {
            groups.remove(group.region(), group);
            throw new DataDirectoryInUseException(
                    "replica %s of region %s runs in this process already: a copy of its data folder is open"
                            .formatted(group.self(), group.region()),
                    null);
        }
        NodeManager.getInstance().addAddress(self.getEndpoint());
        Node node = RaftServiceFactory.createRaftNode(name, self);
        group.started(node); // callbacks may come before it says that it is ready
        boolean ready = false;
        try {
            ready = node.init(libraryOptions(group, snapshots, initial));
        } finally {
            if (!ready) {
                // Whoever closes the group must not wait for it: the library waits for ever for the
                // end of what it has not begun.
                group.notStarted();
                groups.remove(group.region(), group);
                node.shutdown();
            }
        }
        if (!ready) {
            throw new IllegalStateException("region " + group.region() + " could not be started");
        }
    }

    private <R> TransportOptions libraryOptions(
            RaftGroup<R> group, SnapshotManager snapshots, RaftConfiguration initial) {
        RaftTiming timing = options.timing();
        RaftLog log = engine.replicas().log(group.region());
        TransportOptions library =
                new TransportOptions(
                        links, elections, snapshots.installing(), () -> catchUpMargin(log));
        library.setFsm(new StateMachineAdapter<>(group, engine, group.machine(), snapshots));
        library.setServiceFactory(new JRaftStorageFactory(log, snapshots, onFatal));
        library.setInitialConf(PeerIdCodec.of(initial));
        // The library wants names of places; ours are made without.
        library.setLogUri("engine");
        library.setRaftMetaUri("engine");
        library.setSnapshotUri("engine");
        library.setSnapshotIntervalSecs(0); // by amount, see RegionSnapshots
        library.setElectionTimeoutMs((int) timing.electionTimeout().toMillis());
        library.setSharedElectionTimer(true);
        library.setSharedVoteTimer(true);
        library.setSharedStepDownTimer(true);
        library.setSharedSnapshotTimer(true);
        library.setSharedTimerPool(true);
        library.setTimerPoolSize(2);
        library.setRpcProcessorThreadPoolSize(3);
        library.setAppendEntriesExecutors(JRaftExecutors.replies());
        library.setDisableCli(true);
        io.flaredb.shaded.jraft.option.RaftOptions raft =
                new io.flaredb.shaded.jraft.option.RaftOptions();
        raft.setSync(true);
        raft.setSyncMeta(true); // not the default: votes would not be durable
        raft.setOpenStatistics(false);
        raft.setReadOnlyOptions(ReadOnlyOption.ReadOnlySafe);
        raft.setDisruptorBufferSize(MAX_PROPOSALS);
        raft.setMaxElectionDelayMs((int) timing.electionSpread().toMillis());
        raft.setMaxReplicatorInflightMsgs(MESSAGES_IN_FLIGHT);
        library.setRaftOptions(raft);
        return library;
    }

    /**
     * Less than {@link #CATCH_UP_MARGIN} if the members have changed since: a replica refuses its
     * vote to whoever is no member as far as its log goes, so one that votes without knowing the
     * others could keep them from ever having a leader.
     */
    static int catchUpMargin(RaftLog log) {
        List<Long> changes = log.configurations();
        long known = changes.isEmpty() ? log.firstIndex() - 1 : changes.getLast();
        return (int) Math.min(CATCH_UP_MARGIN, log.lastIndex() - known);
    }

    private @Nullable RaftGroup<?> find(RegionId region, RaftPeer self) {
        RaftGroup<?> group = groups.get(region);
        return group != null && group.self().equals(self) ? group : null;
    }

    /** Closes all groups, handing leadership over, then the connections; not the engine. */
    @Override
    public void close() {
        new ArrayList<>(groups.values()).forEach(RaftGroup::close);
        sending.close();
        service.close();
        links.close();
        JRaftExecutors.leave(onFatal);
    }
}
