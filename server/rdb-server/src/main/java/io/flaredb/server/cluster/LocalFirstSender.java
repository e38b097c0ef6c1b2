package io.flaredb.server.cluster;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.meta.Region;
import io.grpc.Context;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Makes the first attempt of a read or repeatable request within the process if the store leads the
 * region.
 */
final class LocalFirstSender implements KvSender {
    private final ClusterClient.LocalRegions local;
    private final KvSender cluster;

    LocalFirstSender(ClusterClient.LocalRegions local, KvSender cluster) {
        this.local = local;
        this.cluster = cluster;
    }

    @Override
    public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
        Region led = local.findLed(key);
        return led == null
                ? cluster.locate(key, deadline)
                : CompletableFuture.completedFuture(RegionRef.of(led));
    }

    @Override
    public <Q, R, T> CompletableFuture<T> read(
            KvMethod<Q, R> method,
            Bytes key,
            Function<RegionRef, Q> request,
            BiFunction<RegionRef, R, T> result,
            Deadline deadline) {
        Region led = local.findLed(key);
        if (led == null) {
            return cluster.read(method, key, request, result, deadline);
        }
        RegionRef region = RegionRef.of(led);
        return Futures.started(() -> local.execute(method, request.apply(region)))
                .orTimeout(deadline.remainingNanos(), TimeUnit.NANOSECONDS)
                .thenApply(response -> result.apply(region, response))
                .exceptionallyComposeAsync(
                        failure -> cluster.read(method, key, request, result, deadline),
                        Context.ROOT::run);
    }

    @Override
    public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
            KvWrite<Q, R, T> write, Deadline deadline) {
        return cluster.write(write, deadline);
    }
}
