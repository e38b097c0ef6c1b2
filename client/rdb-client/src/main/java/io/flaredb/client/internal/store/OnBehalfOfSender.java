package io.flaredb.client.internal.store;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Names a user and the user's token in every request that it sends. The receiving store then runs
 * the request with the permissions of that user instead of those of the forwarding node.
 */
record OnBehalfOfSender(RegionContext user, KvSender sender) implements KvSender {

    @Override
    public boolean hasCallerId() {
        return sender.hasCallerId();
    }

    @Override
    public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
        return sender.locate(key, deadline).thenApply(this::withUser);
    }

    @Override
    public <Q, R, T> CompletableFuture<T> read(
            KvMethod<Q, R> method,
            Bytes key,
            Function<RegionRef, Q> request,
            BiFunction<RegionRef, R, T> result,
            Deadline deadline) {
        return sender.read(
                method, key, region -> request.apply(withUser(region)), result, deadline);
    }

    @Override
    public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
            KvWrite<Q, R, T> write, Deadline deadline) {
        return sender.write(
                new KvWrite<Q, R, T>(
                        write.method(),
                        write.keys(),
                        (region, id) -> write.request().apply(withUser(region), id),
                        write.result(),
                        write.outcome()),
                deadline);
    }

    private RegionRef withUser(RegionRef region) {
        return withUser(region, user);
    }

    /** Returns the region with a request context that names the user. */
    static RegionRef withUser(RegionRef region, RegionContext user) {
        return new RegionRef.Plain(
                region.regionId(),
                region.range(),
                region.context().toBuilder().mergeFrom(user).build());
    }
}
