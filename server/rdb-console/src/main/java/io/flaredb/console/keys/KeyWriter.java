package io.flaredb.console.keys;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import java.util.Optional;

/**
 * Writes and deletes keys as a user. A write of a CAS key is a compare-and-swap. Raw keys have no
 * version, so the last write wins.
 */
public record KeyWriter(ConsoleUser user) {
    private static final Edit RAW_EDIT = new Edit(false, 0, Optional.empty());

    /**
     * The result of a write. After a conflict, the version and value are the key's current ones.
     */
    public record Edit(boolean conflict, long version, Optional<ValueExcerpt> value) {}

    public Edit put(Bytes key, long expectedVersion, Bytes value, Expiry expiry) {
        return toEdit(user.db().cas().put(key, expectedVersion, value, expiry));
    }

    public Edit delete(Bytes key, long expectedVersion) {
        return toEdit(user.db().cas().delete(key, expectedVersion));
    }

    public Edit putRaw(Bytes key, Bytes value) {
        user.db().raw().put(key, value);
        return RAW_EDIT;
    }

    public Edit deleteRaw(Bytes key) {
        user.db().raw().delete(key);
        return RAW_EDIT;
    }

    private static Edit toEdit(CasResult result) {
        return switch (result) {
            case CasResult.Swapped(long version) -> new Edit(false, version, Optional.empty());
            case CasResult.Conflict(long version, var value) ->
                    new Edit(true, version, value.map(ValueExcerpt::forEditor));
        };
    }
}
