package io.flaredb.storage.meta;

import io.flaredb.bytes.KeyRange;

/**
 * The applied index, the version counters, the variables and the range of a region. The numbers are
 * unsigned and start at 0. All are written atomically with the data that they describe.
 *
 * @param appliedIndex the index of the last applied log entry
 * @param versionFloor the deleted-version high-water mark: at least the version of every CAS entry
 *     ever deleted in the region. A newly created key gets the next higher version
 * @param highestVersion the highest version ever assigned in the region. A range deletion raises
 *     the floor to this value, so it does not need to read the entries that it deletes
 * @param versionBase every version that the region assigns is above this value. It is raised when
 *     the region may have lost writes, so that their versions are not assigned again
 * @param bounds {@link RegionBounds#NONE} until the state machine has committed a batch
 */
public record ApplyState(
        long appliedIndex,
        long versionFloor,
        long highestVersion,
        long versionBase,
        RegionVariables variables,
        RegionBounds bounds,
        DeadlineOffsets deadlineOffsets) {
    /** The state of a region that has applied nothing. */
    public static final ApplyState NONE =
            new ApplyState(
                    0, 0, 0, 0, RegionVariables.NONE, RegionBounds.NONE, DeadlineOffsets.NONE);

    public ApplyState withAppliedIndex(long index) {
        return new ApplyState(
                index,
                versionFloor,
                highestVersion,
                versionBase,
                variables,
                bounds,
                deadlineOffsets);
    }

    public ApplyState withBounds(RegionBounds next) {
        return new ApplyState(
                appliedIndex,
                versionFloor,
                highestVersion,
                versionBase,
                variables,
                next,
                deadlineOffsets);
    }

    /**
     * Returns the applied range, or the range that the replica was created with if there is none.
     */
    public KeyRange rangeOr(KeyRange initialRange) {
        return bounds.version() == 0 ? initialRange : bounds.range();
    }

    /** Returns whether the replicas retain the region's changes for watchers. */
    public boolean isWatched() {
        return variables.get(RegionVariable.WATCHED) != 0;
    }

    /** Returns the region time of the last applied timestamp, in milliseconds. */
    public long regionTimeMillis() {
        return variables.get(RegionVariable.REGION_TIME);
    }

    public MergePhase mergePhase() {
        return MergePhase.of(variables);
    }

    public ApplyState withMergePhase(MergePhase phase) {
        return with(RegionVariable.MERGE_PHASE, phase.ordinal());
    }

    /** See {@link RegionVariable#UNCHECKED_COPY}. */
    public boolean isUncheckedCopy() {
        return variables.get(RegionVariable.UNCHECKED_COPY) != 0;
    }

    public ApplyState with(RegionVariable variable, long value) {
        return new ApplyState(
                appliedIndex,
                versionFloor,
                highestVersion,
                versionBase,
                variables.with(variable, value),
                bounds,
                deadlineOffsets);
    }

    /** See {@link RegionVariable#HISTORY_OFFSET}. */
    public long historyOffset() {
        return variables.get(RegionVariable.HISTORY_OFFSET);
    }

    /** Returns the applied index as it appears in watch positions. */
    public long historyIndex() {
        return appliedIndex + historyOffset();
    }
}
