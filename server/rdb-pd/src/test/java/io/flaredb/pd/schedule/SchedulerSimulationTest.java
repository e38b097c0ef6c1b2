package io.flaredb.pd.schedule;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.pd.schedule.ClusterSimulation.SimulatedStore;
import java.util.Comparator;
import java.util.IntSummaryStatistics;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Drives the schedulers through store failures in a simulation, and checks where they end. */
class SchedulerSimulationTest {
    static LongStream seeds() {
        return LongStream.rangeClosed(1, Long.getLong("flaredb.simulation.seeds", 24));
    }

    @ParameterizedTest(name = "seed {0}")
    @MethodSource("seeds")
    void convergesAfterRandomFaults(long seed) {
        ClusterSimulation cluster = runWithFaults(seed);

        assertRepaired(cluster);
        assertAtRest(cluster);
        // A region has at most one replica per zone, so only the stores of a zone can be even.
        for (List<SimulatedStore> zone :
                cluster.activeStores().stream()
                        .collect(Collectors.groupingBy(store -> store.zone))
                        .values()) {
            assertThat(spread(cluster.replicaCounts(zone))).isLessThanOrEqualTo(1);
        }
        if (cluster.stores.getFirst().zone.isEmpty()) {
            assertThat(spread(cluster.leaderCounts(cluster.activeStores()))).isLessThanOrEqualTo(2);
        }
    }

    @Test
    void sameSeedYieldsSamePlacement() {
        assertThat(runWithFaults(7).regions).isEqualTo(runWithFaults(7).regions);
    }

    /** Restarts, fills, adds, wipes, loses and decommissions stores, and then waits. */
    private static ClusterSimulation runWithFaults(long seed) {
        int replicas = seed % 4 == 0 ? 5 : 3;
        int zones = (int) (seed % 5);
        var cluster = new ClusterSimulation(seed, replicas, StepLimits.DEFAULT);
        for (int i = 0; i < 10; i++) {
            cluster.addStore(zones == 0 ? "" : "zone" + i % zones);
        }
        cluster.addRegions(80);
        SimulatedStore lost = cluster.store(1 + cluster.random.nextInt(10));
        for (int round = 0; round < 150; round++) {
            SimulatedStore store = cluster.store(1 + cluster.random.nextInt(cluster.stores.size()));
            switch (cluster.random.nextInt(20)) {
                case 0, 1 -> cluster.stop(store);
                case 2 -> store.writable = false;
                default -> restore(cluster, store, lost);
            }
            if (round == 30) {
                cluster.addStore(store.zone);
            } else if (round == 60) {
                store.decommissioning = true;
            } else if (round >= 90 && lost.running) {
                cluster.stop(lost);
                lost.successor = seed % 2 == 0 ? cluster.addStore(lost.zone).id : 0;
            }
            cluster.advance();
        }
        cluster.stores.forEach(store -> restore(cluster, store, lost));
        cluster.converge(1_000);
        return cluster;
    }

    private static void restore(
            ClusterSimulation cluster, SimulatedStore store, SimulatedStore lost) {
        store.writable = true;
        if (store != lost || cluster.round < 90) {
            cluster.start(store);
        }
    }

    @Test
    void newStoreIsFilledWithoutNeedlessMoves() {
        ClusterSimulation cluster = balancedCluster(3, 60);

        cluster.addStore("");
        cluster.converge(500);

        // The minimum is 45. A step that fails after it was counted as done can cost another move.
        assertThat(cluster.replicaSteps).isBetween(45, 47);
        assertThat(spread(cluster.replicaCounts(cluster.stores))).isZero();
        assertThat(spread(cluster.leaderCounts(cluster.stores))).isZero();
    }

    @Test
    void singleReplicasAreBalancedAndDrained() {
        var cluster = new ClusterSimulation(1, 1, StepLimits.DEFAULT);
        SimulatedStore first = cluster.addStore("");
        cluster.addRegions(12);
        cluster.addStore("");
        cluster.addStore("");
        cluster.converge(200);
        assertThat(spread(cluster.replicaCounts(cluster.stores))).isZero();

        first.decommissioning = true;
        cluster.converge(200);

        assertRepaired(cluster);
    }

    @Test
    void flappingStoreCausesBoundedWork() {
        ClusterSimulation cluster = balancedCluster(5, 50);
        SimulatedStore flapping = cluster.store(5);
        flap(cluster, flapping, 3, 3);
        int before = cluster.replicaSteps + cluster.transfers;

        flap(cluster, flapping, 3, 50);
        assertThat(cluster.replicaSteps + cluster.transfers).isEqualTo(before);

        // Outages that exceed the down time move the store's 30 replicas away only once.
        flap(cluster, flapping, ClusterSimulation.DOWN_AFTER + 5, 50);
        assertThat(cluster.replicaCounts(List.of(flapping)).getSum()).isZero();
        assertThat(cluster.replicaSteps).isLessThanOrEqualTo(35);
    }

    private static void flap(
            ClusterSimulation cluster, SimulatedStore store, int stoppedRounds, int times) {
        for (int i = 0; i < times; i++) {
            cluster.stop(store);
            advance(cluster, stoppedRounds);
            cluster.start(store);
            advance(cluster, 8);
        }
    }

    private static void advance(ClusterSimulation cluster, int rounds) {
        for (int i = 0; i < rounds; i++) {
            cluster.advance();
        }
    }

    private static ClusterSimulation balancedCluster(int stores, int regions) {
        var cluster = new ClusterSimulation(1, 3, StepLimits.DEFAULT);
        for (int i = 0; i < stores; i++) {
            cluster.addStore("");
        }
        cluster.addRegions(regions);
        cluster.converge(500);
        cluster.replicaSteps = 0;
        cluster.transfers = 0;
        return cluster;
    }

    /**
     * Starts with 900 stores in 5 zones, random replicas and skewed leaders. Then 110 stores join,
     * 5 are lost and 5 are decommissioned, which leaves 1,000.
     */
    @Test
    @Tag("full")
    void thousandStoresWithHundredThousandRegionsConverge() {
        long start = System.nanoTime();
        var cluster = new ClusterSimulation(52, 3, new StepLimits(16, 8_000, 32, 16_000));
        for (int i = 0; i < 1_010; i++) {
            if (i == 900) {
                cluster.addRegions(100_000);
            }
            cluster.addStore("zone" + i % 5);
        }
        for (int i = 1; i <= 5; i++) {
            cluster.store(500 + i).decommissioning = true;
        }
        // One at a time, so that no region loses its majority.
        for (int i = 1; i <= 5; i++) {
            SimulatedStore lost = cluster.store(i);
            cluster.stop(lost);
            do {
                cluster.advance();
            } while (cluster.replicaCounts(List.of(lost)).getSum() > 0);
        }
        cluster.converge(500);

        IntSummaryStatistics replicas = cluster.replicaCounts(cluster.activeStores());
        IntSummaryStatistics leaders = cluster.leaderCounts(cluster.activeStores());
        System.out.printf(
                "%d stores, %d regions: %d rounds in %d s, %d replica steps (%d reversed), %d"
                        + " leader transfers; per store %d to %d replicas and %d to %d leaders%n",
                replicas.getCount(),
                cluster.regions.size(),
                cluster.round,
                (System.nanoTime() - start) / 1_000_000_000,
                cluster.replicaSteps,
                cluster.reversals,
                cluster.transfers,
                replicas.getMin(),
                replicas.getMax(),
                leaders.getMin(),
                leaders.getMax());
        assertRepaired(cluster);
        assertAtRest(cluster);
        assertThat(List.of(replicas.getMin(), replicas.getMax())).allMatch(n -> within(n, 300));
        assertThat(List.of(leaders.getMin(), leaders.getMax())).allMatch(n -> within(n, 100));
        assertThat(cluster.reversals).isLessThan(cluster.replicaSteps / 100);
    }

    private static boolean within(int count, int even) {
        return Math.abs(count - even) <= even / 10;
    }

    /** Checks that each region is fully replicated and that no move could improve its zones. */
    private static void assertRepaired(ClusterSimulation cluster) {
        List<SimulatedStore> active = cluster.activeStores();
        Set<Long> activeIds = active.stream().map(store -> store.id).collect(Collectors.toSet());
        int best = bestZoneScore(cluster, active);
        assertThat(cluster.regions)
                .allMatch(region -> region.stores().size() == cluster.replicas, "replica count")
                .allMatch(region -> activeIds.containsAll(region.stores()), "active stores")
                .allMatch(region -> cluster.zoneScore(region.stores()) == best, "zones");
    }

    private static int bestZoneScore(ClusterSimulation cluster, List<SimulatedStore> stores) {
        List<Long> chosen = List.of();
        while (chosen.size() < cluster.replicas) {
            List<Long> before = chosen;
            chosen =
                    stores.stream()
                            .filter(store -> !before.contains(store.id))
                            .map(store -> ClusterSimulation.with(before, store.id))
                            .min(Comparator.comparingInt(cluster::zoneScore))
                            .orElseThrow();
        }
        return cluster.zoneScore(chosen);
    }

    private static void assertAtRest(ClusterSimulation cluster) {
        List<RegionView> before = List.copyOf(cluster.regions);
        advance(cluster, 5);
        assertThat(cluster.regions.equals(before)).as("nothing moves any more").isTrue();
    }

    private static int spread(IntSummaryStatistics counts) {
        return counts.getMax() - counts.getMin();
    }
}
