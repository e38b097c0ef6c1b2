package io.flaredb.rpc.memory;

import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.runtime.HeapBudget;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.NavigableSet;
import java.util.SequencedSet;
import java.util.TreeSet;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Memory that callers share with max-min fairness. One caller may use all of it while no other
 * needs it. In a full pool, a reservation evicts the first of these that exists, or is rejected:
 *
 * <ol>
 *   <li>a reservation of an owner that holds more than its own;
 *   <li>a reservation of a connection of its owner that holds more than its own;
 *   <li>a reservation of its owner whose transfer has stalled.
 * </ol>
 *
 * <p>An owner is a user, or the IP address of an anonymous caller. Thread-safe.
 */
public final class FairMemoryPool {
    static final Duration STALL_TIME = Duration.ofSeconds(2);

    /** A transfer makes progress when it receives this much. */
    private static final int PROGRESS_BYTES = 1 << 10;

    private static final Comparator<Share> LARGEST_FIRST =
            (a, b) ->
                    a.bytes != b.bytes
                            ? Long.compare(b.bytes, a.bytes)
                            : Long.compare(b.id, a.id); // then the newest

    private final long maxBytes;
    private final LongSupplier nanoClock;
    private final LongSupplier meter = this::usedBytes; // HeapBudget refers to it weakly

    // Guarded by this, like the shares and reservations.
    private final Share all = new Share(0);
    private long lastShareId;

    public FairMemoryPool(long maxBytes, LongSupplier nanoClock) {
        this.maxBytes = maxBytes;
        this.nanoClock = nanoClock;
    }

    /** Counts this pool in the gauge of a share of the heap, and returns it. */
    public FairMemoryPool meteredAs(HeapBudget share) {
        share.addMeter(meter);
        return this;
    }

    private synchronized long usedBytes() {
        return all.bytes;
    }

    public long maxBytes() {
        return maxBytes;
    }

    /**
     * Returns an empty reservation.
     *
     * @param onEvicted must free the memory; runs on the connection's event loop
     */
    public Reservation newReservation(
            CallerIdentity caller, Channel connection, Runnable onEvicted) {
        Object owner =
                caller.kind() == CallerIdentity.Kind.ANONYMOUS
                                && connection.remoteAddress() instanceof InetSocketAddress remote
                        ? remote.getAddress()
                        : caller.name();
        return new Reservation(owner, connection, onEvicted);
    }

    /** The memory of the pool, of an owner, or of an owner on one connection. */
    private final class Share {
        final long id;
        final Map<Object, Share> parts = new HashMap<>();
        final NavigableSet<Share> partsBySize = new TreeSet<>(LARGEST_FIRST);

        /** Of a connection, newest last. */
        final SequencedSet<Reservation> evictable = new LinkedHashSet<>();

        /** Of an owner, in the order of their last progress. */
        final SequencedSet<Reservation> transfers = new LinkedHashSet<>();

        long bytes;

        Share(long id) {
            this.id = id;
        }

        Share addToPart(Object key, long deltaBytes) {
            Share part = parts.computeIfAbsent(key, _ -> new Share(++lastShareId));
            if (deltaBytes != 0) {
                partsBySize.remove(part);
                part.bytes += deltaBytes;
                if (part.bytes > 0) {
                    partsBySize.add(part);
                }
            }
            if (part.bytes == 0) {
                parts.remove(key);
            }
            return part;
        }

        @Nullable Reservation victimAbove(long minBytes) {
            for (Share part : partsBySize) {
                if (part.bytes <= minBytes) {
                    break;
                }
                Reservation victim =
                        part.evictable.isEmpty() ? part.victimAbove(0) : part.evictable.getLast();
                if (victim != null) {
                    return victim;
                }
            }
            return null;
        }
    }

    /** The memory of one call, request or connection. */
    public final class Reservation {
        private final Object owner;
        private final Channel connection;
        private final Runnable onEvicted;
        private long bytes;
        private boolean pinned;
        private boolean closed;
        private long bytesSinceProgress;
        private long progressNanos;

        private Reservation(Object owner, Channel connection, Runnable onEvicted) {
            this.owner = owner;
            this.connection = connection;
            this.onEvicted = onEvicted;
        }

        /** Returns false if the pool is full, or the reservation has been closed or evicted. */
        public boolean tryResize(long newBytes) {
            return tryResize(newBytes, maxBytes);
        }

        /** Uses another limit for the pool. The only reservation of a pool may have any size. */
        public boolean tryResize(long newBytes, long limitBytes) {
            return tryResize(newBytes, limitBytes, false);
        }

        /**
         * A caller that can wait evicts a reservation of its own owner only if that has stalled.
         */
        boolean tryResize(long newBytes, long limitBytes, boolean canWait) {
            synchronized (FairMemoryPool.this) {
                if (closed) {
                    return false;
                }
                long oldBytes = bytes;
                setBytes(newBytes);
                while (newBytes > oldBytes && all.bytes > Math.max(limitBytes, newBytes)) {
                    Reservation victim = findVictim(canWait);
                    if (victim == null) {
                        setBytes(oldBytes);
                        return false;
                    }
                    victim.close();
                    if (!victim.connection.eventLoop().isShuttingDown()) {
                        victim.connection.eventLoop().execute(victim.onEvicted);
                    }
                }
                return true;
            }
        }

        private @Nullable Reservation findVictim(boolean canWait) {
            Share own = all.addToPart(owner, 0);
            Reservation victim = all.victimAbove(own.bytes);
            if (victim == null && !canWait) {
                victim = own.victimAbove(own.addToPart(connection, 0).bytes);
            }
            if (victim != null || own.transfers.isEmpty()) {
                return victim;
            }
            Reservation slowest = own.transfers.getFirst();
            return !slowest.equals(this)
                            && nanoClock.getAsLong() - slowest.progressNanos >= STALL_TIME.toNanos()
                    ? slowest
                    : null;
        }

        /** Records that data has arrived. Only a reservation that has received data can stall. */
        public void onReceived(long receivedBytes) {
            synchronized (FairMemoryPool.this) {
                if (bytes == 0 || pinned) {
                    return;
                }
                SequencedSet<Reservation> transfers = all.addToPart(owner, 0).transfers;
                bytesSinceProgress += receivedBytes;
                if (bytesSinceProgress >= PROGRESS_BYTES || !transfers.contains(this)) {
                    bytesSinceProgress = 0;
                    progressNanos = nanoClock.getAsLong();
                    transfers.addLast(this);
                }
            }
        }

        /** Prevents eviction until {@link #unpin}. Returns false if it is too late. */
        boolean tryPin() {
            return setPinned(true);
        }

        void unpin() {
            setPinned(false);
        }

        private boolean setPinned(boolean value) {
            synchronized (FairMemoryPool.this) {
                pinned = value;
                setBytes(bytes);
                return !closed;
            }
        }

        /** Returns the memory to the pool. Idempotent. */
        public void close() {
            synchronized (FairMemoryPool.this) {
                closed = true;
                setBytes(0);
            }
        }

        private void setBytes(long newBytes) {
            if (bytes == 0 && newBytes == 0) {
                return;
            }
            long deltaBytes = newBytes - bytes;
            bytes = newBytes;
            all.bytes += deltaBytes;
            Share ofOwner = all.addToPart(owner, deltaBytes);
            Share ofConnection = ofOwner.addToPart(connection, deltaBytes);
            if (bytes == 0 || pinned) {
                ofConnection.evictable.remove(this);
                ofOwner.transfers.remove(this);
            } else {
                ofConnection.evictable.add(this);
            }
        }
    }
}
