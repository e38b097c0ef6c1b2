package io.flaredb.server.transaction;

import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.LockSet;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.proto.kv.TransactionPriority;
import io.flaredb.server.admission.RequestMemoryBudget;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Iterator;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.UUID;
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

    private static final int MAX_TRANSACTIONS = 256;

    /** The weakest kind of reservation that a write conflicts with. */
    enum Conflict {
        NONE,
        SHARED,
        EXCLUSIVE
    }

    private static final class Reservation {
        final LockSet shared = new LockSet();
        final LockSet exclusive = new LockSet();
        final List<Integer> sizes = new ArrayList<>();
        long expiresAtNanos;
        @Nullable UUID preparedAs;

        boolean conflictsWith(Footprint write) {
            return shared.conflictsWith(write) || exclusive.conflictsWith(write);
        }
    }

    private final RequestMemoryBudget budget;
    private final NavigableMap<Long, Reservation> byPriority = new TreeMap<>();

    ReadReservations(RequestMemoryBudget budget) {
        this.budget = budget;
    }

    synchronized boolean isEmpty() {
        return byPriority.isEmpty();
    }

    /** Adds a read to a transaction's reservation, and restarts its duration. */
    synchronized void add(
            TransactionPriority priority, Footprint read, int sizeBytes, long nowNanos) {
        if ((byPriority.size() == MAX_TRANSACTIONS
                        && !byPriority.containsKey(priority.getTimestamp()))
                || !budget.tryReserve(sizeBytes)) {
            return;
        }
        Reservation reservation =
                byPriority.computeIfAbsent(priority.getTimestamp(), _ -> new Reservation());
        (priority.getExclusive() ? reservation.exclusive : reservation.shared).add(read);
        reservation.sizes.add(sizeBytes);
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
            if (each.shared.conflictsWith(write)) {
                return Conflict.SHARED;
            }
            if (each.exclusive.conflictsWith(write)) {
                conflict = Conflict.EXCLUSIVE;
            }
        }
        return conflict;
    }

    /** Returns whether an older transaction expects to write what a read would return. */
    synchronized boolean excludes(Footprint read, long priority) {
        var asWrite =
                new Footprint(List.of(), read.readKeys(), read.ranges(), /* writesRanges= */ true);
        return olderThan(priority).stream().anyMatch(each -> each.exclusive.conflictsWith(asWrite));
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
                each.sizes.forEach(budget::release);
                all.remove();
            }
        }
    }
}
