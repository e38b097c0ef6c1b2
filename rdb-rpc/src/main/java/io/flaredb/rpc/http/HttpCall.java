package io.flaredb.rpc.http;

import java.net.SocketAddress;
import java.security.cert.X509Certificate;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The parts of a GET or HEAD request that a route can use.
 *
 * @param authorization the value of the {@code Authorization} header, or null
 * @param certificates the client's verified certificate chain; empty if the client sent none
 */
public record HttpCall(
        SocketAddress remoteAddress,
        @Nullable String authorization,
        List<X509Certificate> certificates) {
    /** Omits the authorization header, which is a secret. */
    @Override
    public String toString() {
        return "HTTP request from " + remoteAddress;
    }
}
