package io.flaredb.it.simulation.cluster;

import static io.flaredb.it.simulation.world.World.MILLISECOND;

import io.flaredb.bytes.KeyRange;
import io.flaredb.it.simulation.raft.SimulatedHost;
import io.flaredb.it.simulation.world.Cause;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.raft.RaftPeer;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.monitor.ClusterClock;
import io.flaredb.rpc.monitor.TimeBounds;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.StoreNode;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreTransport;
import io.flaredb.server.control.Transition;
import io.flaredb.server.placement.PdException;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.testfaults.DirectoryCopy;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** A machine that runs a real store on a real data directory. */
public final class SimulatedStore {
    private final SimulatedCluster cluster;
    private final World world;
    private final long id;
    private final Map<Transition.Run, Transition> procedures = new LinkedHashMap<>();
    private Path directory;
    private SimulatedProcess process;
    private StoreNode node;
    private Runnable restart = () -> {};
    private boolean started;
    Runnable beforeCreateReplica = () -> {};

    SimulatedStore(SimulatedCluster cluster, long id) {
        this.cluster = cluster;
        this.world = cluster.world;
        this.id = id;
        this.directory = world.newDirectory();
        boot();
    }

    /** Stands in for the pings, which fail for one second in five. */
    private @Nullable TimeBounds verifiedTime(long errorMillis) {
        long nowMillis = world.clock(0).currentTimeMillis();
        return (nowMillis / 1_000 + id) % 5 == 0
                ? null
                : new TimeBounds(nowMillis - errorMillis, nowMillis + errorMillis);
    }

    private void boot() {
        process = new SimulatedProcess(world, "store" + id);
        process.trace("boots");
        started = false;
        procedures.clear();
        long skewMillis = world.random().nextLong(-2_000, 2_000);
        TimeSource clock = world.clock(skewMillis);
        var environment =
                ServerEnvironment.DEFAULT
                        .withPeerMonitoring(
                                new ClusterClock(clock.wallClock(), clock.monotonicClock()))
                        .withTime(clock, process);
        environment.condition().verifyTimeWith(() -> verifiedTime(Math.abs(skewMillis) / 10));
        // The memtables never fill, so only explicit flushes decide what a crash loses.
        var options =
                StoreOptions.defaults()
                        .withEnvironment(environment)
                        .withStorage(
                                new StorageOptions(
                                        1 << 20, world.limit(2 << 10, 8 << 10, 1 << 20), 8 << 20))
                        .withWatchLimits(cluster.watchLimits)
                        .withConsistencyCheckPeriod(cluster.checkPeriod)
                        .withLeaseReads(cluster.raft.settings().leaseReads())
                        .withLeaseReleaseBytes(world.limit(1, 4_000, 1 << 20))
                        .withInitialRegions(cluster.initialRegions);
        node =
                StoreNode.open(
                        directory,
                        options,
                        failure -> world.fail(process.host() + " stopped", failure));
        if (!node.engine().spaceGuard().hasAmpleSpace()) {
            world.fail("a repeatable run needs more free space in " + directory);
        }
        node.controlLoop().observe(this::onTransition);
        process.after(0, this::join);
    }

    private void join() {
        StoreTransport.Factory transport =
                (_, _) ->
                        new StoreTransport(
                                new SimulatedHost(cluster.raft, process, node.engine(), id),
                                new SimulatedAdminClient(cluster, process, id));
        try {
            if (node.join(
                            new SimulatedPdClient(cluster, process),
                            new SimulatedClient(cluster, process),
                            process.host() + ":1",
                            transport)
                    == 0) {
                node.start();
                // It acts on RocksDB's file sizes, which differ between runs, and blocks its
                // thread.
                process.stall("store-compactor", Long.MAX_VALUE / 2);
                started = true;
                return;
            }
        } catch (PdException e) {
            if (!e.isRetryable()) {
                throw e;
            }
        }
        process.after(200 * MILLISECOND, this::join);
    }

    private void onTransition(Transition transition) {
        if (!process.isAlive()) {
            return;
        }
        String name = transition.procedure() + " " + transition.state();
        world.reached(name);
        world.setCause(new Cause(name, transition.region()));
        cluster.transitions++;
        process.trace(
                "region " + transition.region() + " " + name + describe(transition.failure()));
        checkVotersInMerges();
        if (name.equals("ReplicaComparison FINISHED")) {
            process.after(0, this::observeFindings);
        }
        if (transition.isFinal()) {
            procedures.remove(transition.procedure());
            world.checkExpected(transition.failure());
            checkDisjoint();
        } else {
            procedures.put(transition.procedure(), transition);
        }
        cluster.onTransition.accept(this, transition);
    }

    private void observeFindings() {
        node.inconsistencies()
                .forEach(each ->
                        world.reached(
                                each.getRebuilding()
                                        ? "replica rebuilt"
                                        : "replicas have no majority"));
        cluster.damage.checkNoFalseAlarm(this);
    }

    /**
     * The regions of a store share its keys, so the removal of a replica would damage one that
     * overlaps.
     */
    private void checkDisjoint() {
        List<KeyRange> owned = new ArrayList<>();
        for (RegionPeer replica : replicas()) {
            KeyRange range = replica.stateMachine().bounds().range();
            if (replica.mergePhase() != MergePhase.MERGED) {
                if (owned.stream().anyMatch(other -> !other.intersect(range).isEmpty())) {
                    world.fail("region " + replica.id() + " overlaps another on " + process.host());
                }
                owned.add(range);
            }
        }
    }

    /** Each region of a merge learns the other's steps from a replica on the same store. */
    private void checkVotersInMerges() {
        for (RegionPeer replica : replicas()) {
            if (replica.mergePhase() != MergePhase.NONE && replica.isLeader()) {
                List<RaftPeer> voters = replica.group().members().voters();
                if (!voters.isEmpty() && voters.size() != replica.descriptor().getPeersCount()) {
                    world.fail("region " + replica.id() + " changes its voters during a merge");
                }
            }
        }
    }

    private static String describe(@Nullable Throwable failure) {
        return switch (failure) {
            case null -> "";
            case RegionException e ->
                    (": "
                                    + e.error().getKindCase()
                                    + " "
                                    + e.error().getServerIsBusy().getMessage())
                            .stripTrailing();
            default -> ": " + failure.getMessage();
        };
    }

    /**
     * Kills the process, even within its current task, and restarts it from the files as they are
     * now.
     */
    public void crash(long downNanos) {
        if (!process.isAlive()) {
            return;
        }
        process.trace("crashes");
        process.kill();
        Path lost = directory;
        directory = world.newDirectory();
        DirectoryCopy.make(lost, directory);
        SimulatedProcess crashed = process;
        restart =
                () -> {
                    if (process == crashed) {
                        node.engine().close();
                        DirectoryCopy.delete(lost);
                        boot();
                    }
                };
        world.after(downNanos, restart);
    }

    /** Ends the downtime of a crash early. */
    public void restart() {
        world.after(0, restart);
    }

    public long id() {
        return id;
    }

    public SimulatedProcess process() {
        return process;
    }

    public StoreNode node() {
        return node;
    }

    public boolean isUp() {
        return started && process.isAlive();
    }

    /** Returns the replicas, or none while the store is down. */
    public List<RegionPeer> replicas() {
        return isUp() ? List.copyOf(node.regions()) : List.of();
    }

    /** Makes this store's requests for a replica on another store throw, as a bug would. */
    public void breakReplicaCreation(RuntimeException bug) {
        beforeCreateReplica =
                () -> {
                    throw bug;
                };
    }

    /** Returns the states of the procedures that have not ended. */
    public Collection<Transition> procedures() {
        return procedures.values();
    }
}
