package io.flaredb.kv.restore;

import io.flaredb.kv.command.Command;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionVariable;
import java.util.List;

/**
 * The progress of a region's last restore. The ordinals are stored, so the order must not change.
 */
public enum RestorePhase {
    /** No restore has begun, or it was cancelled. */
    SERVING,
    /** The region serves nothing, and has no entries of a backup. */
    CLOSED,
    /** The region serves nothing, and accepts the entries of a backup. */
    LOADING,
    /** The region serves the backup. */
    RESTORED;

    private static final List<RestorePhase> ALL = List.of(values());

    public static RestorePhase of(ApplyState state) {
        return ALL.get((int) state.variables().get(RegionVariable.RESTORE_PHASE));
    }

    public static RestorePhase of(StorageBatch batch) {
        return ALL.get((int) batch.variable(RegionVariable.RESTORE_PHASE));
    }

    public boolean isServing() {
        return this == SERVING || this == RESTORED;
    }

    /**
     * Returns whether a region that is not serving still executes a command. Prepared transactions
     * must be able to end.
     */
    public static boolean alwaysAllows(Command command) {
        return command instanceof Command.Restore
                || command instanceof Command.ExpireLeases
                || (command instanceof Command.TransactionCommand
                        && !(command instanceof Command.Prepare));
    }
}
