package io.flaredb.client.internal.blocking;

import io.flaredb.client.admin.AsyncCluster;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.ClusterHealth;
import io.flaredb.client.admin.ClusterSettings;
import io.flaredb.client.admin.CompactionResult;
import io.flaredb.client.admin.ConsistencyReport;
import io.flaredb.client.admin.PdMemberInfo;
import io.flaredb.client.admin.RecoveryPlan;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.SchedulerInfo;
import io.flaredb.client.admin.StoreInfo;
import java.util.List;
import java.util.Set;

/** Implements {@link Cluster} by waiting for the futures of {@link AsyncCluster}. Thread-safe. */
public final class BlockingClusterClient implements Cluster {
    private final AsyncCluster direct;
    private final AsyncCluster async;

    public BlockingClusterClient(AsyncCluster direct, AsyncCluster async) {
        this.direct = direct;
        this.async = async;
    }

    @Override
    public long clusterId() {
        return FutureWaiter.read(direct.clusterId());
    }

    @Override
    public List<PdMemberInfo> pdMembers() {
        return FutureWaiter.read(direct.pdMembers());
    }

    @Override
    public long addPdMember(String address) {
        return FutureWaiter.change(direct.addPdMember(address));
    }

    @Override
    public void removePdMember(long memberId) {
        FutureWaiter.change(direct.removePdMember(memberId));
    }

    @Override
    public void transferPdLeader(long memberId) {
        FutureWaiter.change(direct.transferPdLeader(memberId));
    }

    @Override
    public ClusterHealth health() {
        return FutureWaiter.read(direct.health());
    }

    @Override
    public List<StoreInfo> stores() {
        return FutureWaiter.read(direct.stores());
    }

    @Override
    public void removeStore(long storeId) {
        FutureWaiter.change(direct.removeStore(storeId));
    }

    @Override
    public void decommissionStore(long storeId) {
        FutureWaiter.change(direct.decommissionStore(storeId));
    }

    @Override
    public void cancelDecommission(long storeId) {
        FutureWaiter.change(direct.cancelDecommission(storeId));
    }

    @Override
    public ClusterSettings settings() {
        return FutureWaiter.read(direct.settings());
    }

    @Override
    public void setReplicas(int replicas) {
        FutureWaiter.change(direct.setReplicas(replicas));
    }

    @Override
    public List<SchedulerInfo> schedulers() {
        return FutureWaiter.read(direct.schedulers());
    }

    @Override
    public void pauseScheduler(String name) {
        FutureWaiter.change(direct.pauseScheduler(name));
    }

    @Override
    public void resumeScheduler(String name) {
        FutureWaiter.change(direct.resumeScheduler(name));
    }

    @Override
    public CompactionResult compactStore(long storeId) {
        return FutureWaiter.read(direct.compactStore(storeId));
    }

    @Override
    public List<RegionInfo> regions() {
        return FutureWaiter.read(direct.regions());
    }

    @Override
    public void transferLeader(long regionId, long storeId) {
        FutureWaiter.change(direct.transferLeader(regionId, storeId));
    }

    @Override
    public void addPeer(long regionId, long storeId) {
        FutureWaiter.change(direct.addPeer(regionId, storeId));
    }

    @Override
    public void removePeer(long regionId, long storeId) {
        FutureWaiter.change(direct.removePeer(regionId, storeId));
    }

    @Override
    public void forceRemovePeer(long regionId, long storeId) {
        FutureWaiter.change(direct.forceRemovePeer(regionId, storeId));
    }

    @Override
    public ConsistencyReport checkRegion(long regionId) {
        return FutureWaiter.read(direct.checkRegion(regionId));
    }

    @Override
    public RecoveryPlan planRecovery(Set<Long> lostStoreIds) {
        return FutureWaiter.read(direct.planRecovery(lostStoreIds));
    }

    @Override
    public RecoveryPlan recoverRegions(Set<Long> lostStoreIds, boolean recreateEmpty) {
        return FutureWaiter.change(direct.recoverRegions(lostStoreIds, recreateEmpty));
    }

    @Override
    public AsyncCluster async() {
        return async;
    }
}
