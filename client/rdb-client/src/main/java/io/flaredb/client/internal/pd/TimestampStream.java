package io.flaredb.client.internal.pd;

import com.google.common.primitives.Longs;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.retry.AttemptTimeouts;
import io.flaredb.client.internal.retry.Backoff;
import io.flaredb.client.internal.retry.OutageBackoff;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.transport.CallFailedException;
import io.flaredb.client.internal.transport.ClientIdentity;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.client.tso.Tso;
import io.flaredb.net.connect.PdGeneration;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.pd.GetTsoResponse;
import io.grpc.ClientInterceptor;
import io.grpc.ClientInterceptors;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Batches the timestamp requests of all callers on one stream.
 *
 * <p>One request is in flight at a time. Callers that arrive while it is in flight, or while its
 * response is being distributed, are combined into the next request, so batches grow with the load.
 * The next request cannot be sent earlier, because the same thread distributes and sends.
 *
 * <p>If a request is lost, its timestamps are skipped and it is retried. If it exceeds the
 * per-attempt timeout, it is retried on a new stream. A silent connection is also replaced, because
 * it may be half-open. Late responses on the old stream are ignored to keep timestamps monotonic.
 *
 * <p>Every new stream goes to the current leader of the placement driver.
 *
 * <p>Invariants, guarded by the lock:
 *
 * <ul>
 *   <li>{@code inFlight} contains the callers of the in-flight request in distribution order, and
 *       is empty if there is no such request.
 *   <li>{@code maxTimestamp} is the greatest timestamp received. The next response must exceed it.
 *   <li>A sweep is scheduled or running while there is a caller, whatever the state of the stream.
 * </ul>
 *
 * <p>Thread-safe. Futures are completed and gRPC is called outside the lock.
 */
public final class TimestampStream implements TimestampCall.Listener, AutoCloseable {
    /** A sweep visits every caller, so callers that expire close together share one. */
    private static final long MIN_SWEEP_DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    /** Bounds the delay for a new caller whose deadline is earlier than all others. */
    private static final long MAX_SWEEP_DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(25);

    /** The per-attempt timeout grows up to the oldest caller's timeout, within these limits. */
    private static final long MAX_ATTEMPT_LIMIT_NANOS = TimeUnit.SECONDS.toNanos(10);

    private static final long MIN_ATTEMPT_LIMIT_NANOS = TimeUnit.SECONDS.toNanos(2);

    private record Caller(int count, CompletableFuture<TimestampRange> result, Deadline deadline) {}

    private final PdConnection connection;
    private final Timer timer;
    private final OutageBackoff outage = new OutageBackoff();
    private final List<ClientInterceptor> interceptors;

    @GuardedBy("this")
    private final Deque<Caller> waiting = new ArrayDeque<>(); // bounded by max-in-flight

    @GuardedBy("this")
    private List<Caller> inFlight = List.of();

    @GuardedBy("this")
    private long sentNanos; // System.nanoTime when the in-flight request was sent

    @GuardedBy("this")
    private int timedOutAttempts; // consecutive requests that exceeded the per-attempt timeout

    @GuardedBy("this")
    private @Nullable TimestampCall stream;

    @GuardedBy("this")
    private Backoff backoff = RetryLoop.newBackoff();

    @GuardedBy("this")
    private ClientIdentity.@Nullable Snapshot streamIdentity;

    @GuardedBy("this")
    private boolean backingOff; // until the timer fires after a failure

    @GuardedBy("this")
    private boolean opening; // while the leader is being located for a new stream

    @GuardedBy("this")
    private boolean distributing;

    @GuardedBy("this")
    private boolean sweepScheduled;

    @GuardedBy("this")
    private String lastFailure = ""; // since the last response; empty if there was none

    @GuardedBy("this")
    private long maxTimestamp;

    @GuardedBy("this")
    private boolean closed;

    public TimestampStream(PdConnection connection, Timer timer) {
        this(connection, timer, List.of());
    }

    /** Creates a stream whose gRPC calls pass through interceptors, for tests. */
    TimestampStream(PdConnection connection, Timer timer, List<ClientInterceptor> interceptors) {
        this.interceptors = interceptors;
        this.connection = connection;
        this.timer = timer;
    }

    /**
     * Requests consecutive timestamps.
     *
     * @param count at most {@link Tso#MAX_COUNT}
     */
    public CompletableFuture<TimestampRange> next(int count, Deadline deadline) {
        Caller caller = new Caller(count, new CompletableFuture<>(), deadline);
        boolean needsSweep;
        boolean canSend;
        synchronized (this) {
            if (closed) {
                return CompletableFuture.failedFuture(RetryLoop.clientClosed());
            }
            waiting.add(caller);
            needsSweep = !sweepScheduled;
            sweepScheduled = true;
            canSend = canSend();
        }
        if (needsSweep) {
            scheduleSweep(deadline.remainingNanos());
        }
        if (canSend) {
            sendWaiting();
        }
        return caller.result();
    }

    /** If this is false, the thread that clears the condition sends the next request. */
    @GuardedBy("this")
    private boolean canSend() {
        return inFlight.isEmpty() && !distributing && !backingOff && !opening && !closed;
    }

    private void sendWaiting() {
        TimestampCall call;
        TimestampCall outdated = null;
        int count = 0;
        long openTimeoutNanos = 0;
        synchronized (this) {
            if (!canSend() || waiting.isEmpty()) {
                return;
            }
            if (streamIdentity != connection.identity()) { // the token or certificate has changed
                streamIdentity = connection.identity();
                outdated = stream;
                stream = null;
            }
            call = stream;
            if (call == null) {
                opening = true;
                openTimeoutNanos = attemptTimeoutNanos(waiting.element());
            } else {
                inFlight = new ArrayList<>();
                sentNanos = System.nanoTime();
                while (!waiting.isEmpty() && count + waiting.peek().count() <= Tso.MAX_COUNT) {
                    Caller caller = waiting.remove();
                    inFlight.add(caller);
                    count += caller.count();
                }
            }
        }
        if (call == null) {
            open(Deadline.after(Duration.ofNanos(openTimeoutNanos)));
        } else {
            call.send(count);
        }
        if (outdated != null) {
            outdated.cancel();
        }
    }

    /** Creates a stream to the leader, and then sends the waiting requests. */
    @SuppressWarnings("FutureReturnValueIgnored") // the callback handles every outcome
    private void open(Deadline deadline) {
        Futures.started(() -> connection.locator().leader(deadline.remainingNanos()))
                .thenApply(leader -> newCall(leader.address()))
                .whenComplete((call, error) -> {
                    if (error != null) {
                        onFailure(null, Futures.unwrap(error), deadline.isExpired());
                        return;
                    }
                    synchronized (this) {
                        opening = false;
                        stream = closed ? null : call;
                    }
                    sendWaiting();
                });
    }

    private TimestampCall newCall(String address) {
        return new TimestampCall(
                address,
                ClientInterceptors.intercept(connection.channel(address), interceptors),
                this);
    }

    @Override
    public void onResponse(TimestampCall call, GetTsoResponse response) {
        connection.locator().bind(response.getClusterId());
        RuntimeException otherCluster =
                connection.checkClusterId(call.address(), response.getClusterId());
        if (otherCluster != null
                || !connection.locator().observeGeneration(response.getGeneration())) {
            // Its timestamps may duplicate earlier ones.
            String reason =
                    otherCluster != null
                            ? String.valueOf(otherCluster.getMessage())
                            : PdGeneration.describeSuperseded(call.address());
            connection.locator().onFailure(call.address(), null);
            onFailure(call, new RetryableException(reason), false);
            call.cancel();
            return;
        }
        List<Caller> callers;
        RuntimeException error;
        synchronized (this) {
            if (call != stream) {
                return;
            }
            callers = inFlight;
            inFlight = List.of();
            error = validate(call, callers, response);
            if (error == null) {
                maxTimestamp = response.getFirst() + response.getCount() - 1;
                backoff = RetryLoop.newBackoff();
                outage.onSuccess();
                timedOutAttempts = 0;
                lastFailure = "";
                distributing = true;
            } else {
                stream = null;
            }
        }
        if (error == null) {
            distribute(callers, response.getFirst());
        } else {
            callers.forEach(caller -> caller.result().completeExceptionally(error));
            call.cancel();
        }
        sendWaiting();
    }

    @GuardedBy("this")
    private @Nullable RuntimeException validate(
            TimestampCall call, List<Caller> callers, GetTsoResponse response) {
        int count = callers.stream().mapToInt(Caller::count).sum();
        if (response.getCount() != count || count == 0) {
            return new CorruptionException(
                    PdConnection.name(call.address())
                            + " received a request for "
                            + count
                            + " timestamps but returned "
                            + Integer.toUnsignedString(response.getCount()));
        }
        if (Long.compareUnsigned(response.getFirst(), maxTimestamp) <= 0) {
            return new CorruptionException(
                    PdConnection.name(call.address())
                            + " returned timestamp "
                            + Long.toUnsignedString(response.getFirst())
                            + " after "
                            + Long.toUnsignedString(maxTimestamp)
                            + "; timestamps must increase");
        }
        return null;
    }

    private void distribute(List<Caller> callers, long first) {
        try {
            long next = first;
            for (Caller caller : callers) {
                caller.result().complete(new TimestampRange(next, caller.count()));
                next += caller.count();
            }
        } finally {
            synchronized (this) {
                distributing = false;
            }
        }
    }

    @Override
    public void onClosed(TimestampCall call, CallFailedException failure) {
        synchronized (this) {
            if (call != stream) {
                return; // cancelled by this class
            }
        }
        RuntimeException error = connection.classify(call.address(), failure);
        if (failure.status().getCode() == Status.Code.UNIMPLEMENTED
                || failure.isHandshakeFailure()) {
            // Only this server may be affected. The search decides whether that is permanent.

            error = new RetryableException(String.valueOf(error.getMessage()));
        }
        connection.locator().onFailure(call.address(), failure.redirect());
        connection.onCallFailed(call.address(), System.nanoTime());
        onFailure(call, error, false);
    }

    /**
     * Retries or fails the callers after a stream has failed.
     *
     * @param call null if no leader was found for a new stream
     */
    private void onFailure(@Nullable TimestampCall call, Throwable error, boolean timedOut) {
        boolean retryable = error instanceof RetryableException;
        List<Caller> rejected = new ArrayList<>();
        long backoffNanos;
        synchronized (this) {
            if (call != stream) {
                return;
            }
            abandonStream();
            opening = false;
            if (timedOut) {
                timedOutAttempts++;
            }
            lastFailure = String.valueOf(error.getMessage());
            long limitNanos =
                    waiting.isEmpty() ? 0 : AttemptTimeouts.nanos(waiting.element().deadline(), 0);
            backoffNanos =
                    backoff.nextDelayNanos()
                            + Math.min(limitNanos, outage.onFailure(System.nanoTime()));
            backingOff = retryable;
            if (!retryable) {
                rejected.addAll(waiting);
                waiting.clear();
            }
        }
        rejected.forEach(caller -> caller.result().completeExceptionally(error));
        if (retryable) {
            timer.after(backoffNanos, this::resumeAfterBackoff);
        }
    }

    /** Returns the callers of the in-flight request to the head of the queue. */
    @GuardedBy("this")
    private void abandonStream() {
        stream = null;
        for (int i = inFlight.size() - 1; i >= 0; i--) {
            waiting.addFirst(inFlight.get(i));
        }
        inFlight = List.of();
    }

    private void resumeAfterBackoff() {
        synchronized (this) {
            backingOff = false;
            if (closed) {
                return;
            }
        }

        sendWaiting();
    }

    /** Must be called outside the monitor, because the timer has its own lock. */
    private void scheduleSweep(long afterNanos) {
        try {
            timer.after(
                    Math.max(MIN_SWEEP_DELAY_NANOS, Math.min(afterNanos, MAX_SWEEP_DELAY_NANOS)),
                    this::sweep);
        } catch (Error e) { // for example, out of memory; the next caller schedules the sweep
            synchronized (this) {
                sweepScheduled = false;
            }
            throw e;
        }
    }

    /**
     * Grows with every timed-out attempt, including those of earlier callers. Without a limit, one
     * lost request after a long outage would block all callers for minutes.
     */
    @GuardedBy("this")
    private long attemptTimeoutNanos(Caller oldest) {
        return Math.min(
                AttemptTimeouts.nanos(oldest.deadline(), timedOutAttempts),
                Longs.constrainToRange(
                        oldest.deadline().timeoutNanos(),
                        MIN_ATTEMPT_LIMIT_NANOS,
                        MAX_ATTEMPT_LIMIT_NANOS));
    }

    /**
     * Replaces an unresponsive stream and fails expired callers. One timer task serves all callers.
     */
    private void sweep() {
        if (timer.isClosed()) { // it would run the next sweep immediately
            close();
            return;
        }
        try {
            probeIfLate();
            abandonIfUnresponsive();
        } finally {
            failExpired();
        }
    }

    private void probeIfLate() {
        String address;
        long timeoutNanos;
        synchronized (this) {
            if (stream == null || inFlight.isEmpty()) {
                return;
            }
            address = stream.address();
            timeoutNanos = attemptTimeoutNanos(inFlight.get(0));
            if (System.nanoTime() - sentNanos < timeoutNanos / 2) {
                return;
            }
        }
        connection.probe(address, timeoutNanos);
    }

    private void abandonIfUnresponsive() {
        TimestampCall unresponsive;
        long sinceNanos;
        synchronized (this) {
            unresponsive = stream;
            sinceNanos = sentNanos;
            if (unresponsive == null || inFlight.isEmpty()) {
                return;
            }
            long waitedNanos = System.nanoTime() - sentNanos;
            boolean timedOut = waitedNanos >= attemptTimeoutNanos(inFlight.get(0));
            // A caller with a very short timeout can expire although the stream is healthy.
            boolean isUnwanted =
                    waitedNanos >= AttemptTimeouts.MIN_NANOS
                            && inFlight.stream().allMatch(caller -> caller.deadline().isExpired());
            if (!timedOut && !isUnwanted) {
                return;
            }
            // The previous failure is more informative than an attempt that the deadline
            // interrupted.
            if (timedOut || lastFailure.isEmpty()) {
                lastFailure = timeoutMessage();
            }
            abandonStream();
            timedOutAttempts++;
            backingOff = true;
        }
        // Scheduled first, in case a call below throws. The timer runs it after this sweep.
        timer.after(0, this::resumeAfterBackoff);
        unresponsive.cancel();
        connection.locator().onFailure(unresponsive.address(), null);
        connection.onCallFailed(unresponsive.address(), sinceNanos);
    }

    /** Also schedules the next sweep. The callers' deadlines are in no particular order. */
    private void failExpired() {
        List<Caller> expired = new ArrayList<>();
        Caller oldest;
        String reason;
        synchronized (this) {
            waiting.removeIf(caller -> caller.deadline().isExpired() && expired.add(caller));
            // Expired callers remain in flight, because the response includes their timestamps.
            for (Caller caller : inFlight) {
                if (caller.deadline().isExpired() && !caller.result().isDone()) {
                    expired.add(caller);
                }
            }
            oldest = inFlight.isEmpty() ? waiting.peek() : inFlight.get(0);
            sweepScheduled = oldest != null;
            reason = lastFailure.isEmpty() && !expired.isEmpty() ? timeoutMessage() : lastFailure;
        }
        if (oldest != null) {
            scheduleSweep(oldest.deadline().remainingNanos());
        }
        for (Caller caller : expired) {
            caller.result()
                    .completeExceptionally(
                            new UnavailableException(
                                    reason + caller.deadline().remoteTimeoutSuffix()));
        }
    }

    @GuardedBy("this")
    private String timeoutMessage() {
        if (stream == null) {
            return connection.describeTimeout(connection.locator().lastAddress());
        }
        if (!stream.sentTracer().maybeSent()) {
            return connection.describeUnsent(stream.address());
        }
        String lateSend = stream.sentTracer().describeLateSend();
        return PdConnection.name(stream.address())
                + " "
                + (lateSend == null ? "has not responded" : lateSend);
    }

    /** Fails all pending callers. Idempotent. */
    @Override
    public void close() {
        List<Caller> pending = new ArrayList<>();
        TimestampCall open;
        synchronized (this) {
            closed = true;
            pending.addAll(inFlight);
            pending.addAll(waiting);
            inFlight = List.of();
            waiting.clear();
            open = stream;
            stream = null;
        }
        pending.forEach(caller -> caller.result().completeExceptionally(RetryLoop.clientClosed()));
        if (open != null) {
            open.cancel();
        }
    }
}
