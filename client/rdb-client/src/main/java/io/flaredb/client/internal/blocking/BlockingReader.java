package io.flaredb.client.internal.blocking;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.internal.operation.KeySpaceReader;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Waits for the reads of a key space, which may be those of a snapshot. Thread-safe. */
public abstract class BlockingReader<V, E> {
    private final KeySpaceReader<V, E> reader;

    /**
     * The reader must complete its futures without an executor, to wake the waiting thread sooner.
     */
    protected BlockingReader(KeySpaceReader<V, E> reader) {
        this.reader = reader;
    }

    public Optional<V> get(Bytes key) {
        return FutureWaiter.read(reader.get(key));
    }

    public Map<Bytes, V> batchGet(Collection<Bytes> keys) {
        return FutureWaiter.read(reader.batchGet(keys));
    }

    public List<E> scan(KeyRange range, int limit) {
        return FutureWaiter.read(reader.scan(range, limit));
    }

    public Iterable<E> scan(KeyRange range, ScanOptions options) {
        return reader.iterable(range, options, FutureWaiter::read);
    }

    public long count(KeyRange range) {
        return FutureWaiter.read(reader.count(range));
    }
}
