package io.flaredb.client.internal.snapshot;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AsyncRawKv;
import io.flaredb.client.KeyValue;
import io.flaredb.client.RawKv;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.snapshot.AsyncSnapshotReader;
import io.flaredb.client.snapshot.SnapshotReader;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/** Exposes only the reads of a client whose requests name a snapshot. */
record RawSnapshotReader(RawKv kv) implements SnapshotReader<Bytes, KeyValue> {
    @Override
    public Optional<Bytes> get(Bytes key) {
        return kv.get(key);
    }

    @Override
    public Map<Bytes, Bytes> batchGet(Collection<Bytes> keys) {
        return kv.batchGet(keys);
    }

    @Override
    public List<KeyValue> scan(KeyRange range, int limit) {
        return kv.scan(range, limit);
    }

    @Override
    public Iterable<KeyValue> scan(KeyRange range, ScanOptions options) {
        return kv.scan(range, options);
    }

    @Override
    public long count(KeyRange range) {
        return kv.count(range);
    }

    @Override
    public AsyncSnapshotReader<Bytes, KeyValue> async() {
        return new Async(kv.async());
    }

    private record Async(AsyncRawKv kv) implements AsyncSnapshotReader<Bytes, KeyValue> {
        @Override
        public CompletableFuture<Optional<Bytes>> get(Bytes key) {
            return kv.get(key);
        }

        @Override
        public CompletableFuture<Map<Bytes, Bytes>> batchGet(Collection<Bytes> keys) {
            return kv.batchGet(keys);
        }

        @Override
        public CompletableFuture<List<KeyValue>> scan(KeyRange range, int limit) {
            return kv.scan(range, limit);
        }

        @Override
        public CompletableFuture<List<KeyValue>> scan(KeyRange range, ScanOptions options) {
            return kv.scan(range, options);
        }

        @Override
        public CompletableFuture<Long> count(KeyRange range) {
            return kv.count(range);
        }
    }
}
