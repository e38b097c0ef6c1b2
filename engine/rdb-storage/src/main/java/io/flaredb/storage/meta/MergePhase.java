package io.flaredb.storage.meta;

import java.util.List;

/**
 * A region's part in a merge, in which a <i>target</i> absorbs its right neighbor, the
 * <i>source</i>. The ordinals are stored, so the order must not change.
 */
public enum MergePhase {
    NONE,
    /** A target waits for its source to freeze. */
    PREPARED,
    /** A target waits for its source to learn of the abort. */
    ABORTED,
    /** A source serves nothing, and its state does not change. */
    FROZEN,
    /** The target's replica on this store has taken over the keys of this source. */
    MERGED;

    private static final List<MergePhase> ALL = List.of(values());

    static MergePhase of(RegionVariables variables) {
        return ALL.get((int) variables.get(RegionVariable.MERGE_PHASE));
    }

    /** Returns whether the region has stopped serving. */
    public boolean isFrozen() {
        return this == FROZEN || this == MERGED;
    }
}
