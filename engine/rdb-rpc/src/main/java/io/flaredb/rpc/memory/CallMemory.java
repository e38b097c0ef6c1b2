package io.flaredb.rpc.memory;

import static io.flaredb.runtime.RejectionReason.CALL_MEMORY;
import static io.flaredb.runtime.RejectionReason.MESSAGE_MEMORY;

import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.FairMemoryPool.Reservation;
import io.flaredb.runtime.RejectionReason;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import java.util.Objects;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Charges one gRPC call and its request messages to their pools.
 *
 * <ul>
 *   <li>A message counts in full from its length prefix, so a rejected message is never buffered.
 *   <li>A single request and its decoded objects count until the call closes. A message of a stream
 *       counts until it is delivered; the stream's handler accounts for it after that.
 *   <li>A unary call cannot be evicted while the server executes it.
 * </ul>
 *
 * <p>Confined to the connection's event loop, except for {@link #onFinished}.
 */
final class CallMemory implements InboundCall {
    /** How much of a request a client may send before memory has been reserved for it. */
    static final int INITIAL_WINDOW_BYTES = 65_535;

    /** A message of up to this size counts only if it has to wait, which avoids the pool's lock. */
    static final int SMALL_BYTES = 4 << 10;

    /** Messages up to this size may exceed the limit, so larger ones cannot starve them. */
    private static final int LARGE_BYTES = 512 << 10;

    /** A stream that delivers this much without waiting gets as much more window. */
    private static final int FAST_STREAM_BYTES = 1 << 20;

    /** The heap size of a buffered frame, without its content. */
    private static final int FRAGMENT_BYTES = 128;

    /** Tells a gRPC client that it may retry the call, and after what delay (gRFC A6). */
    static final Metadata.Key<String> RETRY_PUSHBACK_MILLIS =
            Metadata.Key.of("grpc-retry-pushback-ms", Metadata.ASCII_STRING_MARSHALLER);

    record Limits(
            FairMemoryPool calls,
            FairMemoryPool messages,
            FairMemoryPool pausedUploads,
            int maxMessageBytes,
            int streamWindowBytes,
            boolean isAnonymous,
            Consumer<RejectionReason> onRejection) {
        /** Counts the rejection of a request that has had no effect, and returns its status. */
        Status reject(RejectionReason reason) {
            onRejection.accept(reason);
            // The cause tells the service's port that the rejection has been counted.
            return Status.RESOURCE_EXHAUSTED
                    .withDescription(describe(reason))
                    .withCause(new RejectedExecutionException(reason.label()));
        }

        private String describe(RejectionReason reason) {
            boolean isCalls = reason == CALL_MEMORY;
            String content = isCalls ? "open calls" : "buffered requests";
            return reason.message(
                    "server is overloaded: %s exceed the limit of %d bytes"
                            .formatted(
                                    isAnonymous ? "calls without credentials" : content,
                                    (isCalls ? calls : messages).maxBytes()));
        }
    }

    /** The progress of a call's single request. A stream of requests stays {@code Receiving}. */
    private sealed interface State {
        /** The request is arriving, and may be evicted. */
        record Receiving() implements State {}

        /**
         * Flow control keeps the rest of a large request at the client until there is memory for
         * it.
         *
         * @param start counts the part that has arrived
         */
        record Paused(Reservation start, long sinceNanos) implements State {}

        /** The request is complete, but waits for admission. It may be evicted without effect. */
        record Suspended(long sinceNanos) implements State {}

        /**
         * The handler has the request. A unary call is pinned until {@link CallMemory#onFinished}.
         */
        record Executing() implements State {}

        State RECEIVING = new Receiving();
        State EXECUTING = new Executing();
    }

    /** The service that admits a unary call once its request is complete. */
    private record Admission(long maxPauseNanos, Runnable onReceived) {}

    /** The HTTP/2 stream of the call. */
    interface Transport {
        /** Fails the call, and frees its buffers. */
        void fail(Status status, boolean mayRetry);

        void growWindow(int bytes);

        /**
         * Calls {@link CallMemory#pollUpload} periodically until the upload resumes or the call
         * ends.
         */
        void pollUpload();

        boolean hasPausedUploads();

        /** Returns the backlog of the call's method. */
        CallBacklog backlog(MethodQueue methodQueue);
    }

    private final CallerIdentity caller;
    private final Channel channel;
    private final MethodType type;
    private final Limits limits;
    private final Transport transport;
    private final Reservation call;
    private final Reservation messages;
    private final MessagePrefixReader prefixes;

    /** Whether any reservation is in use. Most calls need none. */
    private volatile boolean isCounted;

    private volatile boolean isFinished;

    private State state = State.RECEIVING;
    private @Nullable Admission admission;

    /** Counts this call until it is admitted. */
    private @Nullable CallBacklog backlog;

    private boolean hasGrownWindow;

    // The last message of a stream.
    private long deliveredBytes;
    private long decodedBytes;
    private long retainedBytes;
    private long bytesSinceWait;

    private long callBytes;

    /** The announced messages that the handler has not taken over. */
    private long heldBytes;

    /** The overhead of the frames in which they have arrived. */
    private long fragmentBytes;

    /** The size of {@link #messages}. */
    private long reservedBytes;

    CallMemory(
            CallerIdentity caller,
            Channel channel,
            MethodType type,
            Limits limits,
            Transport transport) {
        this.caller = caller;
        this.channel = channel;
        this.type = type;
        this.limits = limits;
        this.transport = transport;
        this.prefixes = new MessagePrefixReader(limits.maxMessageBytes());
        this.call = limits.calls().newReservation(caller, channel, () -> fail(CALL_MEMORY));
        this.messages =
                limits.messages().newReservation(caller, channel, () -> fail(MESSAGE_MEMORY));
    }

    static Metadata retryPushback(Status rejection) {
        Metadata trailers = new Metadata();
        trailers.put(RETRY_PUSHBACK_MILLIS, retryDelayMillis(rejection));
        return trailers;
    }

    static String retryDelayMillis(Status rejection) {
        return Integer.toString(RejectionReason.backoffMillisOf(rejection.getDescription()));
    }

    int maxMessageBytes() {
        return limits.maxMessageBytes();
    }

    boolean tryReserveCall(long bytes) {
        isCounted = true;
        callBytes = bytes;
        return call.tryResize(bytes);
    }

    /** Counts a frame before gRPC receives it. Returns false if that has failed the call. */
    boolean beforeFrame(ByteBuf data, boolean isLast) {
        long announcedBytes = prefixes.read(data);
        if (announcedBytes < 0) {
            transport.fail(
                    limits.isAnonymous()
                            ? InboundMemoryLimiter.ANONYMOUS_REQUEST_TOO_LARGE
                            : Status.RESOURCE_EXHAUSTED.withDescription(
                                    "gRPC message exceeds maximum size %d: %d"
                                            .formatted(maxMessageBytes(), prefixes.messageBytes())),
                    false);
            return false;
        }
        heldBytes += announcedBytes;
        if (heldBytes > SMALL_BYTES && !tryReserveOrPause(isLast)) {
            fail(MESSAGE_MEMORY);
            return false;
        }
        return !isLast || !type.clientSendsOneMessage() || isFinished || tryExecute();
    }

    private boolean tryReserveOrPause(boolean isLast) {
        if (state instanceof State.Paused) {
            return !isLast;
        }
        if (hasGrownWindow || heldBytes <= INITIAL_WINDOW_BYTES || !type.clientSendsOneMessage()) {
            return tryReserveMessages();
        }
        boolean mayPause = admission != null && !isLast;
        if (!(mayPause && transport.hasPausedUploads() && heldBytes > LARGE_BYTES)
                && tryStartUpload(mayPause)) {
            return true;
        }
        return mayPause && tryPauseUpload();
    }

    private boolean tryStartUpload(boolean canWait) {
        isCounted = true;
        // Requests that can wait leave room for those that other stores have admitted.
        long limit =
                admission == null
                        ? messageLimit()
                        : Math.clamp(2 * heldBytes, messageLimit() / 2, messageLimit());
        if (!messages.tryResize(heldBytes, limit, canWait)) {
            return false;
        }
        reservedBytes = heldBytes;
        hasGrownWindow = true;
        transport.growWindow((int) heldBytes);
        return true;
    }

    private boolean tryPauseUpload() {
        isCounted = true;
        Reservation start =
                limits.pausedUploads().newReservation(caller, channel, () -> fail(MESSAGE_MEMORY));
        state = new State.Paused(start, System.nanoTime());
        if (!start.tryResize(INITIAL_WINDOW_BYTES)) {
            return false;
        }
        transport.pollUpload();
        return true;
    }

    /**
     * Resumes a paused upload if there is memory for it, or rejects it if it has waited too long.
     * Returns whether it has resumed.
     */
    boolean pollUpload(boolean isFirst) {
        if (!(state instanceof State.Paused paused)) {
            return true;
        }
        long waitedNanos = System.nanoTime() - paused.sinceNanos();
        long maxPauseNanos = Objects.requireNonNull(admission).maxPauseNanos();
        if (waitedNanos > maxPauseNanos) {
            fail(MESSAGE_MEMORY);
        } else if (isFirst && tryStartUpload(waitedNanos < maxPauseNanos / 2)) {
            endWait();
            return true;
        }
        return false;
    }

    /** Gives up the place of a paused or suspended call. */
    private void endWait() {
        if (state instanceof State.Paused paused) {
            paused.start().close();
            state = State.RECEIVING;
        } else if (state instanceof State.Suspended suspended && backlog != null) {
            backlog.onResumed(suspended.sinceNanos());
            backlog = null;
        }
    }

    private boolean isComplete() {
        return state instanceof State.Suspended || state instanceof State.Executing;
    }

    @Override
    public void awaitRequest(long maxWaitNanos, MethodQueue methodQueue, Runnable onReceived) {
        this.backlog = transport.backlog(methodQueue);
        backlog.addReceiving(1);
        this.admission = new Admission(maxWaitNanos, onReceived);
    }

    @Override
    public long messageBytes() {
        return type.clientSendsOneMessage() ? prefixes.messageBytes() : deliveredBytes;
    }

    @Override
    public void suspend() {
        if (hasGrownWindow) { // large requests must not delay small ones
            backlog = null;
        }
        state = new State.Suspended(backlog == null ? 0 : backlog.onSuspended());
        if (callBytes > 0) {
            call.unpin();
        }
        if (reservedBytes > 0 && !hasGrownWindow) { // other large requests can wait for the memory
            messages.unpin();
        }
    }

    @Override
    public boolean tryResume() {
        endWait();
        if (!tryPin()) {
            return false;
        }
        state = State.EXECUTING;
        return true;
    }

    private boolean tryPin() {
        return !isCounted || (call.tryPin() && messages.tryPin());
    }

    private boolean tryExecute() {
        // A small request counts with the call, so that large requests evict no watches.
        if (heldBytes <= SMALL_BYTES) {
            if (callBytes > 0 && !tryReserveCall(callBytes + heldBytes)) {
                fail(CALL_MEMORY);
                return false;
            }
            heldBytes = 0;
            fragmentBytes = 0;
        }
        // This fails only after an eviction, which is about to fail the call.
        if (!tryReserveMessages() || (type == MethodType.UNARY && !tryPin())) {
            return false;
        }
        state = State.EXECUTING;
        return true;
    }

    /** Counts what gRPC has retained of a frame. */
    void afterFrame(int frameBytes) {
        if (isComplete() && admission != null) {
            Objects.requireNonNull(backlog).addReceiving(-1);
            admission.onReceived().run();
        }
        if (heldBytes == 0 || isComplete()) {
            return;
        }
        fragmentBytes += FRAGMENT_BYTES;
        if (state instanceof State.Paused paused
                ? !paused.start().tryResize(Math.max(INITIAL_WINDOW_BYTES, fragmentBytes))
                : !tryReserveMessages()) {
            fail(MESSAGE_MEMORY);
        } else {
            messages.onReceived(frameBytes);
        }
    }

    /** Called when gRPC passes a message to the handler. */
    void onDelivered(long wireBytes) {
        if (type.clientSendsOneMessage()) {
            return;
        }
        deliveredBytes = wireBytes;
        decodedBytes = 0;
        bytesSinceWait += wireBytes;
        if (!hasGrownWindow && bytesSinceWait > FAST_STREAM_BYTES) {
            hasGrownWindow = true;
            transport.growWindow(FAST_STREAM_BYTES);
        }
        heldBytes -= MessagePrefixReader.PREFIX_BYTES + wireBytes;
        fragmentBytes = 0;
        // A frame with many small messages takes the pool's lock only once.
        if (reservedBytes > 0 && (heldBytes == 0 || reservedBytes - heldBytes > SMALL_BYTES)) {
            tryReserveMessages();
        }
    }

    @Override
    public void retainDelivered() {
        bytesSinceWait = 0;
        retainedBytes = deliveredBytes + decodedBytes;
        heldBytes += retainedBytes;
        if (!tryReserveMessages()) { // gRPC is delivering the message now
            channel.eventLoop().execute(() -> fail(MESSAGE_MEMORY));
        }
    }

    @Override
    public void releaseDelivered() {
        heldBytes -= retainedBytes;
        tryReserveMessages();
    }

    void addDecoded(long decodedBytes) {
        this.decodedBytes += decodedBytes;
        if (type.clientSendsOneMessage()) {
            heldBytes += decodedBytes;
            if ((isComplete() && type == MethodType.UNARY && !messages.tryPin())
                    || !tryReserveMessages()) {
                Status rejection = limits.reject(MESSAGE_MEMORY);
                throw rejection.asRuntimeException(retryPushback(rejection));
            }
        }
    }

    private boolean tryReserveMessages() {
        // With a sum, any frame could fail a message that has been admitted.
        long bytes = Math.max(heldBytes, fragmentBytes);
        if (bytes == reservedBytes) {
            return true;
        }
        isCounted = true;
        reservedBytes = bytes;
        return messages.tryResize(bytes, messageLimit());
    }

    /** A stream is rejected last, because that fails every request in flight on it. */
    private long messageLimit() {
        long maxBytes = limits.messages().maxBytes();
        boolean isSingle = type.clientSendsOneMessage();
        if (limits.isAnonymous()
                || (isSingle ? heldBytes : prefixes.messageBytes()) > LARGE_BYTES) {
            return maxBytes;
        }
        return isSingle && heldBytes > SMALL_BYTES ? maxBytes + maxBytes / 2 : 2 * maxBytes;
    }

    private void fail(RejectionReason reason) {
        // RESOURCE_EXHAUSTED would claim that the request had no effect.
        if (state instanceof State.Executing && type == MethodType.UNARY) {
            transport.fail(Status.CANCELLED.withDescription(limits.describe(reason)), false);
        } else { // earlier requests of a stream may have been applied
            transport.fail(limits.reject(reason), type.clientSendsOneMessage());
        }
    }

    /** Called by any thread when only the client can still delay the end of the call. */
    void onFinished() {
        isFinished = true;
        if (isCounted) {
            call.unpin();
            messages.unpin();
        }
    }

    void releaseMessages() {
        endWait();
        if (isCounted) {
            messages.close();
        }
    }

    void release() {
        if (backlog != null && !isComplete()) {
            backlog.addReceiving(-1);
        }
        endWait();
        if (isCounted) {
            call.close();
            messages.close();
        }
    }
}
