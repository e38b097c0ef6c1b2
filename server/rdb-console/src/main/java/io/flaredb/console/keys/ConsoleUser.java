package io.flaredb.console.keys;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.rpc.auth.Privileges;
import java.util.List;
import java.util.function.Supplier;

/**
 * The sender of a console request.
 *
 * @param privileges select the ranges to request and the controls to offer. The stores enforce them
 *     again.
 * @param client supplies a client that acts as this user
 */
public record ConsoleUser(
        CallerIdentity identity, Privileges privileges, Supplier<FlareDb> client) {

    /** The signed-in user. The name is empty without authentication. */
    public record Description(String name, boolean admin, boolean readsAllKeys) {}

    public Description describe() {
        return new Description(
                identity.userName(),
                privileges.isClusterAdmin(),
                privileges.allows(KeyAccess.READ, KeyRange.ALL));
    }

    /** Returns the parts of a range that the user may read, in key order. */
    public List<KeyRange> readable(KeyRange range) {
        return range.isEmpty() ? List.of() : privileges.readableParts(range);
    }

    public FlareDb db() {
        return client.get();
    }
}
