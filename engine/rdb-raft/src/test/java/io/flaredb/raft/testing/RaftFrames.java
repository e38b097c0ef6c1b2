package io.flaredb.raft.testing;

import com.google.protobuf.Message;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.raft.Frame;
import io.flaredb.proto.raft.FrameType;
import io.flaredb.proto.raft.Frames;
import io.flaredb.proto.raft.RaftGrpc;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Sends hand-made Raft requests to a store. */
public final class RaftFrames {
    private RaftFrames() {}

    /** Sends one request on a new connection and returns the response. */
    public static Frame call(HostAndPort store, FrameType type, Message request) throws Exception {
        Frame frame =
                Frame.newBuilder()
                        .setCall(1)
                        .setType(type)
                        .setMessage(request.toByteString())
                        .build();
        CompletableFuture<Frame> response = new CompletableFuture<>();
        ManagedChannel channel =
                Grpc.newChannelBuilderForAddress(
                                store.host(), store.port(), InsecureChannelCredentials.create())
                        .build();
        try {
            RaftGrpc.newStub(channel)
                    .replicate(new FirstResponseObserver(response))
                    .onNext(Frames.newBuilder().addFrames(frame).build());
            return response.get(60, TimeUnit.SECONDS);
        } finally {
            channel.shutdownNow();
        }
    }

    private record FirstResponseObserver(CompletableFuture<Frame> response)
            implements StreamObserver<Frames> {
        @Override
        public void onNext(Frames frames) {
            frames.getFramesList().stream()
                    .filter(frame -> frame.getCall() != 0) // skips progress reports
                    .forEach(response::complete);
        }

        @Override
        public void onError(Throwable failure) {
            response.completeExceptionally(failure);
        }

        @Override
        public void onCompleted() {
            response.cancel(false);
        }
    }
}
