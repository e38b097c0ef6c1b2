package io.flaredb.client.auth;

import java.util.List;

/**
 * A user, who authenticates with a token or with a client certificate whose common name is the
 * user's name.
 *
 * @param roles the names of the user's roles, in ascending order
 * @param tokens in the order of their creation; may include expired tokens
 */
public record UserInfo(String name, List<String> roles, List<TokenInfo> tokens) {
    public UserInfo {
        roles = List.copyOf(roles);
        tokens = List.copyOf(tokens);
    }
}
