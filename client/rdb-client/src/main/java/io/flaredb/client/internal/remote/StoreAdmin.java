package io.flaredb.client.internal.remote;

import static io.flaredb.client.internal.concurrent.AdminThreads.join;

import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.CompactionResult;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.internal.pd.PdAdmin;
import io.flaredb.client.internal.pd.PlacementClient;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.spi.ClusterInfoMapper;
import io.flaredb.client.internal.transport.CallFailedException;
import io.flaredb.client.internal.transport.ChannelPool;
import io.flaredb.client.internal.transport.ErrorClassifier;
import io.flaredb.client.internal.transport.UnaryCall;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.region.CompactRequest;
import io.flaredb.proto.region.FlareStoreGrpc;
import io.grpc.Status;
import java.time.Duration;

/**
 * Executes the administrative operations that address a store instead of a region. Methods block.
 * Thread-safe.
 */
final class StoreAdmin {
    /** The time limit for retrying a placement driver or store that is unreachable. */
    private static final Duration RETRY_TIMEOUT = Duration.ofSeconds(5);

    private final PlacementClient placement;
    private final PdAdmin pd;
    private final ChannelPool channels;
    private final RetryLoop retry;

    StoreAdmin(PlacementClient placement, PdAdmin pd, ChannelPool channels, RetryLoop retry) {
        this.placement = placement;
        this.pd = pd;
        this.channels = channels;
        this.retry = retry;
    }

    CompactionResult compact(long storeId, Deadline deadline) {
        Deadline lookup = deadline.atMost(RETRY_TIMEOUT);
        StoreInfo store = ClusterInfoMapper.requireStore(pd.stores(lookup), storeId);
        // The rejection of another server at the store's address would not be retried.
        join(channels.searchRoute(HostAndPort.parseReachable(store.address())));
        long clusterId = join(placement.clusterId(lookup));
        return retry.call(
                deadline.atMost(RETRY_TIMEOUT), () -> compactOnce(clusterId, store, deadline));
    }

    private CompactionResult compactOnce(long clusterId, StoreInfo store, Deadline deadline) {
        var call =
                UnaryCall.start(
                        channels.channel(HostAndPort.parseReachable(store.address())),
                        FlareStoreGrpc.getCompactMethod(),
                        CompactRequest.newBuilder()
                                .setClusterId(clusterId)
                                .setStoreId(store.id())
                                .build(),
                        deadline.remainingNanos());
        try {
            var response = join(call.result());
            return new CompactionResult(
                    store.id(), response.getBytesBefore(), response.getBytesAfter());
        } catch (CallFailedException e) {
            throw classify(store, e, deadline);
        }
    }

    private static RuntimeException classify(
            StoreInfo store, CallFailedException failed, Deadline deadline) {
        String name = "store " + Long.toUnsignedString(store.id()) + " at " + store.address();
        return failed.maybeSent() && failed.status().getCode() == Status.Code.DEADLINE_EXCEEDED
                ? new UnavailableException(
                        name + " has not finished the compaction yet" + deadline.timeoutSuffix(),
                        failed)
                : ErrorClassifier.ofRead(name, failed);
    }
}
