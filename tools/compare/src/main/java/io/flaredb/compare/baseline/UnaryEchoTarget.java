package io.flaredb.compare.baseline;

import io.flaredb.bytes.Bytes;
import io.grpc.CallOptions;
import io.grpc.ManagedChannel;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** The unary gRPC baseline: each put is one call that echoes the value. */
final class UnaryEchoTarget extends StatelessTarget {
    private final ManagedChannel channel;

    /** Connects to the {@link EchoServer} on {@code port}. */
    UnaryEchoTarget(int port) {
        super("gRPC unary echo");
        this.channel = EchoChannel.open(port);
        put(Bytes.EMPTY, Bytes.EMPTY).join(); // Connect before the measurement starts.
    }

    @Override
    public CompletableFuture<?> put(Bytes key, Bytes value) {
        CompletableFuture<byte[]> response = new CompletableFuture<>();
        ClientCalls.asyncUnaryCall(
                channel.newCall(EchoService.UNARY, CallOptions.DEFAULT),
                value.unsafeArray(),
                new StreamObserver<>() {
                    private byte @Nullable [] received;

                    @Override
                    public void onNext(byte[] message) {
                        received = message;
                    }

                    @Override
                    public void onError(Throwable failure) {
                        response.completeExceptionally(failure);
                    }

                    @Override
                    public void onCompleted() {
                        response.complete(received == null ? new byte[0] : received);
                    }
                });
        return response;
    }

    @Override
    public void close() {
        channel.shutdownNow();
    }
}
