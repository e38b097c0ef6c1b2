package io.flaredb.client.auth;

import java.util.List;

/**
 * A named set of grants that users can be given.
 *
 * @param grants ordered by prefix, then by permission
 */
public record RoleInfo(String name, List<Grant> grants) {
    public RoleInfo {
        grants = List.copyOf(grants);
    }
}
