package io.flaredb.client.auth;

import io.flaredb.bytes.Bytes;
import java.util.Objects;

/**
 * A permission on all keys that start with a prefix, in both key spaces.
 *
 * @param prefix at most 4 KiB; empty means all keys
 */
public record Grant(Permission permission, Bytes prefix) {
    public Grant {
        Objects.requireNonNull(permission, "permission");
        Objects.requireNonNull(prefix, "prefix");
    }
}
