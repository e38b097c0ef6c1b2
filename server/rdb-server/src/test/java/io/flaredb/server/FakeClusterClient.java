package io.flaredb.server;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.internal.watcher.WatchConsumer;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.cluster.ClusterClient.PageLimit;
import io.flaredb.server.cluster.DelegatedLocks;
import io.flaredb.server.cluster.LeaseKeyDeletion;
import io.flaredb.server.cluster.LeaseRangeRequests;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The cluster client of a store without a network. It reads leases only from a local region. */
public class FakeClusterClient implements ClusterClient {
    private final Supplier<StoreNode> node;

    public FakeClusterClient(Supplier<StoreNode> node) {
        this.node = node;
    }

    public static ClusterClient of(StoreNode node) {
        return new FakeClusterClient(() -> node);
    }

    @Override
    public CompletableFuture<Void> readLeases(
            Collection<Bytes> leaseIds,
            boolean withKeyRanges,
            BiConsumer<Bytes, LeaseStatus> each,
            Deadline deadline) {
        return CompletableFuture.allOf(
                leaseIds.stream()
                        .map(id ->
                                Futures.started(() -> readLease(id))
                                        .thenAccept(status -> each.accept(id, status)))
                        .toArray(CompletableFuture<?>[]::new));
    }

    @Override
    public CompletableFuture<Void> addLeaseRanges(
            Map<Bytes, List<KeyRange>> added, Consumer<Bytes> onEnded, Deadline deadline) {
        return new LeaseRangeRequests(new LocalSender(), deadline).addRanges(added, onEnded);
    }

    @Override
    public CompletableFuture<Map<Bytes, CompletableFuture<Void>>> deleteLeaseKeys(
            Map<Bytes, List<KeyRange>> ranges, Runnable onProgress, Deadline deadline) {
        return new LeaseKeyDeletion(new LocalSender(), onProgress, deadline).start(ranges);
    }

    /** Makes one attempt in the store's own region. */
    private final class LocalSender implements KvSender {
        @Override
        public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
            return Futures.started(() ->
                    CompletableFuture.completedFuture(
                            RegionRef.of(node.get().regionOf(key).descriptor())));
        }

        @Override
        public <Q, R, T> CompletableFuture<T> read(
                KvMethod<Q, R> method,
                Bytes key,
                Function<RegionRef, Q> request,
                BiFunction<RegionRef, R, T> result,
                Deadline deadline) {
            return locate(key, deadline)
                    .thenCompose(region ->
                            node.get()
                                    .localRegions()
                                    .execute(method, request.apply(region))
                                    .thenApply(response -> result.apply(region, response)));
        }

        @Override
        public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
                KvWrite<Q, R, T> write, Deadline deadline) {
            throw new UnsupportedOperationException();
        }
    }

    @Override
    public CompletableFuture<?> split(Bytes key, Deadline deadline) {
        throw new UnsupportedOperationException();
    }

    protected CompletableFuture<LeaseStatus> readLease(Bytes id) {
        var request =
                LeaseGetRequest.newBuilder()
                        .setContext(DirectCalls.contextOf(node.get().regionOf(id)))
                        .setWithKeyRanges(true)
                        .addLeaseIds(ByteStrings.toProto(id));
        return node.get()
                .localRegions()
                .execute(KvMethod.LEASE_GET, request.build())
                .thenApply(response -> response.getLeases(0));
    }

    @Override
    public <Q, R> CompletableFuture<R> send(
            KvMethod<Q, R> method,
            Q request,
            RegionContext user,
            PageLimit limit,
            Deadline deadline) {
        throw new UnsupportedOperationException();
    }

    @Override
    public CompletableFuture<TimestampRange> timestamps(int count, Deadline deadline) {
        throw new UnsupportedOperationException();
    }

    @Override
    public CompletableFuture<Void> readLeasesScreened(
            Collection<Bytes> leaseIds, BiConsumer<Bytes, LeaseStatus> each, Deadline deadline) {
        throw new UnsupportedOperationException("access control is off");
    }

    @Override
    public WatchConsumer.Source newWatcher(
            KeyRange range, WatchOptions options, RegionContext user, WatchConsumer consumer) {
        throw new UnsupportedOperationException();
    }

    @Override
    public DelegatedLocks newLocks() {
        throw new UnsupportedOperationException();
    }

    @Override
    public void bindTo(long clusterId) {}

    @Override
    public void close() {}

    @Override
    public <Q, R> CompletableFuture<R> sendByKey(
            KvMethod<Q, R> method, Q request, Deadline deadline) {
        throw new UnsupportedOperationException();
    }

    @Override
    public CompletableFuture<KeyRange> locate(Bytes key, Deadline deadline) {
        throw new UnsupportedOperationException();
    }

    @Override
    public <Q, R> CompletableFuture<R> sendToRange(
            KvMethod<Q, R> method, Q request, KeyRange range, Deadline deadline) {
        return sendByKey(method, request, deadline);
    }

    @Override
    public <Q, R> CompletableFuture<R> sendScreened(
            KvMethod<Q, R> method,
            Q request,
            RegionContext user,
            PageLimit limit,
            Deadline deadline) {
        throw new UnsupportedOperationException("access control is off");
    }

    @Override
    public <Q, R> CompletableFuture<R> sendLocalFirst(
            LocalAttempt<R> attempt,
            KvMethod<Q, R> method,
            Q request,
            RegionContext user,
            PageLimit limit,
            Deadline deadline) {
        return send(method, request, user, limit, deadline);
    }
}
