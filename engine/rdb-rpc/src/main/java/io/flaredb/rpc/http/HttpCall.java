package io.flaredb.rpc.http;

import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.CallerIdentity;
import io.grpc.StatusException;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.Map;

/**
 * An HTTP request.
 *
 * @param headers by name in lower case; the values of a repeated header are joined with commas
 * @param body decoded as UTF-8
 * @param certificates the client's verified certificate chain; empty if the client sent none
 */
public record HttpCall(
        String method,
        String path,
        Map<String, String> headers,
        String body,
        InetSocketAddress localAddress,
        SocketAddress remoteAddress,
        List<X509Certificate> certificates) {

    /**
     * Identifies the caller by its token or certificate, and records a denial in the audit log.
     *
     * @throws StatusException see {@link AccessControl#authenticate}
     */
    public CallerIdentity authenticate(AccessControl access) throws StatusException {
        try {
            return access.authenticate(
                    certificates.isEmpty() ? null : certificates.getFirst(),
                    headers.get("authorization"));
        } catch (StatusException e) {
            access.audit()
                    .denied(
                            CallerIdentity.ANONYMOUS.from(remoteAddress),
                            method + " " + path,
                            e.getStatus());
            throw e;
        }
    }

    /** Omits the headers and the body, which may contain secrets. */
    @Override
    public String toString() {
        return "HTTP request from " + remoteAddress;
    }
}
