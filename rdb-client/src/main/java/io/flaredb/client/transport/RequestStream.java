package io.flaredb.client.transport;

import io.flaredb.proto.kv.BatchCommandsRequest;
import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.FlareKvGrpc;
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
import java.util.concurrent.RejectedExecutionException;

/**
 * One stream of commands to a store, from its opening to its end, and the commands that have no
 * answer yet. Belongs to its event loop, on which its connection lives too.
 *
 * <p>It takes commands only while it is on a connection. So a command that was given to it may have
 * been sent, and one that was not surely has not been.
 */
final class RequestStream extends ClientCall.Listener<BatchCommandsResponse> {
    /** Bytes that wait to be sent; what is beyond waits in the queue, where it can be given up. */
    private static final int READY_BYTES = 256 * 1024;

    private final EventLoop loop;
    private final Owner owner;
    private final ClientCall<BatchCommandsRequest, BatchCommandsResponse> call;

    /**
     * By id. Not in one of Netty's maps: ids follow each other, and would lie there without a gap,
     * so that to take one out means to walk past all others.
     */
    private final Map<Long, PendingRequest<?>> inFlight = new HashMap<>();

    private boolean wasReady;
    private boolean finishing;

    /** Whether response headers have arrived. A store sends them before it reads any request. */
    private volatile boolean accepted;

    /** Told on the event loop. */
    interface Owner {
        /** The stream takes commands. */
        void ready(RequestStream stream);

        /**
         * Nothing comes any more.
         *
         * @param unanswered what may have been sent and has no answer
         */
        void ended(RequestStream stream, Status status, List<PendingRequest<?>> unanswered);
    }

    private RequestStream(EventLoop loop, Channel channel, Owner owner) {
        this.loop = loop;
        this.owner = owner;
        this.call =
                channel.newCall(
                        FlareKvGrpc.getBatchCommandsMethod(),
                        CallOptions.DEFAULT.withOnReadyThreshold(READY_BYTES));
    }

    /** Its end, should it come at once, is told later. */
    static RequestStream open(EventLoop loop, Channel channel, Owner owner) {
        RequestStream stream = new RequestStream(loop, channel, owner);
        stream.call.start(stream, new Metadata());
        stream.call.request(1);
        return stream;
    }

    /** Whether it takes commands now. */
    boolean isReady() {
        return !finishing && call.isReady();
    }

    /** Whether it ever took commands: else there was no connection. */
    boolean wasReady() {
        return wasReady;
    }

    /** How many commands have no answer yet and were not given up. */
    int unanswered() {
        return inFlight.size();
    }

    /** Sees to the end of a command that the next message has. Only while it {@link #isReady}. */
    void add(PendingRequest<?> command) {
        wasReady = true;
        inFlight.put(command.id(), command);
    }

    void send(BatchCommandsRequest message) {
        call.sendMessage(message);
    }

    /**
     * Finds the commands that are overdue, and takes out those whose time is over: their answers
     * are ignored from now on.
     *
     * @return how long it is until the next one is overdue; a long time if there is none
     */
    long takeOverdue(long nowNanos, List<PendingRequest<?>> overdue) {
        long next = Long.MAX_VALUE;
        for (Iterator<PendingRequest<?>> commands = inFlight.values().iterator();
                commands.hasNext(); ) {
            PendingRequest<?> command = commands.next();
            if (command.remainingNanos(nowNanos) <= 0) {
                overdue.add(command);
                if (!command.goesOn(nowNanos)) {
                    commands.remove();
                    continue;
                }
            }
            next = Math.min(next, command.remainingNanos(nowNanos));
        }
        return next;
    }

    /** Takes no more commands, and ends when all have their answer. */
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
        onLoop(() -> {
            if (call.isReady()) {
                wasReady = true;
                owner.ready(this);
            }
        });
    }

    @Override
    public void onMessage(BatchCommandsResponse response) {
        onLoop(() -> {
            for (BatchResponse answer : response.getResponsesList()) {
                PendingRequest<?> command = inFlight.remove(answer.getId());
                if (command != null) { // else it was given up
                    command.answered(answer);
                }
            }
            call.request(1);
        });
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
        later(() -> {
            List<PendingRequest<?>> unanswered = new ArrayList<>(inFlight.values());
            inFlight.clear();
            owner.ended(this, meaning(status), unanswered);
        });
    }

    /**
     * Converts the stream's final status into the status of its unanswered requests. A rejection
     * applies to them only if the server rejected the stream itself. Once it has accepted the
     * stream, it may have executed any of them.
     */
    private Status meaning(Status status) {
        return switch (status.getCode()) {
            case OK, CANCELLED -> Status.UNAVAILABLE.withDescription("the store ended the stream");
            case INVALID_ARGUMENT, FAILED_PRECONDITION, OUT_OF_RANGE, NOT_FOUND, ALREADY_EXISTS ->
                    Status.INTERNAL.withDescription("the stream broke: " + status);
            case PERMISSION_DENIED, UNAUTHENTICATED ->
                    accepted
                            ? Status.INTERNAL.withDescription("the stream broke: " + status)
                            : status;
            default -> status;
        };
    }

    /** gRPC may also call from the thread that connects. */
    private void onLoop(Runnable event) {
        if (loop.inEventLoop()) {
            event.run();
        } else {
            later(event);
        }
    }

    private void later(Runnable event) {
        try {
            loop.execute(event);
        } catch (RejectedExecutionException closed) {
            event.run(); // the loop is no more, and nobody else does anything here
        }
    }
}
