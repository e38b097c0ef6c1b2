package io.flaredb.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.IdleRaceInterceptor;
import io.flaredb.proto.tunnel.TunnelGrpc;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ClientInterceptors;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.lang.reflect.Method;
import java.net.ConnectException;
import java.util.concurrent.CompletableFuture;
import org.assertj.core.util.introspection.FieldSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The race lasts nanoseconds, so these tests create the losing call with gRPC's private method. */
@Timeout(60)
class IdleChannelTest {
    private final ManagedChannel idle =
            RpcChannel.to(new HostAndPort("127.0.0.1", 1), InsecureChannelCredentials.create())
                    .build();
    private final Channel racing = ClientInterceptors.intercept(idle, new FirstCallLosesTheRace());

    @AfterEach
    void close() {
        idle.shutdownNow();
    }

    @Test
    void grpcCannotStartTheLosingCall() {
        assertThatThrownBy(() -> call(racing)).isInstanceOf(IllegalStateException.class);
    }

    @Test
    void interceptorRecreatesTheLosingCall() {
        Status status = call(ClientInterceptors.intercept(racing, new IdleRaceInterceptor()));
        assertThat(status.getCause()).isInstanceOf(ConnectException.class);
    }

    private static Status call(Channel channel) {
        CompletableFuture<Status> closed = new CompletableFuture<>();
        channel.newCall(TunnelGrpc.getOpenTunnelMethod(), CallOptions.DEFAULT)
                .start(
                        new ClientCall.Listener<>() {
                            @Override
                            public void onClose(Status status, Metadata trailers) {
                                closed.complete(status);
                            }
                        },
                        new Metadata());
        return closed.join();
    }

    private static final class FirstCallLosesTheRace implements ClientInterceptor {
        private int calls;

        @Override
        @SuppressWarnings("unchecked") // the type that the method declares
        public <Q, R> ClientCall<Q, R> interceptCall(
                MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
            if (calls++ > 0) {
                return next.newCall(method, options);
            }
            Channel real =
                    FieldSupport.extraction()
                            .fieldValue("delegate.realChannel", Channel.class, next);
            try {
                Method create =
                        real.getClass()
                                .getDeclaredMethod(
                                        "newClientCall", MethodDescriptor.class, CallOptions.class);
                create.setAccessible(true);
                return (ClientCall<Q, R>) create.invoke(real, method, options);
            } catch (ReflectiveOperationException e) {
                throw new LinkageError("gRPC has changed; check whether it still has the race", e);
            }
        }
    }
}
