package io.flaredb.it.simulation.cluster;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RequestId;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Lets the operations of the Java client send their requests through a {@link SimulatedClient}. */
public record SimulatedSender(SimulatedClient client) implements KvSender {
    @Override
    public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
        return client.retryInRegion(
                key,
                deadline,
                route -> CompletableFuture.completedFuture(RegionRef.of(route.region())));
    }

    @Override
    public <Q, R, T> CompletableFuture<T> read(
            KvMethod<Q, R> method,
            Bytes key,
            Function<RegionRef, Q> request,
            BiFunction<RegionRef, R, T> result,
            Deadline deadline) {
        return client.retryInRegion(
                key,
                deadline,
                route -> {
                    RegionRef region = RegionRef.of(route.region());
                    return client.attempt(method, request.apply(region), route, null)
                            .thenApply(response -> result.apply(region, response));
                });
    }

    /** The client replaces the context and the request ID of each attempt. */
    @Override
    public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
            KvWrite<Q, R, T> write, Deadline deadline) {
        return locate(write.routingKey(), deadline)
                .thenCompose(region ->
                        client.execute(
                                write.method(),
                                write.request().apply(region, RequestId.getDefaultInstance()),
                                write.routingKey(),
                                deadline.timeoutNanos()))
                .thenApply(write.result());
    }
}
