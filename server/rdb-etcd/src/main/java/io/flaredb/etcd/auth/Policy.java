package io.flaredb.etcd.auth;

import com.google.common.collect.RangeSet;
import com.google.common.collect.TreeRangeSet;
import io.flaredb.bytes.Bytes;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.Permission;
import io.flaredb.etcd.proto.PolicyVersion;
import io.flaredb.etcd.proto.Role;
import io.flaredb.etcd.proto.User;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** One version of the users and roles of a key space, indexed by name. Immutable. */
public final class Policy {
    /** The name of the user that authentication needs, and of the role that allows everything. */
    public static final String ROOT = "root";

    public static final Policy EMPTY =
            new Policy(PolicyVersion.getDefaultInstance(), AuthPolicy.getDefaultInstance());

    private final PolicyVersion version;
    private final AuthPolicy stored;
    private final Map<String, User> users = new HashMap<>();
    private final Map<String, RangeSet<Bytes>> readable = new HashMap<>();
    private final Map<String, RangeSet<Bytes>> writable = new HashMap<>();

    public Policy(PolicyVersion version, AuthPolicy stored) {
        this.version = version;
        this.stored = stored;
        stored.getUsersList().forEach(user -> users.put(user.getName(), user));
        for (Role role : stored.getRolesList()) {
            readable.put(role.getName(), keysOf(role, Permission.Type.READ));
            writable.put(role.getName(), keysOf(role, Permission.Type.WRITE));
        }
    }

    private static RangeSet<Bytes> keysOf(Role role, Permission.Type type) {
        RangeSet<Bytes> keys = TreeRangeSet.create();
        for (Permission each : role.getKeyPermissionList()) {
            // Older etcds have stored permissions with an empty key, which allow nothing.
            if (!each.getKey().isEmpty()
                    && (each.getPermType() == type
                            || each.getPermType() == Permission.Type.READWRITE)) {
                keys.add(
                        KeySpaceLayout.intervalOf(
                                KeySpaceLayout.rangeOf(each.getKey(), each.getRangeEnd())));
            }
        }
        return keys;
    }

    public PolicyVersion version() {
        return version;
    }

    public boolean isOlderThan(PolicyVersion other) {
        return ReplicaChecks.VERSION_ORDER.compare(version, other) < 0;
    }

    public AuthPolicy stored() {
        return stored;
    }

    public boolean isEnabled() {
        return stored.getEnabled();
    }

    public @Nullable User find(String name) {
        return users.get(name);
    }

    public KeySpaceUser permissionsOf(User user) {
        return user.getRolesList().contains(ROOT)
                ? KeySpaceUser.ADMIN
                : new KeySpaceUser(
                        user.getName(), false, setsOf(user, readable), setsOf(user, writable));
    }

    private static List<RangeSet<Bytes>> setsOf(User user, Map<String, RangeSet<Bytes>> byRole) {
        return user.getRolesList().stream().map(byRole::get).filter(Objects::nonNull).toList();
    }
}
