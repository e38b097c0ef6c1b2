package io.flaredb.client.internal.remote;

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
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Sends key-value requests to the stores of a cluster over gRPC. Thread-safe. */
final class RemoteKvSender implements KvSender {
    private final RegionRequestSender reader;
    private final IdempotentWriter writer;
    private final boolean hasTls;
    private final @Nullable RequestId callerId;

    /**
     * Creates the sender.
     *
     * @param callerId the request ID of every write, or null to assign a new ID to each
     */
    RemoteKvSender(
            RegionRequestSender reader,
            IdempotentWriter writer,
            boolean hasTls,
            @Nullable RequestId callerId) {
        this.reader = reader;
        this.writer = writer;
        this.hasTls = hasTls;
        this.callerId = callerId;
    }

    KvSender withCallerId(RequestId id) {
        return new RemoteKvSender(reader, writer, hasTls, id);
    }

    KvSender withOwnSessions() {
        return new RemoteKvSender(reader, writer.withOwnSessions(), hasTls, callerId);
    }

    @Override
    public KvSender stale() {
        return new RemoteKvSender(reader.stale(), writer, hasTls, callerId);
    }

    @Override
    public boolean hasCallerId() {
        return callerId != null;
    }

    @Override
    public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
        return reader.locate(key, deadline);
    }

    @Override
    public <Q, R> CompletableFuture<?> authorize(
            KvMethod<Q, R> method, Bytes key, Supplier<Q> request, Deadline deadline) {
        if (!hasTls) {
            return CompletableFuture.completedFuture(true);
        }
        Q whole = request.get();
        return reader.stale()
                .<Q, R, R, R>sendByKey(
                        key,
                        StoreMethod.authorizing(method),
                        region ->
                                method.withContext(
                                        whole,
                                        region.context().toBuilder()
                                                .setRegionId(KvMethod.AUTHORIZE_ONLY)
                                                .build()),
                        (region, response) -> response,
                        response -> response,
                        deadline);
    }

    @Override
    public <Q, R, T> CompletableFuture<T> read(
            KvMethod<Q, R> method,
            Bytes key,
            Function<RegionRef, Q> request,
            BiFunction<RegionRef, R, T> result,
            Deadline deadline) {
        return reader.sendByKey(
                key, StoreMethod.of(method), request, result, decoded -> decoded, deadline);
    }

    @Override
    public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
            KvWrite<Q, R, T> write, Deadline deadline) {
        return writer.write(write, callerId, deadline);
    }
}
