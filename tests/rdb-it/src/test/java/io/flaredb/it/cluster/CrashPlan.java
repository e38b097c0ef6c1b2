package io.flaredb.it.cluster;

import io.flaredb.storage.FailPoint;
import io.flaredb.testlog.TestSeed;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;

/**
 * Randomly chooses the crash points that a run tests and the occurrence at which each one triggers.
 * {@code -Dflaredb.it.crashPoints=N} limits the number of points per group, and {@code
 * -Dflaredb.seed=N} reproduces a choice.
 *
 * <p>This class is not thread-safe.
 */
final class CrashPlan {
    private static final int MAX_POINTS_PER_GROUP = Integer.getInteger("flaredb.it.crashPoints", 2);

    /** A load reaches this many appends and applies almost immediately. */
    private static final int MAX_WRITE_PATH_OCCURRENCE = 300;

    private final long seed = TestSeed.get();
    private final Random random = new Random(seed);

    long seed() {
        return seed;
    }

    /**
     * Returns a random subset of the points, up to the configured limit, in their original order.
     */
    List<FailPoint> sample(List<FailPoint> points) {
        List<FailPoint> shuffled = new ArrayList<>(points);
        Collections.shuffle(shuffled, random);
        List<FailPoint> chosen = shuffled.subList(0, Math.min(MAX_POINTS_PER_GROUP, points.size()));
        return points.stream().filter(chosen::contains).toList();
    }

    int occurrence(FailPoint point) {
        return switch (point) {
            case LOG_APPENDING, LOG_APPENDED, APPLYING, APPLIED, RESPONDING ->
                    1 + random.nextInt(MAX_WRITE_PATH_OCCURRENCE);
            case RECEIVING -> 1 + random.nextInt(5);
            case FLUSHING,
                    FLUSHED,
                    SNAPSHOT_SAVED,
                    LOG_COMPACTING,
                    LOG_COMPACTED,
                    EXPORTING,
                    HALF_SENT,
                    INSTALL_FETCHED,
                    INSTALL_MARKED,
                    INSTALL_CLEARED,
                    INSTALL_HALF_INGESTED,
                    INSTALL_INGESTED,
                    INSTALL_COMMITTED,
                    INSTALL_FLUSHED,
                    INSTALLED,
                    CREATING,
                    CREATED,
                    SPLIT_SEEDED,
                    SPLIT_APPLIED,
                    SPLIT_FLUSHED,
                    MERGE_PREPARED,
                    MERGE_FROZEN,
                    MERGE_APPLIED,
                    TRANSACTION_PREPARED,
                    TRANSACTION_DECIDING,
                    TRANSACTION_DECIDED,
                    TRANSACTION_FINISHED,
                    RECOVERY_LOGGED,
                    RECOVERY_STORED,
                    DESTROY_MARKED,
                    DESTROY_CLEARED,
                    DESTROY_FLUSHED,
                    DESTROY_LOG_RESET,
                    DESTROYED ->
                    1;
        };
    }

    long nextSeed() {
        return random.nextLong();
    }

    @SuppressWarnings("SystemOut") // progress output
    void log(String line) {
        System.out.println("crash-points: " + line + " seed=" + seed);
    }
}
