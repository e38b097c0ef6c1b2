package io.flaredb.rpc.auth;

import io.flaredb.proto.tunnel.TunnelGrpc;
import io.grpc.ForwardingServerCallListener;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import io.grpc.StatusException;
import org.jspecify.annotations.Nullable;

/**
 * Repeats the check of a call's {@link AccessRule} for each request, because a client can send a
 * request long after the headers. A unary call is also checked at its half-close, which starts its
 * execution. A denial closes the call, and the service sees a cancellation. Key-value calls are
 * exempt, because the store checks each command when it executes it. Only the first request of a
 * tunnel is checked, because its target checks the calls inside it.
 *
 * <p>The intercepted call must allow {@code close} while the service is sending. Thread-safe.
 */
public final class MessageAccessInterceptor implements ServerInterceptor {
    private final AccessControl access;

    public MessageAccessInterceptor(AccessControl access) {
        this.access = access;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        AccessRule rule = AccessRule.of(call.getMethodDescriptor());
        ServerCall.Listener<Q> service = next.startCall(call, headers);
        return rule == AccessRule.PUBLIC || (rule == AccessRule.KEYS && !isTunnel(call))
                ? service
                : new CheckingListener<>(call, rule, CallerIdentity.current(), service);
    }

    private static boolean isTunnel(ServerCall<?, ?> call) {
        return call.getMethodDescriptor()
                .getFullMethodName()
                .equals(TunnelGrpc.getOpenTunnelMethod().getFullMethodName());
    }

    /** Runs on the connection's event loop. */
    private final class CheckingListener<Q> extends ForwardingServerCallListener<Q> {
        private final ServerCall<Q, ?> call;
        private final @Nullable AccessRule rule;
        private final CallerIdentity caller;
        private ServerCall.Listener<Q> service;
        private boolean denied;
        private boolean relaying;

        CheckingListener(
                ServerCall<Q, ?> call,
                @Nullable AccessRule rule,
                CallerIdentity caller,
                ServerCall.Listener<Q> service) {
            this.call = call;
            this.rule = rule;
            this.caller = caller;
            this.service = service;
        }

        @Override
        protected ServerCall.Listener<Q> delegate() {
            return service;
        }

        @Override
        public void onMessage(Q request) {
            if (relaying || authorize()) {
                relaying = isTunnel(call);
                service.onMessage(request);
            }
        }

        @Override
        public void onHalfClose() {
            if (!call.getMethodDescriptor().getType().clientSendsOneMessage() || authorize()) {
                service.onHalfClose();
            }
        }

        /** Returns whether the call may continue, and otherwise closes it. */
        private boolean authorize() {
            if (!denied) {
                try {
                    AccessInterceptor.authorize(access, caller, rule, call.getMethodDescriptor());
                } catch (StatusException e) {
                    deny(e.getStatus());
                }
            }
            return !denied;
        }

        private void deny(Status status) {
            denied = true;
            access.audit()
                    .denied(
                            caller,
                            AccessInterceptor.operationOf(call.getMethodDescriptor()),
                            status);
            call.close(status, new Metadata());
            service.onCancel();
            service = new ServerCall.Listener<>() {};
        }
    }
}
