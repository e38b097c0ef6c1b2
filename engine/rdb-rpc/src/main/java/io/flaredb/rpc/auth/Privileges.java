package io.flaredb.rpc.auth;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.auth.Grant;
import io.flaredb.proto.auth.Permission;
import java.util.List;

/** The combined grants of all roles of one user. Immutable. */
public final class Privileges {
    static final Privileges ALL =
            new Privileges(
                    List.of(Grant.newBuilder().setPermission(Permission.PERMISSION_ADMIN).build()));

    static final Privileges READ_WRITE =
            new Privileges(
                    List.of(
                            Grant.newBuilder().setPermission(Permission.PERMISSION_READ).build(),
                            Grant.newBuilder().setPermission(Permission.PERMISSION_WRITE).build()));

    static final Privileges NONE = new Privileges(List.of());

    private final PrefixSet readable;
    private final PrefixSet writable;
    private final BoundaryMask boundaryMask;
    private final boolean clusterAdmin;

    Privileges(List<Grant> grants) {
        readable = keysWith(Permission.PERMISSION_READ, grants);
        writable = keysWith(Permission.PERMISSION_WRITE, grants);
        boundaryMask = new BoundaryMask(readable);
        clusterAdmin =
                grants.stream().anyMatch(grant -> isAdmin(grant) && grant.getPrefix().isEmpty());
    }

    private static PrefixSet keysWith(Permission permission, List<Grant> grants) {
        return new PrefixSet(
                grants.stream()
                        .filter(grant -> grant.getPermission() == permission || isAdmin(grant))
                        .map(grant -> Bytes.wrap(grant.getPrefix().toByteArray()))
                        .toList());
    }

    private static boolean isAdmin(Grant grant) {
        return grant.getPermission() == Permission.PERMISSION_ADMIN;
    }

    /** Returns whether the user has the admin permission on the empty prefix. */
    public boolean isClusterAdmin() {
        return clusterAdmin;
    }

    /** Returns whether the user has the access to a key. */
    public boolean allows(KeyAccess access, Bytes key) {
        return (access == KeyAccess.WRITE || readable.contains(key))
                && (access == KeyAccess.READ || writable.contains(key));
    }

    /** Returns whether the user has the access to all keys of a range, which may span grants. */
    public boolean allows(KeyAccess access, KeyRange keys) {
        return (access == KeyAccess.WRITE || readable.contains(keys))
                && (access == KeyAccess.READ || writable.contains(keys));
    }

    /**
     * Returns the parts of a range that the user may read: disjoint, non-empty and in key order.
     */
    public List<KeyRange> readableParts(KeyRange range) {
        return readable.intersect(range);
    }

    /** Returns the mask for routes, region errors and listings. */
    public BoundaryMask boundaryMask() {
        return boundaryMask;
    }
}
