package io.flaredb.console.cluster;

import io.flaredb.client.admin.ActivitySample;
import io.flaredb.client.admin.ClusterEvent;
import io.flaredb.client.admin.ClusterHealth;
import io.flaredb.client.admin.PdMemberInfo;
import java.time.Instant;
import java.util.List;

/**
 * The cached state of the cluster.
 *
 * @param health without a placement driver, it has the last known stores and regions
 * @param checked when the health check ended
 * @param activity the samples of the last five minutes, oldest first
 */
public record ClusterReport(
        ClusterHealth health,
        Instant checked,
        List<PdMemberInfo> members,
        List<ClusterEvent> events,
        List<ActivitySample> activity) {}
