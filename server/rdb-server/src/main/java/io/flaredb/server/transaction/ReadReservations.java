package io.flaredb.server.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.proto.kv.TransactionPriority;
import io.flaredb.storage.mutation.KeyRangeSet;
import java.time.Duration;
import java.util.Collection;
import java.util.Iterator;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The keys and ranges of one region that transactions with priority have read. A reservation ends
 * with its transaction's locks, or expires.
 *
 * <p>Reservations are advisory and exist only in the leader's memory. Beyond the limits, a read
 * reserves nothing. Thread-safe.
 */
final class ReadReservations {
    /** The longest time for which reservations delay a write. */
    static final Duration MAX_DURATION = Duration.ofSeconds(2);

    private static final int MAX_TRANSACTIONS = 256; // per budget
    private static final int READ_OVERHEAD_BYTES = 128;

    /** The weakest kind of reservation that a write conflicts with. */
    enum Conflict {
        NONE,
        SHARED,
        EXCLUSIVE
    }

    private static final class Reservation {
        final KeyRangeSet shared = new KeyRangeSet();
        final KeyRangeSet exclusive = new KeyRangeSet();
        final Semaphore budget;
        int sizeBytes;
        long expiresAtNanos;
        @Nullable UUID preparedAs;

        Reservation(Semaphore budget) {
            this.budget = budget;
        }

        boolean conflictsWith(Footprint write) {
            return isWritten(shared, write) || isWritten(exclusive, write);
        }
    }

    private static boolean isWritten(KeyRangeSet reserved, Footprint write) {
        return overlaps(
                reserved, write.writtenKeys(), write.writesRanges() ? write.ranges() : List.of());
    }

    private static boolean overlaps(KeyRangeSet reserved, List<Bytes> keys, List<KeyRange> ranges) {
        return keys.stream().anyMatch(reserved::contains)
                || ranges.stream().anyMatch(reserved::overlaps);
    }

    private final NavigableMap<Long, Reservation> byPriority = new TreeMap<>();

    synchronized boolean isEmpty() {
        return byPriority.isEmpty();
    }

    /** Adds a read to a transaction's reservation, and restarts its duration. */
    synchronized void add(
            TransactionPriority priority,
            Footprint read,
            int readBytes,
            Semaphore budget,
            long nowNanos) {
        if (!byPriority.containsKey(priority.getTimestamp())
                && byPriority.values().stream().filter(each -> each.budget == budget).count()
                        >= MAX_TRANSACTIONS) {
            return;
        }
        Reservation reservation =
                byPriority.computeIfAbsent(
                        priority.getTimestamp(), unused -> new Reservation(budget));
        int sizeBytes = readBytes + READ_OVERHEAD_BYTES;
        if (reservation.budget.tryAcquire(sizeBytes)) {
            reservation.sizeBytes += sizeBytes;
            KeyRangeSet keys = priority.getExclusive() ? reservation.exclusive : reservation.shared;
            read.readKeys().forEach(key -> keys.add(new KeyRange(key, key.next())));
            read.ranges().forEach(keys::add);
        }
        reservation.preparedAs = null;
        reservation.expiresAtNanos =
                nowNanos
                        + TimeUnit.MILLISECONDS.toNanos(
                                Math.min(
                                        Integer.toUnsignedLong(priority.getDurationMs()),
                                        MAX_DURATION.toMillis()));
    }

    /** Ties a reservation to the locks of a prepare, which may have failed. */
    synchronized void onPrepared(long priority, UUID id) {
        Reservation reservation = byPriority.get(priority);
        if (reservation != null) {
            reservation.preparedAs = id;
        }
    }

    synchronized Conflict conflictOf(Footprint write, long priority) {
        Conflict conflict = Conflict.NONE;
        for (Reservation each : olderThan(priority)) {
            if (isWritten(each.shared, write)) {
                return Conflict.SHARED;
            }
            if (isWritten(each.exclusive, write)) {
                conflict = Conflict.EXCLUSIVE;
            }
        }
        return conflict;
    }

    /** Returns whether an older transaction expects to write what a read would return. */
    synchronized boolean excludes(Footprint read, long priority) {
        return olderThan(priority).stream()
                .anyMatch(each -> overlaps(each.exclusive, read.readKeys(), read.ranges()));
    }

    /** Returns whether the reservation of one transaction conflicts with a write. */
    synchronized boolean isReservedBy(long priority, Footprint write) {
        Reservation reservation = byPriority.get(priority);
        return reservation != null && reservation.conflictsWith(write);
    }

    private Collection<Reservation> olderThan(long priority) {
        return (priority == 0 ? byPriority : byPriority.headMap(priority)).values();
    }

    synchronized void removeEnded(TransactionTable table, long nowNanos) {
        remove(
                byPriority.values(),
                each ->
                        each.expiresAtNanos - nowNanos <= 0
                                || (each.preparedAs != null
                                        && table.part(each.preparedAs) == null));
    }

    /** Ends the reservations that delay a write. */
    synchronized void revoke(Footprint write, long priority) {
        remove(olderThan(priority), each -> each.conflictsWith(write));
    }

    private void remove(Collection<Reservation> candidates, Predicate<Reservation> hasEnded) {
        for (Iterator<Reservation> all = candidates.iterator(); all.hasNext(); ) {
            Reservation each = all.next();
            if (hasEnded.test(each)) {
                each.budget.release(each.sizeBytes);
                all.remove();
            }
        }
    }
}
