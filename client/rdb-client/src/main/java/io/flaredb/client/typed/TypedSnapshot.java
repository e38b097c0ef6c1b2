package io.flaredb.client.typed;

import com.google.common.collect.Iterables;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.snapshot.Snapshot;
import java.util.Collection;
import java.util.Map;
import java.util.Optional;

/**
 * The reads of a {@link TypedKv} in a {@link Snapshot}. It is valid until that snapshot ends.
 * Thread-safe.
 *
 * @param <V> the type of the values
 */
public final class TypedSnapshot<V> {
    private final Snapshot snapshot;
    private final EntryMapper<V> mapper;

    TypedSnapshot(Snapshot snapshot, EntryMapper<V> mapper) {
        this.snapshot = snapshot;
        this.mapper = mapper;
    }

    /** See {@link TypedKv#get}. */
    public Optional<TypedEntry<V>> get(String key) {
        return snapshot.get(mapper.encodeKey(key)).map(stored -> mapper.entry(key, stored));
    }

    /** See {@link TypedKv#batchGet}. */
    public Map<String, TypedEntry<V>> batchGet(Collection<String> keys) {
        return mapper.entries(snapshot.batchGet(mapper.encodeKeys(keys)));
    }

    /** See {@link TypedKv#count}. */
    public long count() {
        return snapshot.count(mapper.range());
    }

    /** See {@link TypedKv#scan()}. */
    public Iterable<TypedEntry<V>> scan() {
        return scan(ScanOptions.DEFAULT);
    }

    /** See {@link TypedKv#scan(ScanOptions)}. */
    public Iterable<TypedEntry<V>> scan(ScanOptions options) {
        return scan("", "", options);
    }

    /** See {@link TypedKv#scan(String, String, ScanOptions)}. */
    public Iterable<TypedEntry<V>> scan(
            String startInclusive, String endExclusive, ScanOptions options) {
        return Iterables.transform(
                snapshot.scan(mapper.range(startInclusive, endExclusive), options),
                stored -> mapper.entry(stored, options));
    }
}
