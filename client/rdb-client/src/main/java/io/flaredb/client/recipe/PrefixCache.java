package io.flaredb.client.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.VersionedValue;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * A local copy of the CAS keys with one prefix, which a watch keeps current. Use it as a service
 * registry or for live configuration.
 *
 * <p>Reads send no request, and lag behind writes by the latency of the watch; see {@link #sync}.
 * The cache applies the writes of a batch one at a time. While it reconnects or reloads, it serves
 * the last known entries, so a key that still exists never disappears. Entries report no TTL and no
 * lease.
 *
 * <p>A cache fails permanently if it exceeds its size limit, if read permission is revoked, or if
 * it or its client is closed. Its reads then throw a {@link FlareDbException}.
 */
public interface PrefixCache extends AutoCloseable {
    /** Returns the entry for a complete key, including the prefix. */
    Optional<VersionedValue> get(Bytes key);

    /** Returns an immutable copy of all entries, in key order. */
    NavigableMap<Bytes, VersionedValue> entries();

    /**
     * Waits until the cache has applied every write that was acknowledged before this call, and has
     * reported it to its listeners. This includes deletions, transactions and the writes of other
     * clients. It costs about one linearizable read per region of the prefix.
     *
     * @throws io.flaredb.client.InvalidRequestException if a listener of this cache calls it
     * @throws io.flaredb.client.UnavailableException if the client's timeout passes first, which a
     *     slow listener can cause
     */
    void sync();

    /** The non-blocking form of {@link #sync}. */
    CompletableFuture<Void> syncAsync();

    /** Returns false while the cache is reconnecting or reloading, and after it has failed. */
    boolean isCurrent();

    /**
     * Registers a listener for all later changes. Register it before reading the entries, so that
     * no change is missed.
     */
    void addListener(CacheListener listener);

    /** Unregisters a listener. A callback that is in progress continues. */
    void removeListener(CacheListener listener);

    /** Ends the cache's watch. Idempotent. */
    @Override
    void close();
}
