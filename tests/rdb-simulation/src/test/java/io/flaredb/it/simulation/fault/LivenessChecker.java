package io.flaredb.it.simulation.fault;

import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.it.simulation.raft.SimulatedGroup;
import io.flaredb.it.simulation.world.World;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.raft.RaftPeer;
import io.flaredb.server.region.RegionPeer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.Supplier;

/**
 * Checks between episodes that the cluster makes progress. Later faults and commands would hide a
 * stall, and so would the return of a store that the others should not need (TigerBeetle,
 * "Simulation Testing For Liveness", 2023).
 */
record LivenessChecker(SimulatedCluster cluster) {
    private static final int TIMEOUT_SECONDS = 90;
    private static final int CHECKS_PER_SECOND = 4;

    /** Waits until each region that has a quorum without a store has a leader without it. */
    void awaitLeadersWithout(SimulatedStore unreachable) {
        awaitStoresOtherThan(List.of(unreachable));
        await(() -> {
            List<RegionPeer> live =
                    cluster.replicas().stream()
                            .filter(each -> cluster.storeOf(each) != unreachable)
                            .toList();
            return live.stream()
                    .filter(each -> lacksLeaderDespiteQuorum(each, live))
                    .map(each -> "region " + each.id() + " has a quorum but no leader")
                    .distinct()
                    .toList();
        });
    }

    /**
     * The voter with the most recent log can win if its configuration has a quorum. A removed
     * replica may know a later configuration, which needs a quorum too.
     */
    private static boolean lacksLeaderDespiteQuorum(RegionPeer replica, List<RegionPeer> live) {
        List<SimulatedGroup<?>> groups =
                live.stream()
                        .filter(each -> each.id().equals(replica.id()))
                        .flatMap(each -> SimulatedCluster.groupOf(each).stream())
                        .filter(SimulatedGroup::isConnected)
                        .toList();
        List<RaftPeer> peers = groups.stream().map(SimulatedGroup::self).toList();
        List<SimulatedGroup<?>> voters =
                groups.stream()
                        .filter(group ->
                                group.voterSets().stream()
                                        .anyMatch(each -> each.contains(group.self())))
                        .toList();
        return groups.stream().noneMatch(SimulatedGroup::isElected)
                && latestHasQuorum(voters, peers)
                && latestHasQuorum(groups, peers);
    }

    private static boolean latestHasQuorum(List<SimulatedGroup<?>> groups, List<RaftPeer> peers) {
        return groups.stream()
                .max(Comparator.comparing(SimulatedGroup::lastEntry))
                .filter(latest ->
                        latest.voterSets().stream().allMatch(each -> isQuorum(peers, each)))
                .isPresent();
    }

    private static boolean isQuorum(List<RaftPeer> peers, List<RaftPeer> voters) {
        return 2 * voters.stream().filter(peers::contains).count() > voters.size();
    }

    /** Waits until every route has a leader, and every replica is in a route. */
    void awaitMembership() {
        awaitStoresOtherThan(List.of());
        await(() -> {
            List<String> pending = new ArrayList<>();
            List<Long> led = cluster.leaders().stream().map(each -> each.id().value()).toList();
            cluster.pd.state().regions().stream()
                    .map(route -> route.getRegion().getId())
                    .filter(id -> !led.contains(id))
                    .forEach(id -> pending.add("region " + id + " has no leader"));
            cluster.replicas().stream()
                    .filter(each -> !isInRoute(each))
                    .forEach(each ->
                            pending.add(
                                    "store%d keeps a removed replica of region %s"
                                            .formatted(each.self().getStoreId(), each.id())));
            return pending;
        });
    }

    private void awaitStoresOtherThan(List<SimulatedStore> unreachable) {
        await(() ->
                cluster.stores.stream()
                        .filter(store -> !store.isUp() && !unreachable.contains(store))
                        .map(store -> store.process().host() + " is down")
                        .toList());
    }

    private boolean isInRoute(RegionPeer replica) {
        RegionRoute route = cluster.pd.state().regions().find(replica.id().value());
        return route != null && route.getRegion().getPeersList().contains(replica.self());
    }

    private void await(Supplier<List<String>> pending) {
        World world = cluster.world;
        for (int i = 0; i < TIMEOUT_SECONDS * CHECKS_PER_SECOND; i++) {
            if (world.violation() != null || pending.get().isEmpty()) {
                return;
            }
            world.run(SECOND / CHECKS_PER_SECOND);
        }
        cluster.traceReplicas();
        world.fail(
                "no progress within "
                        + TIMEOUT_SECONDS
                        + " s: "
                        + String.join("; ", pending.get()));
    }
}
