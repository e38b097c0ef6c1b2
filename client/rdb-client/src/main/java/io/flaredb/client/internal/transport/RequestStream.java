package io.flaredb.client.internal.transport;

import io.flaredb.net.connect.ConnectionRejection;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.BatchCommandsRequest;
import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.FlareKvInternalGrpc;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.channel.EventLoop;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;

/**
 * One batch stream to a store, with its in-flight requests. It belongs to the event loop of its
 * connection.
 *
 * <p>The stream accepts requests only while it is connected. An accepted request may therefore have
 * been sent, and any other request definitely has not.
 */
final class RequestStream extends ClientCall.Listener<BatchCommandsResponse> {
    /**
     * Limits gRPC's send buffer. Further requests stay in the batcher's queue, where they can still
     * fail as unsent.
     */
    private static final int READY_BYTES = 256 * 1024;

    private final EventLoop loop;
    private final RequestBatcher owner;
    private final ClientCall<BatchCommandsRequest, BatchCommandsResponse> call;

    /**
     * The requests by ID. Netty's open-addressing maps are unsuitable: consecutive IDs form one
     * cluster, which every removal would scan.
     */
    private final Map<Long, PendingRequest<?, ?>> inFlight = new HashMap<>();

    private final long openedNanos = System.nanoTime();
    private long respondedNanos = openedNanos;
    private boolean stalled;
    private boolean wasReady;
    private boolean finishing;

    /** Whether response headers have arrived. A store sends them before it reads any request. */
    private volatile boolean accepted;

    private RequestStream(EventLoop loop, Channel channel, RequestBatcher owner) {
        this.loop = loop;
        this.owner = owner;
        this.call =
                channel.newCall(
                        FlareKvInternalGrpc.getBatchCommandsMethod(),
                        CallOptions.DEFAULT.withOnReadyThreshold(READY_BYTES));
    }

    /** Opens a stream. Even an immediate failure is reported asynchronously. */
    static RequestStream open(EventLoop loop, Channel channel, RequestBatcher owner) {
        RequestStream stream = new RequestStream(loop, channel, owner);
        stream.call.start(stream, new Metadata());
        stream.call.request(1);
        return stream;
    }

    /** Returns whether the stream can accept requests now. */
    boolean isReady() {
        return !finishing && call.isReady();
    }

    /** Returns whether the stream has ever been connected and ready. */
    boolean wasReady() {
        return wasReady;
    }

    /** Returns whether an attempt has timed out on this stream or its socket. */
    boolean isStalled() {
        return stalled;
    }

    /** Returns the number of in-flight requests. */
    int inFlightCount() {
        return inFlight.size();
    }

    /** Registers a request of the next message. Call only while the stream {@link #isReady}. */
    void add(PendingRequest<?, ?> command) {
        wasReady = true;
        inFlight.put(command.id(), command);
    }

    void send(BatchCommandsRequest message) {
        call.sendMessage(message);
    }

    /**
     * Collects the requests that have timed out, and removes those whose deadline has expired.
     * Their responses are then ignored.
     *
     * @return the time until the next timeout, or {@link Long#MAX_VALUE} if there is none
     */
    long takeOverdue(long nowNanos, LivenessProbe liveness, List<PendingRequest<?, ?>> overdue) {
        stalled |= wasReady && liveness.predatesReconnect(openedNanos);
        boolean isUnprobed = liveness.predatesReconnect(respondedNanos);
        long next = Long.MAX_VALUE;
        for (Iterator<PendingRequest<?, ?>> commands = inFlight.values().iterator();
                commands.hasNext(); ) {
            PendingRequest<?, ?> command = commands.next();
            boolean timedOut = command.checkTimeout(nowNanos, liveness, isUnprobed);
            stalled |= timedOut;
            if (timedOut || command.isExpired(nowNanos)) {
                overdue.add(command);
                if (command.isExpired(nowNanos)) {
                    commands.remove();
                    continue;
                }
            }
            next = Math.min(next, command.remainingNanos(nowNanos));
        }
        return next;
    }

    /** Stops accepting requests. The stream closes after the last response. */
    void finish() {
        finishing = true;
        call.halfClose();
    }

    void cancel() {
        call.cancel("no longer needed", null);
    }

    @Override
    public void onHeaders(Metadata headers) {
        accepted = true;
    }

    @Override
    public void onReady() {
        runOnLoop(() -> {
            if (call.isReady()) {
                wasReady = true;
                owner.ready(this);
            }
        });
    }

    @Override
    public void onMessage(BatchCommandsResponse response) {
        runOnLoop(() -> {
            respondedNanos = System.nanoTime();
            for (BatchResponse element : response.getResponsesList()) {
                PendingRequest<?, ?> command = inFlight.remove(element.getId());
                if (command != null) { // null if the request has expired
                    command.onResponse(element, owner);
                }
            }
            call.request(1);
        });
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
        runLater(() -> {
            List<PendingRequest<?, ?>> unanswered = new ArrayList<>(inFlight.values());
            inFlight.clear();
            owner.closed(
                    this, requestStatus(status), unanswered, !ConnectionRejection.isIn(trailers));
        });
    }

    /**
     * Converts the stream's final status into the status of its unanswered requests. A rejection
     * applies to them only if the server rejected the stream itself. Once it has accepted the
     * stream, it may have executed any of them.
     */
    private Status requestStatus(Status status) {
        return switch (status.getCode()) {
            case OK, CANCELLED -> Status.UNAVAILABLE.withDescription("the store closed the stream");
            case INVALID_ARGUMENT, FAILED_PRECONDITION, OUT_OF_RANGE, NOT_FOUND, ALREADY_EXISTS ->
                    Status.INTERNAL.withDescription("the stream failed: " + status);
            case PERMISSION_DENIED, UNAUTHENTICATED ->
                    accepted
                            ? Status.INTERNAL.withDescription("the stream failed: " + status)
                            : status;
            default -> status;
        };
    }

    /**
     * Runs an event on the event loop. gRPC may also call the listener from the connecting thread.
     */
    private void runOnLoop(Runnable event) {
        if (loop.inEventLoop()) {
            event.run();
        } else {
            runLater(event);
        }
    }

    private void runLater(Runnable event) {
        if (!Futures.tryExecute(loop, event)) {
            event.run(); // the loop has terminated, so there is no concurrent access
        }
    }
}
