package io.flaredb.server.request;

import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.server.admission.ReadProgress;
import io.flaredb.server.extension.StoreExtension;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.transaction.RegionWriter;
import io.flaredb.server.write.WriteStage;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A validated request that is ready to be authorized and executed.
 *
 * @param <R> the response message
 */
sealed interface KvOperation<R> {
    KeyAccess permission();

    KeyScope scope();

    /** Returns whether this is a write with a request ID that has no fingerprint yet. */
    default boolean needsFingerprint() {
        return !id().equals(RequestId.getDefaultInstance())
                && id().getFingerprint() == 0
                && !(this instanceof Resolve);
    }

    /** Returns the request ID, which is empty if the request has none. */
    default RequestId id() {
        return RequestId.getDefaultInstance();
    }

    /** Returns a write with another request ID. */
    default KvOperation<R> withId(RequestId id) {
        return switch (this) {
            case Write<R> write ->
                    new Write<>(
                            permission(),
                            scope(),
                            write.command(),
                            id,
                            write.response(),
                            write.extensionStage());

            case Transact<R> transact -> new Transact<>(transact.scope(), id, transact.run());
            default -> throw new IllegalStateException("only a write has a request ID");
        };
    }

    /**
     * Reads from the storage engine.
     *
     * @param retainedBytes the memory that the operation holds while it is queued
     * @param fromMemory tries the read without blocking and returns null on a miss. Null if the
     *     operation always needs a read thread.
     * @param read performs the read, given the region's replica. It may block, and must report its
     *     progress unless a page bounds its work.
     * @param footprint the CAS keys whose intents the read must wait for
     * @param waits null unless the read belongs to an extension
     * @param maxKeys the most keys that a scan may visit without reporting its progress; 0 for
     *     other reads
     */
    record Read<R>(
            KeyScope scope,
            int retainedBytes,
            @Nullable Function<RegionPeer, @Nullable R> fromMemory,
            BiFunction<RegionPeer, ReadProgress, R> read,
            Footprint footprint,
            @Nullable ExtensionWaits waits,
            int maxKeys)
            implements KvOperation<R> {
        /** Covers the scans of a lock's queue. */
        private static final int MAX_SHORT_SCAN_KEYS = 256;

        Read(
                KeyScope scope,
                int retainedBytes,
                @Nullable Function<RegionPeer, @Nullable R> fromMemory,
                Function<RegionPeer, R> read,
                Footprint footprint) {
            this(
                    scope,
                    retainedBytes,
                    fromMemory,
                    (region, _) -> read.apply(region),
                    footprint,
                    null,
                    0);
        }

        Read(
                KeyScope scope,
                int retainedBytes,
                @Nullable Function<RegionPeer, @Nullable R> fromMemory,
                Function<RegionPeer, R> read) {
            this(scope, retainedBytes, fromMemory, read, Footprint.NONE);
        }

        /** Returns this read as a scan of up to this many keys. */
        Read<R> scanning(int limit) {
            return new Read<>(scope, retainedBytes, fromMemory, read, footprint, waits, limit);
        }

        boolean isLongScan() {
            return maxKeys > MAX_SHORT_SCAN_KEYS;
        }

        @Override
        public KeyAccess permission() {
            return KeyAccess.READ;
        }
    }

    /**
     * How the read of an extension waits.
     *
     * @param delay postpones the read after ReadIndex; null for no delay
     * @param extension says when a blocked read may be repeated
     */
    record ExtensionWaits(
            @Nullable Function<RegionPeer, CompletableFuture<?>> delay, StoreExtension extension) {}

    /**
     * Replicates and applies a command.
     *
     * @param id the ID that makes the write idempotent; empty if the request has none
     * @param extensionStage orders the write among those of its extension
     */
    record Write<R>(
            KeyAccess permission,
            KeyScope scope,
            Command command,
            RequestId id,
            ResponseFactory<R> response,
            WriteStage extensionStage)
            implements KvOperation<R> {
        Write(KeyAccess permission, Command command, RequestId id, ResponseFactory<R> response) {
            this(permission, KeyScope.of(command), command, id, response, WriteStage.NONE);
        }

        /** Returns a write that needs only the write permission, because it reveals no value. */
        static <R> Write<R> blind(
                Command command, RequestId id, Function<CommandResult, R> response) {
            return new Write<>(
                    KeyAccess.WRITE, command, id, (result, context) -> response.apply(result));
        }
    }

    /**
     * Runs a transaction or one of its steps on the region's leader, with any number of proposals.
     */
    record Transact<R>(
            KeyScope.Anchored scope, RequestId id, Function<RegionWriter, CompletableFuture<R>> run)
            implements KvOperation<R> {
        @Override
        public KeyAccess permission() {
            return KeyAccess.READ_WRITE;
        }
    }

    /** Looks up the result of an earlier write, and fences the write if it has not been applied. */
    record Resolve<R>(KeyScope scope, RequestId id, Function<DedupResult, R> response)
            implements KvOperation<R> {
        @Override
        public KeyAccess permission() {
            return KeyAccess.WRITE;
        }
    }

    /** Deletes keys of ended leases on the region's leader. */
    record Release<R>(KeyScope scope, Function<LeaderTenure, CompletableFuture<R>> run)
            implements KvOperation<R> {
        @Override
        public KeyAccess permission() {
            return KeyAccess.WRITE;
        }
    }

    /** Accesses no keys, and leaves routing and execution to another component. */
    record Delegated<R>(Supplier<CompletableFuture<R>> run) implements KvOperation<R> {
        @Override
        public KeyAccess permission() {
            return KeyAccess.READ;
        }

        @Override
        public KeyScope scope() {
            return new KeyScope.Keys(List.of());
        }
    }

    /** Builds the response to an applied write. It must not retain the request message. */
    @FunctionalInterface
    interface ResponseFactory<R> {
        R create(CommandResult result, RequestContext context);
    }

    /** Builds the response to a write whose effects continue after it is applied. */
    interface DelayedResponse<R> extends ResponseFactory<R> {
        /**
         * Returns the final response.
         *
         * @param timeout the time that the caller has left, or null for no limit
         */
        CompletableFuture<R> complete(R created, LeaderTenure tenure, @Nullable Duration timeout);
    }
}
