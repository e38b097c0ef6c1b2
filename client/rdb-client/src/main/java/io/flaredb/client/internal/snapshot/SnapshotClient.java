package io.flaredb.client.internal.snapshot;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.operation.AsyncCasClient;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.SnapshotOpenRequest;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;

/** Opens snapshots. Thread-safe. */
public final class SnapshotClient {
    private final KvSender kv;
    private final OperationRunner direct;
    private final BiFunction<KvSender, OperationRunner, AsyncCasClient> casOver;

    /**
     * Creates the client.
     *
     * @param casOver creates a client that reads CAS keys through a sender
     */
    public SnapshotClient(
            KvSender kv,
            OperationRunner direct,
            BiFunction<KvSender, OperationRunner, AsyncCasClient> casOver) {
        this.kv = kv;
        this.direct = direct;
        this.casOver = casOver;
    }

    public Snapshot open(KeyRange range, Duration lifetime) {
        return FutureWaiter.resource(openOn(direct, range, lifetime), Snapshot::closeAsync);
    }

    public CompletableFuture<Snapshot> openAsync(KeyRange range, Duration lifetime) {
        return openOn(direct.dispatching(), range, lifetime);
    }

    private CompletableFuture<Snapshot> openOn(
            OperationRunner runner, KeyRange range, Duration lifetime) {
        long lifetimeMillis = TimeUnit.MILLISECONDS.convert(lifetime);
        return runner.startResource(
                "snapshot_open",
                Snapshot::closeAsync,
                deadline -> send(range, lifetimeMillis, deadline));
    }

    private CompletableFuture<Snapshot> send(
            KeyRange range, long lifetimeMillis, Deadline deadline) {
        long handleId = UUID.randomUUID().getLeastSignificantBits(); // never 0
        var request =
                SnapshotOpenRequest.newBuilder()
                        .setHandleId(handleId)
                        .setLifetimeMs(lifetimeMillis);
        return kv.read(
                        KvMethod.SNAPSHOT_OPEN,
                        range.startInclusive(),
                        KvMessageMapper.withRange(KvMethod.SNAPSHOT_OPEN, request.build(), range),
                        deadline)
                .thenApply(opened ->
                        new DefaultSnapshot(
                                kv, direct, casOver, opened.getTimestamp(), range, handleId));
    }
}
