package io.flaredb.client.typed;

import io.flaredb.client.VersionedEntry;
import io.flaredb.client.lease.LeaseId;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * A key of a {@link TypedKv} with its version and value. Immutable. Entries are equal if they have
 * the same stored key, version and value.
 *
 * @param <V> the type of the value
 */
public final class TypedEntry<V> {
    private final EntryMapper<V> mapper;
    private final VersionedEntry stored;
    private final boolean keyOnly;

    TypedEntry(EntryMapper<V> mapper, VersionedEntry stored, boolean keyOnly) {
        this.mapper = mapper;
        this.stored = stored;
        this.keyOnly = keyOnly;
    }

    /**
     * Returns the key without the view's prefix.
     *
     * @throws DecodingException if the key is not valid UTF-8
     */
    public String key() {
        return mapper.decodeKey(stored.key());
    }

    /**
     * Decodes the value. Each call runs the codec, so callers never share a mutable value.
     *
     * @throws DecodingException if the codec rejects the stored bytes
     * @throws IllegalStateException if the entry comes from a keys-only scan
     */
    public V value() {
        if (keyOnly) {
            throw new IllegalStateException(
                    "key "
                            + EntryMapper.describe(stored.key())
                            + " has no value in a keys-only scan");
        }
        return mapper.decode(stored.key(), stored.value());
    }

    /** Returns the unsigned version, which is never 0. */
    public long version() {
        return stored.version();
    }

    /** Returns the time that remained until the key's expiry when it was read, if it has a TTL. */
    public Optional<Duration> ttl() {
        return stored.ttl();
    }

    /** Returns the lease to which the key is attached, if any. */
    public Optional<LeaseId> lease() {
        return stored.lease();
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof TypedEntry<?> that
                && version() == that.version()
                && stored.key().equals(that.stored.key())
                && stored.value().equals(that.stored.value());
    }

    @Override
    public int hashCode() {
        return Objects.hash(stored.key(), version());
    }

    @Override
    public String toString() {
        return "TypedEntry[key=%s, version=%s, value=%s]"
                .formatted(
                        EntryMapper.describe(stored.key()),
                        Long.toUnsignedString(version()),
                        stored.value());
    }
}
