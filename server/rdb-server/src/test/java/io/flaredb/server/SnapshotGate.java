package io.flaredb.server;

import static org.awaitility.Awaitility.await;

import io.flaredb.proto.raft.FetchRegionResponse;
import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import java.util.concurrent.Semaphore;

/** Holds Raft snapshot transfers before their last message. Initially open. Thread-safe. */
public final class SnapshotGate implements ServerInterceptor {
    private final Semaphore passage = new Semaphore(1);

    public void hold() {
        passage.acquireUninterruptibly();
    }

    /** Waits until this many transfers are held. */
    public void awaitHeld(int transfers) {
        await().atMost(TestStores.DEADLINE).until(() -> passage.getQueueLength() >= transfers);
    }

    public void release() {
        passage.release();
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        return next.startCall(
                new SimpleForwardingServerCall<>(call) {
                    @Override
                    public void sendMessage(R message) {
                        if (message instanceof FetchRegionResponse part && part.hasTrailer()) {
                            pass();
                        }
                        super.sendMessage(message);
                    }
                },
                headers);
    }

    private void pass() {
        try {
            passage.acquire();
            passage.release();
        } catch (InterruptedException e) { // the sender is stopping
            Thread.currentThread().interrupt();
        }
    }
}
