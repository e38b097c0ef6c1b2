package io.flaredb.console.cluster;

import io.flaredb.client.admin.ActivitySample;
import io.flaredb.client.admin.Advice;
import io.flaredb.client.admin.ClusterEvent;
import io.flaredb.client.admin.ClusterHealth;
import io.flaredb.client.admin.PdMemberInfo;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.StoreInfo;
import java.time.Instant;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * The content of the overview page. It contains no keys, and its size does not depend on the number
 * of regions.
 *
 * @param findings the first problems and warnings of the health check, out of {@code findingCount}
 * @param regions the number of regions in each state
 * @param leaders the number of regions that each store leads, by store ID
 * @param events newest first
 */
public record ClusterOverview(
        Instant checked,
        boolean available,
        boolean pdAvailable,
        List<String> findings,
        int findingCount,
        List<Advice> advice,
        Map<RegionInfo.Health, Integer> regions,
        List<StoreInfo> stores,
        Map<String, Integer> leaders,
        List<PdMemberInfo> members,
        List<ClusterEvent> events,
        List<ActivitySample> activity) {
    private static final int MAX_FINDINGS = 20;
    private static final int MAX_EVENTS = 50;

    public static ClusterOverview of(ClusterReport report) {
        ClusterHealth health = report.health();
        List<String> findings =
                Stream.concat(health.problems().stream(), health.warnings().stream()).toList();
        Map<RegionInfo.Health, Integer> regions = new EnumMap<>(RegionInfo.Health.class);
        Map<String, Integer> leaders = new HashMap<>();
        for (RegionInfo region : health.regions()) {
            regions.merge(region.health(), 1, Integer::sum);
            region.leaderStoreId()
                    .ifPresent(id -> leaders.merge(Long.toUnsignedString(id), 1, Integer::sum));
        }
        return new ClusterOverview(
                report.checked(),
                health.isAvailable(),
                health.pdAvailable(),
                findings.stream().limit(MAX_FINDINGS).toList(),
                findings.size(),
                health.advice(),
                regions,
                health.stores(),
                leaders,
                report.members(),
                report.events().reversed().stream().limit(MAX_EVENTS).toList(),
                report.activity().stream().map(ClusterOverview::withoutRanges).toList());
    }

    private static ActivitySample withoutRanges(ActivitySample sample) {
        return new ActivitySample(
                sample.time(),
                sample.rates(),
                sample.readLatency(),
                sample.writeLatency(),
                List.of());
    }
}
