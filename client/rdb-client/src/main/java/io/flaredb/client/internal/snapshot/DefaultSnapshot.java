package io.flaredb.client.internal.snapshot;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AsyncCasKv;
import io.flaredb.client.CasKv;
import io.flaredb.client.KeyValue;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.snapshot.AsyncSnapshotReader;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.client.snapshot.SnapshotLostException;
import io.flaredb.client.snapshot.SnapshotReader;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.SnapshotUpdateRequest;
import io.flaredb.proto.kv.SnapshotUpdateResponse;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;

/** An open snapshot. Thread-safe. */
final class DefaultSnapshot implements Snapshot {
    private final SnapshotClient client;
    private final KeyRange range;
    private final long handleId;
    private final long timestamp;
    private final AtomicBoolean closed = new AtomicBoolean();
    private final CasKv kv;
    private final RawSnapshotReader raw;

    DefaultSnapshot(SnapshotClient client, KeyRange range, long handleId, long timestamp) {
        this.range = range;
        this.client = client;
        this.handleId = handleId;
        this.timestamp = timestamp;
        KvSender sender = new PinnedSender(client.kv(), timestamp, range, closed::get);
        this.kv = client.casOver().apply(sender);
        this.raw = new RawSnapshotReader(client.rawOver().apply(sender));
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
    public void renew() {
        FutureWaiter.read(renewOn(client.direct()));
    }

    @Override
    public CompletableFuture<Void> renewAsync() {
        return renewOn(client.dispatching());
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
            FutureWaiter.read(closeOn(client.direct()));
        } catch (UnavailableException interrupted) {
            // The release continues, and the thread keeps its interrupt status.
        }
    }

    @Override
    public CompletableFuture<Void> closeAsync() {
        return closeOn(client.dispatching());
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
        return client.kv()
                .read(
                        method,
                        range.startInclusive(),
                        region ->
                                SnapshotUpdateRequest.newBuilder()
                                        .setContext(region.context())
                                        .setHandleId(handleId)
                                        .setStartKey(
                                                KvMessageMapper.toProto(range.startInclusive()))
                                        .setEndKey(KvMessageMapper.toProto(range.endExclusive()))
                                        .setTimestamp(timestamp)
                                        .build(),
                        (region, response) -> response.getLost(),
                        deadline)
                .thenAccept(lost -> {
                    if (lost) {
                        throw new SnapshotLostException(timestamp);
                    }
                });
    }

    @Override
    public Optional<VersionedValue> get(Bytes key) {
        return kv.get(key);
    }

    @Override
    public Map<Bytes, VersionedValue> batchGet(Collection<Bytes> keys) {
        return kv.batchGet(keys);
    }

    @Override
    public List<VersionedEntry> scan(KeyRange range, int limit) {
        return kv.scan(range, limit);
    }

    @Override
    public Iterable<VersionedEntry> scan(KeyRange range, ScanOptions options) {
        return kv.scan(range, options);
    }

    @Override
    public long count(KeyRange range) {
        return kv.count(range);
    }

    @Override
    public AsyncSnapshotReader<VersionedValue, VersionedEntry> async() {
        return new Async(kv.async());
    }

    private record Async(AsyncCasKv kv)
            implements AsyncSnapshotReader<VersionedValue, VersionedEntry> {
        @Override
        public CompletableFuture<Optional<VersionedValue>> get(Bytes key) {
            return kv.get(key);
        }

        @Override
        public CompletableFuture<Map<Bytes, VersionedValue>> batchGet(Collection<Bytes> keys) {
            return kv.batchGet(keys);
        }

        @Override
        public CompletableFuture<List<VersionedEntry>> scan(KeyRange range, int limit) {
            return kv.scan(range, limit);
        }

        @Override
        public CompletableFuture<List<VersionedEntry>> scan(KeyRange range, ScanOptions options) {
            return kv.scan(range, options);
        }

        @Override
        public CompletableFuture<Long> count(KeyRange range) {
            return kv.count(range);
        }
    }
}
