package io.flaredb.pd.schedule;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.proto.pd.StoreState;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/** Applies each plan at once, until the schedulers have nothing left to do. */
class LoadBalancingTest {
    private static final long MIB = 1 << 20;
    private static final long CAPACITY = 100_000 * MIB;

    private final List<RegionView> regions = new ArrayList<>();
    private final Map<Long, Long> foreignBytes = new HashMap<>();

    @Test
    void aFourthStoreReceivesItsShareOfTheBytes() {
        for (int seed = 0; seed < 200; seed++) {
            regions.clear();
            Random random = new Random(seed);
            for (int i = 0; i < 16 + seed % 20; i++) {
                addRegion(1, i < 16 ? random.nextLong(512, 1_024) * MIB : 0, 0);
            }
            long share = bytesOn(1) * 3 / 4;

            converge(4);

            assertThat(bytesOn(4))
                    .as("seed %d", seed)
                    .isBetween(share * 85 / 100, share * 115 / 100);
        }
    }

    @Test
    void movesReplicasOffANearlyFullDiskAndNotBack() {
        for (int i = 0; i < 16; i++) {
            addRegion(1, 1_000 * MIB, 0);
        }
        converge(4);
        foreignBytes.put(2L, 85_000 * MIB);

        converge(4);

        assertThat(bytesOn(2)).isBetween(4_000 * MIB, 5_000 * MIB);
    }

    @Test
    void spreadsHotLeadersAndKeepsTheCountsEven() {
        for (int i = 0; i < 9; i++) {
            addRegion(1 + i / 3, MIB, i < 3 ? 5_000 : 0);
        }

        converge(3);

        assertThat(regions.subList(0, 3))
                .extracting(RegionView::leader)
                .containsExactlyInAnyOrder(1L, 2L, 3L);
        assertThat(regions).filteredOn(region -> region.leader() == 1).hasSize(3);
    }

    @Test
    void doesNotBalanceARegionThatWillBeMergedInALaterRound() {
        for (int id = 0; id < 3; id++) {
            regions.add(
                    new RegionView(
                            id,
                            List.of(1L, 2L, 3L),
                            id + 1,
                            Set.of(),
                            new RegionLoad(MIB, true, 0),
                            true));
        }

        assertThat(plan(4)).containsExactly(new Step.Merge(SchedulerKind.MERGE, 0, 1));
    }

    private void addRegion(int leader, long bytes, long rate) {
        regions.add(
                new RegionView(
                        regions.size(),
                        List.of(1L, 2L, 3L),
                        leader,
                        Set.of(),
                        new RegionLoad(bytes, true, rate),
                        false));
    }

    private long bytesOn(long store) {
        return regions.stream()
                .filter(region -> region.stores().contains(store))
                .mapToLong(region -> region.load().sizeBytes())
                .sum();
    }

    private StoreView store(long id) {
        return new StoreView(
                id,
                StoreState.STORE_STATE_UP,
                "",
                true,
                false,
                0,
                false,
                new DiskUsage(
                        CAPACITY,
                        Math.max(0, CAPACITY - bytesOn(id) - foreignBytes.getOrDefault(id, 0L))));
    }

    private List<Step> plan(int stores) {
        return Schedulers.plan(
                new ClusterView(
                        LongStream.rangeClosed(1, stores).mapToObj(this::store).toList(),
                        regions,
                        List.of(),
                        3,
                        false,
                        Set.of(),
                        StepLimits.DEFAULT,
                        1_024 * MIB));
    }

    private void converge(int stores) {
        for (int round = 0; round < 50; round++) {
            List<Step> steps = plan(stores);
            if (steps.isEmpty()) {
                return;
            }
            steps.forEach(this::apply);
        }
        throw new AssertionError("the schedulers do not converge");
    }

    private void apply(Step step) {
        RegionView region = regions.get((int) step.regionId());
        List<Long> stores = new ArrayList<>(region.stores());
        long leader = region.leader();
        if (step instanceof Step.MoveReplica move) {
            stores.set(stores.indexOf(move.from()), move.to());
            leader = leader == move.from() ? move.to() : leader;
        } else {
            leader = ((Step.TransferLeader) step).to();
        }
        regions.set(
                (int) region.id(),
                new RegionView(region.id(), stores, leader, Set.of(), region.load(), false));
    }
}
