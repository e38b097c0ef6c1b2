package io.flaredb.etcd.lock;

import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.etcd.watch.EtcdWatchSink;
import io.flaredb.etcd.watch.EtcdWatchStream;
import io.grpc.Status;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** A watch within the node, from which a {@link RecipeCall} pulls responses. */
final class RecipeWatch implements AutoCloseable {
    private final RecipeCall call;
    private final EtcdWatchStream stream;
    private final Queue<WatchResponse> responses = new ConcurrentLinkedQueue<>(); // flow-controlled
    private volatile @Nullable Status failure;

    RecipeWatch(
            RecipeCall call,
            Function<EtcdWatchSink, EtcdWatchStream> open,
            WatchCreateRequest request) {
        this.call = call;
        this.stream = open.apply(new Sink());
        stream.onRequest(WatchRequest.newBuilder().setCreateRequest(request).build());
    }

    /** Waits for a response with events. Returns null if events were compacted. */
    @Nullable WatchResponse next() {
        while (true) {
            call.awaitUntil(() -> failure != null || !responses.isEmpty());
            Status status = failure;
            if (status != null) {
                throw new EtcdException(status);
            }
            WatchResponse response = responses.remove();
            call.hold(response.getSerializedSize());
            stream.onReady();
            if (!response.getCancelReason().isEmpty()) {
                throw RecipeCall.error(response.getCancelReason());
            }
            if (response.getCanceled() || response.getEventsCount() > 0) {
                return response.getCanceled() ? null : response;
            }
        }
    }

    @Override
    public void close() {
        stream.close();
    }

    private final class Sink implements EtcdWatchSink {
        @Override
        public boolean isReady() {
            return responses.isEmpty();
        }

        @Override
        public void send(WatchResponse response) {
            responses.add(response);
            call.wake();
        }

        @Override
        public void fail(Status status) {
            failure = status;
            call.wake();
        }

        @Override
        public void reset() {
            call.abort(
                    Status.UNAVAILABLE.withDescription(
                            "flaredb: the client does not read its stream"));
        }
    }
}
