package io.flaredb.server.extension;

import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.server.expiry.DeadlineSource;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.ExtensionStorage;
import io.flaredb.storage.engine.StorageEngine;
import java.time.Duration;
import java.util.List;
import java.util.ServiceLoader;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * The part of an extension that runs outside the state machine. Implementations are found with
 * {@link ServiceLoader}, and must be thread-safe.
 *
 * @see io.flaredb.kv.extension.StateMachineExtension
 */
public interface StoreExtension {
    /** Returns new instances of the extensions on the class path. */
    static List<StoreExtension> loadAll() {
        return ServiceLoader.load(StoreExtension.class, StoreExtension.class.getClassLoader())
                .stream()
                .map(ServiceLoader.Provider::get)
                .toList();
    }

    /** Returns the {@link Namespace#type} that this extension serves. */
    String type();

    /** Returns the deadlines that the store's expiry scheduler must track. */
    DeadlineSource deadlines(StorageEngine engine);

    /**
     * Returns a sentence for the health check about a namespace in a led region, or null. May
     * block.
     */
    @Nullable String warning(StorageEngine engine, RegionPeer region, Namespace namespace);

    /** Returns whether a namespace admits only its own users. Reads one record. */
    boolean authenticatesUsers(ExtensionStorage storage, Namespace namespace);

    /**
     * Decodes and validates a request. Never blocks.
     *
     * @throws IllegalArgumentException if it is invalid
     */
    ExtensionOperation prepare(StorageEngine engine, ExtensionCall call);

    /**
     * Completes when a query that has thrown {@link BlockedException} may be repeated, or fails.
     * Never blocks.
     *
     * @param timeout the time for which the caller waits, or null if it has set no limit
     */
    CompletableFuture<?> awaitUnblocked(
            RegionPeer region, String user, int sizeBytes, @Nullable Duration timeout);
}
