package io.flaredb.client.internal.transport;

import io.flaredb.proto.kv.BatchCommand;
import io.flaredb.proto.kv.BatchCommandsRequest;
import io.flaredb.proto.kv.KvMethod;
import io.grpc.Channel;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.channel.EventLoop;
import io.grpc.netty.shaded.io.netty.util.concurrent.ScheduledFuture;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Batches the requests to one store on a shared stream. All requests that arrive before the event
 * loop runs are sent together, so batches grow with the load. Batching adds no delay: a single
 * request is sent immediately.
 *
 * <p>{@link #send} is thread-safe. All other state belongs to the event loop.
 *
 * <p>The {@link LivenessProbe} decides when an attempt times out. A request that is then still
 * queued fails. If it was sent, the connection may be half-open, so later requests use a new
 * stream. The old stream remains open until all its requests have completed or expired. A stream
 * that has not become ready by then is also replaced, because gRPC may have queued it in an idle
 * channel that does not connect.
 */
public final class RequestBatcher {
    /**
     * Small enough to allow pipelining: the store processes one message while the client builds the
     * next and handles earlier responses. For the same reason, a message contains at most half of
     * the outstanding requests, unless there are only a few.
     */
    private static final int MAX_MESSAGE_COMMANDS = 64;

    private static final int MIN_BATCH_LIMIT = 16;

    /**
     * The size limit of a message with more than one request. It keeps commits with tiny keys below
     * a store's limit on fields.
     */
    private static final int MAX_MESSAGE_BYTES = 192 * 1024;

    private static final Status CLOSED = Status.UNAVAILABLE.withDescription("the client is closed");

    /** The status of a request that timed out in the queue of a connected stream. */
    static final Status QUEUE_TIMEOUT =
            Status.DEADLINE_EXCEEDED.withDescription("is busy with earlier requests");

    /** The status of a request that was queued for a slow store until too little time remained. */
    public static final Status BACKLOG =
            Status.RESOURCE_EXHAUSTED.withDescription("is busy with earlier requests");

    private static final long MIN_SWEEP_DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    /** A sweep visits every request, so this bounds its share of the event loop's time. */
    private static final long SWEEP_DELAY_NANOS_PER_REQUEST = 2_000;

    private final EventLoop loop;
    private final Channel channel;
    private final LivenessProbe liveness;
    private final UnaryOperator<Status> checkDenial;
    private final Runnable drain = this::drain;

    private final AtomicLong ids = new AtomicLong();

    private final Queue<PendingRequest<?, ?>> arrived =
            new ConcurrentLinkedQueue<>(); // drained by the event loop
    private final AtomicBoolean drainScheduled =
            new AtomicBoolean(); // whether a drain is scheduled

    // Event loop only.
    private final Deque<PendingRequest<?, ?>> waiting =
            new ArrayDeque<>(); // bounded by max-in-flight
    private final List<RequestStream> streams = new ArrayList<>(); // all open streams
    private @Nullable RequestStream current; // accepts new requests; null until opened
    private @Nullable ScheduledFuture<?> sweep;
    private long sweepNanos; // the System.nanoTime of the scheduled sweep

    /**
     * Creates a batcher that runs on the channel's event loop.
     *
     * @param checkDenial see {@link IdentityInterceptor#checkDenial}
     */
    RequestBatcher(
            EventLoop loop,
            Channel channel,
            LivenessProbe liveness,
            UnaryOperator<Status> checkDenial) {
        this.checkDenial = checkDenial;
        this.liveness = liveness;
        this.loop = loop;
        this.channel = channel;
    }

    /**
     * Queues a request for sending. Never blocks.
     *
     * @param regionId the region that the store must lead, or {@link LivenessProbe#ANY_REPLICA}
     * @param attemptTimeoutNanos the silence after which an unsent request fails with
     *     DEADLINE_EXCEEDED
     * @param timeoutNanos the time after which any request fails with DEADLINE_EXCEEDED; at least
     *     {@code attemptTimeoutNanos}
     * @param onAttemptTimeout runs on the event loop if a sent request exceeds the per-attempt
     *     timeout before its deadline
     * @return a future that completes on the event loop, and fails with a {@link
     *     CallFailedException}
     * @throws Error for example after a stack overflow; the request was then not sent
     */
    public <Q, R> CompletableFuture<R> send(
            KvMethod.Batching<Q, R> batching,
            Q request,
            long regionId,
            long attemptTimeoutNanos,
            long timeoutNanos,
            Runnable onAttemptTimeout) {
        PendingRequest<Q, R> command =
                new PendingRequest<>(
                        ids.incrementAndGet(),
                        batching,
                        request,
                        regionId,
                        attemptTimeoutNanos,
                        timeoutNanos,
                        onAttemptTimeout);
        arrived.add(command);
        if (!drainScheduled.get() && drainScheduled.compareAndSet(false, true)) {
            try {
                loop.execute(drain);
            } catch (RejectedExecutionException closed) {
                failArrived(CLOSED);
            } catch (OutOfMemoryError e) { // the loop starts its thread for its first task
                failArrived(Status.UNAVAILABLE.withDescription(e.getMessage()));
            } catch (Error e) { // the task may be queued although the wakeup failed
                drainScheduled.set(false); // the next sender schedules the drain
                if (arrived.remove(command)) {
                    throw e;
                }
            }
        }
        return command.result();
    }

    /** Closes the stream after its last response. New requests go to another batcher. */
    void retire() {
        try {
            loop.execute(() -> {
                RequestStream last = current;
                if (last != null) {
                    last.finish();
                }
            });
        } catch (RejectedExecutionException | OutOfMemoryError e) {
            // The loop is closed or has no thread yet, so there is no stream.
        }
    }

    private void failArrived(Status status) {
        drainScheduled.set(
                false); // reset before polling, so that a later sender handles its own request
        for (PendingRequest<?, ?> late = arrived.poll(); late != null; late = arrived.poll()) {
            late.fail(status, false);
        }
    }

    private void drain() {
        drainScheduled.set(
                false); // reset before polling, so that a later sender schedules another drain
        long now = System.nanoTime();
        long nextNanos = Long.MAX_VALUE;
        for (PendingRequest<?, ?> next = arrived.poll(); next != null; next = arrived.poll()) {
            waiting.add(next);
            nextNanos = Math.min(nextNanos, next.remainingNanos(now));
        }
        scheduleSweep(now, nextNanos);
        sendWaiting();
    }

    private void sendWaiting() {
        if (loop.isShutdown()) { // during its last tasks, a new stream would close while opening
            List<PendingRequest<?, ?>> unsent = List.copyOf(waiting);
            waiting.clear();
            unsent.forEach(command -> command.fail(CLOSED, false));
            return;
        }
        while (!waiting.isEmpty()) {
            RequestStream stream = current;
            if (stream == null) {
                stream = RequestStream.open(loop, channel, this);
                streams.add(stream);
                current = stream;
            }
            if (!stream.isReady()) {
                return; // ready() resumes sending
            }
            sendMessage(stream);
        }
    }

    private void sendMessage(RequestStream stream) {
        int half = (waiting.size() + stream.inFlightCount()) / 2;
        int batchLimit = Math.min(Math.max(half, MIN_BATCH_LIMIT), MAX_MESSAGE_COMMANDS);
        long now = System.nanoTime();
        BatchCommandsRequest.Builder message = BatchCommandsRequest.newBuilder();
        int bytes = 0;
        while (!waiting.isEmpty() && message.getCommandsCount() < batchLimit) {
            PendingRequest<?, ?> next = waiting.element();
            BatchCommand command = next.toCommand(now);
            bytes += command.getSerializedSize();
            if (bytes > MAX_MESSAGE_BYTES && message.getCommandsCount() > 0) {
                break;
            }
            stream.add(next); // add before removing, so that an OutOfMemoryError cannot lose it
            message.addCommands(command);
            waiting.remove();
        }
        stream.send(message.build());
    }

    /** Reports that a stream can accept requests. */
    void ready(RequestStream stream) {
        if (stream == current) {
            sendWaiting();
        }
    }

    /**
     * Returns the status to report for a request to which the store has responded with an error.
     */
    Status requestFailed(Status status) {
        return checkDenial.apply(status);
    }

    /**
     * Reports that a stream has closed.
     *
     * @param unanswered the requests on the stream that have no response
     * @param maybeSent false if the store rejected the connection and read no request
     */
    void closed(
            RequestStream stream,
            Status status,
            List<PendingRequest<?, ?>> unanswered,
            boolean maybeSent) {
        streams.remove(stream);
        List<PendingRequest<?, ?>> unsent = new ArrayList<>();
        if (stream == current) {
            current = null;
            if (!stream.wasReady()) {
                unsent.addAll(waiting);
                waiting.clear();
            }
        }
        unanswered.forEach(command -> command.fail(status, maybeSent));
        unsent.forEach(command -> command.fail(status, false));
        sendWaiting();
    }

    private void scheduleSweep(long now, long afterNanos) {
        if (afterNanos == Long.MAX_VALUE) {
            return;
        }
        long requests = waiting.size();
        for (RequestStream stream : streams) {
            requests += stream.inFlightCount();
        }
        long delayNanos =
                Math.max(
                        afterNanos,
                        MIN_SWEEP_DELAY_NANOS + requests * SWEEP_DELAY_NANOS_PER_REQUEST);
        ScheduledFuture<?> scheduled = sweep;
        if (scheduled != null) {
            if (sweepNanos - now <= delayNanos) {
                return;
            }
            scheduled.cancel(false);
            sweep = null;
        }
        sweepNanos = now + delayNanos;
        try {
            sweep = loop.schedule(this::sweep, delayNanos, TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException closed) {
            sweep = null; // closing the pool terminates all streams
        }
    }

    /** Handles requests that have timed out. One scheduled task serves all requests. */
    private void sweep() {
        sweep = null;
        long now = System.nanoTime();
        RequestStream last = current;
        boolean connected = last != null && last.wasReady();
        Status unsentStatus = connected ? QUEUE_TIMEOUT : Status.DEADLINE_EXCEEDED;
        List<PendingRequest<?, ?>> late = new ArrayList<>();
        List<PendingRequest<?, ?>> unsent = new ArrayList<>();
        List<PendingRequest<?, ?>> unanswered = new ArrayList<>();
        long nextNanos = Long.MAX_VALUE;
        for (int i = waiting.size(); i > 0; i--) {
            PendingRequest<?, ?> command = waiting.remove();
            long leftNanos = connected ? command.nanosLeftToSend(now) : Long.MAX_VALUE;
            if (command.checkTimeout(now, liveness, !connected) || command.isExpired(now)) {
                unsent.add(command);
            } else if (leftNanos <= 0) {
                late.add(command);
            } else {
                waiting.add(command);
                nextNanos = Math.min(nextNanos, Math.min(leftNanos, command.remainingNanos(now)));
            }
        }
        for (RequestStream stream : List.copyOf(streams)) {
            nextNanos = Math.min(nextNanos, stream.takeOverdue(now, liveness, unanswered));
            boolean stalled = stream.wasReady() ? stream.isStalled() : !unsent.isEmpty();
            if (stream == current && stalled) {
                current = null;
            }
            if (stream != current && stream.inFlightCount() == 0) {
                stream.cancel();
            }
        }
        scheduleSweep(now, nextNanos);
        // The stream was replaced first, so that the retries use a new connection.
        unanswered.forEach(command -> command.onTimeout(now));
        unsent.forEach(command -> command.fail(unsentStatus, false));
        late.forEach(command -> command.fail(BACKLOG, false));
        sendWaiting();
    }
}
