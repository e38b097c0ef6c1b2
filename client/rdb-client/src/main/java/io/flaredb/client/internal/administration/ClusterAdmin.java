package io.flaredb.client.internal.administration;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.admin.ActivitySample;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.ClusterEvent;
import io.flaredb.client.admin.ClusterHealth;
import io.flaredb.client.admin.ClusterSettings;
import io.flaredb.client.admin.CompactionResult;
import io.flaredb.client.admin.ConsistencyReport;
import io.flaredb.client.admin.PdMemberInfo;
import io.flaredb.client.admin.RecoveryPlan;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.SchedulerInfo;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.remote.RemoteBackend;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.pd.AddMemberRequest;
import io.flaredb.proto.pd.DecommissionStoreRequest;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RemoveMemberRequest;
import io.flaredb.proto.pd.RemoveStoreRequest;
import io.flaredb.proto.pd.SetRegionSettingRequest;
import io.flaredb.proto.pd.SetReplicasRequest;
import io.flaredb.proto.pd.SetSchedulerPausedRequest;
import io.flaredb.proto.pd.TransferPdLeaderRequest;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.LongFunction;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Implements {@link Cluster}. Most changes need a remote backend. Thread-safe. */
public final class ClusterAdmin implements Cluster {
    private final Backend backend;
    private final OperationRunner runner;

    public ClusterAdmin(Backend backend, OperationRunner runner) {
        this.backend = backend;
        this.runner = runner;
    }

    @Override
    public long clusterId() {
        return read(backend::clusterId);
    }

    @Override
    public List<PdMemberInfo> pdMembers() {
        return read(backend::pdMembers);
    }

    @Override
    public long addPdMember(String address) {
        Objects.requireNonNull(address, "address");
        return changePd(
                        PlacementDriverGrpc.getAddMemberMethod(),
                        cluster ->
                                AddMemberRequest.newBuilder()
                                        .setClusterId(cluster)
                                        .setAddress(address)
                                        .build(),
                        "the member may have been added")
                .getMember()
                .getId();
    }

    @Override
    public void removePdMember(long memberId) {
        changePd(
                PlacementDriverGrpc.getRemoveMemberMethod(),
                cluster ->
                        RemoveMemberRequest.newBuilder()
                                .setClusterId(cluster)
                                .setMemberId(memberId)
                                .build(),
                "the member may have been removed");
    }

    @Override
    public void transferPdLeader(long memberId) {
        changePd(
                PlacementDriverGrpc.getTransferPdLeaderMethod(),
                cluster ->
                        TransferPdLeaderRequest.newBuilder()
                                .setClusterId(cluster)
                                .setMemberId(memberId)
                                .build(),
                "the leadership may have been transferred");
    }

    @Override
    public ClusterHealth health() {
        return read(deadline -> new HealthCheck(backend, deadline).run());
    }

    @Override
    public List<StoreInfo> stores() {
        return read(backend::stores);
    }

    @Override
    public void removeStore(long storeId) {
        changePd(
                PlacementDriverGrpc.getRemoveStoreMethod(),
                cluster ->
                        RemoveStoreRequest.newBuilder()
                                .setClusterId(cluster)
                                .setStoreId(storeId)
                                .build(),
                "the store may have been removed");
    }

    @Override
    public void decommissionStore(long storeId) {
        setDecommissioning(storeId, true);
    }

    @Override
    public void cancelDecommission(long storeId) {
        setDecommissioning(storeId, false);
    }

    private void setDecommissioning(long storeId, boolean value) {
        changePd(
                PlacementDriverGrpc.getDecommissionStoreMethod(),
                cluster ->
                        DecommissionStoreRequest.newBuilder()
                                .setClusterId(cluster)
                                .setStoreId(storeId)
                                .setCancel(!value)
                                .build(),
                "the decommissioning may have been " + (value ? "started" : "cancelled"));
    }

    @Override
    public ClusterSettings settings() {
        return read(backend::settings);
    }

    @Override
    public void setReplicas(int replicas) {
        changePd(
                PlacementDriverGrpc.getSetReplicasMethod(),
                cluster ->
                        SetReplicasRequest.newBuilder()
                                .setClusterId(cluster)
                                .setReplicas(replicas)
                                .build(),
                "the number of replicas may have been changed");
    }

    @Override
    public void setRegionMaxSize(long bytes) {
        setRegionSetting(SetRegionSettingRequest.newBuilder().setMaxSizeBytes(bytes).build());
    }

    @Override
    public void setRegionMergeDelay(Duration delay) {
        setRegionSetting(
                SetRegionSettingRequest.newBuilder()
                        .setMergeDelayMs(TimeUnit.MILLISECONDS.convert(delay))
                        .build());
    }

    @Override
    public void protectPrefix(Bytes prefix) {
        setRegionSetting(
                SetRegionSettingRequest.newBuilder()
                        .setProtectPrefix(ByteString.copyFrom(prefix.unsafeArray()))
                        .build());
    }

    @Override
    public void unprotectPrefix(Bytes prefix) {
        setRegionSetting(
                SetRegionSettingRequest.newBuilder()
                        .setUnprotectPrefix(ByteString.copyFrom(prefix.unsafeArray()))
                        .build());
    }

    private void setRegionSetting(SetRegionSettingRequest request) {
        change(deadline -> backend.setRegionSetting(request, deadline));
    }

    @Override
    public List<SchedulerInfo> schedulers() {
        return read(backend::schedulers);
    }

    @Override
    public void pauseScheduler(String name) {
        setPaused(name, true);
    }

    @Override
    public void resumeScheduler(String name) {
        setPaused(name, false);
    }

    private void setPaused(String name, boolean paused) {
        Objects.requireNonNull(name, "name");
        changePd(
                PlacementDriverGrpc.getSetSchedulerPausedMethod(),
                cluster ->
                        SetSchedulerPausedRequest.newBuilder()
                                .setClusterId(cluster)
                                .setName(name)
                                .setPaused(paused)
                                .build(),
                "the scheduler may have been " + (paused ? "paused" : "resumed"));
    }

    @Override
    public CompactionResult compactStore(long storeId) {
        return read(deadline -> backend.compactStore(storeId, deadline));
    }

    @Override
    public List<RegionInfo> regions() {
        return read(backend::regions);
    }

    @Override
    public List<ActivitySample> activity(Instant after) {
        // Unlike toEpochMilli(), this conversion saturates.
        long afterMillis = TimeUnit.MILLISECONDS.convert(Duration.between(Instant.EPOCH, after));
        return read(deadline -> backend.activity(afterMillis, deadline));
    }

    @Override
    public List<ClusterEvent> events() {
        return read(backend::events);
    }

    @Override
    public void transferLeader(long regionId, long storeId) {
        change(deadline -> remote().regionAdmin().transferLeader(regionId, storeId, deadline));
    }

    @Override
    public void addPeer(long regionId, long storeId) {
        change(deadline -> remote().regionAdmin().addPeer(regionId, storeId, deadline));
    }

    @Override
    public void removePeer(long regionId, long storeId) {
        change(deadline -> remote().regionAdmin().removePeer(regionId, storeId, false, deadline));
    }

    @Override
    public void forceRemovePeer(long regionId, long storeId) {
        change(deadline -> remote().regionAdmin().removePeer(regionId, storeId, true, deadline));
    }

    @Override
    public long splitRegion(Bytes key) {
        return new RangeChange(backend, runner).split(key);
    }

    @Override
    public void preSplit(long sizeBytes, Supplier<List<Bytes>> sampleKeys) {
        new PreSplitter(backend, runner).run(sizeBytes, sampleKeys);
    }

    @Override
    public long mergeRegions(long regionId, long otherRegionId) {
        return new RangeChange(backend, runner).merge(regionId, otherRegionId);
    }

    @Override
    public ConsistencyReport checkRegion(long regionId) {
        return read(deadline -> remote().regionAdmin().checkRegion(regionId, deadline));
    }

    @Override
    public RecoveryPlan planRecovery(Set<Long> lostStoreIds) {
        Set<Long> lost = Set.copyOf(lostStoreIds);
        return read(deadline -> remote().recovery().plan(lost, deadline));
    }

    @Override
    public RecoveryPlan recoverRegions(Set<Long> lostStoreIds, boolean recreateEmpty) {
        Set<Long> lost = Set.copyOf(lostStoreIds);
        return change(deadline -> remote().recovery().recover(lost, recreateEmpty, deadline));
    }

    private <T> T read(Function<Deadline, CompletableFuture<T>> operation) {
        return FutureWaiter.read(runner.start(operation));
    }

    private <T extends @Nullable Object> T change(
            Function<Deadline, CompletableFuture<T>> operation) {
        return FutureWaiter.change(runner.start(operation));
    }

    private <Q, R> R changePd(
            MethodDescriptor<Q, R> method, LongFunction<Q> request, String unknownOutcome) {
        return change(
                deadline -> remote().placement().change(method, request, unknownOutcome, deadline));
    }

    private RemoteBackend remote() {
        if (backend instanceof RemoteBackend remote) {
            return remote;
        }
        throw new RequestRejectedException(
                "this operation requires a cluster; an embedded store has one replica per region");
    }
}
