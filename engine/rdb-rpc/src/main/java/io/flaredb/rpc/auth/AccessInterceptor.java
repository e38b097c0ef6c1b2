package io.flaredb.rpc.auth;

import io.flaredb.net.connect.UserBinding;
import io.flaredb.rpc.auth.CallerIdentity.Kind;
import io.grpc.Context;
import io.grpc.Contexts;
import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import io.grpc.StatusException;
import java.net.SocketAddress;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Authenticates each call of a server with TLS and applies its {@link AccessRule}. It decides from
 * the call's headers, so the server buffers no request of a denied call. An accepted call has its
 * {@link CallerIdentity#current} set.
 *
 * <p>It must be the first interceptor, and the server needs {@link PeerCertificate#reader}.
 * Thread-safe.
 */
public final class AccessInterceptor implements ServerInterceptor {
    private static final Metadata.Key<String> AUTHORIZATION =
            Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

    private final AccessControl access;

    public AccessInterceptor(AccessControl access) {
        this.access = access;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        MethodDescriptor<Q, R> method = call.getMethodDescriptor();
        AccessRule rule = AccessRule.of(method);
        SocketAddress address = call.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR);
        String boundUser = UserBinding.userIn(headers);
        CallerIdentity caller = CallerIdentity.ANONYMOUS.from(address);
        try {
            caller =
                    access.identifyCall(call.getAttributes(), headers.get(AUTHORIZATION))
                            .from(address);
            caller =
                    access.onBehalfOf(
                            caller,
                            Objects.requireNonNullElse(headers.get(OnBehalfOf.HEADER), ""),
                            Objects.requireNonNullElse(
                                    headers.get(OnBehalfOf.TOKEN_ID_HEADER), ""));
            checkBinding(caller, boundUser);
            authorize(access, caller, rule, method);
        } catch (StatusException e) {
            if (rule == AccessRule.PUBLIC) {
                return next.startCall(call, headers); // as an anonymous caller
            }
            access.audit().denied(caller, operationOf(method), e.getStatus());
            call.close(e.getStatus(), new Metadata());
            return new ServerCall.Listener<>() {};
        }
        return Contexts.interceptCall(
                Context.current().withValue(CallerIdentity.CONTEXT_KEY, caller),
                "".equals(boundUser) ? namingUser(call, caller) : call,
                headers,
                next);
    }

    private static void checkBinding(CallerIdentity caller, @Nullable String boundUser)
            throws StatusException {
        if (boundUser != null && !boundUser.isEmpty() && !boundUser.equals(caller.userName())) {
            throw Status.UNAUTHENTICATED
                    .withDescription(
                            "the new token or certificate belongs to %s, but a client cannot change its user; create a new client"
                                    .formatted(caller))
                    .asException();
        }
    }

    /** Adds the authenticated user to the response headers; see {@link UserBinding}. */
    private static <Q, R> ServerCall<Q, R> namingUser(
            ServerCall<Q, R> call, CallerIdentity caller) {
        return new SimpleForwardingServerCall<>(call) {
            @Override
            public void sendHeaders(Metadata headers) {
                UserBinding.put(headers, caller.userName());
                super.sendHeaders(headers);
            }
        };
    }

    /** Checks a caller against a method's rule under the current policy. */
    static void authorize(
            AccessControl access,
            CallerIdentity caller,
            @Nullable AccessRule rule,
            MethodDescriptor<?, ?> method)
            throws StatusException {
        Privileges privileges = access.privilegesOf(caller);
        String problem =
                switch (rule) {
                    case null -> "the server has no access rule for it";
                    case PUBLIC, AUTHENTICATED, KEYS -> null;
                    case ADMIN ->
                            privileges.isClusterAdmin()
                                    ? null
                                    : "it requires the admin permission on all keys";
                    case NODE ->
                            caller.kind() == Kind.NODE ? null : "it requires a node certificate";
                };
        if (problem != null) {
            throw Status.PERMISSION_DENIED
                    .withDescription(
                            "%s may not call %s: %s"
                                    .formatted(caller, operationOf(method), problem))
                    .asException();
        }
    }

    static String operationOf(MethodDescriptor<?, ?> method) {
        return Objects.requireNonNullElse(method.getBareMethodName(), method.getFullMethodName());
    }
}
