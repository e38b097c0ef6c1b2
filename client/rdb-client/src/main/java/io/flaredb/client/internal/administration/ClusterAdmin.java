package io.flaredb.client.internal.administration;

import static io.flaredb.client.internal.administration.AdminCalls.remote;
import static io.flaredb.client.internal.concurrent.AdminThreads.join;
import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import io.flaredb.bytes.Bytes;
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
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.ClusterInfoMapper;
import io.flaredb.client.internal.spi.SchedulingMapper;
import io.flaredb.proto.pd.AddMemberRequest;
import io.flaredb.proto.pd.DecommissionStoreRequest;
import io.flaredb.proto.pd.GetActivityRequest;
import io.flaredb.proto.pd.GetConfigRequest;
import io.flaredb.proto.pd.ListEventsRequest;
import io.flaredb.proto.pd.ListMembersRequest;
import io.flaredb.proto.pd.ListSchedulersRequest;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RemoveMemberRequest;
import io.flaredb.proto.pd.RemoveStoreRequest;
import io.flaredb.proto.pd.SetRegionSettingRequest;
import io.flaredb.proto.pd.SetReplicasRequest;
import io.flaredb.proto.pd.SetSchedulerPausedRequest;
import io.flaredb.proto.pd.TransferPdLeaderRequest;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** Implements {@link Cluster}. Most changes need a remote backend. Thread-safe. */
public final class ClusterAdmin implements Cluster {
    private final AdminCalls calls;

    public ClusterAdmin(AdminCalls calls) {
        this.calls = calls;
    }

    @Override
    public long clusterId() {
        return calls.read((backend, deadline) -> join(backend.clusterId(deadline)));
    }

    @Override
    public List<PdMemberInfo> pdMembers() {
        return calls
                .queryPd(
                        PlacementDriverGrpc.getListMembersMethod(),
                        id -> ListMembersRequest.newBuilder().setClusterId(id).build())
                .getMembersList()
                .stream()
                .map(ClusterInfoMapper::member)
                .toList();
    }

    @Override
    public long addPdMember(String address) {
        Objects.requireNonNull(address, "address");
        return calls.changePd(
                        PlacementDriverGrpc.getAddMemberMethod(),
                        id ->
                                AddMemberRequest.newBuilder()
                                        .setClusterId(id)
                                        .setAddress(address)
                                        .build(),
                        "the member may have been added")
                .getMember()
                .getId();
    }

    @Override
    public void removePdMember(long memberId) {
        calls.changePd(
                PlacementDriverGrpc.getRemoveMemberMethod(),
                id ->
                        RemoveMemberRequest.newBuilder()
                                .setClusterId(id)
                                .setMemberId(memberId)
                                .build(),
                "the member may have been removed");
    }

    @Override
    public void transferPdLeader(long memberId) {
        calls.changePd(
                PlacementDriverGrpc.getTransferPdLeaderMethod(),
                id ->
                        TransferPdLeaderRequest.newBuilder()
                                .setClusterId(id)
                                .setMemberId(memberId)
                                .build(),
                "the leadership may have been transferred");
    }

    @Override
    public ClusterHealth health() {
        return calls.read((backend, deadline) -> new HealthCheck(backend, deadline).run());
    }

    @Override
    public List<StoreInfo> stores() {
        return calls.read(Backend::stores);
    }

    @Override
    public void removeStore(long storeId) {
        calls.changePd(
                PlacementDriverGrpc.getRemoveStoreMethod(),
                id -> RemoveStoreRequest.newBuilder().setClusterId(id).setStoreId(storeId).build(),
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
        calls.changePd(
                PlacementDriverGrpc.getDecommissionStoreMethod(),
                id ->
                        DecommissionStoreRequest.newBuilder()
                                .setClusterId(id)
                                .setStoreId(storeId)
                                .setCancel(!value)
                                .build(),
                "the decommissioning may have been " + (value ? "started" : "cancelled"));
    }

    @Override
    public ClusterSettings settings() {
        return SchedulingMapper.settings(
                calls.queryPd(
                        PlacementDriverGrpc.getGetConfigMethod(),
                        id -> GetConfigRequest.newBuilder().setClusterId(id).build()));
    }

    @Override
    public void setReplicas(int replicas) {
        calls.changePd(
                PlacementDriverGrpc.getSetReplicasMethod(),
                id ->
                        SetReplicasRequest.newBuilder()
                                .setClusterId(id)
                                .setReplicas(replicas)
                                .build(),
                "the number of replicas may have been changed");
    }

    @Override
    public void setRegionMaxSize(long bytes) {
        setRegionSetting(SetRegionSettingRequest.newBuilder().setMaxSizeBytes(bytes));
    }

    @Override
    public void setRegionMergeDelay(Duration delay) {
        setRegionSetting(
                SetRegionSettingRequest.newBuilder()
                        .setMergeDelayMs(TimeUnit.MILLISECONDS.convert(delay)));
    }

    @Override
    public void protectPrefix(Bytes prefix) {
        setRegionSetting(SetRegionSettingRequest.newBuilder().setProtectPrefix(toProto(prefix)));
    }

    @Override
    public void unprotectPrefix(Bytes prefix) {
        setRegionSetting(SetRegionSettingRequest.newBuilder().setUnprotectPrefix(toProto(prefix)));
    }

    private void setRegionSetting(SetRegionSettingRequest.Builder request) {
        calls.changePd(
                PlacementDriverGrpc.getSetRegionSettingMethod(),
                id -> request.clone().setClusterId(id).build(),
                "the setting may have been changed");
    }

    @Override
    public List<SchedulerInfo> schedulers() {
        return SchedulingMapper.schedulers(
                calls.queryPd(
                        PlacementDriverGrpc.getListSchedulersMethod(),
                        id -> ListSchedulersRequest.newBuilder().setClusterId(id).build()));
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
        calls.changePd(
                PlacementDriverGrpc.getSetSchedulerPausedMethod(),
                id ->
                        SetSchedulerPausedRequest.newBuilder()
                                .setClusterId(id)
                                .setName(name)
                                .setPaused(paused)
                                .build(),
                "the scheduler may have been " + (paused ? "paused" : "resumed"));
    }

    @Override
    public CompactionResult compactStore(long storeId) {
        return calls.read((backend, deadline) -> backend.compactStore(storeId, deadline));
    }

    @Override
    public List<RegionInfo> regions() {
        return calls.read(Backend::regions);
    }

    @Override
    public List<ActivitySample> activity(Instant after) {
        // Unlike toEpochMilli(), this conversion saturates.
        long afterMillis = TimeUnit.MILLISECONDS.convert(Duration.between(Instant.EPOCH, after));
        var response =
                calls.queryPd(
                        PlacementDriverGrpc.getGetActivityMethod(),
                        id ->
                                GetActivityRequest.newBuilder()
                                        .setClusterId(id)
                                        .setAfterMs(afterMillis)
                                        .build());
        return response.getSamplesList().stream().map(ClusterInfoMapper::sample).toList();
    }

    @Override
    public List<ClusterEvent> events() {
        return calls
                .queryPd(
                        PlacementDriverGrpc.getListEventsMethod(),
                        id -> ListEventsRequest.newBuilder().setClusterId(id).build())
                .getEventsList()
                .stream()
                .map(ClusterInfoMapper::event)
                .toList();
    }

    @Override
    public void transferLeader(long regionId, long storeId) {
        calls.changeRegion((admin, deadline) -> admin.transferLeader(regionId, storeId, deadline));
    }

    @Override
    public void addPeer(long regionId, long storeId) {
        calls.changeRegion((admin, deadline) -> admin.addPeer(regionId, storeId, deadline));
    }

    @Override
    public void removePeer(long regionId, long storeId) {
        calls.changeRegion(
                (admin, deadline) -> admin.removePeer(regionId, storeId, false, deadline));
    }

    @Override
    public void forceRemovePeer(long regionId, long storeId) {
        calls.changeRegion(
                (admin, deadline) -> admin.removePeer(regionId, storeId, true, deadline));
    }

    @Override
    public long splitRegion(Bytes key) {
        return new RangeChange(calls).split(key);
    }

    @Override
    public void preSplit(long sizeBytes, Supplier<List<Bytes>> sampleKeys) {
        new PreSplitter(calls).run(sizeBytes, sampleKeys);
    }

    @Override
    public long mergeRegions(long regionId, long otherRegionId) {
        return new RangeChange(calls).merge(regionId, otherRegionId);
    }

    @Override
    public ConsistencyReport checkRegion(long regionId) {
        return calls.read((backend, deadline) ->
                remote(backend).regionAdmin().checkRegion(regionId, deadline));
    }

    @Override
    public RecoveryPlan planRecovery(Set<Long> lostStoreIds) {
        Set<Long> lost = Set.copyOf(lostStoreIds);
        return calls.read((backend, deadline) -> remote(backend).recovery().plan(lost, deadline));
    }

    @Override
    public RecoveryPlan recoverRegions(Set<Long> lostStoreIds, boolean recreateEmpty) {
        Set<Long> lost = Set.copyOf(lostStoreIds);
        return calls.change((backend, deadline) ->
                remote(backend).recovery().recover(lost, recreateEmpty, deadline));
    }
}
