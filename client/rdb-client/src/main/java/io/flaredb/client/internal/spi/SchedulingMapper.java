package io.flaredb.client.internal.spi;

import io.flaredb.client.admin.ClusterSettings;
import io.flaredb.client.admin.SchedulerInfo;
import io.flaredb.client.admin.SchedulerInfo.Action;
import io.flaredb.client.admin.SchedulerInfo.StepInfo;
import io.flaredb.proto.pd.GetConfigResponse;
import io.flaredb.proto.pd.ListSchedulersResponse;
import io.flaredb.proto.pd.RegionSettings;
import io.flaredb.proto.pd.ScheduledStep;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/** Converts the placement driver's settings and schedulers into the records of the API. */
public final class SchedulingMapper {
    private SchedulingMapper() {}

    public static ClusterSettings settings(GetConfigResponse response) {
        RegionSettings regions = response.getRegionSettings();
        return new ClusterSettings(
                response.getConfig().getReplicas(),
                response.getConfig().getPdMembers(),
                Duration.ofMillis(response.getMaxStoreDownTimeMs()),
                response.getClusterVersion(),
                regions.getMaxSizeBytes(),
                Duration.ofMillis(regions.getMergeDelayMs()),
                regions.getProtectedPrefixesList().stream().map(KvMessageMapper::toBytes).toList());
    }

    public static List<SchedulerInfo> schedulers(ListSchedulersResponse response) {
        return response.getSchedulersList().stream()
                .map(scheduler ->
                        new SchedulerInfo(
                                scheduler.getName(),
                                scheduler.getPaused(),
                                scheduler.getStepsList().stream()
                                        .map(SchedulingMapper::step)
                                        .toList()))
                .toList();
    }

    private static StepInfo step(ScheduledStep step) {
        return new StepInfo(
                step.getRegionId(),
                ClusterInfoMapper.toApi(step.getKind(), "STEP_KIND_", Action.class),
                ClusterInfoMapper.unlessZero(step.getSourceStoreId()),
                ClusterInfoMapper.unlessZero(step.getTargetStoreId()),
                Instant.ofEpochMilli(step.getCreatedMs()),
                Optional.of(step.getLastError()).filter(error -> !error.isEmpty()));
    }
}
