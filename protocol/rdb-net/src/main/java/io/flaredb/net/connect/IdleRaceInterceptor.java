package io.flaredb.net.connect;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.Context;
import io.grpc.ForwardingClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;

/**
 * Recreates a call that was created at the moment when its channel became idle. Since <a
 * href="https://github.com/grpc/grpc-java/pull/12832">grpc-java 12832</a>, such a call throws from
 * {@code start}, before it has sent anything or used its listener.
 *
 * <p>Add it to a channel before all other interceptors, so that they see only one call.
 * Thread-safe.
 */
public final class IdleRaceInterceptor implements ClientInterceptor {
    private static final String RESOLUTION_PENDING = "Resolution is pending";

    @Override
    public <Q, R> ClientCall<Q, R> interceptCall(
            MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
        Context context = Context.current();
        return new ForwardingClientCall<>() {
            private volatile ClientCall<Q, R> call = next.newCall(method, options);

            @Override
            protected ClientCall<Q, R> delegate() {
                return call;
            }

            @Override
            public void start(Listener<R> listener, Metadata headers) {
                try {
                    call.start(listener, headers);
                } catch (IllegalStateException e) {
                    if (!RESOLUTION_PENDING.equals(e.getMessage())) {
                        throw e;
                    }
                    context.run(() -> call = next.newCall(method, options));
                    start(listener, headers);
                }
            }
        };
    }
}
