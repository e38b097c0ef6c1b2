package io.flaredb.client.internal.spi;

import io.flaredb.bytes.Bytes;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.TransactionPriority;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Adds fields to the context of every request that it sends, such as the user for whom a node
 * forwards it.
 */
public final class ContextSender implements KvSender {
    private final KvSender sender;
    private final UnaryOperator<RegionRef> mapper;

    /**
     * Creates the service.
     *
     * @param mapper changes the region of each attempt, or throws to abandon the request
     */
    public ContextSender(KvSender sender, UnaryOperator<RegionRef> mapper) {
        this.sender = sender;
        this.mapper = mapper;
    }

    public ContextSender(Supplier<RegionContext> fields, KvSender sender) {
        this(sender, region -> region.withFields(fields.get()));
    }

    public static KvSender withPriority(KvSender sender, Supplier<TransactionPriority> priority) {
        return new ContextSender(
                () -> RegionContext.newBuilder().setPriority(priority.get()).build(), sender);
    }

    @Override
    public boolean hasCallerId() {
        return sender.hasCallerId();
    }

    @Override
    public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
        return sender.locate(key, deadline).thenApply(mapper);
    }

    @Override
    public <Q, R, T> CompletableFuture<T> read(
            KvMethod<Q, R> method,
            Bytes key,
            Function<RegionRef, Q> request,
            BiFunction<RegionRef, R, T> result,
            Deadline deadline) {
        return sender.read(
                method, key, region -> request.apply(mapper.apply(region)), result, deadline);
    }

    @Override
    public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
            KvWrite<Q, R, T> write, Deadline deadline) {
        return sender.write(
                new KvWrite<Q, R, T>(
                        write.method(),
                        write.keys(),
                        (region, id) -> write.request().apply(mapper.apply(region), id),
                        write.result(),
                        write.outcome()),
                deadline);
    }
}
