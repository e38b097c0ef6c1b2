package io.flaredb.client.admin;

import io.flaredb.client.AsyncRawKv;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * The non-blocking form of {@link Cluster}. Its futures behave like those of {@link AsyncRawKv}.
 */
public interface AsyncCluster {
    /** See {@link Cluster#clusterId}. */
    CompletableFuture<Long> clusterId();

    /** See {@link Cluster#health}. */
    CompletableFuture<ClusterHealth> health();

    /** See {@link Cluster#pdMembers}. */
    CompletableFuture<List<PdMemberInfo>> pdMembers();

    /** See {@link Cluster#addPdMember}. */
    CompletableFuture<Long> addPdMember(String address);

    /** See {@link Cluster#removePdMember}. */
    CompletableFuture<Void> removePdMember(long memberId);

    /** See {@link Cluster#transferPdLeader}. */
    CompletableFuture<Void> transferPdLeader(long memberId);

    /** See {@link Cluster#stores}. */
    CompletableFuture<List<StoreInfo>> stores();

    /** See {@link Cluster#removeStore}. */
    CompletableFuture<Void> removeStore(long storeId);

    /** See {@link Cluster#decommissionStore}. */
    CompletableFuture<Void> decommissionStore(long storeId);

    /** See {@link Cluster#cancelDecommission}. */
    CompletableFuture<Void> cancelDecommission(long storeId);

    /** See {@link Cluster#settings}. */
    CompletableFuture<ClusterSettings> settings();

    /** See {@link Cluster#setReplicas}. */
    CompletableFuture<Void> setReplicas(int replicas);

    /** See {@link Cluster#schedulers}. */
    CompletableFuture<List<SchedulerInfo>> schedulers();

    /** See {@link Cluster#pauseScheduler}. */
    CompletableFuture<Void> pauseScheduler(String name);

    /** See {@link Cluster#resumeScheduler}. */
    CompletableFuture<Void> resumeScheduler(String name);

    /** See {@link Cluster#compactStore}. */
    CompletableFuture<CompactionResult> compactStore(long storeId);

    /** See {@link Cluster#regions}. */
    CompletableFuture<List<RegionInfo>> regions();

    /** See {@link Cluster#transferLeader}. */
    CompletableFuture<Void> transferLeader(long regionId, long storeId);

    /** See {@link Cluster#addPeer}. */
    CompletableFuture<Void> addPeer(long regionId, long storeId);

    /** See {@link Cluster#removePeer}. */
    CompletableFuture<Void> removePeer(long regionId, long storeId);

    /** See {@link Cluster#forceRemovePeer}. */
    CompletableFuture<Void> forceRemovePeer(long regionId, long storeId);

    /** See {@link Cluster#checkRegion}. */
    CompletableFuture<ConsistencyReport> checkRegion(long regionId);

    /** See {@link Cluster#planRecovery}. */
    CompletableFuture<RecoveryPlan> planRecovery(Set<Long> lostStoreIds);

    /** See {@link Cluster#recoverRegions}. */
    CompletableFuture<RecoveryPlan> recoverRegions(Set<Long> lostStoreIds, boolean recreateEmpty);
}
