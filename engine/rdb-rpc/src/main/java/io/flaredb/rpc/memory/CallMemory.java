package io.flaredb.rpc.memory;

import io.flaredb.bytes.internal.RejectionReason;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.FairMemoryPool.Reservation;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import java.util.Objects;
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

    private static final int PREFIX_BYTES = 5;

    /** The heap size of a buffered frame, without its content. */
    private static final int FRAGMENT_BYTES = 128;

    /** Tells a gRPC client that it may retry the call, and after what delay (gRFC A6). */
    static final Metadata.Key<String> RETRY_PUSHBACK_MILLIS =
            Metadata.Key.of("grpc-retry-pushback-ms", Metadata.ASCII_STRING_MARSHALLER);

    static final String RETRY_DELAY_MILLIS = "20";

    record Limits(
            FairMemoryPool calls,
            FairMemoryPool messages,
            FairMemoryPool pausedUploads,
            int maxMessageBytes,
            int streamWindowBytes,
            boolean isAnonymous,
            Consumer<RejectionReason> onRejection) {
        /** Counts a rejection, and returns its status. */
        Status tooManyCalls() {
            return overloaded(calls, "open calls", RejectionReason.CALL_MEMORY);
        }

        private Status overloaded(FairMemoryPool pool, String content, RejectionReason reason) {
            onRejection.accept(reason);
            return Status.RESOURCE_EXHAUSTED.withDescription(
                    reason.message(
                            "server is overloaded: %s exceed the limit of %d bytes"
                                    .formatted(
                                            isAnonymous ? "calls without credentials" : content,
                                            pool.maxBytes())));
        }
    }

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

    /** Whether any reservation is in use. Most calls need none. */
    private volatile boolean isCounted;

    private volatile boolean isFinished;

    /** Whether the single request of the call has been passed to its handler. */
    private boolean isExecuted;

    private boolean isSuspended;
    private long suspendedNanos;
    private @Nullable CallBacklog backlog;
    private @Nullable Runnable onReceived;
    private long maxPauseNanos;
    private long pausedNanos;

    /** Counts the start of a request while its remainder waits at the client. */
    private @Nullable Reservation pausedUpload;

    private boolean hasGrownWindow;
    private long deliveredBytes;
    private long decodedBytes; // of a stream's last message
    private long retainedBytes;
    private long bytesSinceWait;
    private long callBytes;
    private int prefixPosition;
    private long messageBytes;
    private long missingBytes;
    private long heldBytes;
    private long fragmentBytes;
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
        this.call =
                limits.calls().newReservation(caller, channel, () -> fail(limits.tooManyCalls()));
        this.messages =
                limits.messages().newReservation(caller, channel, () -> fail(tooManyMessages()));
    }

    static Metadata retryPushback() {
        Metadata trailers = new Metadata();
        trailers.put(RETRY_PUSHBACK_MILLIS, RETRY_DELAY_MILLIS);
        return trailers;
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
        if (!readPrefixes(data)) {
            transport.fail(
                    limits.isAnonymous()
                            ? InboundMemoryLimiter.ANONYMOUS_REQUEST_TOO_LARGE
                            : Status.RESOURCE_EXHAUSTED.withDescription(
                                    "gRPC message exceeds maximum size %d: %d"
                                            .formatted(maxMessageBytes(), messageBytes)),
                    false);
            return false;
        }
        if (heldBytes > SMALL_BYTES && !tryReserveOrPause(isLast)) {
            fail(tooManyMessages());
            return false;
        }
        return !isLast || !type.clientSendsOneMessage() || isFinished || tryExecute();
    }

    private boolean tryReserveOrPause(boolean isLast) {
        if (pausedUpload != null) {
            return !isLast;
        }
        if (hasGrownWindow || heldBytes <= INITIAL_WINDOW_BYTES || !type.clientSendsOneMessage()) {
            return tryReserveMessages();
        }
        boolean mayPause = onReceived != null && !isLast;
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
                onReceived == null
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
        pausedUpload =
                limits.pausedUploads()
                        .newReservation(caller, channel, () -> fail(tooManyMessages()));
        if (!pausedUpload.tryResize(INITIAL_WINDOW_BYTES)) {
            return false;
        }
        pausedNanos = System.nanoTime();
        transport.pollUpload();
        return true;
    }

    /**
     * Resumes a paused upload if there is memory for it, or rejects it if it has waited too long.
     * Returns whether it has resumed.
     */
    boolean pollUpload(boolean isFirst) {
        long waitedNanos = System.nanoTime() - pausedNanos;
        if (waitedNanos > maxPauseNanos) {
            fail(tooManyMessages());
        } else if (isFirst && tryStartUpload(waitedNanos < maxPauseNanos / 2)) {
            endWait();
            return true;
        }
        return false;
    }

    private void endWait() {
        if (isSuspended && backlog != null) {
            backlog.onResumed(suspendedNanos);
            backlog = null;
        }
        if (pausedUpload != null) {
            pausedUpload.close();
            pausedUpload = null;
        }
    }

    @Override
    public void awaitRequest(long maxWaitNanos, MethodQueue methodQueue, Runnable onReceived) {
        this.backlog = transport.backlog(methodQueue);
        backlog.addReceiving(1);
        this.maxPauseNanos = maxWaitNanos;
        this.onReceived = onReceived;
    }

    @Override
    public long messageBytes() {
        return type.clientSendsOneMessage() ? messageBytes : deliveredBytes;
    }

    @Override
    public void suspend() {
        if (hasGrownWindow) { // large requests must not delay small ones
            backlog = null;
        } else if (backlog != null) {
            suspendedNanos = backlog.onSuspended();
        }
        isSuspended = true;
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
        isSuspended = !tryPin();
        return !isSuspended;
    }

    private boolean tryPin() {
        return !isCounted || (call.tryPin() && messages.tryPin());
    }

    private boolean tryExecute() {
        if (heldBytes
                <= SMALL_BYTES) { // counts with the call, so that large requests evict no watches
            if (callBytes > 0 && !tryReserveCall(callBytes + heldBytes)) {
                fail(limits.tooManyCalls());
                return false;
            }
            heldBytes = 0;
            fragmentBytes = 0;
        }
        // This fails only after an eviction, which is about to fail the call.
        isExecuted = tryReserveMessages() && (type != MethodType.UNARY || tryPin());
        return isExecuted;
    }

    /** Counts what gRPC has retained of a frame. */
    void afterFrame(int frameBytes) {
        if (isExecuted && onReceived != null) {
            Objects.requireNonNull(backlog).addReceiving(-1);
            onReceived.run();
        }
        if (heldBytes == 0 || isExecuted) {
            return;
        }
        fragmentBytes += FRAGMENT_BYTES;
        if (pausedUpload != null
                ? !pausedUpload.tryResize(Math.max(INITIAL_WINDOW_BYTES, fragmentBytes))
                : !tryReserveMessages()) {
            fail(tooManyMessages());
        } else {
            messages.onReceived(frameBytes);
        }
    }

    /** Returns false at a message that is too large. */
    private boolean readPrefixes(ByteBuf data) {
        int index = data.readerIndex();
        while (index < data.writerIndex()) {
            if (missingBytes > 0) {
                int skipped = (int) Math.min(missingBytes, data.writerIndex() - index);
                missingBytes -= skipped;
                index += skipped;
                continue;
            }
            int next = data.getUnsignedByte(index++);
            messageBytes = prefixPosition == 0 ? 0 : (messageBytes << 8) | next; // skips the flags
            if (++prefixPosition == PREFIX_BYTES) {
                if (messageBytes > maxMessageBytes()) {
                    return false;
                }
                prefixPosition = 0;
                missingBytes = messageBytes;
                heldBytes += PREFIX_BYTES + messageBytes;
            }
        }
        return true;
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
        heldBytes -= PREFIX_BYTES + wireBytes;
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
            channel.eventLoop().execute(() -> fail(tooManyMessages()));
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
            if ((isExecuted && type == MethodType.UNARY && !messages.tryPin())
                    || !tryReserveMessages()) {
                throw tooManyMessages().asRuntimeException(retryPushback());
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
        if (limits.isAnonymous() || (isSingle ? heldBytes : messageBytes) > LARGE_BYTES) {
            return maxBytes;
        }
        return isSingle && heldBytes > SMALL_BYTES ? maxBytes + maxBytes / 2 : 2 * maxBytes;
    }

    private Status tooManyMessages() {
        return limits.overloaded(
                limits.messages(), "buffered requests", RejectionReason.MESSAGE_MEMORY);
    }

    private void fail(Status status) {
        // RESOURCE_EXHAUSTED would claim that the request had no effect.
        if (isExecuted && !isSuspended && type == MethodType.UNARY) {
            transport.fail(Status.CANCELLED.withDescription(status.getDescription()), false);
        } else { // earlier requests of a stream may have been applied
            transport.fail(status, type.clientSendsOneMessage());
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
        if (backlog != null && !isExecuted) {
            backlog.addReceiving(-1);
        }
        endWait();
        if (isCounted) {
            call.close();
            messages.close();
        }
    }
}
