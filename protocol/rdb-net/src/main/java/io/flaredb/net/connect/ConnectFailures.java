package io.flaredb.net.connect;

import io.flaredb.net.tls.NotANodeException;
import io.grpc.Status;
import java.net.ConnectException;
import java.net.UnknownHostException;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;

/** Names the reason why a gRPC channel could not connect. */
public final class ConnectFailures {
    public static final String UNKNOWN_HOST = "unknown host";
    public static final String TIMED_OUT = "connect timed out";

    private ConnectFailures() {}

    /** Returns the reason, or null if the status is not a recognized connection failure. */
    public static @Nullable String describe(Status status) {
        for (Throwable t = status.getCause(); t != null; t = t.getCause()) {
            if (t instanceof NotANodeException) {
                return t.getMessage(); // names the certificate's subject
            }
            if (t instanceof UnknownHostException) {
                return UNKNOWN_HOST;
            }
            if (t instanceof ConnectException) {
                // Netty and the operating system report a timeout only in the message.
                if (String.valueOf(t.getMessage()).contains("timed out")) {
                    return TIMED_OUT;
                }
                if (t.getCause() instanceof ConnectException) {
                    return "connection refused";
                }
            }
        }
        TlsFailure tls = TlsFailure.of(status);
        if (tls != null) {
            return tls.description();
        }
        for (Throwable t = status.getCause(); t != null; t = t.getCause()) {
            if (t instanceof SSLException) {
                return "TLS error (%s); check the certificates and the server's log"
                        .formatted(
                                String.valueOf(t.getMessage())
                                        .replaceFirst(".*OPENSSL_internal:", ""));
            }
        }
        // gRPC appends a dump of Netty's pipeline to this description.
        return String.valueOf(status.getDescription())
                        .startsWith("Connection closed while performing TLS negotiation")
                ? "the connection was closed during the TLS handshake; see the server's log"
                : null;
    }
}
