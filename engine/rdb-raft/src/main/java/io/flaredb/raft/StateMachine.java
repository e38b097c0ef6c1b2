package io.flaredb.raft;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.meta.ApplyState;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * The replicated state machine of a Raft group. Its data is a key range in the storage engine,
 * written in storage batches under the group's region ID.
 *
 * <p>Methods are called by one thread at a time unless noted otherwise. An exception stops the
 * replica until it is restarted.
 *
 * @param <R> the result of applying an entry, which is returned to the proposer
 */
public interface StateMachine<R> {
    /**
     * Applies committed entries. The implementation must be deterministic, and must write the
     * effects of the entries atomically with the index of the last one.
     *
     * @param entries one or more entries in log order, none of which has been applied before
     * @return one result per entry
     */
    List<R> apply(List<Entry> entries);

    /**
     * Returns whether applying an entry can increase the size of the data. A follower whose disk is
     * nearly full accepts only entries that cannot. Called on any thread; must not throw.
     */
    default boolean addsData(ByteBuffer entry) {
        return true;
    }

    /**
     * Returns whether {@link #apply} can decode an entry. A follower does not append an entry that
     * it could not apply. Called on any thread; must not throw.
     */
    default boolean canDecode(byte[] entry) {
        return true;
    }

    /**
     * Returns the key range of the group's data. A range in the apply state takes precedence in
     * snapshots.
     */
    KeyRange range();

    /**
     * Throws {@link IllegalStateException} to reject a snapshot from another replica. Called on any
     * thread.
     */
    default void checkSnapshot(ApplyState snapshot) {}

    /**
     * Compares this replica with its peers before it is copied to a store, so that {@link
     * #differingStoreIds} is current. Called on any thread, and must not block.
     *
     * @return whether independent replicas have confirmed this one
     */
    default CompletableFuture<Boolean> checkBeforeExport(long receiverStoreId) {
        return CompletableFuture.completedFuture(true);
    }

    /**
     * Returns the stores whose replicas contradict this one. It may then be the damaged replica, so
     * it sends no snapshot, unless those replicas have discarded their data. Called on any thread.
     */
    default List<Long> differingStoreIds() {
        return List.of();
    }

    /**
     * Returns whether a restarted replica must regain its applied state even if the group has no
     * leader. That costs one write to the log's WAL per call of {@link #apply}.
     */
    default boolean replaysWithoutLeader() {
        return false;
    }

    /** Returns false while the log must not be compacted. */
    default boolean allowsCompaction() {
        return true;
    }

    /**
     * Returns metadata to send with a snapshot, such as the region descriptor. Called on the
     * snapshot sender's thread, concurrently with {@link #apply}.
     */
    default byte[] snapshotMetadata() {
        return new byte[0];
    }

    /**
     * Returns the peers in the last configuration known to this replica. After an interrupted
     * snapshot install, the replica requests a new snapshot from these peers and from those in its
     * last snapshot.
     */
    default List<RaftPeer> lastKnownPeers() {
        return List.of();
    }

    /**
     * Called after a snapshot from another replica has replaced the data. Any writes must be
     * durable when this method returns. After a crash it may be called again for the same snapshot.
     *
     * @param metadata the result of {@link #snapshotMetadata()} on the sender
     */
    default void onSnapshotInstalled(byte[] metadata) {}
}
