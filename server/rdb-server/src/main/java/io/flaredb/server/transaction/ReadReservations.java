package io.flaredb.server.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.proto.kv.TransactionPriority;
import io.flaredb.storage.mutation.KeyRangeSet;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The keys and ranges of one region that transactions and updates with priority have read. A
 * reservation ends with its transaction's locks or its update's write, or expires.
 *
 * <p>Reservations are advisory and exist only in the leader's memory. Beyond the limits, a read
 * reserves nothing. Thread-safe.
 */
final class ReadReservations {
    // The longest times for which reservations delay a write. A shared one needs no write
    // permission.
    static final Duration MAX_SHARED = Duration.ofSeconds(2);
    static final Duration MAX_EXCLUSIVE = Duration.ofSeconds(5);

    private static final int MAX_RESERVATIONS = 256; // per budget
    private static final int READ_OVERHEAD_BYTES = 128;

    /** The weakest kind of reservation that a write conflicts with. */
    enum Conflict {
        NONE,
        SHARED,
        EXCLUSIVE
    }

    private static final class ReservedKeys {
        final KeyRangeSet read = new KeyRangeSet();

        /** The ranges of the scans in flight, which may end before they have read all of it. */
        final List<KeyRange> scanning = new ArrayList<>();

        boolean overlaps(List<Bytes> keys, List<KeyRange> ranges) {
            return keys.stream().anyMatch(this::contains)
                    || ranges.stream().anyMatch(this::overlaps);
        }

        private boolean contains(Bytes key) {
            return read.contains(key) || scanning.stream().anyMatch(each -> each.contains(key));
        }

        private boolean overlaps(KeyRange range) {
            return read.overlaps(range)
                    || scanning.stream().anyMatch(each -> !each.intersect(range).isEmpty());
        }

        boolean isWrittenBy(Footprint write) {
            return overlaps(write.writtenKeys(), write.writesRanges() ? write.ranges() : List.of());
        }
    }

    private static final class Reservation {
        final ReservedKeys shared = new ReservedKeys();
        final ReservedKeys exclusive = new ReservedKeys();
        final long id;
        final Semaphore budget;
        Duration maxDuration = MAX_SHARED;
        int sizeBytes;
        long expiresAtNanos;
        @Nullable UUID preparedAs;

        Reservation(long id, Semaphore budget) {
            this.id = id;
            this.budget = budget;
        }

        boolean conflictsWith(Footprint write) {
            return shared.isWrittenBy(write) || exclusive.isWrittenBy(write);
        }

        ReservedKeys keysOf(TransactionPriority priority) {
            return priority.getExclusive() ? exclusive : shared;
        }

        boolean tryGrow(int bytes) {
            boolean fits = budget.tryAcquire(bytes + READ_OVERHEAD_BYTES);
            sizeBytes += fits ? bytes + READ_OVERHEAD_BYTES : 0;
            return fits;
        }
    }

    private final NavigableMap<Rank, Reservation> byRank = new TreeMap<>();

    synchronized boolean isEmpty() {
        return byRank.isEmpty();
    }

    /** Adds a read to its owner's reservation, and restarts the duration. */
    synchronized void add(Rank rank, ReservingRead read, long nowNanos) {
        if (!byRank.containsKey(rank)
                && byRank.values().stream().filter(each -> each.budget == read.budget()).count()
                        >= MAX_RESERVATIONS) {
            return;
        }
        TransactionPriority priority = read.priority();
        Reservation reservation =
                byRank.computeIfAbsent(
                        rank, unused -> new Reservation(priority.getTimestamp(), read.budget()));
        if (reservation.tryGrow(read.sizeBytes())) {
            ReservedKeys keys = reservation.keysOf(priority);
            read.footprint()
                    .readKeys()
                    .forEach(key -> keys.read.add(new KeyRange(key, key.next())));
            keys.scanning.addAll(read.footprint().ranges());
        }
        if (priority.getExclusive()) {
            reservation.maxDuration = MAX_EXCLUSIVE;
        }
        reservation.preparedAs = null;
        reservation.expiresAtNanos =
                nowNanos
                        + TimeUnit.MILLISECONDS.toNanos(
                                Math.min(
                                        Integer.toUnsignedLong(priority.getDurationMs()),
                                        reservation.maxDuration.toMillis()));
    }

    /** Reduces the range that a scan has reserved to the part that it has read, if any. */
    synchronized void endScan(
            TransactionPriority priority, KeyRange reserved, @Nullable KeyRange read) {
        Reservation reservation = byRank.get(rankOf(priority.getTimestamp()));
        if (reservation != null
                && reservation.keysOf(priority).scanning.remove(reserved)
                && read != null
                && reservation.tryGrow(read.startInclusive().size() + read.endExclusive().size())) {
            reservation.keysOf(priority).read.add(read);
        }
    }

    /** Returns the rank of the reservation with an ID, or {@link Rank#NONE} if there is none. */
    synchronized Rank rankOf(long id) {
        return byRank.entrySet().stream()
                .filter(each -> each.getValue().id == id)
                .map(Map.Entry::getKey)
                .findFirst()
                .orElse(Rank.NONE);
    }

    /** Returns the ranks of the reservations that a write conflicts with. */
    synchronized List<Rank> ranksAgainst(Footprint write) {
        return byRank.keySet().stream().filter(rank -> isReservedBy(rank, write)).toList();
    }

    /** Ties a reservation to the locks of a prepare, which may have failed. */
    synchronized void onPrepared(Rank rank, UUID id) {
        Reservation reservation = byRank.get(rank);
        if (reservation != null) {
            reservation.preparedAs = id;
        }
    }

    /** Ends a reservation, and returns whether it existed. */
    synchronized boolean release(Rank rank) {
        Reservation reservation = byRank.remove(rank);
        if (reservation != null) {
            reservation.budget.release(reservation.sizeBytes);
        }
        return reservation != null;
    }

    synchronized Conflict conflictOf(Footprint write, WaitPolicy policy) {
        Conflict conflict = Conflict.NONE;
        for (Reservation each : olderThan(policy.rank())) {
            if (!policy.ignoresShared() && each.shared.isWrittenBy(write)) {
                return Conflict.SHARED;
            }
            if (each.exclusive.isWrittenBy(write)) {
                conflict = Conflict.EXCLUSIVE;
            }
        }
        return conflict;
    }

    /** Returns whether an older reservation expects to write what a read would return. */
    synchronized boolean excludes(Footprint read, Rank rank) {
        return olderThan(rank).stream()
                .anyMatch(each -> each.exclusive.overlaps(read.readKeys(), read.ranges()));
    }

    /** Returns whether one reservation conflicts with a write. */
    synchronized boolean isReservedBy(Rank rank, Footprint write) {
        Reservation reservation = byRank.get(rank);
        return reservation != null && reservation.conflictsWith(write);
    }

    private Collection<Reservation> olderThan(Rank rank) {
        return byRank.headMap(rank).values();
    }

    synchronized void removeEnded(TransactionTable table, long nowNanos) {
        remove(
                byRank.values(),
                each ->
                        each.expiresAtNanos - nowNanos <= 0
                                || (each.preparedAs != null
                                        && table.part(each.preparedAs) == null));
    }

    /** Ends the reservations that have delayed a write for as long as they may. */
    synchronized void revokeOverdue(Footprint write, Rank rank, long waitedNanos) {
        if (waitedNanos >= MAX_SHARED.toNanos()) {
            boolean endsExclusive = waitedNanos >= MAX_EXCLUSIVE.toNanos();
            remove(
                    olderThan(rank),
                    each ->
                            each.shared.isWrittenBy(write)
                                    || (endsExclusive && each.exclusive.isWrittenBy(write)));
        }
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
