package io.flaredb.compare.driver;

import com.google.protobuf.ByteString;
import io.flaredb.bench.Target;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.compare.etcd.proto.Event;
import io.flaredb.compare.etcd.proto.WatchCancelRequest;
import io.flaredb.compare.etcd.proto.WatchCreateRequest;
import io.flaredb.compare.etcd.proto.WatchGrpc;
import io.flaredb.compare.etcd.proto.WatchRequest;
import io.flaredb.compare.etcd.proto.WatchResponse;
import io.grpc.Channel;
import io.grpc.stub.StreamObserver;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * One gRPC stream that carries all watches of a client, as in etcd's own client library. One thread
 * opens and closes the watches.
 */
final class EtcdWatchStream {
    private static final long CREATE_TIMEOUT_SECONDS = 30;

    private final Map<Long, Consumer<Bytes>> listeners = new ConcurrentHashMap<>();
    private final StreamObserver<WatchRequest> requests;
    private volatile CompletableFuture<Long> created = new CompletableFuture<>();

    EtcdWatchStream(Channel channel) {
        requests = WatchGrpc.newStub(channel).watch(new ResponseObserver());
    }

    /** Watches a prefix, and blocks until the watch is established. */
    Target.Watcher watch(Bytes prefix, Consumer<Bytes> listener) {
        Bytes end = KeyRange.startingWith(prefix).endExclusive();
        WatchCreateRequest.Builder create =
                WatchCreateRequest.newBuilder()
                        .setKey(ByteString.copyFrom(prefix.unsafeArray()))
                        .setRangeEnd(ByteString.copyFrom(end.unsafeArray()));
        created = new CompletableFuture<>();
        requests.onNext(WatchRequest.newBuilder().setCreateRequest(create).build());
        long id = created.orTimeout(CREATE_TIMEOUT_SECONDS, TimeUnit.SECONDS).join();
        listeners.put(id, listener);
        return () -> cancel(id);
    }

    private void cancel(long id) {
        listeners.remove(id);
        requests.onNext(
                WatchRequest.newBuilder()
                        .setCancelRequest(WatchCancelRequest.newBuilder().setWatchId(id))
                        .build());
    }

    private final class ResponseObserver implements StreamObserver<WatchResponse> {
        @Override
        public void onNext(WatchResponse response) {
            if (response.getCreated()) {
                created.complete(response.getWatchId());
            }
            Consumer<Bytes> listener = listeners.get(response.getWatchId());
            if (listener != null) {
                for (Event event : response.getEventsList()) {
                    listener.accept(Bytes.wrap(event.getKv().getKey().toByteArray()));
                }
            }
        }

        @Override
        public void onError(Throwable failure) {
            created.completeExceptionally(failure); // operations that await events time out
        }

        @Override
        public void onCompleted() {
            onError(new IllegalStateException("etcd ended the watch stream"));
        }
    }
}
