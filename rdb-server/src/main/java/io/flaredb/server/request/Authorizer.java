package io.flaredb.server.request;

import io.flaredb.bytes.KeyRange;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.KeyAccess;

/**
 * Decides whether a caller may access keys. {@link KvHandler} consults it for every key and range
 * of every request, and fails the whole request with {@code PERMISSION_DENIED} if one is denied.
 *
 * <p>Implementations must be thread-safe and must not block, because they run on event loops.
 */
@FunctionalInterface
public interface Authorizer {
    Authorizer ALLOW_ALL = (caller, permission, keys) -> true;

    /**
     * Returns whether the caller has the permission for every key in a range.
     *
     * @param keys the range as requested, before it is limited to the region. A single key {@code
     *     k} is passed as {@code [k, k.next())}.
     */
    boolean allows(CallerIdentity caller, KeyAccess permission, KeyRange keys);
}
