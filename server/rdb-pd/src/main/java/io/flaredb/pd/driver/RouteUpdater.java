package io.flaredb.pd.driver;

import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.event.EventJournal;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionRoute;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.LongConsumer;

/**
 * Commits the splits and merges that stores report, and records them as events and metrics.
 * Thread-safe.
 */
final class RouteUpdater {
    private final RangeChangeAssembler assembler = new RangeChangeAssembler();
    private final MetadataStore metadata;
    private final EventJournal journal;
    private final LongConsumer onSplit;
    private final BiConsumer<Long, Long> onMergedAway;
    private final Counter splits;
    private final Counter merges;

    RouteUpdater(
            MetadataStore metadata,
            EventJournal journal,
            MeterRegistry metrics,
            LongConsumer onSplit,
            BiConsumer<Long, Long> onMergedAway) {
        this.onSplit = onSplit;
        this.metadata = metadata;
        this.journal = journal;
        this.onMergedAway = onMergedAway;
        this.splits =
                Counter.builder("flaredb.cluster.splits")
                        .description("Region splits that this member has recorded as the leader")
                        .register(metrics);
        this.merges =
                Counter.builder("flaredb.cluster.merges")
                        .description("Region merges that this member has recorded as the leader")
                        .register(metrics);
    }

    /** Takes note of a descriptor's key range. Blocks only if the range is new. */
    void report(Region region) {
        if (RangeChangeAssembler.isNewer(region, metadata.current())) {
            commit(region);
        }
    }

    private synchronized void commit(Region region) {
        ClusterState before = metadata.current();
        ClusterState after = metadata.change(state -> assembler.decide(state, region));
        KeyRange changed = changedRange(ClusterState.rangeOf(region), before, after);
        forEachMissing(
                changed,
                after,
                before,
                (child, parent) -> {
                    splits.increment();
                    onSplit.accept(parent);
                    onSplit.accept(child);
                    journal.regionSplit(parent, child);
                });
        forEachMissing(
                changed,
                before,
                after,
                (source, target) -> {
                    merges.increment();
                    journal.regionMerged(source, target);
                    onMergedAway.accept(source, target);
                });
    }

    /** Widens a range to boundaries that both states have. */
    private static KeyRange changedRange(KeyRange range, ClusterState before, ClusterState after) {
        KeyRange wider = widen(widen(range, before), after);
        return wider.equals(range) ? range : changedRange(wider, before, after);
    }

    private static KeyRange widen(KeyRange range, ClusterState state) {
        List<RegionRoute> routes = state.regionsIn(range).toList();
        return routes.isEmpty()
                ? range
                : new KeyRange(
                        ClusterState.startOf(routes.getFirst()),
                        ClusterState.rangeOf(routes.getLast().getRegion()).endExclusive());
    }

    /**
     * Passes the ID of each region that {@code other} lacks, and of the region that has its start
     * key there.
     */
    private static void forEachMissing(
            KeyRange range, ClusterState state, ClusterState other, BiConsumer<Long, Long> action) {
        for (RegionRoute route : state.regionsIn(range).toList()) {
            RegionRoute owner = other.regionOf(ClusterState.startOf(route));
            if (owner != null && owner.getRegion().getId() != route.getRegion().getId()) {
                action.accept(route.getRegion().getId(), owner.getRegion().getId());
            }
        }
    }
}
