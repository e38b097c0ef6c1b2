package io.flaredb.compare.baseline;

import io.flaredb.bytes.Bytes;
import io.grpc.CallOptions;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * The gRPC streaming baseline. A put sends one message and waits for its echo. Timestamp requests
 * are batched: those that arrive while a message is in flight share the next message.
 */
final class StreamEchoTarget extends StatelessTarget {
    private static final byte[] BATCH_MESSAGE = new byte[Integer.BYTES];

    private final ManagedChannel channel;
    private final StreamObserver<byte[]> requests;

    // The following fields are guarded by this.
    private final Queue<List<CompletableFuture<Long>>> sent = new ArrayDeque<>();
    private List<CompletableFuture<Long>> nextBatch = new ArrayList<>();
    private boolean batchInFlight;
    private @Nullable Throwable closeCause;

    /** Connects to the {@link EchoServer} on {@code port}. */
    StreamEchoTarget(int port) {
        super("gRPC stream echo");
        this.channel = EchoChannel.open(port);
        this.requests =
                ClientCalls.asyncBidiStreamingCall(
                        channel.newCall(EchoService.STREAM, CallOptions.DEFAULT),
                        new ResponseObserver());
        put(Bytes.EMPTY, Bytes.EMPTY).join(); // Connect before the measurement starts.
    }

    @Override
    public CompletableFuture<?> put(Bytes key, Bytes value) {
        CompletableFuture<Long> response = new CompletableFuture<>();
        synchronized (this) {
            if (closeCause != null) {
                return CompletableFuture.failedFuture(closeCause);
            }
            sent.add(List.of(response));
            requests.onNext(value.unsafeArray());
        }
        return response;
    }

    @Override
    public CompletableFuture<Long> timestamp() {
        CompletableFuture<Long> response = new CompletableFuture<>();
        synchronized (this) {
            if (closeCause != null) {
                return CompletableFuture.failedFuture(closeCause);
            }
            nextBatch.add(response);
            if (!batchInFlight) {
                send();
            }
        }
        return response;
    }

    private synchronized void send() {
        batchInFlight = !nextBatch.isEmpty();
        if (batchInFlight) {
            sent.add(nextBatch);
            nextBatch = new ArrayList<>();
            requests.onNext(BATCH_MESSAGE);
        }
    }

    @Override
    public void close() {
        channel.shutdownNow();
    }

    private final class ResponseObserver implements StreamObserver<byte[]> {
        @Override
        public void onNext(byte[] message) {
            List<CompletableFuture<Long>> completed;
            boolean wasBatch;
            synchronized (StreamEchoTarget.this) {
                completed = sent.remove();
                wasBatch = batchInFlight;
            }
            // Requests that these callbacks issue join the next batch.
            completed.forEach(each -> each.complete(0L));
            if (wasBatch) {
                send();
            }
        }

        @Override
        public void onError(Throwable failure) {
            end(failure);
        }

        @Override
        public void onCompleted() {
            end(Status.UNAVAILABLE.withDescription("the server closed the stream").asException());
        }

        private void end(Throwable failure) {
            List<CompletableFuture<Long>> pending = new ArrayList<>();
            synchronized (StreamEchoTarget.this) {
                closeCause = failure;
                sent.forEach(pending::addAll);
                sent.clear();
                pending.addAll(nextBatch);
                nextBatch.clear();
            }
            pending.forEach(each -> each.completeExceptionally(failure));
        }
    }
}
