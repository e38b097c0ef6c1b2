package io.flaredb.client.internal.remote;

import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.CompactionResult;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.internal.pd.PlacementClient;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.spi.ClusterInfoMapper;
import io.flaredb.client.internal.transport.CallFailedException;
import io.flaredb.client.internal.transport.ChannelPool;
import io.flaredb.client.internal.transport.ErrorClassifier;
import io.flaredb.client.internal.transport.UnaryCall;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.region.CompactRequest;
import io.flaredb.proto.region.FlareStoreGrpc;
import io.grpc.Status;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;

/** Executes the administrative operations that address a store instead of a region. Thread-safe. */
final class StoreAdmin {
    /** The time limit for retrying a placement driver or store that is unreachable. */
    private static final Duration RETRY_TIMEOUT = Duration.ofSeconds(5);

    private final PlacementClient placement;
    private final ChannelPool channels;
    private final RetryLoop retry;

    StoreAdmin(PlacementClient placement, ChannelPool channels, RetryLoop retry) {
        this.placement = placement;
        this.channels = channels;
        this.retry = retry;
    }

    CompletableFuture<CompactionResult> compact(long storeId, Deadline deadline) {
        Deadline lookup = deadline.atMost(RETRY_TIMEOUT);
        return placement
                .stores(lookup)
                .thenApply(stores -> ClusterInfoMapper.requireStore(stores, storeId))
                // The rejection of another server at the store's address would not be retried.
                .thenCompose(store ->
                        channels.searchRoute(HostAndPort.parseReachable(store.address()))
                                .thenApply(relayed -> store))
                .thenCompose(store ->
                        placement
                                .clusterId(lookup)
                                .thenCompose(cluster ->
                                        retry.run(
                                                deadline.atMost(RETRY_TIMEOUT),
                                                () -> compactOnce(cluster, store, deadline))));
    }

    private CompletableFuture<CompactionResult> compactOnce(
            long clusterId, StoreInfo store, Deadline deadline) {
        CompactRequest request =
                CompactRequest.newBuilder().setClusterId(clusterId).setStoreId(store.id()).build();
        return UnaryCall.start(
                        channels.channel(HostAndPort.parseReachable(store.address())),
                        FlareStoreGrpc.getCompactMethod(),
                        request,
                        deadline.remainingNanos())
                .result()
                .handle((response, error) -> {
                    if (error != null) {
                        throw classify(store, Futures.unwrap(error), deadline);
                    }
                    return new CompactionResult(
                            store.id(), response.getBytesBefore(), response.getBytesAfter());
                });
    }

    private static RuntimeException classify(StoreInfo store, Throwable error, Deadline deadline) {
        if (!(error instanceof CallFailedException failed)) {
            return new CompletionException(error);
        }
        String name = "store " + Long.toUnsignedString(store.id()) + " at " + store.address();
        return failed.maybeSent() && failed.status().getCode() == Status.Code.DEADLINE_EXCEEDED
                ? new UnavailableException(
                        name + " has not finished the compaction yet" + deadline.timeoutSuffix(),
                        failed)
                : ErrorClassifier.ofRead(name, failed);
    }
}
