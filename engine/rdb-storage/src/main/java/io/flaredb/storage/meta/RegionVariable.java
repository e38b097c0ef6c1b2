package io.flaredb.storage.meta;

/**
 * A replicated number that belongs to a whole region. It starts at 0 and is unsigned.
 *
 * <p>Storage, snapshots and checksums cover every variable that is not 0. A new variable needs only
 * a constant here and a {@link StateKey.Kind}.
 */
public enum RegionVariable {
    /**
     * The highest timestamp in an applied log entry, in milliseconds. It is unrelated to wall
     * clocks.
     */
    REGION_TIME(StateKey.Kind.REGION_TIME),
    /**
     * The latest possible wall-clock time of that entry minus its timestamp, or 0 if it is unknown.
     * It is signed.
     */
    WALL_OFFSET(StateKey.Kind.WALL_OFFSET),
    /** The sequence number of the last lease that the region granted. */
    LEASE_SEQUENCE(StateKey.Kind.LEASE_SEQUENCE),
    /** 1 if the replicas retain the region's changes for watchers. */
    WATCHED(StateKey.Kind.WATCHED),

    /** The highest timestamp of a read snapshot. */
    CUT_TIMESTAMP(StateKey.Kind.CUT_TIMESTAMP),

    /** The last attempt to restore a backup into the region. */
    RESTORE_ATTEMPT(StateKey.Kind.RESTORE_ATTEMPT),

    /** The progress of that attempt. */
    RESTORE_PHASE(StateKey.Kind.RESTORE_PHASE),

    /** The ID of that attempt's backup. */
    RESTORE_BACKUP(StateKey.Kind.RESTORE_BACKUP),
    /** See {@link MergePhase}. */
    MERGE_PHASE(StateKey.Kind.MERGE_PHASE),
    /** The ID of the region that this one has prepared to absorb. */
    MERGE_SOURCE(StateKey.Kind.MERGE_SOURCE),
    /** The epoch version that this source must have. */
    MERGE_SOURCE_VERSION(StateKey.Kind.MERGE_SOURCE_VERSION),
    /** The {@code conf_version} that this source must have. */
    MERGE_SOURCE_CONF_VERSION(StateKey.Kind.MERGE_SOURCE_CONF_VERSION),
    /**
     * Added to a log index in watch positions, so that the positions of a key also increase through
     * a merge.
     */
    HISTORY_OFFSET(StateKey.Kind.HISTORY_OFFSET),

    /**
     * 1 if the replica's data comes from a snapshot that no consistency check has confirmed. It is
     * the only variable that differs between replicas, so checksums omit it.
     */
    UNCHECKED_COPY(StateKey.Kind.UNCHECKED_COPY);

    private final StateKey.Kind kind;

    RegionVariable(StateKey.Kind kind) {
        this.kind = kind;
    }

    StateKey.Kind kind() {
        return kind;
    }

    /** Returns the number that identifies the variable in storage, snapshots and checksums. */
    public int code() {
        return kind.code();
    }
}
