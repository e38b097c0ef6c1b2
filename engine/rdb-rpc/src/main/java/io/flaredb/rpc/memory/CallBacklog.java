package io.flaredb.rpc.memory;

import com.google.common.primitives.Longs;
import io.flaredb.rpc.memory.FairMemoryPool.Reservation;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.buffer.ByteBufUtil;
import io.grpc.netty.shaded.io.netty.buffer.Unpooled;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.handler.codec.http2.Http2Headers;
import io.grpc.netty.shaded.io.netty.util.AsciiString;
import java.io.ByteArrayOutputStream;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.SequencedSet;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Keeps the new calls of one method and connection as HTTP/2 frames while earlier ones are
 * {@linkplain InboundCall#suspend suspended}. Starting a gRPC call costs a third of a put, so a
 * flood would otherwise take the CPU with calls that are only rejected. Confined to the
 * connection's event loop.
 */
final class CallBacklog {
    static final int MAX_SUSPENDED = 8;

    /**
     * A call starts when it has this much of its request, because the rest may need a larger
     * window.
     */
    private static final int STARTABLE_BYTES = 16 << 10;

    private static final int STARTS_PER_TASK = 64;
    private static final long SWEEP_MILLIS = 50;

    /** Spares a bystander that has only a few calls. */
    private static final int REJECTIONS_PER_PAUSE = 4;

    /** A paused connection may also carry renewals and keepalive pings. */
    private static final long MAX_PAUSE_NANOS = TimeUnit.SECONDS.toNanos(3);

    /**
     * Rejections may be late by this fraction of the time that remains, so that they share packets.
     */
    private static final int SLACK_DIVISOR = 2;

    /** Counting in steps keeps most frames from taking the pool's lock. */
    private static final int STEP_BYTES = 8 << 10;

    private static final AsciiString TIMEOUT = AsciiString.of("grpc-timeout");

    /** The units of that header, in the order of {@link TimeUnit}. */
    private static final String UNITS = "numSMH";

    /** The HTTP/2 stream of a held call. */
    interface HeldStream {
        /** Passes the frames to gRPC. */
        void start(Http2Headers headers, ByteBuf data, boolean isComplete);

        void reject(Status status);
    }

    private final Channel channel;
    private final RejectionBudget rejections;
    private final InboundCall.MethodQueue methodQueue;
    private final LongSupplier nanoClock;
    private final Function<Runnable, Reservation> reservations;
    private final SequencedSet<HeldCall> held = new LinkedHashSet<>(); // oldest first
    private final SequencedSet<HeldCall> startable = new LinkedHashSet<>();
    private Reservation memory;
    private long heldBytes;
    private long reservedBytes;
    private long nextRejectionNanos;
    private long lastSuspensionNanos;
    private int suspended;
    private int receiving;
    private boolean isStartScheduled;
    private boolean isSweepScheduled;
    private int excessRejections; // since the last sweep
    private boolean isPaused;
    private long resumeNanos;

    /**
     * @param reservations returns a reservation that has the given eviction handler
     */
    CallBacklog(
            Channel channel,
            InboundCall.MethodQueue methodQueue,
            RejectionBudget rejections,
            LongSupplier nanoClock,
            Function<Runnable, Reservation> reservations) {
        this.channel = channel;
        this.rejections = rejections;
        this.methodQueue = methodQueue;
        this.nanoClock = nanoClock;
        this.reservations = reservations;
        this.memory = reservations.apply(this::onEvicted);
    }

    boolean holdsNewCalls() {
        return methodQueue.hasWaitingCalls() || receiving >= MAX_SUSPENDED || !held.isEmpty();
    }

    /**
     * Counts the calls that have started without their request. Some clients send all headers
     * first.
     */
    void addReceiving(int calls) {
        receiving += calls;
    }

    /** Returns the argument for {@link #onResumed}. */
    long onSuspended() {
        suspended++;
        return nanoClock.getAsLong();
    }

    void onResumed(long suspendedNanos) {
        lastSuspensionNanos = nanoClock.getAsLong() - suspendedNanos;
        suspended--;
        scheduleStart();
    }

    /** Returns null if there is no memory for the call, which has then been rejected. */
    @Nullable HeldCall hold(HeldStream stream, Http2Headers headers, int bytes) {
        HeldCall call = new HeldCall(stream, headers);
        if (held.isEmpty() || call.rejectionNanos - nextRejectionNanos < 0) {
            nextRejectionNanos = call.rejectionNanos;
        }
        held.add(call);
        methodQueue.addWaiting(1);
        scheduleSweep();
        return call.tryCharge(bytes) ? call : null;
    }

    private boolean mayStart() {
        return suspended < MAX_SUSPENDED && !startable.isEmpty() && channel.isActive();
    }

    private void scheduleStart() {
        if (!isStartScheduled && mayStart()) {
            isStartScheduled = true;
            channel.eventLoop().execute(this::startCalls);
        }
    }

    private void startCalls() {
        for (int i = 0; i < STARTS_PER_TASK && mayStart(); i++) {
            long now = nanoClock.getAsLong();
            next(now).start(now);
        }
        channel.flush();
        isStartScheduled = false;
        scheduleStart();
    }

    /**
     * Returns the oldest call that has the time to be suspended as long as the last one, or else
     * the newest. An expired call comes first, to be rejected.
     */
    private HeldCall next(long now) {
        for (HeldCall call : startable) {
            long remainingNanos = call.expiryNanos - now;
            if (remainingNanos > lastSuspensionNanos || remainingNanos <= 0) {

                return call;
            }
        }
        return startable.getLast();
    }

    private void scheduleSweep() {
        if (!isSweepScheduled && (isPaused || !held.isEmpty())) {
            isSweepScheduled = true;
            channel.eventLoop().schedule(this::sweep, SWEEP_MILLIS, TimeUnit.MILLISECONDS);
        }
    }

    private void sweep() {
        isSweepScheduled = false;
        long now = nanoClock.getAsLong();
        if (now - nextRejectionNanos >= 0) {
            long minRemainingNanos = InboundCall.MAX_TIMEOUT_NANOS;
            for (HeldCall call : List.copyOf(held)) {
                if (now - call.expiryNanos >= 0) {
                    call.reject();
                } else {
                    minRemainingNanos = Math.min(minRemainingNanos, call.rejectionNanos - now);
                }
            }
            nextRejectionNanos = now + minRemainingNanos;
            channel.flush();
        }
        updatePause(now);
        scheduleSweep();
    }

    /** Must not run during a read, after which Netty would undo a pause. */
    private void updatePause(long now) {
        if (excessRejections >= REJECTIONS_PER_PAUSE && channel.config().isAutoRead()) {
            isPaused = true;
            resumeNanos =
                    now
                            + ThreadLocalRandom.current()
                                    .nextLong(MAX_PAUSE_NANOS / 2, MAX_PAUSE_NANOS);
        }
        excessRejections = 0;
        if (isPaused) {
            isPaused =
                    now - resumeNanos < 0
                            && (methodQueue.hasWaitingCalls() || !rejections.tryResume(now));
            channel.config().setAutoRead(!isPaused);
        }
    }

    /** Gives up the newer half of the calls. */
    private void onEvicted() {
        memory = reservations.apply(this::onEvicted);
        long keptBytes = memory.tryResize(heldBytes / 2) ? heldBytes / 2 : 0;
        reservedBytes = keptBytes;
        while (heldBytes > keptBytes) {
            held.getLast().reject();
        }
        channel.flush();
    }

    /**
     * Returns {@link Long#MAX_VALUE} if the header is absent or malformed. gRPC reports the latter.
     */
    private static long timeoutNanosOf(Http2Headers headers) {
        String text = Objects.toString(headers.get(TIMEOUT), "");
        int digits = text.length() - 1;
        int unit = digits < 1 ? -1 : UNITS.indexOf(text.charAt(digits));
        Long amount = unit < 0 ? null : Longs.tryParse(text.substring(0, digits));
        return amount == null || amount < 0
                ? Long.MAX_VALUE
                : TimeUnit.values()[unit].toNanos(amount);
    }

    /** A call that gRPC has not seen. The stream's flow-control window bounds its data. */
    final class HeldCall {
        private final HeldStream stream;
        private final Http2Headers headers;
        private final long arrivalNanos = nanoClock.getAsLong();
        private final long timeoutNanos;
        private final long expiryNanos;
        private final long rejectionNanos;
        private final ByteArrayOutputStream data = new ByteArrayOutputStream(0);
        private boolean isComplete;
        private int bytes;

        private HeldCall(HeldStream stream, Http2Headers headers) {
            this.stream = stream;
            this.headers = headers;
            this.timeoutNanos = timeoutNanosOf(headers);
            this.expiryNanos = arrivalNanos + InboundCall.maxWaitNanos(timeoutNanos);
            this.rejectionNanos =
                    expiryNanos
                            + (Math.min(timeoutNanos, InboundCall.MAX_TIMEOUT_NANOS)
                                            - (expiryNanos - arrivalNanos))
                                    / SLACK_DIVISOR;
        }

        void append(ByteBuf frame, boolean isLast) {
            if (tryCharge(frame.readableBytes())) {
                data.writeBytes(ByteBufUtil.getBytes(frame));
                isComplete = isLast;
                if ((isLast || data.size() >= STARTABLE_BYTES) && startable.add(this)) {
                    scheduleStart();
                }
            }
        }

        private boolean tryCharge(int addedBytes) {
            bytes += addedBytes;
            heldBytes += addedBytes;
            if (heldBytes <= reservedBytes) {
                return true;
            }
            if (!memory.tryResize(heldBytes + STEP_BYTES)) {
                reject();
                return false;
            }
            reservedBytes = heldBytes + STEP_BYTES;
            return true;
        }

        private void start(long now) {
            if (now - expiryNanos >= 0) {
                reject();
                return;
            }
            discard();
            if (timeoutNanos < TimeUnit.DAYS.toNanos(1)) { // the header has at most eight digits
                headers.remove(TIMEOUT);
                headers.add(
                        TIMEOUT,
                        AsciiString.of(
                                TimeUnit.NANOSECONDS.toMillis(timeoutNanos - (now - arrivalNanos))
                                        + "m"));
            }
            stream.start(headers, Unpooled.wrappedBuffer(data.toByteArray()), isComplete);
        }

        private void reject() {
            discard();
            stream.reject(methodQueue.reject());
            if (!rejections.tryCharge(nanoClock.getAsLong())) {
                excessRejections++;
            }
        }

        /** Idempotent. */
        void discard() {
            if (!held.remove(this)) {
                return;
            }
            startable.remove(this);
            methodQueue.addWaiting(-1);
            heldBytes -= bytes;
            if (heldBytes == 0 || reservedBytes - heldBytes > 2 * STEP_BYTES) {
                reservedBytes = heldBytes;
                memory.tryResize(heldBytes);
            }
        }
    }
}
