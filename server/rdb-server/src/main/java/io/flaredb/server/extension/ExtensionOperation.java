package io.flaredb.server.extension;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.server.admission.ReadProgress;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.write.WriteStage;
import io.grpc.Status;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** A validated request of an extension. Its functions return the payload of the response. */
public sealed interface ExtensionOperation {
    Permissions permissions();

    /**
     * The permissions that the caller needs.
     *
     * @param keys in the extension's own key space; a role's prefixes apply to them unchanged
     */
    record Permissions(boolean needsAdmin, List<KeyPermission> keys) {
        /** Any authenticated caller has these. */
        public static final Permissions NONE = new Permissions(false, List.of());

        public static final Permissions ADMIN = new Permissions(true, List.of());

        /** Returns the permission for one kind of access to all keys. */
        public static Permissions allKeys(KeyAccess access) {
            return new Permissions(false, List.of(new KeyPermission(access, KeyRange.ALL)));
        }
    }

    record KeyPermission(KeyAccess access, KeyRange range) {}

    /**
     * A read, which is linearizable unless the request allows a stale one.
     *
     * @param delay postpones the read; it must complete within a bounded time. Null for no delay.
     * @param fromMemory tries the read without blocking, and returns null on a miss. Null if the
     *     operation always needs a read thread.
     */
    record Query(
            Permissions permissions,
            @Nullable Function<RegionPeer, CompletableFuture<?>> delay,
            @Nullable Function<RegionPeer, @Nullable ByteString> fromMemory,
            BiFunction<RegionPeer, ReadProgress, ByteString> read)
            implements ExtensionOperation {
        /** Creates a query that runs on a read thread without a delay. */
        public Query(
                Permissions permissions, BiFunction<RegionPeer, ReadProgress, ByteString> read) {
            this(permissions, null, null, read);
        }
    }

    /**
     * A completed administrative action, for the audit log.
     *
     * @param arguments must not contain a secret or a stored value
     */
    record AuditEntry(String operation, String arguments, Status result) {}

    /**
     * A write, which the Raft log orders.
     *
     * @param firstStage orders it among the requests of the extension, and decides whether it is
     *     repeated after the state machine has blocked it
     * @param audit describes an administrative action, or returns null if it was not attempted.
     *     Null for other writes.
     */
    record Update(
            Permissions permissions,
            Command.Extension command,
            WriteStage firstStage,
            Function<CommandResult.Opaque, ByteString> response,
            @Nullable Function<CommandResult.Opaque, @Nullable AuditEntry> audit)
            implements ExtensionOperation {}
}
