package io.flaredb.client.internal.snapshot;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.KeyValue;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.operation.AsyncCasClient;
import io.flaredb.client.internal.operation.AsyncRawClient;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.PinnedSender;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.client.snapshot.SnapshotLostException;
import io.flaredb.client.snapshot.SnapshotReader;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.SnapshotUpdateRequest;
import io.flaredb.proto.kv.SnapshotUpdateResponse;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiFunction;

/** An open snapshot. Thread-safe. */
final class DefaultSnapshot extends PinnedReader<VersionedValue, VersionedEntry>
        implements Snapshot {
    private final KvSender kv;
    private final KvSender pinned;
    private final OperationRunner direct;
    private final KeyRange range;
    private final SnapshotUpdateRequest handle;
    private final long timestamp;
    private final AtomicBoolean closed;
    private final SnapshotReader<Bytes, KeyValue> raw;

    DefaultSnapshot(
            KvSender kv,
            OperationRunner direct,
            BiFunction<KvSender, OperationRunner, AsyncCasClient> casOver,
            long timestamp,
            KeyRange range,
            long handleId) {
        AtomicBoolean closed = new AtomicBoolean();
        KvSender pinned = new PinnedSender(kv, timestamp, range, closed);
        super(direct, pinned, casOver);
        this.kv = kv;
        this.pinned = pinned;
        this.direct = direct;
        this.range = range;
        this.timestamp = timestamp;
        this.closed = closed;
        this.handle =
                KvMessageMapper.withRange(
                        KvMethod.SNAPSHOT_RENEW,
                        SnapshotUpdateRequest.newBuilder()
                                .setHandleId(handleId)
                                .setTimestamp(timestamp)
                                .build(),
                        range);
        this.raw = new PinnedReader<>(direct, pinned, AsyncRawClient::new);
    }

    @Override
    public long timestamp() {
        return timestamp;
    }

    @Override
    public SnapshotReader<Bytes, KeyValue> raw() {
        return raw;
    }

    @Override
    public Iterable<VersionedEntry> scanWithLeaseTtls(KeyRange keys) {
        Iterable<VersionedEntry> entries = scan(keys);
        return () -> new LeaseTtlIterator(entries.iterator(), range, pinned, kv, direct);
    }

    @Override
    public void renew() {
        FutureWaiter.read(renewOn(direct));
    }

    @Override
    public CompletableFuture<Void> renewAsync() {
        return renewOn(direct.dispatching());
    }

    private CompletableFuture<Void> renewOn(OperationRunner runner) {
        return closed.get()
                ? CompletableFuture.failedFuture(new SnapshotLostException(timestamp))
                : runner.start(
                        "snapshot_renew", deadline -> update(KvMethod.SNAPSHOT_RENEW, deadline));
    }

    @Override
    public void close() {
        try {
            FutureWaiter.read(closeOn(direct));
        } catch (UnavailableException interrupted) {
            // The release continues, and the thread keeps its interrupt status.
        }
    }

    @Override
    public CompletableFuture<Void> closeAsync() {
        return closeOn(direct.dispatching());
    }

    private CompletableFuture<Void> closeOn(OperationRunner runner) {
        return closed.getAndSet(true)
                ? CompletableFuture.completedFuture(null)
                : runner.start(
                                "snapshot_close",
                                deadline -> update(KvMethod.SNAPSHOT_RELEASE, deadline))
                        .exceptionally(expiresInstead -> null);
    }

    private CompletableFuture<Void> update(
            KvMethod<SnapshotUpdateRequest, SnapshotUpdateResponse> method, Deadline deadline) {
        return kv.read(method, range.startInclusive(), handle, deadline)
                .thenAccept(response -> {
                    if (response.getLost()) {
                        throw new SnapshotLostException(timestamp);
                    }
                });
    }
}
