package io.flaredb.rpc.auth;

import io.flaredb.net.tls.PeerTrustMonitor;
import io.grpc.Attributes;
import io.grpc.Grpc;
import io.grpc.ServerTransportFilter;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.Arrays;
import java.util.function.Function;
import javax.net.ssl.SSLSession;
import org.jspecify.annotations.Nullable;

/** The identity and expiry of a connection's verified client certificate. Thread-safe. */
public final class PeerCertificate {
    /** The transport attribute. It is absent if the client has presented no certificate. */
    static final Attributes.Key<PeerCertificate> ATTRIBUTE =
            Attributes.Key.create("peer-certificate");

    private final AccessControl access;
    private final CallerIdentity identity;
    private final String commonName;
    private final long expiryMs;
    private final boolean wasValidAtHandshake;

    PeerCertificate(X509Certificate certificate, AccessControl access) {
        this(certificate, access, identityIn(certificate, access));
    }

    private PeerCertificate(
            X509Certificate certificate, AccessControl access, CallerIdentity identity) {
        this.access = access;
        this.identity = identity;
        this.commonName = CertificateNames.commonName(certificate);
        this.expiryMs = certificate.getNotAfter().toInstant().toEpochMilli();
        this.wasValidAtHandshake = access.currentTimeMillis() <= expiryMs;
    }

    /** Only a port can confer the ownership of a namespace, so such a common name is ignored. */
    private static CallerIdentity identityIn(X509Certificate certificate, AccessControl access) {
        if (access.isNode(certificate)) {
            return CallerIdentity.NODE;
        }
        CallerIdentity user = CallerIdentity.user(CertificateNames.commonName(certificate));
        return user.isNamespaceOwner() ? CallerIdentity.user("") : user;
    }

    /** Returns a filter that sets {@link #ATTRIBUTE} on each new connection. */
    public static ServerTransportFilter reader(AccessControl access) {
        return reader(access, certificate -> identityIn(certificate, access));
    }

    /** The same for a port that assigns its own identities to certificates. */
    public static ServerTransportFilter reader(
            AccessControl access, Function<X509Certificate, CallerIdentity> identify) {
        return new ServerTransportFilter() {
            @Override
            public Attributes transportReady(Attributes transport) {
                X509Certificate leaf = leafOf(transport.get(Grpc.TRANSPORT_ATTR_SSL_SESSION));
                return leaf == null
                        ? transport
                        : transport.toBuilder()
                                .set(
                                        ATTRIBUTE,
                                        new PeerCertificate(leaf, access, identify.apply(leaf)))
                                .build();
            }
        };
    }

    /** Returns the common name of a connection's client certificate, or an empty string. */
    public static String commonNameOf(Attributes transport) {
        PeerCertificate peer = transport.get(ATTRIBUTE);
        return peer == null ? "" : peer.commonName;
    }

    /** Returns whether the client of a session has presented a node certificate. */
    public static boolean isOfNode(SSLSession session, AccessControl access) {
        X509Certificate leaf = leafOf(session);
        return leaf != null && access.isNode(leaf);
    }

    private static @Nullable X509Certificate leafOf(@Nullable SSLSession session) {
        return session == null
                ? null
                : Arrays.stream(PeerTrustMonitor.chainOf(session)).findFirst().orElse(null);
    }

    CallerIdentity identity() {
        return identity;
    }

    Instant expiry() {
        return Instant.ofEpochMilli(expiryMs);
    }

    boolean hasExpired() {
        return access.currentTimeMillis() > expiryMs;
    }

    /**
     * Returns whether the connection has outlived the certificate. Its calls may then be retried on
     * a new connection, because the client may have a renewed certificate.
     */
    boolean hasExpiredSinceHandshake() {
        return wasValidAtHandshake && hasExpired();
    }
}
