package io.flaredb.pd.schedule;

import java.util.Collection;
import java.util.Comparator;
import java.util.Iterator;
import java.util.PriorityQueue;
import java.util.function.BiPredicate;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;

/** The loop that both balancers share: it always takes the next step from the most loaded store. */
final class BalanceQueue {
    /** A step between two stores whose counts differ by less would only swap the two counts. */
    static final int MIN_DIFFERENCE = 2;

    private record Source(StoreLoad store, int load, Iterator<RegionPlacement> regions) {}

    private BalanceQueue() {}

    /**
     * Offers each region of each store at most once.
     *
     * @param load the count to balance
     * @param regions the regions that a store could give up, in the order of preference
     * @param canGive whether it is worth searching a store for another step
     * @param tryStep plans a step that takes the region from the store, or returns false
     */
    static void run(
            Collection<StoreLoad> stores,
            ToIntFunction<StoreLoad> load,
            Function<StoreLoad, Iterator<RegionPlacement>> regions,
            Predicate<StoreLoad> canGive,
            BiPredicate<StoreLoad, RegionPlacement> tryStep) {
        var queue =
                new PriorityQueue<>(
                        Comparator.comparingInt(Source::load)
                                .reversed()
                                .thenComparingLong(source -> source.store().id()));
        for (StoreLoad store : stores) {
            queue.add(new Source(store, load.applyAsInt(store), regions.apply(store)));
        }
        for (Source source = queue.poll(); source != null; source = queue.poll()) {
            StoreLoad store = source.store();
            if (!canGive.test(store)) {
                continue;
            }
            while (source.regions().hasNext()) {
                if (tryStep.test(store, source.regions().next())) {
                    queue.add(new Source(store, load.applyAsInt(store), source.regions()));
                    break;
                }
            }
        }
    }
}
