package io.flaredb.embedded;

import io.flaredb.client.admin.ClusterSettings;
import io.flaredb.client.admin.SchedulerInfo;
import io.flaredb.client.internal.retry.Deadline;
import io.flaredb.client.internal.spi.SchedulingBackend;
import io.flaredb.client.internal.spi.SchedulingMapper;
import io.flaredb.pd.execution.SchedulingAdmin;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Reports an embedded store's settings and schedulers, and rejects all changes. Thread-safe. */
record EmbeddedScheduling(EmbeddedBackend backend, SchedulingAdmin admin)
        implements SchedulingBackend {
    @Override
    public CompletableFuture<ClusterSettings> settings(Deadline deadline) {
        return backend.queryPd(deadline, () -> SchedulingMapper.settings(admin.config()));
    }

    @Override
    public CompletableFuture<List<SchedulerInfo>> schedulers(Deadline deadline) {
        return backend.queryPd(deadline, () -> SchedulingMapper.schedulers(admin.schedulers()));
    }

    @Override
    public CompletableFuture<Void> setReplicas(int replicas, Deadline deadline) {
        return EmbeddedBackend.requiresCluster();
    }

    @Override
    public CompletableFuture<Void> setPaused(String scheduler, boolean paused, Deadline deadline) {
        return EmbeddedBackend.requiresCluster();
    }

    @Override
    public CompletableFuture<Void> setDecommissioning(
            long storeId, boolean value, Deadline deadline) {
        return EmbeddedBackend.requiresCluster();
    }
}
