package io.flaredb.client.internal.operation;

import io.flaredb.client.admin.AsyncCluster;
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
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * Implements the cluster metadata and administration operations by delegating to the backend.
 * Thread-safe.
 */
public final class AsyncClusterClient implements AsyncCluster {
    private final Backend backend;
    private final OperationRunner runner;

    public AsyncClusterClient(Backend backend, OperationRunner runner) {
        this.backend = backend;
        this.runner = runner;
    }

    @Override
    public CompletableFuture<Long> clusterId() {
        return runner.start(backend::clusterId);
    }

    @Override
    public CompletableFuture<List<PdMemberInfo>> pdMembers() {
        return runner.start(backend::pdMembers);
    }

    @Override
    public CompletableFuture<Long> addPdMember(String address) {
        Objects.requireNonNull(address, "address");
        return runner.start(deadline -> backend.addPdMember(address, deadline));
    }

    @Override
    public CompletableFuture<Void> removePdMember(long memberId) {
        return runner.start(deadline -> backend.removePdMember(memberId, deadline));
    }

    @Override
    public CompletableFuture<Void> transferPdLeader(long memberId) {
        return runner.start(deadline -> backend.transferPdLeader(memberId, deadline));
    }

    @Override
    public CompletableFuture<ClusterHealth> health() {
        return runner.start(deadline -> new HealthCheck(backend, deadline).run());
    }

    @Override
    public CompletableFuture<List<StoreInfo>> stores() {
        return runner.start(backend::stores);
    }

    @Override
    public CompletableFuture<Void> removeStore(long storeId) {
        return runner.start(deadline -> backend.removeStore(storeId, deadline));
    }

    @Override
    public CompletableFuture<Void> decommissionStore(long storeId) {
        return runner.start(
                deadline -> backend.scheduling().setDecommissioning(storeId, true, deadline));
    }

    @Override
    public CompletableFuture<Void> cancelDecommission(long storeId) {
        return runner.start(
                deadline -> backend.scheduling().setDecommissioning(storeId, false, deadline));
    }

    @Override
    public CompletableFuture<ClusterSettings> settings() {
        return runner.start(deadline -> backend.scheduling().settings(deadline));
    }

    @Override
    public CompletableFuture<Void> setReplicas(int replicas) {
        return runner.start(deadline -> backend.scheduling().setReplicas(replicas, deadline));
    }

    @Override
    public CompletableFuture<List<SchedulerInfo>> schedulers() {
        return runner.start(deadline -> backend.scheduling().schedulers(deadline));
    }

    @Override
    public CompletableFuture<Void> pauseScheduler(String name) {
        Objects.requireNonNull(name, "name");
        return runner.start(deadline -> backend.scheduling().setPaused(name, true, deadline));
    }

    @Override
    public CompletableFuture<Void> resumeScheduler(String name) {
        Objects.requireNonNull(name, "name");
        return runner.start(deadline -> backend.scheduling().setPaused(name, false, deadline));
    }

    @Override
    public CompletableFuture<CompactionResult> compactStore(long storeId) {
        return runner.start(deadline -> backend.compactStore(storeId, deadline));
    }

    @Override
    public CompletableFuture<List<RegionInfo>> regions() {
        return runner.start(backend::regions);
    }

    @Override
    public CompletableFuture<Void> transferLeader(long regionId, long storeId) {
        return runner.start(deadline -> backend.transferLeader(regionId, storeId, deadline));
    }

    @Override
    public CompletableFuture<Void> addPeer(long regionId, long storeId) {
        return runner.start(deadline -> backend.addPeer(regionId, storeId, deadline));
    }

    @Override
    public CompletableFuture<Void> removePeer(long regionId, long storeId) {
        return runner.start(deadline -> backend.removePeer(regionId, storeId, false, deadline));
    }

    @Override
    public CompletableFuture<Void> forceRemovePeer(long regionId, long storeId) {
        return runner.start(deadline -> backend.removePeer(regionId, storeId, true, deadline));
    }

    @Override
    public CompletableFuture<ConsistencyReport> checkRegion(long regionId) {
        return runner.start(deadline -> backend.checkRegion(regionId, deadline));
    }

    @Override
    public CompletableFuture<RecoveryPlan> planRecovery(Set<Long> lostStoreIds) {
        return runner.start(deadline -> backend.planRecovery(Set.copyOf(lostStoreIds), deadline));
    }

    @Override
    public CompletableFuture<RecoveryPlan> recoverRegions(
            Set<Long> lostStoreIds, boolean recreateEmpty) {
        return runner.start(deadline ->
                backend.recoverRegions(Set.copyOf(lostStoreIds), recreateEmpty, deadline));
    }
}
