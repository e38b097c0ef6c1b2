package io.flaredb.pd.schedule;

import java.util.List;
import java.util.Set;

/**
 * The input of the schedulers: a snapshot of the cluster and its settings.
 *
 * @param stores the registered stores. A replica on any other store counts as lost.
 * @param regions the regions in key order
 * @param inFlight the steps that have been issued and have neither finished nor been abandoned
 * @param replicas the configured number of replicas of each region
 * @param removeSurplus whether healthy replicas above that number are removed, as they must be
 *     after the number has been lowered. Otherwise they stay, because an operator has added them.
 * @param paused the schedulers that must not issue steps
 * @param regionMaxSizeBytes the size above which a region is split; 0 disables merges
 */
public record ClusterView(
        List<StoreView> stores,
        List<RegionView> regions,
        List<Step> inFlight,
        int replicas,
        boolean removeSurplus,
        Set<SchedulerKind> paused,
        StepLimits limits,
        long regionMaxSizeBytes) {
    public ClusterView {
        stores = List.copyOf(stores);
        regions = List.copyOf(regions);
        inFlight = List.copyOf(inFlight);
        paused = Set.copyOf(paused);
    }
}
