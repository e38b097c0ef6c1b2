package io.flaredb.net.connect;

import io.flaredb.net.tls.NotANodeException;
import io.grpc.Status;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.util.HexFormat;
import java.util.Locale;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;

/**
 * The reasons why two sides cannot establish a TLS connection. Each persists until a certificate or
 * an option changes. The server has processed no request of such a connection.
 */
public enum TlsFailure {
    SERVER_REQUIRES_TLS(
            "the server requires TLS; connect with the cluster's CA certificate (--tls-ca)"),
    SERVER_WITHOUT_TLS(
            "the server does not use TLS; connect without the TLS options, or enable TLS on the server"),
    SERVER_NOT_TRUSTED(
            "the server's certificate is not from a trusted CA; check the CA file (--tls-ca)"),
    SERVER_EXPIRED(
            "the server's certificate has expired or is not valid yet; renew it, or check the clocks"),
    WRONG_HOST(
            "the server's certificate is not valid for this host; connect to a name or IP address that it lists"),
    SERVER_NOT_A_NODE(
            "the server's certificate is not a node certificate; check the address and --tls-node-names"),
    CLIENT_EXPIRED(
            "the server rejected the client certificate, which has expired or is not valid yet; renew it, or check the clocks"),
    CLIENT_NOT_TRUSTED(
            "the server rejected the client certificate; use one from a CA that the server trusts");

    /** The header of a TLS alert record. */
    private static final String ALERT_HEADER = "1503030002";

    private static final String FATAL_UNEXPECTED_MESSAGE = "020a";

    private final String description;

    TlsFailure(String description) {
        this.description = description;
    }

    /** Returns the failure and its remedy, for an error message. */
    public String description() {
        return description;
    }

    /** Returns the TLS alert with which a server responds to a client that does not use TLS. */
    public static byte[] alertForPlaintext() {
        return HexFormat.of().parseHex(ALERT_HEADER + FATAL_UNEXPECTED_MESSAGE);
    }

    /**
     * Returns the TLS failure that has caused a call's status, or null. Netty and the JDK
     * distinguish most of these failures only in their messages.
     */
    public static @Nullable TlsFailure of(Status status) {
        TlsFailure failure = null;
        for (Throwable t = status.getCause(); t != null; t = t.getCause()) {
            TlsFailure deeper = of(t);
            failure = deeper != null ? deeper : failure;
        }
        return failure;
    }

    private static @Nullable TlsFailure of(Throwable cause) {
        String message = String.valueOf(cause.getMessage()).toLowerCase(Locale.ROOT);
        if (cause instanceof CertificateExpiredException
                || cause instanceof CertificateNotYetValidException) {
            return SERVER_EXPIRED;
        }
        if (cause instanceof NotANodeException) {
            return SERVER_NOT_A_NODE;
        }
        if (cause instanceof CertificateException) {
            return message.startsWith("no subject alternative")
                            || message.startsWith("no name matching")
                    ? WRONG_HOST
                    : SERVER_NOT_TRUSTED;
        }
        if (!(cause instanceof SSLException)) {
            return message.endsWith("first 5 bytes: " + ALERT_HEADER) ? SERVER_REQUIRES_TLS : null;
        }
        if (cause.getClass().getSimpleName().equals("NotSslRecordException")) {
            return SERVER_WITHOUT_TLS;
        }
        if (message.contains("certificate_expired")) {
            return CLIENT_EXPIRED;
        }
        return message.contains("unknown_ca")
                        || message.contains("certificate_unknown")
                        || message.contains("bad_certificate")
                ? CLIENT_NOT_TRUSTED
                : null;
    }
}
