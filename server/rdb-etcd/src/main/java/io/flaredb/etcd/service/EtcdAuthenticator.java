package io.flaredb.etcd.service;

import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.proto.AuthGrpc;
import io.flaredb.etcd.proto.ClusterGrpc;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.AccessRule;
import io.flaredb.rpc.auth.CallerIdentity;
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
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Identifies the caller of each call on an etcd port with TLS. The request path then checks the
 * caller's permissions for each request. Rejections have etcd's texts, by which clients decide to
 * authenticate again; the audit log has the exact reasons. Thread-safe.
 */
public record EtcdAuthenticator(AccessControl access) implements ServerInterceptor {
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

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        if (!access.isEnabled()) {
            return next.startCall(call, headers);
        }
        MethodDescriptor<Q, R> method = call.getMethodDescriptor();
        String authorization = authorizationIn(headers);
        CallerIdentity anonymous =
                CallerIdentity.ANONYMOUS.from(
                        call.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR));
        CallerIdentity caller = anonymous;
        try {
            caller =
                    access.identifyCall(call.getAttributes(), authorization)
                            .from(anonymous.address());
            var unused = access.privilegesOf(caller);
        } catch (StatusException e) {
            if (!PUBLIC_METHODS.contains(method.getFullMethodName())
                    && AccessRule.of(method) != AccessRule.PUBLIC) {
                access.audit().denied(caller, "Etcd" + method.getBareMethodName(), e.getStatus());
                call.close(translate(e.getStatus(), caller, authorization != null), new Metadata());
                return new ServerCall.Listener<>() {};
            }
            caller = anonymous;
        }
        return Contexts.interceptCall(caller.attachTo(Context.current()), call, headers, next);
    }

    /**
     * Returns the caller of a call that has not started yet, or null if it lacks valid credentials.
     */
    public @Nullable CallerIdentity identify(Attributes transport, Metadata headers) {
        try {
            CallerIdentity caller = access.identifyCall(transport, authorizationIn(headers));
            var unused = access.privilegesOf(caller);
            return caller;
        } catch (StatusException e) {
            return null; // the call reports the reason
        }
    }

    /**
     * Returns whether a caller may read the metrics, and audits a denial. As on the node's HTTP
     * port, any user of the cluster may. The key space's own users play no part, as in etcd.
     */
    public boolean admitsScrape(Attributes transport, Metadata headers) {
        if (!access.isEnabled()) {
            return true;
        }
        try {
            var unused =
                    access.privilegesOf(access.identifyCall(transport, authorizationIn(headers)));
            return true;
        } catch (StatusException e) {
            access.audit()
                    .denied(
                            CallerIdentity.ANONYMOUS.from(
                                    transport.get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR)),
                            "GET /metrics",
                            e.getStatus());
            return false;
        }
    }

    /** The scheme is optional, because etcd's clients send only the token. */
    private static @Nullable String authorizationIn(Metadata headers) {
        for (Metadata.Key<String> header : TOKEN_HEADERS) {
            String value = headers.get(header);
            if (value != null && !value.isEmpty()) {
                return value.regionMatches(true, 0, BEARER, 0, BEARER.length())
                        ? value
                        : BEARER + value;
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
}
