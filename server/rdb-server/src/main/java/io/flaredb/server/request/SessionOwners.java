package io.flaredb.server.request;

import com.google.common.hash.Hashing;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.rpc.auth.CallerIdentity;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Maps a caller to the number that owns its sessions. The number is stored in the Raft log, so the
 * mapping must never change. Thread-safe.
 */
final class SessionOwners {
    private static final int MAX_CACHED_NAMES = 4_096;

    private final Map<String, Long> byName = new ConcurrentHashMap<>();

    /** Returns the owner for an authorized caller, or {@link ClientRequestId#NO_OWNER}. */
    long of(CallerIdentity caller) {
        return switch (caller.kind()) {
            case ANONYMOUS, EMBEDDED -> ClientRequestId.NO_OWNER;
            case NODE, USER -> cached(caller.name());
        };
    }

    private long cached(String name) {
        Long owner = byName.get(name);
        if (owner == null) {
            if (byName.size() >= MAX_CACHED_NAMES) {
                byName.clear();
            }
            // The lowest bit distinguishes the result from NO_OWNER.
            owner = Hashing.sha256().hashString(name, StandardCharsets.UTF_8).asLong() | 1;
            byName.put(name, owner);
        }
        return owner;
    }
}
