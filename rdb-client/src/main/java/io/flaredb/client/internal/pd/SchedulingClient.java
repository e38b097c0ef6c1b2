package io.flaredb.client.internal.pd;

import io.flaredb.client.admin.ClusterSettings;
import io.flaredb.client.admin.SchedulerInfo;
import io.flaredb.client.internal.retry.Deadline;
import io.flaredb.client.internal.spi.SchedulingBackend;
import io.flaredb.client.internal.spi.SchedulingMapper;
import io.flaredb.proto.pd.DecommissionStoreRequest;
import io.flaredb.proto.pd.GetConfigRequest;
import io.flaredb.proto.pd.ListSchedulersRequest;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.SetReplicasRequest;
import io.flaredb.proto.pd.SetSchedulerPausedRequest;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Controls the schedulers through the placement driver's leader. Thread-safe. */
public final class SchedulingClient implements SchedulingBackend {
    private final PlacementClient placement;

    public SchedulingClient(PlacementClient placement) {
        this.placement = placement;
    }

    @Override
    public CompletableFuture<ClusterSettings> settings(Deadline deadline) {
        return placement
                .call(
                        PlacementDriverGrpc.getGetConfigMethod(),
                        cluster -> GetConfigRequest.newBuilder().setClusterId(cluster).build(),
                        deadline)
                .thenApply(SchedulingMapper::settings);
    }

    @Override
    public CompletableFuture<Void> setReplicas(int replicas, Deadline deadline) {
        return placement
                .change(
                        PlacementDriverGrpc.getSetReplicasMethod(),
                        cluster ->
                                SetReplicasRequest.newBuilder()
                                        .setClusterId(cluster)
                                        .setReplicas(replicas)
                                        .build(),
                        "the number of replicas may have been changed",
                        deadline)
                .thenAccept(done -> {});
    }

    @Override
    public CompletableFuture<List<SchedulerInfo>> schedulers(Deadline deadline) {
        return placement
                .call(
                        PlacementDriverGrpc.getListSchedulersMethod(),
                        cluster -> ListSchedulersRequest.newBuilder().setClusterId(cluster).build(),
                        deadline)
                .thenApply(SchedulingMapper::schedulers);
    }

    @Override
    public CompletableFuture<Void> setPaused(String scheduler, boolean paused, Deadline deadline) {
        return placement
                .change(
                        PlacementDriverGrpc.getSetSchedulerPausedMethod(),
                        cluster ->
                                SetSchedulerPausedRequest.newBuilder()
                                        .setClusterId(cluster)
                                        .setName(scheduler)
                                        .setPaused(paused)
                                        .build(),
                        "the scheduler may have been " + (paused ? "paused" : "resumed"),
                        deadline)
                .thenAccept(done -> {});
    }

    @Override
    public CompletableFuture<Void> setDecommissioning(
            long storeId, boolean value, Deadline deadline) {
        return placement
                .change(
                        PlacementDriverGrpc.getDecommissionStoreMethod(),
                        cluster ->
                                DecommissionStoreRequest.newBuilder()
                                        .setClusterId(cluster)
                                        .setStoreId(storeId)
                                        .setCancel(!value)
                                        .build(),
                        "the decommissioning may have been " + (value ? "started" : "cancelled"),
                        deadline)
                .thenAccept(done -> {});
    }
}
