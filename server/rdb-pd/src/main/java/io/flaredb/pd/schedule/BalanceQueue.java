package io.flaredb.pd.schedule;

import java.util.Collection;
import java.util.Comparator;
import java.util.Iterator;
import java.util.PriorityQueue;
import java.util.function.BiPredicate;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;

/** The loop that both balancers share: it always takes the next step from the most loaded store. */
final class BalanceQueue {

    private record Source(StoreLoad store, long load, Iterator<RegionPlacement> regions) {}

    private BalanceQueue() {}

    /**
     * Tests whether moving a load reduces the difference between two stores by more than that load.
     */
    static boolean isWorthMoving(long load, long difference) {
        return difference > load + load / 2;
    }

    /**
     * Offers each region of each store at most once.
     *
     * @param load the quantity to balance
     * @param regions the regions that a store could give up, in the order of preference
     * @param canGive whether it is worth searching a store for another step
     * @param tryStep plans a step that takes the region from the store, or returns false
     */
    static void run(
            Collection<StoreLoad> stores,
            ToLongFunction<StoreLoad> load,
            Function<StoreLoad, Iterator<RegionPlacement>> regions,
            Predicate<StoreLoad> canGive,
            BiPredicate<StoreLoad, RegionPlacement> tryStep) {
        var queue =
                new PriorityQueue<>(
                        Comparator.comparingLong(Source::load)
                                .reversed()
                                .thenComparingLong(source -> source.store().id()));
        for (StoreLoad store : stores) {
            queue.add(new Source(store, load.applyAsLong(store), regions.apply(store)));
        }
        for (Source source = queue.poll(); source != null; source = queue.poll()) {
            StoreLoad store = source.store();
            if (!canGive.test(store)) {
                continue;
            }
            while (source.regions().hasNext()) {
                if (tryStep.test(store, source.regions().next())) {
                    queue.add(new Source(store, load.applyAsLong(store), source.regions()));
                    break;
                }
            }
        }
    }
}
