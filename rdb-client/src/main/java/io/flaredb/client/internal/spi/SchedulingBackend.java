package io.flaredb.client.internal.spi;

import io.flaredb.client.admin.ClusterSettings;
import io.flaredb.client.admin.SchedulerInfo;
import io.flaredb.client.internal.retry.Deadline;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** The part of a {@link Backend} that controls the schedulers. It follows the same rules. */
public interface SchedulingBackend {
    CompletableFuture<ClusterSettings> settings(Deadline deadline);

    CompletableFuture<Void> setReplicas(int replicas, Deadline deadline);

    CompletableFuture<List<SchedulerInfo>> schedulers(Deadline deadline);

    CompletableFuture<Void> setPaused(String scheduler, boolean paused, Deadline deadline);

    /** Starts or cancels the decommissioning of a store. */
    CompletableFuture<Void> setDecommissioning(long storeId, boolean value, Deadline deadline);
}
