package io.flaredb.rpc.auth;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.rpc.auth.CallerIdentity.Kind;
import io.flaredb.rpc.auth.PolicyIndex.UserToken;
import io.flaredb.rpc.monitor.ClusterClock;
import io.grpc.Attributes;
import io.grpc.Status;
import io.grpc.StatusException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Authenticates callers and looks up their privileges in the newest access policy that this process
 * has received. A process has one instance, which its store and its PD member share.
 *
 * <p>A check fails with one of three statuses. UNAUTHENTICATED: the credentials are missing or
 * invalid. PERMISSION_DENIED: the caller lacks a permission. UNAVAILABLE: the process has no policy
 * yet, or cannot confirm an expiry. No method blocks. Thread-safe.
 */
public final class AccessControl {
    private static final PolicyIndex NO_POLICY = new PolicyIndex(AccessPolicy.getDefaultInstance());

    /** Allows everything. It is shared by all servers without TLS, so it retains no policy. */
    public static final AccessControl DISABLED =
            new AccessControl(
                    false, Set.of(), System::currentTimeMillis, () -> false, new AuditLog());

    /**
     * For a process that has neither TLS nor {@code --insecure}. It allows everything, except that
     * no caller counts as an administrator of data that has its own users.
     */
    public static final AccessControl LOOPBACK =
            new AccessControl(
                    false, Set.of(), System::currentTimeMillis, () -> false, DISABLED.audit());

    private final boolean enabled;
    private final Set<String> nodeNames;
    private final LongSupplier wallClock;
    private final BooleanSupplier clockIsUnverified;
    private final AuditLog audit;
    private volatile PolicyIndex index = NO_POLICY; // written under the lock of this object

    AccessControl(
            boolean enabled,
            Set<String> nodeNames,
            LongSupplier wallClock,
            BooleanSupplier clockIsUnverified,
            AuditLog audit) {
        this.audit = audit;
        this.enabled = enabled;
        this.nodeNames = Set.copyOf(nodeNames);
        this.wallClock = wallClock;
        this.clockIsUnverified = clockIsUnverified;
    }

    /**
     * Returns the access control of a process with TLS.
     *
     * @param nodeNames the common names and DNS names that identify a node certificate, in addition
     *     to the common name {@code node}
     * @param wallClock milliseconds since the Unix epoch, for the expiry of credentials
     */
    public static AccessControl enabled(Set<String> nodeNames, LongSupplier wallClock) {
        return new AccessControl(true, nodeNames, wallClock, () -> false, new AuditLog());
    }

    /**
     * Like {@link #enabled(Set, LongSupplier)}, but one wrong clock expires no credentials. Servers
     * without a majority use the earliest clock, whose server would accept the credentials anyway.
     */
    public static AccessControl enabled(Set<String> nodeNames, ClusterClock clock) {
        return new AccessControl(
                true,
                nodeNames,
                () -> clock.limitToUndisputed(clock.millis()),
                clock::isUnverified,
                new AuditLog());
    }

    public boolean isEnabled() {
        return enabled;
    }

    public AuditLog audit() {
        return audit;
    }

    /**
     * Enforces a policy from now on, also on open streams, unless a newer one is in force. Until
     * the first call, only nodes and root's certificate are accepted, and other users receive
     * UNAVAILABLE. Call it for the empty policy of revision 0 as well.
     */
    public synchronized void update(AccessPolicy policy) {
        if (enabled && (index == NO_POLICY || policy.getRevision() > policy().getRevision())) {
            index = new PolicyIndex(policy);
        }
    }

    /** Returns the policy in force. It is empty if access control is disabled. */
    public AccessPolicy policy() {
        return index.policy();
    }

    /** Returns whether a certificate that the CA has issued identifies a node. */
    public boolean isNode(X509Certificate certificate) {
        String name = CertificateNames.commonName(certificate);
        return name.equals(CallerIdentity.NODE.name())
                || nodeNames.contains(name)
                || (!nodeNames.isEmpty()
                        && CertificateNames.dnsNames(certificate).anyMatch(nodeNames::contains));
    }

    /**
     * Identifies a caller. A token takes precedence over a certificate, also if it is invalid.
     *
     * @param certificate the client certificate that the TLS handshake has verified, if any
     * @param authorization the value of the {@code authorization} header, if any
     * @return a node or an existing user; {@link CallerIdentity#ANONYMOUS} only if access control
     *     is disabled
     */
    public CallerIdentity authenticate(
            @Nullable X509Certificate certificate, @Nullable String authorization)
            throws StatusException {
        CallerIdentity caller =
                identify(
                        certificate == null ? null : new PeerCertificate(certificate, this),
                        authorization);
        privilegesOf(caller);
        return caller;
    }

    /**
     * Returns the identity that a call's token names, or else that of its connection's certificate.
     * As with {@link #identify}, the caller must check it with {@link #privilegesOf}.
     */
    public CallerIdentity identifyCall(Attributes transport, @Nullable String authorization)
            throws StatusException {
        PeerCertificate peer = transport.get(PeerCertificate.ATTRIBUTE);
        if (peer != null && peer.hasExpiredSinceHandshake()) {
            throw Status.UNAVAILABLE
                    .withDescription(
                            "the client certificate of this connection has expired; reconnect")
                    .asException();
        }
        return identify(peer, authorization);
    }

    /**
     * Returns the identity that a token names, or else that of the certificate. The identity may be
     * anonymous or a user that does not exist, so the caller must check it with {@link
     * #privilegesOf}.
     */
    CallerIdentity identify(@Nullable PeerCertificate certificate, @Nullable String authorization)
            throws StatusException {
        if (!enabled) {
            return CallerIdentity.ANONYMOUS;
        }
        if (authorization != null) {
            return identifyToken(authorization);
        }
        if (certificate == null) {
            return CallerIdentity.ANONYMOUS;
        }
        if (certificate.hasExpired()) { // a connection or a TLS session can outlive it
            throw expired(
                    "the client certificate expired at %s; renew it"
                            .formatted(certificate.expiry()));
        }
        return certificate.identity();
    }

    long currentTimeMillis() {
        return wallClock.getAsLong();
    }

    private CallerIdentity identifyToken(String authorization) throws StatusException {
        String scheme = "Bearer ";
        if (!authorization.regionMatches(true, 0, scheme, 0, scheme.length())) {
            throw unauthenticated(
                    "the authorization header is malformed; it must be \"Bearer TOKEN\"");
        }
        String token = authorization.substring(scheme.length()).strip();
        PolicyIndex current = index;
        UserToken found =
                current.tokenWithHash(
                        ByteString.copyFrom(Hashing.sha256().hashString(token, UTF_8).asBytes()));
        if (found == null) {
            throw unknown(current, "the token is unknown or has been revoked; create a new one");
        }
        return new CallerIdentity(Kind.USER, found.user(), found.token().getId(), false, null);
    }

    /**
     * Returns the identity under which a request runs.
     *
     * @param user the user that the request names as its origin; empty if it names none
     * @param tokenId the ID of the token that this user presented; empty if there was none
     * @throws StatusException if a caller that is not a node names a user
     */
    public CallerIdentity onBehalfOf(CallerIdentity sender, String user, String tokenId)
            throws StatusException {
        if (user.isEmpty() || !enabled) {
            return sender;
        }
        if (sender.kind() != Kind.NODE) {
            throw Status.PERMISSION_DENIED
                    .withDescription(
                            sender + " cannot send a request on behalf of a user; only a node can")
                    .asException();
        }
        return new CallerIdentity(Kind.USER, user, tokenId, true, sender.address());
    }

    /**
     * Returns a caller's privileges under the current policy. A node may access all keys. The
     * privileges of a namespace's owner apply only to that namespace, to which the store confines
     * its requests.
     *
     * @throws StatusException if the caller is anonymous, or its user or token is no longer valid
     */
    public Privileges privilegesOf(CallerIdentity caller) throws StatusException {
        if (!enabled) {
            return Privileges.ALL;
        }
        return switch (caller.kind()) {
            case NODE, EMBEDDED -> Privileges.ALL;
            case USER ->
                    caller.isNamespaceOwner() ? Privileges.READ_WRITE : privilegesOfUser(caller);
            case ANONYMOUS ->
                    throw unauthenticated(
                            "the caller has no credentials; present a client certificate or a token");
        };
    }

    /** Returns a caller's privileges, or none if its credentials have become invalid. */
    public Privileges privilegesOrNone(CallerIdentity caller) {
        try {
            return privilegesOf(caller);
        } catch (StatusException _) {
            return Privileges.NONE;
        }
    }

    private Privileges privilegesOfUser(CallerIdentity caller) throws StatusException {
        PolicyIndex current = index;
        if (!caller.tokenId().isEmpty()) {
            checkToken(caller, current);
        }
        Privileges privileges = current.privilegesOf(caller.name());
        if (privileges == null) {
            throw unknown(current, caller + " does not exist; create it with flaredb user create");
        }
        return privileges;
    }

    private void checkToken(CallerIdentity caller, PolicyIndex current) throws StatusException {
        UserToken stored = current.tokenWithId(caller.tokenId());
        if (stored == null || !stored.user().equals(caller.name())) {
            throw unknown(
                    current,
                    "token %s has been revoked; create a new one".formatted(caller.tokenId()));
        }
        long expiresMs = stored.token().getExpiresMs();
        if (expiresMs != 0 && wallClock.getAsLong() >= expiresMs) {
            throw expired(
                    "token %s expired at %s; create a new one"
                            .formatted(caller.tokenId(), Instant.ofEpochMilli(expiresMs)));
        }
    }

    /** A denial is final, and would end the caller's watches and locks. */
    private StatusException expired(String description) {
        return clockIsUnverified.getAsBoolean()
                ? Status.UNAVAILABLE
                        .withDescription(
                                "the server reaches no other server to verify its clock; if that clock is right, "
                                        + description)
                        .asException()
                : unauthenticated(description);
    }

    /** A process without a policy cannot tell whether a user or a token exists. */
    private static StatusException unknown(PolicyIndex searched, String description) {
        return searched == NO_POLICY
                ? Status.UNAVAILABLE
                        .withDescription(
                                "the server has no users yet, because it is starting or its cluster is not initialized; retry, or use root's certificate")
                        .asException()
                : unauthenticated(description);
    }

    private static StatusException unauthenticated(String description) {
        return Status.UNAUTHENTICATED.withDescription(description).asException();
    }
}
