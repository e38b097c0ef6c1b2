package io.flaredb.etcd.watch;

import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.grpc.Status;

/** The transport of an {@link EtcdWatchStream}. The dispatcher calls it, so it must not block. */
public interface EtcdWatchSink {
    /**
     * Returns whether the transport accepts another response. After it has returned false, the
     * transport must call {@link EtcdWatchStream#onReady} when that changes.
     */
    boolean isReady();

    void send(WatchResponse response);

    /** Sends a response whose events are already encoded, and are therefore unknown fields. */
    default void sendEncoded(WatchResponse response) {
        send(Payloads.parse(WatchResponse.parser(), response.toByteString()));
    }

    /** Ends the stream after its unsent responses. */
    void fail(Status status);

    /** Ends a stalled stream and discards its unsent responses. */
    void reset();

    /** Reports that a request has left the stream's queue, which the transport must bound. */
    default void onRequestHandled(WatchRequest request) {}
}
