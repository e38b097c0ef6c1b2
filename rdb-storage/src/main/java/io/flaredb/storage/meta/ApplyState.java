package io.flaredb.storage.meta;

/**
 * How far a region's commands are applied, and which versions it has used up.
 *
 * @param appliedIndex index of the last applied command, unsigned; 0: none
 * @param versionFloor no version up to this one is given to a newly created key, unsigned; at least
 *     the version of every deleted record
 */
public record ApplyState(long appliedIndex, long versionFloor) {
    public static final ApplyState NONE = new ApplyState(0, 0);

    public ApplyState withAppliedIndex(long index) {
        return new ApplyState(index, versionFloor);
    }

    public ApplyState withFloorAtLeast(long version) {
        return Long.compareUnsigned(version, versionFloor) > 0
                ? new ApplyState(appliedIndex, version)
                : this;
    }
}
