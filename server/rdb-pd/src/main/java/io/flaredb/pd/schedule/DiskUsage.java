package io.flaredb.pd.schedule;

/** The size and the free space of a store's disk. Both are 0 if they are unknown. */
public record DiskUsage(long capacityBytes, long availableBytes) {
    /** How full a disk is. The middle level keeps replicas from moving back and forth. */
    enum Level {
        AMPLE,
        /** Less than 20% is free. */
        TIGHT,
        /** Less than 10% is free. */
        LOW
    }

    Level level() {
        if (availableBytes < capacityBytes / 10) {
            return Level.LOW;
        }
        return availableBytes < capacityBytes / 5 ? Level.TIGHT : Level.AMPLE;
    }

    /**
     * Tests whether a replica is so small that two of them cannot take the disk from ample to low.
     */
    boolean fits(long sizeBytes) {
        return capacityBytes == 0 || sizeBytes <= availableBytes / 4;
    }
}
