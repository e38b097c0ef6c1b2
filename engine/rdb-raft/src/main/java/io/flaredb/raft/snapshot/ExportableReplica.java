package io.flaredb.raft.snapshot;

import io.flaredb.raft.StateMachine;
import io.flaredb.storage.RegionId;
import java.util.concurrent.CompletableFuture;

/** A running replica on this store whose data can be sent to another store as a snapshot. */
public interface ExportableReplica {
    RegionId region();

    /** Returns the state machine, which supplies the key range and the region metadata. */
    StateMachine<?> machine();

    /** Flushes the applied data and saves snapshot metadata at the applied index. */
    CompletableFuture<Void> snapshot();
}
