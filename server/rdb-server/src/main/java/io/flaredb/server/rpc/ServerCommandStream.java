package io.flaredb.server.rpc;

import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.BatchCommand;
import io.flaredb.proto.kv.BatchCommandsRequest;
import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.CommandError;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.InboundCall;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.admission.AdmissionControl;
import io.flaredb.server.admission.AdmissionQueue.Ticket;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.request.KvHandler;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.request.RequestFailure;
import io.grpc.Context;
import io.grpc.Deadline;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Adapts one {@code BatchCommands} stream to the request handler. The stream's event loop
 * dispatches the commands. Responses may be queued from any thread, and the event loop sends all
 * that are ready in one message.
 *
 * <p>The stream applies backpressure: it requests the next message only after {@link
 * AdmissionControl} has decided on the previous one, and while its unsent responses are within
 * their limit. Unsent responses also count against the store's budget until they are sent or the
 * stream closes.
 */
final class ServerCommandStream implements StreamObserver<BatchCommandsRequest>, RequestContext {
    private static final RegionError OVERLOADED =
            RegionErrors.serverIsBusy(RejectionReason.ADMISSION_QUEUE).error();

    /** Bounds the small responses of a client that does not read them. */
    private static final int MAX_IN_FLIGHT = 2_048;

    /** The stream of another store serves many clients, so it may use the event loop for longer. */
    private static final int FORWARDED_COMMANDS_PER_TURN = 256;

    private static final int MAX_COMMANDS_PER_MESSAGE = 1_024;
    private static final int MAX_RESPONSES_PER_MESSAGE = 512;

    /** The size limit of a response message. A single response may exceed it. */
    private static final int MAX_MESSAGE_BYTES = 256 * 1024;

    /** Reached only if the client or the network is slow. */
    private static final long MAX_UNSENT_BYTES = 32L << 20;

    private final AdmissionControl.@Nullable Entrance entrance = AdmissionControl.entrance();
    private final KvHandler handler;
    private final ServerCallStreamObserver<BatchCommandsResponse> call;
    private final Executor loop;
    private final Thread loopThread = Thread.currentThread();
    private final CallerIdentity caller = CallerIdentity.current();
    private final @Nullable Deadline deadline = Context.current().getDeadline();
    private final MemoryBudget.Reservation unsent;
    private final Consumer<ServerCommandStream> onClose;

    // Method references, allocated once.
    private final Runnable flush = this::flush;
    private final Runnable requestNextMessage = this::requestNextMessage;
    private final Executor onLoop = this::runOnLoop;

    private final Queue<BatchResponse> responses = new ConcurrentLinkedQueue<>();
    private final Queue<Ticket> served = new ConcurrentLinkedQueue<>(); // once per command

    private final AtomicBoolean flushScheduled = new AtomicBoolean();
    private volatile boolean closed; // written only by the event loop

    // Owned by the event loop.
    private int inFlight; // commands whose response has not been passed to gRPC
    private long bufferedByGrpcBytes; // passed to gRPC, but still counted as unsent
    private boolean messageRequested;
    private int commandsInTurn;

    private @Nullable Ticket waiting;
    private boolean shuttingDown;

    /**
     * Must be called on the call's event loop while gRPC is starting the call.
     *
     * @param loop the call's event loop
     * @param onClose called at least once when the stream has closed
     */
    ServerCommandStream(
            KvHandler handler,
            ServerCallStreamObserver<BatchCommandsResponse> call,
            Executor loop,
            MemoryBudget storeBudget,
            Consumer<ServerCommandStream> onClose) {
        this.handler = handler;
        this.call = call;
        this.loop = loop;
        this.unsent = storeBudget.newReservation(caller.userName());
        this.onClose = onClose;
        call.disableAutoRequest();
        call.setOnReadyThreshold(MAX_MESSAGE_BYTES);
        call.setOnReadyHandler(flush);
        call.setOnCancelHandler(this::onCallClosed);
        call.setOnCloseHandler(this::onCallClosed); // also if gRPC rejects a malformed message
        requestNextMessage();
    }

    @Override
    public CallerIdentity caller() {
        return caller;
    }

    @Override
    public boolean isCancelled() {
        return closed;
    }

    @Override
    public @Nullable Duration remainingTime() {
        return deadline == null
                ? null
                : Duration.ofNanos(deadline.timeRemaining(TimeUnit.NANOSECONDS));
    }

    @Override
    public boolean hasResponseCapacity() {
        return isBelowUnsentLimit() && unsent.hasCapacity();
    }

    /** The event loop runs a task only after it has dispatched the whole current message. */
    @Override
    public Executor writeExecutor() {
        return loop;
    }

    @Override
    public Executor memoryReadExecutor() {
        return onLoop;
    }

    @Override
    public void onNext(BatchCommandsRequest message) {
        messageRequested = false;
        if (closed) {
            return;
        }
        int count = message.getCommandsCount();
        if (count > MAX_COMMANDS_PER_MESSAGE) {
            markClosed();
            call.onError(
                    Status.INVALID_ARGUMENT
                            .withDescription(
                                    "a message has %d commands; the maximum is %d"
                                            .formatted(count, MAX_COMMANDS_PER_MESSAGE))
                            .asRuntimeException());
            return;
        }
        inFlight += count;
        if (entrance == null || count == 0) {
            message.getCommandsList().forEach(command -> dispatch(command, null, false));
        } else {
            admit(message, entrance);
        }
        commandsInTurn += Math.max(1, count);
        if (entrance == null && commandsInTurn < FORWARDED_COMMANDS_PER_TURN) {
            requestNextMessage();
        } else { // Ready responses are sent first, so that the client can process them meanwhile.
            commandsInTurn = 0;
            schedule(requestNextMessage);
        }
    }

    private void admit(BatchCommandsRequest message, AdmissionControl.Entrance entrance) {
        long now = entrance.nanoTime();
        long timeoutNanos = 0;
        for (BatchCommand command : message.getCommandsList()) {
            timeoutNanos = Math.max(timeoutNanos, timeoutNanosOf(command));
        }

        Ticket ticket =
                entrance.newTicket(
                        message.getCommandsCount(),
                        timeoutNanos,
                        isAdmitted -> {
                            Ticket decided = waiting;
                            waiting = null;
                            if (!closed) {
                                entrance.inbound().releaseDelivered();

                                dispatchInTime(
                                        message,
                                        entrance,
                                        isAdmitted ? decided : null,
                                        entrance.nanoTime() - now);
                                requestNextMessage();
                            }
                        });
        if (ticket.tryStart()) {
            dispatchInTime(message, entrance, ticket, 0);
        } else {
            waiting = ticket;
            entrance.inbound().retainDelivered();
        }
    }

    private static long timeoutNanosOf(BatchCommand command) {
        return command.getTimeoutMs() <= 0
                ? Long.MAX_VALUE
                : TimeUnit.MILLISECONDS.toNanos(command.getTimeoutMs());
    }

    /** Rejects the commands that have too little time left, or all if there is no ticket. */
    private void dispatchInTime(
            BatchCommandsRequest message,
            AdmissionControl.Entrance entrance,
            @Nullable Ticket ticket,
            long queuedNanos) {
        for (BatchCommand command : message.getCommandsList()) {
            boolean isLate =
                    ticket == null
                            || queuedNanos > InboundCall.maxWaitNanos(timeoutNanosOf(command));
            if (isLate) {
                entrance.errors().reject(RejectionReason.ADMISSION_QUEUE);
            }
            if (ticket != null && KvService.mayWaitForAnotherClient(command.getCasGet())) {
                ticket.cancel(1);
                dispatch(command, null, isLate);
            } else {
                dispatch(command, ticket, isLate);
            }
        }
    }

    private void dispatch(BatchCommand command, @Nullable Ticket ticket, boolean isLate) {
        KvMethod<?, ?> method = KvMethod.of(command);
        if (method == null) { // possibly from a newer client
            sendError(
                    command.getId(),
                    CommandError.newBuilder()
                            .setCode(Status.Code.UNIMPLEMENTED.value())
                            .setMessage("the command has no request that this store supports")
                            .build(),
                    ticket);
        } else {
            dispatch(method, command, ticket, isLate);
        }
    }

    private <Q, R> void dispatch(
            KvMethod<Q, R> method, BatchCommand command, @Nullable Ticket ticket, boolean isLate) {
        KvMethod.Batching<Q, R> batching = Objects.requireNonNull(method.batching());
        var responder =
                new StreamResponder<>(
                        this,
                        command.getId(),
                        command.getTimeoutMs() <= 0
                                ? null
                                : Duration.ofMillis(command.getTimeoutMs()),
                        method,
                        batching,
                        ticket,
                        entrance == null ? null : entrance.errors());
        RequestFailure denial = handler.findDenial(method, caller);
        if (denial != null) {
            responder.fail(denial);
        } else if (isLate) {
            responder.respond(method.errorResponse(OVERLOADED));
        } else {
            handler.execute(method, batching.unwrapRequest(command), this, responder);
        }
    }

    /** The client has cancelled the stream. {@link #onCallClosed} follows. */
    @Override
    public void onError(Throwable failure) {
        shuttingDown = true;
    }

    /** The client has half-closed the stream and is waiting for the remaining responses. */
    @Override
    public void onCompleted() {
        beginShutdown();
    }

    /** Queues a response. May be called from any thread. */
    void send(BatchResponse response, @Nullable Ticket ticket) {
        unsent.add(response.getSerializedSize());
        responses.add(response);
        if (ticket != null) {
            served.add(ticket);
        }
        if (!flushScheduled.get() && flushScheduled.compareAndSet(false, true)) {
            schedule(flush);
        }
    }

    /** Queues an error for one command. May be called from any thread. */
    void sendError(long commandId, CommandError error, @Nullable Ticket ticket) {
        send(BatchResponse.newBuilder().setId(commandId).setError(error).build(), ticket);
    }

    /**
     * Stops reading, and completes the stream after its in-flight commands. May be called from any
     * thread.
     */
    void shutdown() {
        runOnLoop(this::beginShutdown);
    }

    private void requestNextMessage() {
        if (!messageRequested
                && waiting == null
                && !shuttingDown
                && !closed
                && inFlight < MAX_IN_FLIGHT
                && isBelowUnsentLimit()) {
            messageRequested = true;
            call.request(1);
        }
    }

    private boolean isBelowUnsentLimit() {
        return unsent.sizeBytes() < MAX_UNSENT_BYTES;
    }

    private void runOnLoop(Runnable task) {
        if (Thread.currentThread() == loopThread) {
            task.run();
        } else {
            schedule(task);
        }
    }

    private void schedule(Runnable task) {
        if (!Futures.tryExecute(loop, task)) {
            discardResponses(); // the server has stopped and closed the connection
        }
    }

    private void flush() {
        // Reset before polling, so that a later response schedules another flush.
        flushScheduled.set(false);
        completeTickets();
        releaseIfSent();
        while (!closed && call.isReady() && !responses.isEmpty()) {
            call.onNext(nextMessage());
        }
        releaseIfSent();
        if (closed) {
            discardResponses();
            return;
        }
        schedule(requestNextMessage);
        completeIfDrained();
    }

    private BatchCommandsResponse nextMessage() {
        BatchCommandsResponse.Builder message = BatchCommandsResponse.newBuilder();
        int sizeBytes = 0;

        while (message.getResponsesCount() < MAX_RESPONSES_PER_MESSAGE) {
            // Only this thread polls while the stream is open.
            BatchResponse next = responses.peek();
            if (next == null
                    || (sizeBytes > 0
                            && sizeBytes + next.getSerializedSize() > MAX_MESSAGE_BYTES)) {
                break;
            }
            responses.poll();
            message.addResponses(next);

            sizeBytes += next.getSerializedSize();
        }

        inFlight -= message.getResponsesCount();
        bufferedByGrpcBytes += sizeBytes;
        return message.build();
    }

    /**
     * Frees capacity whether or not the client reads. Adjacent commands share a call, which takes a
     * lock.
     */
    private void completeTickets() {
        for (Ticket ticket = served.poll(); ticket != null; ticket = served.poll()) {
            int commands = 1;
            for (; ticket.equals(served.peek()); served.remove()) {
                commands++;
            }
            ticket.complete(commands);
        }
    }

    /** While the call is not ready, gRPC still holds the responses in memory. */
    private void releaseIfSent() {
        if (call.isReady()) {
            releaseBufferedByGrpc();
        }
    }

    private void releaseBufferedByGrpc() {
        unsent.release(bufferedByGrpcBytes);
        bufferedByGrpcBytes = 0;
    }

    private void discardResponses() {
        for (BatchResponse next = responses.poll(); next != null; next = responses.poll()) {
            unsent.release(next.getSerializedSize());
        }
    }

    private void beginShutdown() {
        shuttingDown = true;
        completeIfDrained();
    }

    private void completeIfDrained() {
        if (shuttingDown && !closed && inFlight == 0) {
            markClosed();
            call.onCompleted();
        }
    }

    private void onCallClosed() {
        markClosed();
        releaseBufferedByGrpc();
        discardResponses(); // flush() discards the responses of commands that are still in flight
    }

    private void markClosed() {
        closed = true;
        if (waiting != null) {
            waiting.cancel();
        }
        onClose.accept(this);
    }
}
