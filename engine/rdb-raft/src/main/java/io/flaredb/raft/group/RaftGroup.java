package io.flaredb.raft.group;

import io.flaredb.raft.ClosedException;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.GroupListener;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.storage.RegionId;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * The local replica of a region's Raft group. It provides proposals, linearizable reads,
 * configuration changes and leadership transfer.
 *
 * <p>Thread-safe. Only {@link #close()} blocks. Futures complete on the group's apply thread or on
 * a thread shared by all groups, so their callbacks must not block. They fail with a {@link
 * RaftFailure}.
 *
 * @param <R> the result of applying an entry; see {@link StateMachine#apply}
 */
public interface RaftGroup<R> extends AutoCloseable {
    /** The protocol that makes a read linearizable. */
    enum Consistency {
        /** The leader confirms its leadership with a quorum for each read. */
        READ_INDEX,
        /**
         * The leader relies on its lease: a quorum has responded within 90% of the election
         * timeout, so no other leader can exist. This is correct only if clock drift is bounded.
         */
        LEASE
    }

    RegionId region();

    /** Returns the identity of this replica. */
    RaftPeer self();

    /** Returns this replica's current role, leader and term. */
    GroupState state();

    /**
     * Returns whether Raft considers this replica the leader. Unlike {@link #state}, the result
     * does not lag while the state machine is busy. Never blocks.
     */
    boolean isElected();

    /** Returns the first index of the entries that are being applied, or 0 if there are none. */
    long applyingIndex();

    /**
     * Returns whether this replica has yet to apply entries that it had applied before its start.
     * May block. See {@link io.flaredb.raft.StateMachine#replaysWithoutLeader}.
     */
    default boolean isReplaying() {
        return false;
    }

    /**
     * Returns the last committed configuration, or {@link RaftConfiguration#UNKNOWN} if there is
     * none yet.
     */
    RaftConfiguration members();

    /**
     * Returns the voters of the latest configuration in the leader's log. During a configuration
     * change these are the new voters, which may already vote.
     *
     * @throws NotLeaderException if this replica is not the leader
     * @throws ClosedException if this replica is not running
     */
    List<RaftPeer> voters();

    /**
     * Returns the {@link #voters} that have responded within 90% of the election timeout. A short
     * pause is enough to exclude a healthy peer. Leader only.
     *
     * @return a future that completes once this replica has been the leader for an election
     *     timeout; until then, dead peers would count as alive
     */
    CompletableFuture<List<RaftPeer>> aliveVoters();

    /**
     * Returns the {@link #voters} that have not responded within 90% of the election timeout. The
     * list is empty during a leader's first election timeout.
     *
     * @throws NotLeaderException if this replica is not the leader
     * @throws ClosedException if this replica is not running
     */
    List<RaftPeer> unresponsiveVoters();

    /**
     * Returns the followers among the {@link #voters} that have not acknowledged every committed
     * entry. Only these can need a snapshot before the next entry commits.
     *
     * @throws NotLeaderException if this replica is not the leader
     * @throws ClosedException if this replica is not running
     */
    List<RaftPeer> laggingVoters();

    /**
     * Returns whether too few followers have disk space to commit more data together with this
     * leader. Cheap enough for every write.
     */
    boolean lacksQuorumWithDiskSpace();

    /**
     * Returns the live followers whose stores do not report low disk space.
     *
     * @throws NotLeaderException if this replica is not the leader
     * @throws ClosedException if this replica is not running
     */
    List<RaftPeer> followersWithDiskSpace();

    /**
     * Registers a listener and immediately calls it with the current state, on the caller's thread.
     */
    void addListener(GroupListener listener);

    /**
     * Proposes an entry.
     *
     * @param bytes the entry's data; it is not copied and must not be modified
     * @param decoded the decoded form of {@code bytes}, which saves the local state machine from
     *     decoding them, or null; must not be modified
     * @return the state machine's result, once the entry is durable on a quorum and applied
     *     locally. The future fails with {@link NotLeaderException}, {@link GroupBusyException} or
     *     {@link ClosedException} if the proposal had no effect, and with {@link
     *     RaftOutcomeUnknownException} if it may have been committed.
     */
    CompletableFuture<R> propose(byte[] bytes, @Nullable Object decoded);

    /**
     * Like {@link #propose(byte[], Object)}, but appends the entry only in the given term. In any
     * other term the future fails with {@link NotLeaderException}, even if this replica leads
     * again.
     */
    CompletableFuture<R> proposeInTerm(long term, byte[] bytes, @Nullable Object decoded);

    /**
     * Returns whether a local read is linearizable without a ReadIndex request.
     *
     * <p>This is true if the replica is the leader and the only voter. As the leader, it has
     * applied every acknowledged write, including those of earlier terms. As the only voter, it
     * must step down before another leader can be elected. The term is also compared, because the
     * replica may be re-elected before its state machine has processed the step-down.
     */
    boolean canReadLocally();

    /**
     * Returns the term of the last known leader, or the stored term if none is known since the
     * start.
     */
    long term();

    /**
     * Waits until this replica has applied every entry that was committed before the call. A
     * subsequent read from the storage engine is linearizable. A follower obtains the read index
     * from the leader.
     *
     * @return the read index. It may complete on an event loop, so its callbacks must not block
     */
    CompletableFuture<Long> readIndex(Consistency consistency);

    /**
     * Like {@link #readIndex(Consistency)}, but waits long enough for a replica that is far behind.
     */
    CompletableFuture<Long> catchUp();

    /** Returns whether this replica is waiting for the snapshot that its leader has offered. */
    boolean isFetchingSnapshot();

    /**
     * Flushes the applied data, saves snapshot metadata and compacts the log. No data is copied, so
     * the cost does not depend on the size of the region.
     */
    CompletableFuture<Void> snapshot();

    /**
     * Adds a voter after it has caught up with the leader, unless it is one already. Leader only.
     */
    CompletableFuture<Void> addPeer(RaftPeer peer);

    /**
     * Starts the first election of a split's child without a timeout. Does nothing in a later term.
     * Blocks on the disk.
     */
    void startFirstElection();

    /**
     * Removes a voter. A leader that removes itself steps down. Leader only.
     *
     * <p>The new configuration takes effect before it is committed. If the remaining voters cannot
     * form a quorum, the group cannot elect a leader.
     */
    CompletableFuture<Void> removePeer(RaftPeer peer);

    /**
     * Transfers leadership to the given peer. During the transfer, proposals are rejected with
     * {@link NotLeaderException}, or with {@link GroupBusyException} while {@link #state} lags.
     *
     * @return a future that completes when the target is the leader. It fails with {@link
     *     RaftOutcomeUnknownException} if the target is not elected within an election timeout, in
     *     which case this replica remains the leader. It fails with {@link GroupBusyException} if
     *     the transfer did not start, for example during a configuration change.
     */
    CompletableFuture<Void> transferLeadership(RaftPeer to);

    /**
     * Transfers leadership to a live follower. Otherwise behaves like {@link
     * #transferLeadership(RaftPeer)}.
     */
    CompletableFuture<Void> transferLeadership();

    /**
     * Makes the pending and all later additions of peers fail, because they prevent a transfer. The
     * future completes when none is pending, within two election timeouts.
     */
    CompletableFuture<?> abortAdditions();

    /**
     * Stops this replica and waits for the shutdown to finish. The replica transfers leadership if
     * possible, applies the committed entries and fails pending proposals. It remains a member of
     * the group. This method is idempotent.
     */
    @Override
    void close();

    /** Returns whether this replica has known no leader for longer than an election takes. */
    boolean hasLostQuorum();

    /** Proposes an entry without a decoded form; see {@link #propose(byte[], Object)}. */
    default CompletableFuture<R> propose(byte[] bytes) {
        return propose(bytes, null);
    }
}
