package io.flaredb.server.contention;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.proto.kv.TransactionPriority;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.storage.mutation.KeyRangeSet;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.UUID;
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
    // The longest times for which a reservation delays a request. A shared one needs no write
    // permission.
    static final Duration MAX_SHARED = Duration.ofSeconds(2);
    static final Duration MAX_EXCLUSIVE = Duration.ofSeconds(5);

    private static final int MAX_RESERVATIONS = 256; // per user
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

        /** The keys of both kinds for which the user has the write permission. */
        final KeyRangeSet writable = new KeyRangeSet();

        final Rank rank;
        final long id;
        final MemoryBudget.Reservation memory;
        Duration maxDuration = MAX_SHARED;
        long expiresAtNanos;
        @Nullable UUID preparedAs;

        /** When it first delayed a read. */
        @Nullable Long excludesSinceNanos;

        Reservation(Rank rank, long id, MemoryBudget budget) {
            this.rank = rank;
            this.id = id;
            this.memory = budget.newReservation(rank.user());
        }

        Conflict conflictOf(Footprint write, Rank writer, boolean ignoresShared) {
            int order = rank.compareTo(writer);
            if ((order < 0 || (order > 0 && writer.isByArrival()))
                    && !ignoresShared
                    && isWritten(shared, write)) {
                return Conflict.SHARED;
            }
            return order < 0 && isWritten(exclusive, write) ? Conflict.EXCLUSIVE : Conflict.NONE;
        }

        /**
         * Updates do not queue behind a user who may only read, so they must not delay that user.
         */
        boolean excludes(Footprint read, Rank reader, boolean mayWrite) {
            return rank.compareTo(reader) < 0
                    && (mayWrite || !rank.isByArrival())
                    && overlaps(exclusive, read.readKeys(), read.ranges());
        }

        /** Records that it delays a read, and returns whether it has done so for too long. */
        boolean delayRead(long nowNanos) {
            if (excludesSinceNanos == null) {
                excludesSinceNanos = nowNanos;
            }
            return nowNanos - excludesSinceNanos >= MAX_EXCLUSIVE.toNanos();
        }
    }

    private static boolean overlaps(KeyRangeSet reserved, List<Bytes> keys, List<KeyRange> ranges) {
        return keys.stream().anyMatch(reserved::contains)
                || ranges.stream().anyMatch(reserved::overlaps);
    }

    private static boolean isWritten(KeyRangeSet reserved, Footprint write) {
        return overlaps(
                reserved, write.writtenKeys(), write.writesRanges() ? write.ranges() : List.of());
    }

    private final NavigableMap<Rank, Reservation> byRank = new TreeMap<>();
    private long changeCount;

    synchronized boolean isEmpty() {
        return byRank.isEmpty();
    }

    /** Returns a number that rises whenever a reservation begins, grows or ends. */
    synchronized long changeCount() {
        return changeCount;
    }

    /** Adds the times at which reservations expire, or have delayed reads for too long. */
    synchronized void addDeadlines(NextDeadline next) {
        for (Reservation each : byRank.values()) {
            next.consider(each.expiresAtNanos);
            if (each.excludesSinceNanos != null) {
                next.consider(each.excludesSinceNanos + MAX_EXCLUSIVE.toNanos());
            }
        }
    }

    /** Adds a read to its owner's reservation, and restarts the duration. */
    synchronized void add(
            Rank rank, ReservingRead read, Footprint keys, int sizeBytes, long nowNanos) {
        if (!byRank.containsKey(rank)
                && byRank.keySet().stream().filter(each -> each.user().equals(rank.user())).count()
                        >= MAX_RESERVATIONS) {
            return;
        }
        TransactionPriority priority = read.priority();
        Reservation reservation =
                byRank.computeIfAbsent(
                        rank, _ -> new Reservation(rank, priority.getTimestamp(), read.budget()));
        if (reservation.memory.tryAdd(sizeBytes + READ_OVERHEAD_BYTES)) {
            List<KeyRange> ranges = new ArrayList<>(keys.ranges());
            keys.readKeys().forEach(key -> ranges.add(new KeyRange(key, key.next())));
            ranges.forEach((read.isExclusive() ? reservation.exclusive : reservation.shared)::add);
            if (read.mayWrite()) {
                ranges.forEach(reservation.writable::add);
            }
        }
        if (read.isExclusive()) {
            reservation.maxDuration = MAX_EXCLUSIVE;
        }
        changeCount++;
        reservation.preparedAs = null;
        reservation.expiresAtNanos =
                nowNanos
                        + TimeUnit.MILLISECONDS.toNanos(
                                Math.min(
                                        Integer.toUnsignedLong(priority.getDurationMs()),
                                        reservation.maxDuration.toMillis()));
    }

    /** Returns the rank of a user's reservation, or {@link Rank#NONE} if there is none. */
    synchronized Rank rankOf(long id, String user) {
        return byRank.values().stream()
                .filter(each -> each.id == id && each.rank.user().equals(user))
                .map(each -> each.rank)
                .findFirst()
                .orElse(Rank.NONE);
    }

    /** Returns the ranks of the reservations whose users may make a write themselves. */
    synchronized List<Rank> ranksOfWriters(Footprint write) {
        return byRank.values().stream()
                .filter(each -> isWritten(each.writable, write))
                .map(each -> each.rank)
                .toList();
    }

    /** Ties a reservation to the locks of a prepare, which may have failed. */
    synchronized void onPrepared(Rank rank, UUID id) {
        Reservation reservation = byRank.get(rank);
        if (reservation != null) {
            reservation.preparedAs = id;
        }
    }

    synchronized void release(Rank rank) {
        remove(each -> each.rank.equals(rank));
    }

    synchronized Conflict conflictOf(Footprint write, WaitPolicy policy) {
        Conflict weakest = Conflict.NONE;
        for (Reservation each : byRank.values()) {
            Conflict conflict = each.conflictOf(write, policy.rank(), policy.ignoresShared());
            if (conflict != Conflict.NONE && weakest != Conflict.SHARED) {
                weakest = conflict;
            }
        }
        return weakest;
    }

    /**
     * Returns whether an older reservation expects to write what a read would return. First revokes
     * the ones that have delayed reads for as long as they may. Each has its own time, because the
     * reads of a long queue would otherwise revoke every new holder at once.
     */
    synchronized boolean excludes(Footprint read, Rank rank, boolean mayWrite, long nowNanos) {
        remove(each -> each.excludes(read, rank, mayWrite) && each.delayRead(nowNanos));
        return byRank.values().stream().anyMatch(each -> each.excludes(read, rank, mayWrite));
    }

    /** Returns whether one reservation conflicts with a write. */
    synchronized boolean isReservedBy(Rank rank, Footprint write) {
        Reservation reservation = byRank.get(rank);
        return reservation != null
                && reservation.conflictOf(write, Rank.NONE, false) != Conflict.NONE;
    }

    /** A reservation does not expire while its own write is queued. */
    synchronized void removeEnded(
            TransactionTable table, Predicate<Rank> isWriting, long nowNanos) {
        remove(each ->
                (each.expiresAtNanos - nowNanos <= 0 && !isWriting.test(each.rank))
                        || (each.preparedAs != null && table.part(each.preparedAs) == null));
    }

    /** Ends the reservations that have delayed a write for as long as they may. */
    synchronized void revokeOverdue(Footprint write, Rank rank, long waitedNanos) {
        if (waitedNanos >= MAX_SHARED.toNanos()) {
            remove(each ->
                    switch (each.conflictOf(write, rank, false)) {
                        case NONE -> false;
                        case SHARED -> true;
                        case EXCLUSIVE -> waitedNanos >= MAX_EXCLUSIVE.toNanos();
                    });
        }
    }

    private void remove(Predicate<Reservation> hasEnded) {
        for (Iterator<Reservation> all = byRank.values().iterator(); all.hasNext(); ) {
            Reservation each = all.next();
            if (hasEnded.test(each)) {
                each.memory.close();
                all.remove();
                changeCount++;
            }
        }
    }
}
