package io.flaredb.compare.baseline;

import io.grpc.Server;
import io.grpc.ServerServiceDefinition;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;

/** A program that serves {@link EchoService} on a free loopback port. */
final class EchoServer {
    private EchoServer() {}

    /**
     * Prints the port, then serves until stdin closes, which happens when the parent process exits.
     */
    public static void main(String[] args) throws IOException {
        Server server =
                NettyServerBuilder.forAddress(
                                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                        .directExecutor()
                        .addService(service())
                        .build()
                        .start();
        System.out.println(server.getPort());
        while (System.in.read() >= 0) {
            // Discard input until EOF.
        }
        server.shutdownNow();
    }

    private static ServerServiceDefinition service() {
        return ServerServiceDefinition.builder(EchoService.SERVICE)
                .addMethod(
                        EchoService.UNARY,
                        ServerCalls.asyncUnaryCall((request, response) -> {
                            response.onNext(request);
                            response.onCompleted();
                        }))
                .addMethod(
                        EchoService.STREAM, ServerCalls.asyncBidiStreamingCall(EchoServer::stream))
                .build();
    }

    private static StreamObserver<byte[]> stream(StreamObserver<byte[]> responses) {
        return new StreamObserver<>() {
            @Override
            public void onNext(byte[] message) {
                responses.onNext(message);
            }

            @Override
            public void onError(Throwable failure) {} // The client has disconnected.

            @Override
            public void onCompleted() {
                responses.onCompleted();
            }
        };
    }
}
