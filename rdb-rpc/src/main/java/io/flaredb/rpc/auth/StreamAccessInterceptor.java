package io.flaredb.rpc.auth;

import io.grpc.ForwardingServerCallListener;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import io.grpc.StatusException;

/**
 * Closes a user's stream at its first request after the user's token has expired or has been
 * revoked, or the user has been deleted. The service sees a cancellation. Key-value streams are
 * exempt, because the store checks each of their commands.
 *
 * <p>The intercepted call must allow {@code close} while the service is sending. Thread-safe.
 */
public final class StreamAccessInterceptor implements ServerInterceptor {
    private final AccessControl access;

    public StreamAccessInterceptor(AccessControl access) {
        this.access = access;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        MethodDescriptor<Q, R> method = call.getMethodDescriptor();
        ServerCall.Listener<Q> service = next.startCall(call, headers);
        return method.getType().clientSendsOneMessage() || AccessRule.of(method) == AccessRule.KEYS
                ? service
                : new CheckingListener<>(call, CallerIdentity.current(), service);
    }

    /** Runs on the connection's event loop. */
    private final class CheckingListener<Q> extends ForwardingServerCallListener<Q> {
        private final ServerCall<Q, ?> call;
        private final CallerIdentity caller;
        private ServerCall.Listener<Q> service;
        private boolean denied;

        CheckingListener(
                ServerCall<Q, ?> call, CallerIdentity caller, ServerCall.Listener<Q> service) {
            this.call = call;
            this.caller = caller;
            this.service = service;
        }

        @Override
        protected ServerCall.Listener<Q> delegate() {
            return service;
        }

        @Override
        public void onMessage(Q request) {
            if (denied) {
                return;
            }
            try {
                var _ = access.privilegesOf(caller);
            } catch (StatusException e) {
                deny(e.getStatus());
                return;
            }
            service.onMessage(request);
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
