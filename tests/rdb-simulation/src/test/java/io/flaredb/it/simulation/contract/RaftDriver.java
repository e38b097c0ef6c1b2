package io.flaredb.it.simulation.contract;

import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.engine.StorageEngine;
import java.util.function.BooleanSupplier;

/**
 * Runs the replicas of one Raft group for {@link RaftContract}. A replica's peer ID equals its
 * store ID.
 *
 * <p>No replica times out unless a test enables that, so a slow machine cannot change an outcome.
 */
interface RaftDriver extends AutoCloseable {
    RegionId REGION = new RegionId(1);
    StorageOptions STORAGE = new StorageOptions(8 << 20, 1 << 20, 1 << 20);

    /** Returns the engine of a store, which the first call opens. */
    StorageEngine engine(long store);

    /** Starts a replica, or restarts one that was closed. */
    RaftGroup<Long> start(long store, RaftConfiguration initial, RecordingMachine machine);

    /** Sets whether a replica campaigns, steps down without a quorum, and gives up on new peers. */
    void setTimeoutsEnabled(long store, boolean enabled);

    /** Ends the pending leadership transfer of a replica as if its time were up. */
    void timeOutTransfer(long store);

    /** Sets whether the requests from and to a store are dropped. */
    void setIsolated(long store, boolean isolated);

    /** Makes a replica miss the entries after an index, but no heartbeats or snapshots. */
    void acceptEntriesThrough(long store, long index);

    /** Runs an action while a replica's apply thread is busy. May write an entry first. */
    void whileApplyStalls(long store, Runnable action);

    /** Runs an action, which must not wait, while a leader appends no proposals to its log. */
    void whileAppendsStall(long store, Runnable action);

    /** Lets the replicas run until a condition holds. Fails if that takes too long. */
    void await(BooleanSupplier condition);

    @Override
    void close();
}
