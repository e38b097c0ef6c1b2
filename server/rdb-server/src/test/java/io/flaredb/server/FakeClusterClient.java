package io.flaredb.server;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.recipe.DelegatedLocks;
import io.flaredb.client.internal.store.ClusterClient;
import io.flaredb.client.internal.store.ClusterClient.PageLimit;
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
import java.util.Collection;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Supplier;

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
            Collection<Bytes> leaseIds, BiConsumer<Bytes, LeaseStatus> each, Deadline deadline) {
        return CompletableFuture.allOf(
                leaseIds.stream()
                        .map(id ->
                                Futures.started(() -> readLease(id))
                                        .thenAccept(status -> each.accept(id, status)))
                        .toArray(CompletableFuture<?>[]::new));
    }

    @Override
    public CompletableFuture<?> split(Bytes key, Deadline deadline) {
        throw new UnsupportedOperationException();
    }

    protected CompletableFuture<LeaseStatus> readLease(Bytes id) {
        var request =
                LeaseGetRequest.newBuilder()
                        .setContext(DirectCalls.contextOf(node.get().regionOf(id)))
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
