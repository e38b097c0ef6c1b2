package io.flaredb.pd.server;

import com.google.protobuf.MessageLite;
import io.flaredb.net.connect.PdRedirect;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.ServerCall;
import io.grpc.Status;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/**
 * Relays the messages and the status of one call between its caller and the leader. A stream reads
 * its next message only when the other side can accept it.
 *
 * <p>Only the caller's event loop writes to the leader. Any thread may write to the caller, because
 * {@link io.flaredb.rpc.RpcServer} synchronizes its calls.
 */
final class CallRelay<Q, R> extends ServerCall.Listener<Q> {
    /** The server's inbound memory limit does not cover the stream messages that a relay holds. */
    private static final int MAX_STREAM_MESSAGE_BYTES = 4 * 1024;

    private final ServerCall<Q, R> caller;
    private final ClientCall<Q, R> leader;
    private final String leaderAddress;
    private final Consumer<CallRelay<?, ?>> onEnd;
    private final boolean isStream;
    private final AtomicBoolean requestWithheld = new AtomicBoolean();
    private final AtomicBoolean responseWithheld = new AtomicBoolean();

    CallRelay(
            ServerCall<Q, R> caller,
            ClientCall<Q, R> leader,
            String leaderAddress,
            Consumer<CallRelay<?, ?>> onEnd) {
        this.caller = caller;
        this.leader = leader;
        this.leaderAddress = leaderAddress;
        this.onEnd = onEnd;
        this.isStream = caller.getMethodDescriptor().getType() != MethodType.UNARY;
    }

    void start() {
        Metadata headers = new Metadata();
        headers.put(PdRedirect.NO_FORWARD, "1");
        leader.start(new LeaderListener(), headers);
        // A unary call asks for two messages, so that the leader can reject a second one.
        leader.request(isStream ? 1 : 2);
        caller.request(isStream ? 1 : 2);
    }

    void closeIfStream(Status status) {
        if (isStream) {
            caller.close(status, new Metadata());
        }
    }

    @Override
    public void onMessage(Q request) {
        int sizeBytes = ((MessageLite) request).getSerializedSize();
        if (isStream && sizeBytes > MAX_STREAM_MESSAGE_BYTES) {
            closeIfStream(
                    Status.INVALID_ARGUMENT.withDescription(
                            "request is %d bytes; the maximum is %d"
                                    .formatted(sizeBytes, MAX_STREAM_MESSAGE_BYTES)));
            return;
        }
        leader.sendMessage(request);
        requestWithheld.set(isStream);
        readRequestIfReady();
    }

    @Override
    public void onHalfClose() {
        leader.halfClose();
    }

    @Override
    public void onReady() {
        readResponseIfReady();
    }

    @Override
    public void onCancel() {
        onComplete();
    }

    @Override
    public void onComplete() {
        leader.cancel("the forwarded call has ended", null);
        onEnd.accept(this);
    }

    private void readRequestIfReady() {
        if (leader.isReady() && requestWithheld.compareAndSet(true, false)) {
            caller.request(1);
        }
    }

    private void readResponseIfReady() {
        if (caller.isReady() && responseWithheld.compareAndSet(true, false)) {
            leader.request(1);
        }
    }

    private final class LeaderListener extends ClientCall.Listener<R> {
        @Override
        public void onHeaders(Metadata headers) {
            caller.sendHeaders(new Metadata());
        }

        @Override
        public void onMessage(R response) {
            caller.sendMessage(response);
            responseWithheld.set(isStream);
            readResponseIfReady();
        }

        @Override
        public void onReady() {
            readRequestIfReady();
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            // Only a status that this process created has a cause.
            Throwable cause = status.getCause();
            caller.close(
                    cause == null
                            ? status
                            : status.withDescription(
                                    "cannot reach the placement driver's leader at %s: %s"
                                            .formatted(leaderAddress, cause.getMessage())),
                    trailers);
        }
    }
}
