package io.flaredb.client.internal.snapshot;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasKv;
import io.flaredb.client.RawKv;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.SnapshotOpenRequest;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * Opens snapshots. Thread-safe.
 *
 * @param casOver creates a client that reads CAS keys through a sender
 * @param rawOver does the same for raw keys
 */
public record SnapshotClient(
        KvSender kv,
        OperationRunner direct,
        OperationRunner dispatching,
        Function<KvSender, CasKv> casOver,
        Function<KvSender, RawKv> rawOver) {
    public Snapshot open(KeyRange range, Duration lifetime) {
        return FutureWaiter.resource(openOn(direct, range, lifetime), Snapshot::closeAsync);
    }

    public CompletableFuture<Snapshot> openAsync(KeyRange range, Duration lifetime) {
        return openOn(dispatching, range, lifetime);
    }

    private CompletableFuture<Snapshot> openOn(
            OperationRunner runner, KeyRange range, Duration lifetime) {
        long lifetimeMillis = TimeUnit.MILLISECONDS.convert(lifetime);
        long handleId = UUID.randomUUID().getLeastSignificantBits(); // never 0
        CompletableFuture<Snapshot> opened =
                runner.start(
                        "snapshot_open",
                        deadline ->
                                kv.read(
                                        KvMethod.SNAPSHOT_OPEN,
                                        range.startInclusive(),
                                        region ->
                                                SnapshotOpenRequest.newBuilder()
                                                        .setContext(region.context())
                                                        .setHandleId(handleId)
                                                        .setStartKey(
                                                                KvMessageMapper.toProto(
                                                                        range.startInclusive()))
                                                        .setEndKey(
                                                                KvMessageMapper.toProto(
                                                                        range.endExclusive()))
                                                        .setLifetimeMs(lifetimeMillis)
                                                        .build(),
                                        (region, response) ->
                                                new DefaultSnapshot(
                                                        this,
                                                        range,
                                                        handleId,
                                                        response.getTimestamp()),
                                        deadline));
        CompletableFuture<Snapshot> result = new CompletableFuture<>();
        opened.whenComplete((snapshot, failure) -> {
            if (failure != null) {
                result.completeExceptionally(failure);
            } else if (!result.complete(snapshot)) { // the caller has cancelled
                snapshot.closeAsync();
            }
        });
        return result;
    }
}
