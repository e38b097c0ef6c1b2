package io.flaredb.rpc.memory;

import com.google.common.primitives.Ints;
import com.google.protobuf.MessageLite;
import io.flaredb.net.flow.CongestionWindow;
import io.flaredb.proto.kv.ExtensionRequest;
import io.flaredb.runtime.HeapBudget;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Bounds the memory that requests hold in one stage, so that a slow disk, quorum or client causes
 * rejections instead of exhausting the heap.
 *
 * <p>A user may hold three quarters of a budget, so no user can starve the others. Nodes, and all
 * callers without TLS, have an empty name and may hold all of it. Thread-safe.
 */
public final class MemoryBudget {
    /** The approximate overhead of a request: its call state, futures and queue nodes. */
    public static final int REQUEST_OVERHEAD_BYTES = 2_048;

    /**
     * Above half, so that two oversized requests do not fit, and below a user's share, so that one
     * fits beside the user's small ones.
     */
    private static final double MAX_REQUEST_SHARE = 0.625;

    private record Waiter(
            Reservation reservation, long bytes, CompletableFuture<Reservation> turn) {}

    private final long maxBytes;
    private final LongSupplier meter = this::usedBytes; // HeapBudget refers to it weakly

    // Guarded by this, like the reservations.
    private final Map<String, Long> bytesByUser = new HashMap<>();
    private final Deque<Waiter> waiters = new ArrayDeque<>();
    private volatile long usedBytes;
    private boolean closed;

    /** Creates the budget for a whole share of the heap. */
    public MemoryBudget(HeapBudget share) {
        this(share, share.bytes());
    }

    /** Creates a budget of another size, whose use counts in the gauge of a share. */
    public MemoryBudget(HeapBudget share, long maxBytes) {
        this.maxBytes = maxBytes;
        share.addMeter(meter);
    }

    /** Returns the size of a request, including the decoded form of an extension's payload. */
    public static int sizeOf(MessageLite request) {
        long decodedBytes =
                request instanceof ExtensionRequest call ? Math.max(0, call.getDecodedBytes()) : 0;
        return Ints.saturatedCast(request.getSerializedSize() + decodedBytes);
    }

    public long maxBytes() {
        return maxBytes;
    }

    /** Returns the most that one user may hold. */
    public long maxUserBytes() {
        return userShareOf(maxBytes);
    }

    private static long userShareOf(long limitBytes) {
        return limitBytes - limitBytes / 4;
    }

    public long usedBytes() {
        return usedBytes;
    }

    /** Returns whether half of the budget is in use. */
    public boolean isShort() {
        return usedBytes >= maxBytes / 2;
    }

    /** Returns an empty reservation. */
    public Reservation newReservation(String user) {
        return new Reservation(user);
    }

    /** Returns null if the memory is not available. */
    public @Nullable Reservation tryReserve(String user, long bytes) {
        Reservation reservation = new Reservation(user);
        return reservation.tryAdd(bytes) ? reservation : null;
    }

    /**
     * Reserves the memory of a request and its overhead, or returns null.
     *
     * <p>The last sixteenth of the budget is for urgent requests, and the one before it for small
     * ones too, so large requests cannot starve small ones, and neither can starve urgent ones. A
     * request counts as at most {@link #MAX_REQUEST_SHARE} of its limit, so the largest one is
     * served with any heap.
     */
    public @Nullable Reservation tryReserveRequest(
            String user, long requestBytes, boolean isUrgent) {
        int sixteenths =
                isUrgent ? 16 : requestBytes < CongestionWindow.MIN_REQUEST_BYTES ? 15 : 14;
        long limitBytes = Math.ceilDiv(maxBytes * sixteenths, 16);
        long bytes =
                Math.min(
                        requestBytes + REQUEST_OVERHEAD_BYTES,
                        (long) Math.ceil(MAX_REQUEST_SHARE * (double) limitBytes));
        Reservation reservation = new Reservation(user);
        return reservation.tryAdd(bytes, limitBytes) ? reservation : null;
    }

    /**
     * Reserves memory, at most a user's share, after the earlier callers. The future completes on
     * the thread that releases the memory. The caller must bound the number of waiters.
     */
    public CompletableFuture<Reservation> reserveInTurn(String user, long bytes) {
        CompletableFuture<Reservation> turn = new CompletableFuture<>();
        synchronized (this) {
            waiters.add(new Waiter(new Reservation(user), Math.min(bytes, maxUserBytes()), turn));
        }
        serveWaiters();
        return turn;
    }

    public synchronized boolean hasWaiters() {
        return !waiters.isEmpty();
    }

    private void serveWaiters() {
        List<Waiter> served = new ArrayList<>();
        synchronized (this) {
            for (Iterator<Waiter> all = waiters.iterator(); all.hasNext(); ) {
                Waiter next = all.next();
                if (next.reservation().tryAdd(next.bytes())) {
                    served.add(next);
                    all.remove();
                } else if (isWithinShare(next.reservation().user, next.bytes(), maxBytes)) {
                    break; // only a waiter whose own share is full lets later ones pass
                }
            }
        }
        served.forEach(each -> each.turn().complete(each.reservation()));
    }

    /**
     * Returns whether a user may start a response whose size is not known yet. Such responses can
     * exceed a share, and the excess of the largest holder does not count against other users.
     */
    public boolean hasCapacity(String user) {
        if (usedBytes < maxUserBytes()) {
            return true;
        }
        synchronized (this) {
            long excessBytes = 0;
            for (var other : bytesByUser.entrySet()) {
                if (!other.getKey().equals(user)) {
                    excessBytes = Math.max(excessBytes, other.getValue() - maxUserBytes());
                }
            }
            return isWithinShare(user, 1, maxBytes) && usedBytes - excessBytes < maxBytes;
        }
    }

    private boolean isWithinShare(String user, long bytes, long limitBytes) {
        return user.isEmpty()
                || bytesByUser.getOrDefault(user, 0L) + bytes <= userShareOf(limitBytes);
    }

    /** Rejects all further reservations, so that the budget drains under any load. */
    public synchronized void close() {
        closed = true;
    }

    public synchronized boolean isClosed() {
        return closed;
    }

    /** The memory of one request, stream or log entry. */
    public final class Reservation implements AutoCloseable {
        private final String user;
        private volatile long sizeBytes;

        private Reservation(String user) {
            this.user = user;
        }

        public long sizeBytes() {
            return sizeBytes;
        }

        /** Returns {@link MemoryBudget#hasCapacity} for the reservation's user. */
        public boolean hasCapacity() {
            return MemoryBudget.this.hasCapacity(user);
        }

        /** Returns false, without a change, if the budget or the user's share is exhausted. */
        public boolean tryAdd(long bytes) {
            return tryAdd(bytes, maxBytes);
        }

        private boolean tryAdd(long bytes, long limitBytes) {
            synchronized (MemoryBudget.this) {
                boolean fits =
                        !closed
                                && usedBytes + bytes <= limitBytes
                                && isWithinShare(user, bytes, limitBytes);
                if (fits) {
                    add(bytes);
                }
                return fits;
            }
        }

        /** Counts memory that is already in use, even beyond the limit. */
        public void add(long bytes) {
            synchronized (MemoryBudget.this) {
                sizeBytes += bytes;
                usedBytes += bytes;
                if (bytesByUser.merge(user, bytes, Long::sum) == 0) {
                    bytesByUser.remove(user);
                }
            }
        }

        /** Returns up to this much to the budget. */
        public void release(long bytes) {
            synchronized (MemoryBudget.this) {
                add(-Math.min(bytes, sizeBytes));
                if (waiters.isEmpty()) {
                    return;
                }
            }
            serveWaiters();
        }

        /** Returns everything to the budget. Idempotent. */
        @Override
        public void close() {
            if (sizeBytes > 0) {
                release(Long.MAX_VALUE);
            }
        }
    }
}
