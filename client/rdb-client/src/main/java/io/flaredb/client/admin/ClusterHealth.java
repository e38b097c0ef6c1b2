package io.flaredb.client.admin;

import java.util.List;

/**
 * The result of {@link Cluster#health}. The messages are sentences for operators, and their wording
 * may change.
 *
 * @param pdAvailable whether the placement driver has a leader that a majority has confirmed
 * @param stores all stores, ordered by ID; empty if the placement driver is unavailable
 * @param regions all regions in key order; empty if the placement driver is unavailable
 * @param problems the reasons why the cluster cannot serve some requests
 * @param warnings the conditions that need attention, such as one lost replica of three
 * @param advice what to do about nodes that do not respond or reject writes
 */
public record ClusterHealth(
        boolean pdAvailable,
        List<StoreInfo> stores,
        List<RegionInfo> regions,
        List<String> problems,
        List<String> warnings,
        List<Advice> advice) {
    public ClusterHealth {
        stores = List.copyOf(stores);
        regions = List.copyOf(regions);
        problems = List.copyOf(problems);
        warnings = List.copyOf(warnings);
        advice = List.copyOf(advice);
    }

    /** Returns whether the placement driver has a leader and every region can serve writes. */
    public boolean isAvailable() {
        return problems.isEmpty();
    }
}
