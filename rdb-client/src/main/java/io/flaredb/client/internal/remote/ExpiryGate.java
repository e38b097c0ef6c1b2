package io.flaredb.client.internal.remote;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.pd.PlacementClient;
import io.flaredb.client.internal.retry.Deadline;
import java.util.concurrent.CompletableFuture;

/**
 * Holds back writes with a TTL or lease until the cluster version guarantees that every store
 * supports them. Routes carry the cluster version, so the check normally needs no request.
 * Thread-safe.
 */
record ExpiryGate(PlacementClient placement, RegionRequestSender regions) {
    private static final int REQUIRED_VERSION = 3;

    CompletableFuture<Void> require(Bytes key, Deadline deadline) {
        if (isEnabled()) {
            return CompletableFuture.completedFuture(null);
        }
        return regions.locate(key, deadline)
                .thenCompose(region ->
                        isEnabled()
                                ? CompletableFuture.completedFuture(null)
                                : placement.refreshClusterVersion(deadline))
                .thenRun(this::checkEnabled);
    }

    private boolean isEnabled() {
        return placement.cachedClusterVersion() >= REQUIRED_VERSION;
    }

    private void checkEnabled() {
        if (!isEnabled()) {
            throw new RequestRejectedException(
                    "cannot use TTLs and leases at cluster version %d; version %d is required, so upgrade the nodes that 'flaredb status' lists"
                            .formatted(placement.cachedClusterVersion(), REQUIRED_VERSION));
        }
    }
}
