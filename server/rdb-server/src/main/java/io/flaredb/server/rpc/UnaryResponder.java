package io.flaredb.server.rpc;

import com.google.protobuf.MessageLite;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.Responder;
import io.grpc.Context;
import io.grpc.Deadline;
import io.grpc.stub.ServerCallStreamObserver;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Adapts a unary gRPC call to the request handler. The response counts against the store's response
 * memory budget until it has been sent or the call is cancelled. Thread-safe.
 */
public final class UnaryResponder<R> implements Responder<R>, RequestContext {

    private final ServerCallStreamObserver<R> call;
    private final MemoryBudget.Reservation unsent;
    private final Executor loop;
    private final Thread loopThread = Thread.currentThread();
    private final CallerIdentity caller = CallerIdentity.current();
    private final @Nullable Deadline deadline = Context.current().getDeadline();

    private volatile boolean closed;

    /**
     * Must be called on the call's event loop while gRPC is starting the call, because it installs
     * the call's handlers.
     *
     * @param onBehalfOf the user that the request names, or an empty string. If a node has sent the
     *     request, the response counts against that user's share of the budget
     */
    public UnaryResponder(
            ServerCallStreamObserver<R> call,
            Executor loop,
            MemoryBudget budget,
            String onBehalfOf) {
        this.loop = loop;
        this.call = call;
        boolean isForwarded = caller.kind() == CallerIdentity.Kind.NODE && !onBehalfOf.isEmpty();
        this.unsent = budget.newReservation(isForwarded ? onBehalfOf : caller.userName());
        call.setOnCloseHandler(this::onClosed);
        call.setOnCancelHandler(this::onClosed);
    }

    private void onClosed() {
        closed = true;
        unsent.close();
    }

    @Override
    public CallerIdentity caller() {
        return caller;
    }

    /** gRPC also cancels a call when its deadline passes. */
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
        return unsent.hasCapacity();
    }

    /** The event loop first reads all ready connections, so their writes share a log entry. */
    @Override
    public Executor writeExecutor() {
        return loop;
    }

    @Override
    public Executor memoryReadExecutor() {
        return this::runOnLoop;
    }

    private void runOnLoop(Runnable task) {
        if (Thread.currentThread() == loopThread) {
            task.run();
            return;
        }
        // If the loop rejects it, the server has stopped and closed the connection.
        Futures.tryExecute(loop, task);
    }

    @Override
    public void respond(R response) {
        if (tryHold(((MessageLite) response).getSerializedSize())) {
            call.onNext(response);
            call.onCompleted();
        }
    }

    /**
     * Counts the memory of the response until the call ends. Returns false if it has ended. Call it
     * once.
     */
    public boolean tryHold(long sizeBytes) {
        unsent.add(sizeBytes); // before reading closed; onClosed() uses the opposite order
        if (closed) {
            unsent.close();
            return false;
        }
        return true;
    }

    @Override
    public void fail(RequestFailure failure) {
        call.onError(GrpcStatuses.of(failure).asRuntimeException(GrpcStatuses.trailersOf(failure)));
    }
}
