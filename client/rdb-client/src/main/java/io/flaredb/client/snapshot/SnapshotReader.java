package io.flaredb.client.snapshot;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.ScanOptions;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Reads one key space of a {@link Snapshot}. Limits, permissions and errors are those of the same
 * methods of {@link io.flaredb.client.CasKv}. Every read can also throw {@link
 * SnapshotLostException}. An iterator reads one page at a time. Thread-safe.
 *
 * @param <V> the result of a get
 * @param <E> an entry of a scan
 */
public interface SnapshotReader<V, E> {
    /** Returns the value of a key, or empty if the key did not exist. */
    Optional<V> get(Bytes key);

    /** Returns the values of those keys that existed. */
    Map<Bytes, V> batchGet(Collection<Bytes> keys);

    /** Returns the first {@code limit} entries of a range, in key order. */
    List<E> scan(KeyRange range, int limit);

    /** Returns all entries of a range, in key order. */
    default Iterable<E> scan(KeyRange range) {
        return scan(range, ScanOptions.DEFAULT);
    }

    /** Returns the entries of a range that the options select. */
    Iterable<E> scan(KeyRange range, ScanOptions options);

    /** Returns the number of keys in a range. */
    long count(KeyRange range);

    /** Returns the same reads with futures. */
    AsyncSnapshotReader<V, E> async();
}
