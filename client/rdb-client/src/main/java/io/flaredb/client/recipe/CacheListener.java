package io.flaredb.client.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.VersionedValue;
import java.util.Optional;

/**
 * Receives the changes of a {@link PrefixCache}.
 *
 * <p>The callbacks of one cache run one at a time, and may block, read the cache and call the
 * client. The cache does not wait for them, so it can be newer than the reported change. It logs a
 * callback's exception and continues.
 *
 * <p>A listener receives every change in order, until it is 16 MiB of changes behind. It then
 * receives only the latest entry of each changed key, and may miss a key that was created and
 * deleted meanwhile.
 */
@FunctionalInterface
public interface CacheListener {
    /**
     * Reports a change that the cache has applied. After a reload, the cache reports only the keys
     * that differ.
     *
     * @param entry the new entry, or empty if the key was deleted or has expired
     */
    void onChange(Bytes key, Optional<VersionedValue> entry);

    /**
     * Reports that the cache has failed. The changes that this listener has not yet received are
     * discarded first. {@link PrefixCache#close} does not cause this call.
     */
    default void onError(Throwable error) {}
}
