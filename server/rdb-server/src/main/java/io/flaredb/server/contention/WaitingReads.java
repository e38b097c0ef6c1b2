package io.flaredb.server.contention;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.LockSet;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * The reads in a {@link RegionWaitQueue} that wait to reserve their keys. The rules:
 *
 * <ol>
 *   <li>They are granted in the order of their {@link Rank}.
 *   <li>A read waits for the older reservations that expect to write its keys.
 *   <li>It waits for the writes that reservations have delayed since before its transaction or
 *       update began its current attempt. An attempt waits only for older writes, so these waits
 *       form no cycle.
 *   <li>A shared read also waits for the cool-down of a write that readers have delayed.
 * </ol>
 *
 * <p>Confined to the queue's thread.
 */
final class WaitingReads {
    /**
     * A read that waits.
     *
     * @param keys the footprint, indexed
     * @param sizeBytes the memory that the keys take from the budget
     * @param granted completes with whether writes in flight may still change the keys
     */
    private record Entry(
            ReservingRead read,
            Rank rank,
            Footprint footprint,
            LockSet keys,
            int sizeBytes,
            CompletableFuture<Boolean> granted) {
        long deadlineNanos() {
            return read.startNanos() + read.maxWaitNanos();
        }
    }

    private final ReadReservations reservations;
    private final List<LockWaiter> waiters;
    private final List<Entry> entries = new ArrayList<>();
    private long lastArrival;

    /** Reads the queue's list of waiters, and adds to its reservations. */
    WaitingReads(ReadReservations reservations, List<LockWaiter> waiters) {
        this.reservations = reservations;
        this.waiters = waiters;
    }

    boolean isEmpty() {
        return entries.isEmpty();
    }

    void add(
            ReservingRead read,
            Footprint footprint,
            int sizeBytes,
            CompletableFuture<Boolean> granted) {
        LockSet keys = new LockSet();
        keys.add(footprint);
        entries.add(
                new Entry(
                        read, rankOf(read, footprint, keys), footprint, keys, sizeBytes, granted));
    }

    /** A retried or hedged read keeps the rank of its first request. */
    private Rank rankOf(ReservingRead read, Footprint footprint, LockSet keys) {
        long id = read.priority().getTimestamp();
        if (!read.priority().getByArrival()) {
            return new Rank(id, 0, read.user());
        }
        Rank known =
                entries.stream()
                        .filter(each -> each.read().priority().getTimestamp() == id)
                        .map(Entry::rank)
                        .filter(each -> each.user().equals(read.user()))
                        .findFirst()
                        .orElseGet(() -> reservations.rankOf(id, read.user()));
        return known.equals(Rank.NONE)
                ? new Rank(youngestWriter(footprint, keys), ++lastArrival, read.user())
                : known;
    }

    /**
     * Returns the highest timestamp of the contenders that may write the keys. A user who may only
     * read them could otherwise send all updates behind every future transaction.
     */
    private long youngestWriter(Footprint read, LockSet keys) {
        Footprint write = new Footprint(List.of(), read.readKeys(), Set.of(), read.ranges(), true);
        List<Rank> ranks = new ArrayList<>(reservations.ranksOfWriters(write));
        entries.stream()
                .filter(each -> each.read().mayWrite() && each.keys().conflictsWith(write))
                .forEach(each -> ranks.add(each.rank()));
        waiters.stream()
                .filter(each -> each.policy().hasPriority() && keys.conflictsWith(each.keys()))
                .forEach(each -> ranks.add(each.policy().rank()));
        return ranks.stream().mapToLong(Rank::timestamp).reduce(0, Math::max);
    }

    /**
     * Grants the reads whose turn it is, and rejects those that cannot wait any longer.
     *
     * @param justSwapped the key of an update whose reservation has just ended, if any
     */
    void grant(List<Bytes> justSwapped, long nowNanos) {
        entries.sort(Comparator.comparing(Entry::rank));
        for (Entry entry : entries) {
            try {
                if (tryReserve(entry, nowNanos)) {
                    entry.granted().complete(mayStillChange(entry, justSwapped));
                }
            } catch (RegionException rejection) {
                entry.granted().completeExceptionally(rejection);
            }
        }
        entries.removeIf(each -> each.granted().isDone());
    }

    private boolean tryReserve(Entry entry, long nowNanos) {
        ReservingRead read = entry.read();
        read.checkTenure().run();
        if (nowNanos - entry.deadlineNanos() >= 0) {
            throw RegionErrors.serverIsBusy(RejectionReason.KEY_RESERVED);
        }
        if (reservations.excludes(entry.footprint(), entry.rank(), read.mayWrite(), nowNanos)
                || waiters.stream().anyMatch(write -> precedes(write, entry, nowNanos))) {
            return false;
        }
        if (read.isCancelled().getAsBoolean()) { // it has kept the rank for a retry until now
            throw RegionErrors.serverIsBusy(RejectionReason.KEY_RESERVED);
        }
        reservations.add(entry.rank(), read, entry.footprint(), entry.sizeBytes(), nowNanos);
        return true;
    }

    private boolean precedes(LockWaiter write, Entry entry, long nowNanos) {
        ReservingRead read = entry.read();
        boolean isShared = !read.isExclusive();
        boolean isEarlier =
                write.isBehindReservation()
                        ? (isShared || write.isWaiting())
                                && write.startNanos() - read.runStartNanos() < 0
                        : isShared
                                && write.isCoolingDown(nowNanos)
                                && write.startNanos() - read.startNanos() < 0;
        return isEarlier
                && entry.keys().conflictsWith(write.keys())
                && !reservations.isReservedBy(entry.rank(), write.keys());
    }

    /**
     * All writes of a reserved key pass the queue, and the swaps that have waited for an update's
     * swap are outdated. Not waiting for them saves a log entry in each turn.
     */
    private boolean mayStillChange(Entry entry, List<Bytes> justSwapped) {
        return justSwapped.isEmpty()
                || !justSwapped.equals(entry.footprint().readKeys())
                || waiters.stream()
                        .filter(each -> !(each.command() instanceof Command.CompareAndSwap))
                        .anyMatch(
                                each -> !each.isDone() && entry.keys().conflictsWith(each.keys()));
    }

    void rejectAll(RejectionReason reason) {
        entries.forEach(
                each -> each.granted().completeExceptionally(RegionErrors.serverIsBusy(reason)));
        entries.clear();
    }

    void addDeadlines(NextDeadline next) {
        entries.forEach(each -> next.consider(each.deadlineNanos()));
    }
}
