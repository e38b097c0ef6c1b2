package io.flaredb.client.typed;

import com.google.common.collect.Iterables;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasKv;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.IncrementResult;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.internal.text.StrictUtf8;
import io.flaredb.client.recipe.Recipes;
import io.flaredb.client.recipe.Registration;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.client.transaction.AsyncTransaction;
import io.flaredb.client.transaction.Transaction;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchObserver;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.client.watch.Watches;
import java.time.Duration;
import java.util.Collection;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Function;

/**
 * A view of the CAS keys with one prefix, which has string keys and values of one type.
 *
 * <pre>{@code
 * TypedKv<Long> visits = db.typed("visits/", Codec.LONG);
 * visits.update("home", old -> old.orElse(0L) + 1); // writes the CAS key "visits/home"
 * }</pre>
 *
 * <p>A stored key is the UTF-8 encoding of the prefix and the key, and keys are ordered by these
 * bytes. Durability, retries, errors and limits are those of {@link CasKv}; the limit on a key
 * includes the prefix. A key with an unpaired surrogate, or a value that the codec cannot encode,
 * causes an {@link InvalidRequestException} before anything is written.
 *
 * <p>Entries and events decode their value when {@code value()} is called. An invalid value
 * therefore causes a {@link DecodingException} only for the code that reads it.
 *
 * <p>A view is immutable and thread-safe, and holds no resources.
 *
 * @param <V> the type of the values, which are never null
 */
public final class TypedKv<V> {
    private final FlareDb db;
    private final CasKv cas;
    private final EntryMapper<V> mapper;
    private final boolean stale;

    private TypedKv(FlareDb db, boolean stale, EntryMapper<V> mapper) {
        this.db = db;
        this.cas = stale ? db.cas().stale() : db.cas();
        this.stale = stale;
        this.mapper = mapper;
    }

    /** The same as {@link FlareDb#typed}. */
    public static <V> TypedKv<V> of(FlareDb db, String prefix, Codec<V> codec) {
        Objects.requireNonNull(codec, "codec");
        Bytes encoded = StrictUtf8.encode("prefix", prefix);
        return new TypedKv<>(db, false, new EntryMapper<>(encoded, encoded, codec));
    }

    /**
     * Returns the part of this view whose keys start with a prefix, for example to scan, count,
     * watch or cache it. The keys stay the same, so they include that prefix. Any other key causes
     * an {@link InvalidRequestException}.
     */
    public TypedKv<V> startingWith(String keyPrefix) {
        return new TypedKv<>(db, stale, mapper.startingWith(keyPrefix));
    }

    /** Returns this view with another time limit. See {@link FlareDb#withTimeout}. */
    public TypedKv<V> withTimeout(Duration timeout) {
        return new TypedKv<>(db.withTimeout(timeout), stale, mapper);
    }

    /** Returns this view within a transaction. One transaction may use several views. */
    public TypedTransaction<V> in(Transaction tx) {
        return new TypedTransaction<>(tx, mapper);
    }

    /** Returns this view within an asynchronous transaction. */
    public AsyncTypedTransaction<V> in(AsyncTransaction tx) {
        return new AsyncTypedTransaction<>(tx, mapper);
    }

    /** Reads a key, if it exists. See {@link CasKv#get}. */
    public Optional<TypedEntry<V>> get(String key) {
        return cas.get(mapper.encodeKey(key)).map(stored -> mapper.entry(key, stored));
    }

    /** Reads the keys that exist, in the given order. See {@link CasKv#batchGet}. */
    public Map<String, TypedEntry<V>> batchGet(Collection<String> keys) {
        return mapper.entries(cas.batchGet(mapper.encodeKeys(keys)));
    }

    /**
     * Writes a key regardless of its version, and returns the new version. See {@link
     * CasKv#put(Bytes, Bytes)}.
     */
    public long put(String key, V value) {
        return put(key, value, Expiry.none());
    }

    /** Like {@link #put(String, Object)}, but sets or keeps the key's expiry. */
    public long put(String key, V value, Expiry expiry) {
        return cas.put(mapper.encodeKey(key), mapper.encode(key, value), expiry);
    }

    /**
     * Writes a key if it has the expected version, which is 0 for a new key. {@link TypedKv#decode}
     * reads the value of a conflict. See {@link CasKv#put(Bytes, long, Bytes)}.
     */
    public CasResult put(String key, long expectedVersion, V value) {
        return put(key, expectedVersion, value, Expiry.keep());
    }

    /** Like {@link #put(String, long, Object)}, but also sets or clears the key's expiry. */
    public CasResult put(String key, long expectedVersion, V value, Expiry expiry) {
        return cas.put(mapper.encodeKey(key), expectedVersion, mapper.encode(key, value), expiry);
    }

    /**
     * Replaces a value with the result of a function, which runs again after a conflict. Fails with
     * {@link DecodingException}, and writes nothing, if the current value cannot be decoded. See
     * {@link CasKv#update(Bytes, Function)}.
     */
    public TypedEntry<V> update(String key, Function<Optional<V>, V> change) {
        return update(key, change, Expiry.keep());
    }

    /** Like {@link #update(String, Function)}, but also sets or clears the key's expiry. */
    public TypedEntry<V> update(String key, Function<Optional<V>, V> change, Expiry expiry) {
        return mapper.entry(
                key, cas.update(mapper.encodeKey(key), mapper.change(key, change), expiry));
    }

    /**
     * Adds to a counter without conflicts. Fails with {@link InvalidRequestException} unless the
     * codec is {@link Codec#LONG}. See {@link CasKv#increment(Bytes, long)}.
     */
    public IncrementResult increment(String key, long delta) {
        return increment(key, delta, Expiry.keep());
    }

    /** Like {@link #increment(String, long)}, but also sets or clears the key's expiry. */
    public IncrementResult increment(String key, long delta, Expiry expiry) {
        return cas.increment(mapper.encodeCounterKey(key), delta, expiry);
    }

    /** Deletes a key if it has the expected version. See {@link CasKv#delete(Bytes, long)}. */
    public CasResult delete(String key, long expectedVersion) {
        return cas.delete(mapper.encodeKey(key), expectedVersion);
    }

    /** Deletes a key and returns whether it existed. See {@link CasKv#delete(Bytes)}. */
    public boolean delete(String key) {
        return cas.delete(mapper.encodeKey(key));
    }

    /** Sets or clears the expiry of a key that exists. See {@link CasKv#expire}. */
    public OptionalLong expire(String key, Expiry expiry) {
        return cas.expire(mapper.encodeKey(key), expiry);
    }

    /** Counts the keys of the view. See {@link CasKv#count}. */
    public long count() {
        return cas.count(mapper.range());
    }

    /**
     * Returns a cursor over all entries in key order. It reads each page at a different time, so it
     * can see a part of a transaction. {@link AsyncTypedKv#scan(ScanOptions)} and {@link #at} read
     * a single point in time.
     */
    public Iterable<TypedEntry<V>> scan() {
        return scan(ScanOptions.DEFAULT);
    }

    /** Like {@link #scan()}, with a limit, in reverse or without values. */
    public Iterable<TypedEntry<V>> scan(ScanOptions options) {
        return scan("", "", options);
    }

    /**
     * Returns a cursor over the entries between two keys. An empty bound selects the start or the
     * end of the view. See {@link CasKv#scan(KeyRange, ScanOptions)}.
     */
    public Iterable<TypedEntry<V>> scan(
            String startInclusive, String endExclusive, ScanOptions options) {
        return Iterables.transform(
                cas.scan(mapper.range(startInclusive, endExclusive), options),
                stored -> mapper.entry(stored, options));
    }

    /** Watches the future changes of all keys of the view. */
    public Watch watch(WatchObserver<TypedEvent<V>> listener) {
        return watch(WatchOptions.DEFAULT, listener);
    }

    /**
     * Watches all keys of the view; see {@link Watches#watch(KeyRange, WatchOptions,
     * WatchListener)}. Like any exception, a {@link DecodingException} that the listener does not
     * catch ends the watch.
     */
    public Watch watch(WatchOptions options, WatchObserver<TypedEvent<V>> listener) {
        return db.watches().watch(mapper.range(), options, mapper.adapt(listener));
    }

    /** Like {@link #watch(WatchOptions, WatchObserver)}, for one key. */
    public Watch watch(String key, WatchOptions options, WatchObserver<TypedEvent<V>> listener) {
        return db.watches().watch(mapper.encodeKey(key), options, mapper.adapt(listener));
    }

    /** Loads a cache with the {@linkplain Recipes#DEFAULT_CACHE_BYTES default size limit}. */
    public TypedCache<V> cache() {
        return cache(Recipes.DEFAULT_CACHE_BYTES);
    }

    /** Loads a local copy of the view. See {@link Recipes#cache(Bytes, long)}. */
    public TypedCache<V> cache(long maxBytes) {
        return new TypedCache<>(mapper, db.recipes().cache(mapper.requiredPrefix(), maxBytes));
    }

    /** Registers a key with the {@linkplain Recipes#DEFAULT_TTL default TTL}. */
    public Registration register(String key, V value) {
        return register(key, value, Recipes.DEFAULT_TTL);
    }

    /** Writes a key and keeps it present. See {@link Recipes#register(Bytes, Bytes, Duration)}. */
    public Registration register(String key, V value, Duration ttl) {
        return db.recipes().register(mapper.encodeKey(key), mapper.encode(key, value), ttl);
    }

    /**
     * Returns an unconditional write for {@link CasKv#batch}. A batch may combine several views.
     */
    public CasOperation putOperation(String key, V value) {
        return CasOperation.put(mapper.encodeKey(key), mapper.encode(key, value));
    }

    /**
     * Returns a write for {@link CasKv#batch} that requires a version, which is 0 for a new key.
     */
    public CasOperation swapOperation(String key, long expectedVersion, V value) {
        return CasOperation.swap(mapper.encodeKey(key), expectedVersion, mapper.encode(key, value));
    }

    /** Returns the stored form of a key, including the prefix, for the methods that take bytes. */
    public Bytes key(String key) {
        return mapper.encodeKey(key);
    }

    /** Returns the range of the view's stored keys, for example for {@link CasKv#deleteRange}. */
    public KeyRange range() {
        return mapper.range();
    }

    /** Returns the stored form of a value. The key appears only in the message of a failure. */
    public Bytes encode(String key, V value) {
        return mapper.encode(key, value);
    }

    /**
     * Decodes a stored value of a key, such as that of a {@link CasResult.Conflict}.
     *
     * @throws DecodingException if the codec rejects the bytes
     */
    public V decode(String key, Bytes value) {
        return mapper.decode(mapper.encodeKey(key), value);
    }

    /** Returns a view whose reads are spread over all replicas. See {@link CasKv#stale}. */
    public TypedKv<V> stale() {
        return new TypedKv<>(db, true, mapper);
    }

    /** Returns the keys of this view as they are in a snapshot. */
    public TypedSnapshot<V> at(Snapshot snapshot) {
        return new TypedSnapshot<>(Objects.requireNonNull(snapshot, "snapshot"), mapper);
    }

    /** Returns the non-blocking form of the data operations. */
    public AsyncTypedKv<V> async() {
        return new AsyncTypedKv<>(cas.async(), db.watches().async(), mapper);
    }
}
