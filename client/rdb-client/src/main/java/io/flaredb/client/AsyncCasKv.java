package io.flaredb.client;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/** The non-blocking form of {@link CasKv}. Its futures behave like those of {@link AsyncRawKv}. */
public interface AsyncCasKv {
    /** Writes a key if it has the expected version. See {@link CasKv#put(Bytes, long, Bytes)}. */
    default CompletableFuture<CasResult> put(Bytes key, long expectedVersion, Bytes value) {
        return put(key, expectedVersion, value, Expiry.keep());
    }

    /** Like {@link #put(Bytes, long, Bytes)}, but also sets or clears the key's {@link Expiry}. */
    CompletableFuture<CasResult> put(Bytes key, long expectedVersion, Bytes value, Expiry expiry);

    /**
     * Writes a key unconditionally and returns its version. See {@link CasKv#put(Bytes, Bytes)}.
     */
    default CompletableFuture<Long> put(Bytes key, Bytes value) {
        return put(key, value, Expiry.none());
    }

    /** Like {@link #put(Bytes, Bytes)}, but also sets or clears the key's {@link Expiry}. */
    CompletableFuture<Long> put(Bytes key, Bytes value, Expiry expiry);

    /** Adds a number to the value of a key atomically. See {@link CasKv#increment}. */
    default CompletableFuture<IncrementResult> increment(Bytes key, long delta) {
        return increment(key, delta, Expiry.keep());
    }

    /** Like {@link #increment(Bytes, long)}, but also sets or clears the key's {@link Expiry}. */
    CompletableFuture<IncrementResult> increment(Bytes key, long delta, Expiry expiry);

    /** Reads the version and value of a key. See {@link CasKv#get}. */
    CompletableFuture<Optional<VersionedValue>> get(Bytes key);

    /** Deletes a key if it has the expected version. See {@link CasKv#delete(Bytes, long)}. */
    CompletableFuture<CasResult> delete(Bytes key, long expectedVersion);

    /** Deletes a key and returns whether it existed. See {@link CasKv#delete(Bytes)}. */
    CompletableFuture<Boolean> delete(Bytes key);

    /** Sets or clears the expiry of a key that exists. See {@link CasKv#expire}. */
    CompletableFuture<OptionalLong> expire(Bytes key, Expiry expiry);

    /** Deletes all keys in a range. See {@link CasKv#deleteRange}. */
    CompletableFuture<Void> deleteRange(KeyRange range);

    /** Atomically writes, deletes and checks several keys. See {@link CasKv#batch}. */
    CompletableFuture<CasBatchResult> batch(List<CasOperation> operations);

    /**
     * Replaces the value of a key with the result of a function. See {@link CasKv#update}.
     *
     * @param change runs on the executor of {@link FlareDbOptions}
     */
    default CompletableFuture<VersionedValue> update(
            Bytes key, Function<Optional<Bytes>, Bytes> change) {
        return update(key, change, Expiry.keep());
    }

    /** Like {@link #update(Bytes, Function)}, but also sets or clears the key's {@link Expiry}. */
    CompletableFuture<VersionedValue> update(
            Bytes key, Function<Optional<Bytes>, Bytes> change, Expiry expiry);

    /** Reads the first entries of a range. See {@link CasKv#scan(KeyRange, int)}. */
    CompletableFuture<List<VersionedEntry>> scan(KeyRange range, int limit);

    /**
     * Reads the entries of a range into memory, from a single point in time and within one timeout.
     */
    CompletableFuture<List<VersionedEntry>> scan(KeyRange range, ScanOptions options);

    /** Counts the keys in a range. See {@link CasKv#count}. */
    CompletableFuture<Long> count(KeyRange range);

    /** Reads several keys with their versions. See {@link CasKv#batchGet}. */
    CompletableFuture<Map<Bytes, VersionedValue>> batchGet(Collection<Bytes> keys);
}
