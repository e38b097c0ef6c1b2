package io.flaredb.raft.transport;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;

/**
 * Protects leader leases by keeping this store out of elections while a lease may be valid.
 *
 * <p>JRaft's pre-vote checks that a quorum has lost contact with the leader, but the leader may
 * return before the real votes are cast. This store therefore neither grants nor requests votes
 * within an election timeout of the last message from the leader. Elections caused by a leadership
 * transfer are exempt, because a leader does not use its lease in a term in which it started a
 * transfer (Ongaro, "Consensus: Bridging Theory and Practice", 4.2.3 and 6.4.1).
 *
 * <p>Thread-safe. Groups are identified by their JRaft group IDs.
 */
public final class LeaseVoteGuard {
    private final long timeoutNanos;
    private final LongSupplier nanoClock;
    private final long startNanos;
    // Values are readings of the clock.
    private final Map<String, Long> lastContactNanos = new ConcurrentHashMap<>();
    // Values are the terms of the elections that TimeoutNow requests triggered.
    private final Map<String, Long> transferTerms = new ConcurrentHashMap<>();

    /** Creates a guard for groups that all use the given election timeout. */
    public LeaseVoteGuard(Duration electionTimeout, LongSupplier nanoClock) {
        this.timeoutNanos = electionTimeout.toNanos();
        this.nanoClock = nanoClock;
        this.startNanos = nanoClock.getAsLong();
    }

    /** Records a message from the group's leader. Must be called before the response is sent. */
    public void recordLeaderContact(String group) {
        lastContactNanos.put(group, nanoClock.getAsLong());
    }

    /** Records a TimeoutNow request from the leader of the given term. */
    public void recordTransfer(String group, long term) {
        transferTerms.put(group, term + 1);
    }

    /** Discards the state of a group whose replica has stopped. */
    public void remove(String group) {
        lastContactNanos.remove(group);
        transferTerms.remove(group);
    }

    /** Returns whether the election for the term is part of a leadership transfer to this store. */
    public boolean isTransferElection(String group, long term) {
        Long transferTerm = transferTerms.get(group);
        return transferTerm != null && transferTerm == term;
    }

    /**
     * Returns whether a leader was in contact within the election timeout. The store's start counts
     * as contact, because the previous process may have responded to a leader.
     */
    public boolean hasActiveLeader(String group) {
        return nanoClock.getAsLong() - lastContactNanos.getOrDefault(group, startNanos)
                < timeoutNanos;
    }
}
