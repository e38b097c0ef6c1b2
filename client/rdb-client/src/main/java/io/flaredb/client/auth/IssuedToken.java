package io.flaredb.client.auth;

/**
 * A new token. The cluster stores only its hash, so it cannot be retrieved later.
 *
 * @param token the complete, secret token
 */
public record IssuedToken(String token, TokenInfo info) {
    /** Omits the secret. */
    @Override
    public String toString() {
        return "IssuedToken[info=" + info + "]";
    }
}
