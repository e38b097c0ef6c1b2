package io.flaredb.client.internal.snapshot;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasKv;
import io.flaredb.client.RawKv;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.operation.OperationRunner;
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
    public Snapshot open(Duration lifetime) {
        return FutureWaiter.resource(openOn(direct, lifetime), Snapshot::closeAsync);
    }

    public CompletableFuture<Snapshot> openAsync(Duration lifetime) {
        return openOn(dispatching, lifetime);
    }

    private CompletableFuture<Snapshot> openOn(OperationRunner runner, Duration lifetime) {
        long lifetimeMillis = TimeUnit.MILLISECONDS.convert(lifetime);
        long handleId = UUID.randomUUID().getLeastSignificantBits(); // never 0
        CompletableFuture<Snapshot> opened =
                runner.start(
                        "snapshot_open",
                        deadline ->
                                kv.read(
                                        KvMethod.SNAPSHOT_OPEN,
                                        Bytes.EMPTY,
                                        region ->
                                                SnapshotOpenRequest.newBuilder()
                                                        .setContext(region.context())
                                                        .setHandleId(handleId)
                                                        .setLifetimeMs(lifetimeMillis)
                                                        .build(),
                                        (region, response) ->
                                                new DefaultSnapshot(
                                                        this, handleId, response.getTimestamp()),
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
