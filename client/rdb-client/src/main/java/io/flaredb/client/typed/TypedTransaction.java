package io.flaredb.client.typed;

import io.flaredb.client.ScanOptions;
import io.flaredb.client.transaction.Transaction;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A typed view within one run of a transaction; see {@link TypedKv#in}. Limits and errors are those
 * of {@link Transaction} and {@link TypedKv}. Thread-safe.
 *
 * @param <V> the type of the values
 */
public final class TypedTransaction<V> extends TypedTransactionWriter<V> {
    private final Transaction tx;

    TypedTransaction(Transaction tx, EntryMapper<V> mapper) {
        super(tx, mapper);
        this.tx = tx;
    }

    /** Reads a key, if it exists. See {@link Transaction#get}. */
    public Optional<TypedEntry<V>> get(String key) {
        return tx.get(mapper.encodeKey(key)).map(stored -> mapper.entry(key, stored));
    }

    /** Reads the keys that exist, in the given order. See {@link Transaction#batchGet}. */
    public Map<String, TypedEntry<V>> batchGet(Collection<String> keys) {
        return mapper.entries(tx.batchGet(mapper.encodeKeys(keys)));
    }

    /** Reads all entries of the view, in key order. */
    public List<TypedEntry<V>> scan() {
        return scan(ScanOptions.DEFAULT);
    }

    /** Like {@link #scan()}, with a limit, in reverse or without values. */
    public List<TypedEntry<V>> scan(ScanOptions options) {
        return scan("", "", options);
    }

    /** Reads a range of the view. An empty bound selects its start or its end. */
    public List<TypedEntry<V>> scan(
            String startInclusive, String endExclusive, ScanOptions options) {
        return tx.scan(mapper.range(startInclusive, endExclusive), options).stream()
                .map(entry -> mapper.entry(entry, options))
                .toList();
    }
}
