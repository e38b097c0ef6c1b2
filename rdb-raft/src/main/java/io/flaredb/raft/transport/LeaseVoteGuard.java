package io.flaredb.raft.transport;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Keeps this store out of elections while a leader may trust its lease: a majority has answered it
 * lately, so nobody else leads.
 *
 * <p>The library asks a majority before a candidate begins whether they hear from a leader. But one
 * that was away for a moment may be back before the votes are cast. So within an election timeout
 * of a leader's last sign of life no vote is given and none asked for. Only votes that follow a
 * hand-over count at any time: in a term in which it hands over, a leader trusts no lease (Ongaro,
 * "Consensus: Bridging Theory and Practice", 4.2.3 and 6.4.1).
 *
 * <p>Thread-safe. Groups go by the library's names for them.
 */
public final class LeaseVoteGuard {
    private final long timeoutNanos;
    private final long startNanos = System.nanoTime();
    private final Map<String, Long> heardNanos = new ConcurrentHashMap<>(); // of System.nanoTime
    private final Map<String, Long> handedOver = new ConcurrentHashMap<>(); // the terms after that

    /**
     * @param electionTimeout of all groups
     */
    public LeaseVoteGuard(Duration electionTimeout) {
        this.timeoutNanos = electionTimeout.toNanos();
    }

    /** A leader shows a sign of life. To be called before it is answered. */
    void heard(String group) {
        heardNanos.put(group, System.nanoTime());
    }

    /** The leader of a term asks this store to be elected at once. */
    void handOver(String group, long term) {
        handedOver.put(group, term + 1);
    }

    /** Whether the election for a term follows a hand-over to this store. */
    boolean followsHandOver(String group, long term) {
        Long after = handedOver.get(group);
        return after != null && after == term;
    }

    /** Whether a leader was heard within an election timeout, perhaps by this store's last run. */
    boolean hasLeader(String group) {
        return System.nanoTime() - heardNanos.getOrDefault(group, startNanos) < timeoutNanos;
    }
}
