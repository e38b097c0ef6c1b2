package io.flaredb.etcd.service;

import io.flaredb.etcd.auth.Policy;
import io.flaredb.etcd.auth.Tokens;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.proto.AuthGrpc;
import io.flaredb.etcd.proto.ClusterGrpc;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.AccessRule;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.PeerCertificate;
import io.grpc.Attributes;
import io.grpc.Context;
import io.grpc.Contexts;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import io.grpc.StatusException;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Identifies the caller of each call on an etcd port. Unless the port {@link KeySpaceAccess#isOpen
 * is open}, it rejects callers without valid credentials. Rejections have etcd's texts, by which
 * clients decide to authenticate again; the audit log has the exact reasons. Thread-safe.
 */
public final class EtcdAuthenticator implements ServerInterceptor {
    /** Stands for a token of an unknown format, which may be a secret. */
    private static final String MALFORMED = "malformed";

    private static final String BEARER = "Bearer ";

    private static final List<Metadata.Key<String>> TOKEN_HEADERS =
            List.of(
                    Metadata.Key.of("token", Metadata.ASCII_STRING_MARSHALLER),
                    Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER));

    /** Clients call these without a token, or with one that is no longer valid. */
    private static final Set<String> PUBLIC_METHODS =
            Set.of(
                    AuthGrpc.getAuthenticateMethod().getFullMethodName(),
                    ClusterGrpc.getMemberListMethod().getFullMethodName());

    private static final String KEEP_ALIVE =
            LeaseGrpc.getLeaseKeepAliveMethod().getFullMethodName();

    private final KeySpaceClient keySpace;

    public EtcdAuthenticator(KeySpaceClient keySpace) {
        this.keySpace = keySpace;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        MethodDescriptor<Q, R> method = call.getMethodDescriptor();
        String token = tokenIn(headers);
        CallerIdentity anonymous = anonymousAt(call.getAttributes());
        CallerIdentity caller = anonymous;
        try {
            Tokens.Use use =
                    KEEP_ALIVE.equals(method.getFullMethodName())
                            ? Tokens.Use.RENEWAL
                            : Tokens.Use.REQUEST;
            caller = callerOf(call.getAttributes(), token, use).from(anonymous.address());
            cluster().privilegesOf(caller);
        } catch (StatusException e) {
            if (!PUBLIC_METHODS.contains(method.getFullMethodName())
                    && AccessRule.of(method) != AccessRule.PUBLIC) {
                cluster()
                        .audit()
                        .denied(caller, "Etcd" + method.getBareMethodName(), e.getStatus());
                Status denial = translate(e.getStatus(), caller, token != null);
                if (!isLeftToWatchRejector(method, denial)) {
                    call.close(denial, new Metadata());
                    return new ServerCall.Listener<>() {};
                }
            }
            caller = anonymous;
        }
        return Contexts.interceptCall(caller.attachTo(Context.current()), call, headers, next);
    }

    /** Such a call continues without credentials, as far as the {@link WatchRejector}. */
    private static boolean isLeftToWatchRejector(MethodDescriptor<?, ?> method, Status denial) {
        return denial.getCode() == Status.Code.UNAUTHENTICATED
                && WatchGrpc.SERVICE_NAME.equals(method.getServiceName());
    }

    /**
     * Returns the caller of a call that has not started yet, or null if it lacks valid credentials.
     */
    public @Nullable CallerIdentity identify(Attributes transport, Metadata headers) {
        try {
            CallerIdentity caller = callerOf(transport, tokenIn(headers), Tokens.Use.REQUEST);
            cluster().privilegesOf(caller);
            return caller;
        } catch (StatusException e) {
            return null; // the call reports the reason
        }
    }

    /**
     * Returns whether a caller may read the metrics, and audits a denial. As on the node's HTTP
     * port, any caller that the port admits may.
     */
    public boolean admitsScrape(Attributes transport, Metadata headers) {
        try {
            cluster().privilegesOf(callerOf(transport, tokenIn(headers), Tokens.Use.REQUEST));
            return true;
        } catch (StatusException e) {
            cluster().audit().denied(anonymousAt(transport), "GET /metrics", e.getStatus());
            return false;
        }
    }

    private AccessControl cluster() {
        return keySpace.access().cluster;
    }

    /** A caller with the key space's own credentials has them as its token ID. */
    private CallerIdentity callerOf(Attributes transport, @Nullable String token, Tokens.Use use)
            throws StatusException {
        KeySpaceAccess access = keySpace.access();
        String tokenId = token == null ? null : Tokens.idOf(token);
        if (access.isOpen) {
            CallerIdentity caller = cluster().identifyCall(transport, null);
            if (token != null) {
                return caller.withTokenId(Objects.requireNonNullElse(tokenId, MALFORMED));
            }
            String name = PeerCertificate.commonNameOf(transport);
            return name.isEmpty() ? caller : caller.withTokenId(CallerIdentity.COMMON_NAME + name);
        }
        if (tokenId == null) {
            return cluster().identifyCall(transport, token == null ? null : BEARER + token);
        }
        Policy policy = access.policy();
        if (access.tokens.userOf(tokenId, policy, use) == null
                && !access.tokens.isNewerThan(tokenId, policy)) {
            throw Status.UNAUTHENTICATED
                    .withDescription(
                            "the key space has not issued the token, or it is no longer valid")
                    .asException();
        }
        return CallerIdentity.ownerOf(keySpace.namespace()).withTokenId(tokenId);
    }

    /** The scheme is optional, because etcd's clients send only the token. */
    private static @Nullable String tokenIn(Metadata headers) {
        for (Metadata.Key<String> header : TOKEN_HEADERS) {
            String value = headers.get(header);
            if (value != null && !value.isEmpty()) {
                return value.regionMatches(true, 0, BEARER, 0, BEARER.length())
                        ? value.substring(BEARER.length()).strip()
                        : value;
            }
        }
        return null;
    }

    private static Status translate(Status failure, CallerIdentity caller, boolean hasToken) {
        if (failure.getCode() != Status.Code.UNAUTHENTICATED) {
            return failure;
        }
        if (hasToken) {
            return EtcdError.INVALID_AUTH_TOKEN.status();
        }
        return caller.kind() == CallerIdentity.Kind.ANONYMOUS
                ? EtcdError.USER_EMPTY.status()
                : EtcdError.PERMISSION_DENIED.status();
    }

    private static CallerIdentity anonymousAt(Attributes transport) {
        return CallerIdentity.ANONYMOUS.from(transport.get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR));
    }
}
