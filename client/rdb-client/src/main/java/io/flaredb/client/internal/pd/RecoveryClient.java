package io.flaredb.client.internal.pd;

import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.admin.RecoveryPlan;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RecoverRegionsRequest;
import io.flaredb.proto.pd.RecoverRegionsResponse;
import io.flaredb.proto.pd.RegionRecovery;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Plans and runs unsafe region recoveries through the placement driver. Methods block. Thread-safe.
 */
public final class RecoveryClient {
    private final PdAdmin pd;
    private final RetryLoop retry;

    public RecoveryClient(PdAdmin pd, RetryLoop retry) {
        this.pd = pd;
        this.retry = retry;
    }

    public RecoveryPlan plan(Set<Long> lostStoreIds, Deadline deadline) {
        var request = RecoverRegionsRequest.newBuilder().addAllLostStoreIds(lostStoreIds).build();
        return toPlan(
                pd.query(
                        PlacementDriverGrpc.getRecoverRegionsMethod(),
                        id -> request.toBuilder().setClusterId(id).build(),
                        deadline));
    }

    /** Confirms a recovery, and waits until all of its regions have reported a leader. */
    public RecoveryPlan recover(Set<Long> lostStoreIds, boolean recreateEmpty, Deadline deadline) {
        RecoverRegionsResponse plan =
                pd.change(
                        PlacementDriverGrpc.getRecoverRegionsMethod(),
                        id ->
                                RecoverRegionsRequest.newBuilder()
                                        .setClusterId(id)
                                        .addAllLostStoreIds(lostStoreIds)
                                        .setConfirm(true)
                                        .setRecreateEmpty(recreateEmpty)
                                        .build(),
                        "the recovery may have started",
                        deadline);
        try {
            return retry.call(
                    deadline,
                    () -> {
                        checkRecovered(plan, pd.regions(deadline));
                        return toPlan(plan);
                    });
        } catch (RuntimeException e) {
            throw new OutcomeUnknownException(
                    "the recovery has started and continues in the background: " + e.getMessage(),
                    e);
        }
    }

    private static void checkRecovered(RecoverRegionsResponse plan, List<RegionInfo> regions) {
        Map<Long, Long> confVersions =
                regions.stream()
                        .collect(
                                Collectors.toMap(
                                        RegionInfo::id, region -> region.epoch().confVersion()));
        for (RegionRecovery recovery : plan.getRegionsList()) {
            Region planned = recovery.getRegion();
            // A region is gone if the log of its neighbor has merged it.
            if (confVersions.getOrDefault(planned.getId(), Long.MAX_VALUE)
                    < planned.getEpoch().getConfVersion()) {
                throw new RetryableException(
                        "store %s has not recovered region %s yet"
                                .formatted(
                                        Long.toUnsignedString(planned.getPeers(0).getStoreId()),
                                        Long.toUnsignedString(planned.getId())));
            }
        }
    }

    private static RecoveryPlan toPlan(RecoverRegionsResponse plan) {
        return new RecoveryPlan(
                plan.getRegionsList().stream().map(RecoveryClient::toPlan).toList(),
                plan.getDegradedRegions());
    }

    private static RecoveryPlan.RegionPlan toPlan(RegionRecovery recovery) {
        Region region = recovery.getRegion();
        return new RecoveryPlan.RegionPlan(
                region.getId(),
                KvMessageMapper.toRange(region),
                region.getPeers(0).getStoreId(),
                recovery.hasSource(),
                recovery.getLastLogIndex(),
                recovery.getKnownAppliedIndex());
    }
}
