package io.flaredb.client.transport;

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
import org.jspecify.annotations.Nullable;

/**
 * Requests to one store that share a stream. What has come until the event loop gets to it goes out
 * in one message: the busier the client, the larger the messages. A request that comes alone leaves
 * alone, at once: the loop would have had to be woken to send it in any case.
 *
 * <p>{@link #send} is thread-safe; everything else belongs to the event loop.
 *
 * <p>A command whose patience is over is given up if it was not sent. If it was, the connection may
 * be dead without knowing; so those that follow go over a new stream, and the old one lives until
 * its last command is answered or its time is over.
 */
public final class RequestBatcher implements RequestStream.Owner {
    /**
     * Less than what often waits: the store works on one message while the next one is made, and
     * while the answers to the last one are taken in. For the same reason a message has no more
     * than half of the commands without an answer, unless these are few.
     */
    private static final int MAX_MESSAGE_COMMANDS = 64;

    private static final int FEW_COMMANDS = 16;

    /** A message is closed at this size. */
    private static final int MAX_MESSAGE_BYTES = 256 * 1024;

    private static final Status CLOSED = Status.UNAVAILABLE.withDescription("the client is closed");

    /** How a command ends that a store which has others did not come to. */
    static final Status OTHERS_CAME_FIRST =
            Status.DEADLINE_EXCEEDED.withDescription("has other requests to answer first");

    private static final long SHORTEST_SWEEP_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

    private final EventLoop loop;
    private final Channel channel;
    private final Runnable drain = this::drain;
    private final AtomicLong ids = new AtomicLong();

    private final Queue<PendingRequest<?>> arrived =
            new ConcurrentLinkedQueue<>(); // for the loop to take
    private final AtomicBoolean woken = new AtomicBoolean(); // the loop will look there

    // Event loop only.
    private final Deque<PendingRequest<?>> waiting = new ArrayDeque<>(); // bounded by max-in-flight
    private final List<RequestStream> streams = new ArrayList<>(); // all that are open
    private @Nullable RequestStream current; // takes commands; null: to be opened
    private @Nullable ScheduledFuture<?> sweep;
    private long sweepNanos; // of System.nanoTime, if there is a sweep

    /**
     * @param loop the one of the channel's connections
     */
    RequestBatcher(EventLoop loop, Channel channel) {
        this.loop = loop;
        this.channel = channel;
    }

    /**
     * Sends a request soon; never blocks.
     *
     * @param patienceNanos after which it fails with DEADLINE_EXCEEDED if it was not sent
     * @param timeoutNanos after which it fails with that in any case; at least the patience
     * @param whenSlow told if it was sent and is not answered when the patience is over and the
     *     time is not; on the event loop
     * @return fails with a {@link CallFailedException}; completed on the event loop
     * @throws Error if the caller's stack is full, say; then it was not sent
     */
    public <Q, A> CompletableFuture<A> send(
            KvMethod.Batching<Q, A> batching,
            Q request,
            long patienceNanos,
            long timeoutNanos,
            Runnable whenSlow) {
        PendingRequest<A> command =
                PendingRequest.of(
                        ids.incrementAndGet(),
                        batching,
                        request,
                        patienceNanos,
                        timeoutNanos,
                        whenSlow);
        arrived.add(command);
        if (!woken.get() && woken.compareAndSet(false, true)) {
            try {
                loop.execute(drain);
            } catch (RejectedExecutionException closed) {
                failArrived(CLOSED);
            } catch (OutOfMemoryError e) { // the loop's thread starts with its first task
                failArrived(Status.UNAVAILABLE.withDescription(e.getMessage()));
            } catch (Error e) { // or the loop knows, and only its waking failed
                woken.set(false); // the next one sees to those who have come meanwhile
                if (arrived.remove(command)) {
                    throw e;
                }
            }
        }
        return command.result();
    }

    /** Lets its stream end once all is answered: requests go to another queue from now on. */
    void retire() {
        try {
            loop.execute(() -> {
                RequestStream last = current;
                if (last != null) {
                    last.finish();
                }
            });
        } catch (RejectedExecutionException | OutOfMemoryError e) {
            // It is closed, or has no thread yet: there is no stream.
        }
    }

    private void failArrived(Status status) {
        woken.set(false); // before looking: who comes later looks for itself
        for (PendingRequest<?> late = arrived.poll(); late != null; late = arrived.poll()) {
            late.fail(status, false);
        }
    }

    private void drain() {
        woken.set(false); // before looking: who comes later wakes the loop again
        long now = System.nanoTime();
        long nextNanos = Long.MAX_VALUE;
        for (PendingRequest<?> next = arrived.poll(); next != null; next = arrived.poll()) {
            waiting.add(next);
            nextNanos = Math.min(nextNanos, next.remainingNanos(now));
        }
        planSweep(now, nextNanos);
        sendWaiting();
    }

    private void sendWaiting() {
        if (loop.isShutdown()) { // and runs its last tasks: a new stream would end while it opens
            List<PendingRequest<?>> unsent = List.copyOf(waiting);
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
                return; // it will say when
            }
            sendMessage(stream);
        }
    }

    private void sendMessage(RequestStream stream) {
        int half = (waiting.size() + stream.unanswered()) / 2;
        int most = Math.min(Math.max(half, FEW_COMMANDS), MAX_MESSAGE_COMMANDS);
        BatchCommandsRequest.Builder message = BatchCommandsRequest.newBuilder();
        int bytes = 0;
        while (!waiting.isEmpty() && message.getCommandsCount() < most) {
            PendingRequest<?> next = waiting.element();
            bytes += next.wire().getSerializedSize();
            if (bytes > MAX_MESSAGE_BYTES && message.getCommandsCount() > 0) {
                break;
            }
            stream.add(next); // before it waits no more: where memory runs out, it is in one place
            message.addCommands(next.wire());
            waiting.remove();
        }
        stream.send(message.build());
    }

    @Override
    public void ready(RequestStream stream) {
        if (stream == current) {
            sendWaiting();
        }
    }

    @Override
    public void ended(RequestStream stream, Status status, List<PendingRequest<?>> unanswered) {
        streams.remove(stream);
        List<PendingRequest<?>> unsent = new ArrayList<>();
        if (stream == current) {
            current = null;
            if (!stream.wasReady()) {
                unsent.addAll(waiting);
                waiting.clear();
            }
        }
        unanswered.forEach(command -> command.fail(status, true));
        unsent.forEach(command -> command.fail(status, false));
        sendWaiting();
    }

    private void planSweep(long now, long afterNanos) {
        if (afterNanos == Long.MAX_VALUE) {
            return;
        }
        ScheduledFuture<?> planned = sweep;
        if (planned != null) {
            if (sweepNanos - now <= afterNanos) {
                return;
            }
            planned.cancel(false);
            sweep = null;
        }
        long pauseNanos = Math.max(SHORTEST_SWEEP_NANOS, afterNanos);
        sweepNanos = now + pauseNanos;
        try {
            sweep = loop.schedule(this::sweep, pauseNanos, TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException closed) {
            sweep = null; // closing has ended, or will end, all streams
        }
    }

    /** Looks for commands that are overdue; one timer for all of them. */
    private void sweep() {
        sweep = null;
        long now = System.nanoTime();
        RequestStream last = current;
        Status unsentFor =
                last != null && last.wasReady() ? OTHERS_CAME_FIRST : Status.DEADLINE_EXCEEDED;
        List<PendingRequest<?>> unsent = new ArrayList<>();
        List<PendingRequest<?>> unanswered = new ArrayList<>();
        long nextNanos = Long.MAX_VALUE;
        for (PendingRequest<?> command : waiting) {
            long remainingNanos = command.remainingNanos(now);
            if (remainingNanos <= 0) {
                unsent.add(command);
            } else {
                nextNanos = Math.min(nextNanos, remainingNanos);
            }
        }
        waiting.removeIf(command -> command.remainingNanos(now) <= 0);
        for (RequestStream stream : List.copyOf(streams)) {
            int before = unanswered.size();
            nextNanos = Math.min(nextNanos, stream.takeOverdue(now, unanswered));
            if (stream == current && unanswered.size() > before) {
                current = null;
            }
            if (stream != current && stream.unanswered() == 0) {
                stream.cancel();
            }
        }
        planSweep(now, nextNanos);
        // Before the callers are told: what they send next goes over a new connection.
        unanswered.forEach(command -> command.overdue(now));
        unsent.forEach(command -> command.fail(unsentFor, false));
        sendWaiting();
    }
}
