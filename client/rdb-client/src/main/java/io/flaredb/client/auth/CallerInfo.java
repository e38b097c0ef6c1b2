package io.flaredb.client.auth;

import java.util.List;
import java.util.Optional;

/**
 * The identity under which the cluster runs this client's requests.
 *
 * @param user "node" for a node certificate. Empty if there is no authentication, because the
 *     cluster has no TLS or the store is embedded; every operation is then allowed
 * @param roles the user's roles. The user root has none and needs none
 */
public record CallerInfo(Optional<String> user, List<RoleInfo> roles) {
    public CallerInfo {
        roles = List.copyOf(roles);
    }
}
