package io.flaredb.it.simulation.fault;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.it.simulation.raft.SimulatedGroup;
import io.flaredb.it.simulation.world.Step;
import io.flaredb.it.simulation.world.World;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.raftlog.RaftLog;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiPredicate;
import java.util.function.Supplier;

/** Starts and ends single faults. */
final class FaultInjector {
    /** A restart costs as much real time as a few seconds of simulation. */
    private static final long NANOS_PER_CRASH = 4 * SECOND;

    private static final int MAX_COMPACTION_ROUNDS = 12;

    /** Its cutoff matches no session. */
    private static final RaftCommand NO_OP = new RaftCommand.ExpireSessions(0);

    private final SimulatedCluster cluster;
    private final World world;
    private final Supplier<Step.Kind> stepKinds;

    /** Each of these completes when its fault ends. */
    private final List<CompletableFuture<Boolean>> active = new ArrayList<>();

    private int crashes;

    FaultInjector(SimulatedCluster cluster, Supplier<Step.Kind> stepKinds) {
        this.cluster = cluster;
        this.world = cluster.world;
        this.stepKinds = stepKinds;
    }

    /**
     * Injects a fault at a store for at most a given time. The result completes when the fault
     * ends.
     */
    CompletableFuture<?> inject(Fault fault, SimulatedStore store, Focus focus, long nanos) {
        return focus.pickReplica(store.replicas())
                .<CompletableFuture<?>>map(replica -> inject(fault, replica, focus, nanos))
                .orElse(CompletableFuture.completedFuture(false));
    }

    CompletableFuture<?> inject(Fault fault, RegionPeer replica, Focus focus, long nanos) {
        CompletableFuture<Boolean> ended = new CompletableFuture<>();
        SimulatedStore store = cluster.storeOf(replica);
        SimulatedGroup<?> group = SimulatedCluster.groupOf(replica).orElse(null);
        if (group == null || !reserveCrashes(fault)) {
            return CompletableFuture.completedFuture(false);
        }
        world.reached("fault " + fault);
        world.trace(
                "faults",
                "%s at %s, region %s, for up to %d ms"
                        .formatted(
                                fault, store.process().host(), replica.id(), nanos / MILLISECOND));
        active.add(ended);
        world.after(nanos, () -> ended.complete(true));

        String host = store.process().host();
        switch (fault) {
            case CRASH -> {
                store.crash(nanos);
                ended.thenRun(store::restart);
            }
            case CRASH_OF_ALL_STORES ->
                    cluster.stores.forEach(each -> each.crash(world.between(MILLISECOND, nanos)));
            case PAUSE -> {
                store.process().pause(nanos);
                ended.thenRun(store.process()::resume);
            }
            case ISOLATION ->
                    block(ended, (a, b) -> isStore(a) && isStore(b) && separates(host, a, b));
            case PARTITION -> partition(focus.stores(), ended);
            case ONE_WAY_PARTITION -> {
                String other = world.pick(cluster.stores).process().host();
                List<String> link = world.chance(0.5) ? List.of(host, other) : List.of(other, host);
                block(ended, (a, b) -> !a.equals(b) && link.equals(List.of(a, b)));
            }
            case PD_PARTITION -> {
                String pd = cluster.pd.process().host();
                block(ended, (a, b) -> a.equals(host) && b.equals(pd));
            }
            case PD_FAILOVER -> cluster.pd.failOver(nanos / 4);
            case PD_FAILOVER_IN_COMMIT -> cluster.pd.setFailsInNextCommit(true);
            case ELECTION -> {
                store.process().execute(group::forceElection);
                world.after(20 * MILLISECOND, () -> ended.complete(true));
            }
            case DISCONNECTED_REPLICA -> disconnect(group, nanos, ended);
            case LOST_QUORUM ->
                    cluster.replicas().stream()
                            .filter(each -> each.id().equals(replica.id()))
                            .flatMap(each -> SimulatedCluster.groupOf(each).stream())
                            .forEach(each -> disconnect(each, nanos, ended));
            case MISSED_ENTRIES -> {
                disconnect(group, nanos, ended);
                compactWithout(replica, MAX_COMPACTION_ROUNDS, ended);
            }
            case STALLED_LOG -> {
                group.acceptEntriesThrough(group.lastEntry().getIndex() + world.between(1, 8) - 1);
                ended.thenRun(() -> group.acceptEntriesThrough(Long.MAX_VALUE));
            }
            case LAGGING_REPLICA -> hold(store, HeldSteps.APPLY, ended);
            case SLOW_STEP -> hold(store, stepKinds.get(), ended);
            case SILENT_DAMAGE -> {
                store.process().execute(() -> cluster.damage.inject(replica));
                ended.complete(true);
            }
            case FLUSH -> {
                store.process().execute(() -> store.node().engine().replicas().flush());
                ended.complete(true);
            }
        }
        return ended;
    }

    void endAll() {
        active.forEach(ended -> ended.complete(true));
        active.clear();
    }

    private boolean reserveCrashes(Fault fault) {
        int victims =
                fault == Fault.CRASH_OF_ALL_STORES
                        ? cluster.stores.size()
                        : fault == Fault.CRASH ? 1 : 0;
        boolean fits = crashes + victims <= 2 + world.nowNanos() / NANOS_PER_CRASH;
        crashes += fits ? victims : 0;
        return fits;
    }

    private static boolean isStore(String host) {
        return host.startsWith("store");
    }

    private static boolean separates(String host, String from, String to) {
        return from.equals(host) != to.equals(host);
    }

    /** Separates some stores from all other servers. Clients still reach both sides. */
    void partition(List<SimulatedStore> stores, CompletableFuture<?> ended) {
        Set<String> side = Set.copyOf(stores.stream().map(each -> each.process().host()).toList());
        String pd = cluster.pd.process().host();
        block(
                ended,
                (a, b) ->
                        side.contains(a) != side.contains(b)
                                && (isStore(a) || a.equals(pd))
                                && (isStore(b) || b.equals(pd)));
    }

    private void block(CompletableFuture<?> ended, BiPredicate<String, String> links) {
        ended.thenRun(cluster.network.block(links));
    }

    private void hold(SimulatedStore store, Step.Kind kind, CompletableFuture<?> ended) {
        ended.thenRun(
                world.steps.hold(
                        step -> step.process() == store.process() && step.kind().equals(kind)));
    }

    private static void disconnect(
            SimulatedGroup<?> group, long nanos, CompletableFuture<?> ended) {
        group.disconnect(nanos);
        ended.thenRun(() -> group.disconnect(0));
    }

    /** Makes the other replicas elect a leader, and drop the next entry that one replica needs. */
    private void compactWithout(RegionPeer absent, int rounds, CompletableFuture<Boolean> ended) {
        List<RegionPeer> others =
                cluster.replicas().stream()
                        .filter(each -> each.id().equals(absent.id()) && each != absent)
                        .toList();
        RegionPeer leader = others.stream().filter(RegionPeer::isLeader).findFirst().orElse(null);
        if (ended.isDone()
                || rounds == 0
                || others.isEmpty()
                || !cluster.replicas().contains(absent)
                || (leader != null && logOf(leader).firstIndex() > logOf(absent).lastIndex() + 1)) {
            ended.complete(true);
            return;
        }
        RegionPeer next = leader != null ? leader : world.pick(others);
        cluster.storeOf(next)
                .process()
                .execute(() -> {
                    if (next.isLeader()) {
                        next.propose(NO_OP).thenRun(() -> next.group().snapshot());
                    } else {
                        SimulatedCluster.groupOf(next).ifPresent(SimulatedGroup::forceElection);
                    }
                });
        world.after(SECOND / 25, () -> compactWithout(absent, rounds - 1, ended));
    }

    private RaftLog logOf(RegionPeer replica) {
        return cluster.storeOf(replica).node().engine().raftLogs().log(replica.id());
    }
}
