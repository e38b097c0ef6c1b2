package io.flaredb.it.simulation.raft;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.it.simulation.world.World;

/**
 * The limits and speeds of the Raft double in one run. SOFAJRaft can show all of these behaviors,
 * but most only under load.
 *
 * @param snapshotCount the number of entries after which a log is compacted
 * @param maxBatchEntries the most entries in one append request, and in one call of the state
 *     machine
 * @param maxSyncNanos the longest time for which a leader has sent an entry but not stored it
 * @param maxDownloadNanos the longest download of a snapshot
 * @param busyProbability the share of proposals that a leader rejects as if it were overloaded
 * @param leaseReads whether the stores read under the leader's lease
 */
public record RaftSettings(
        long snapshotCount,
        int maxBatchEntries,
        long maxSyncNanos,
        long maxDownloadNanos,
        double busyProbability,
        boolean leaseReads) {
    /** The settings for scripted schedules, which inject all their faults themselves. */
    public static final RaftSettings PLAIN =
            new RaftSettings(1_000, 32, MILLISECOND, 100 * MILLISECOND, 0, false);

    public static RaftSettings random(World world) {
        return new RaftSettings(
                world.chance(0.2) ? world.between(2, 11) : world.between(40, 2_000),
                (int) world.limit(1, 8, 1_024),
                world.chance(0.3) ? world.between(MILLISECOND, SECOND / 2) : MILLISECOND,
                world.between(2 * MILLISECOND, world.chance(0.3) ? 6 * SECOND : SECOND / 10),
                world.chance(0.25) ? world.between(2, 100) / 1_000.0 : 0,
                world.chance(0.4));
    }
}
