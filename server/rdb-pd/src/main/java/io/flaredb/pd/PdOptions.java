package io.flaredb.pd;

import io.flaredb.proto.limit.HeartbeatLimits;
import io.flaredb.proto.meta.NodeVersion;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.version.ClusterVersion;
import java.time.Duration;

/**
 * The settings of one placement driver member. Start from {@link #defaults}; each {@code with}
 * method returns a modified copy. All members should have the same settings.
 *
 * @param environment the clock, metrics registry and credentials
 * @param maxStoreDownTime how long a store may miss heartbeats before it is down and its replicas
 *     are rebuilt on other stores; between 3 s and 1 day. Only the leader's value takes effect
 * @param electionTimeout the time without a message from the leader after which a member starts an
 *     election; 100 ms to 60 s
 * @param snapshotCount the number of applied entries that triggers log compaction; at least 1
 * @param version the release that the member reports; tests use it to simulate an older one
 * @param regionMaxSizeBytes the size above which a region is split, unless the cluster has its own
 *     setting; 0 disables automatic splits and merges
 * @param regionMergeDelay how long after a split or a change of the leader a region is not merged,
 *     unless the cluster has its own setting
 */
public record PdOptions(
        ServerEnvironment environment,
        Duration maxStoreDownTime,
        Duration electionTimeout,
        long snapshotCount,
        NodeVersion version,
        long regionMaxSizeBytes,
        Duration regionMergeDelay) {

    /** Longer than the interval between a store's heartbeats. */
    public static final Duration MIN_STORE_DOWN_TIME = HeartbeatLimits.MAX_GAP.plusSeconds(1);

    public static final long MIN_REGION_MAX_SIZE = 64L << 10;
    public static final long MAX_REGION_MAX_SIZE = 1L << 40;
    public static final Duration MIN_MERGE_DELAY = Duration.ofSeconds(1);
    public static final Duration MAX_MERGE_DELAY = Duration.ofDays(1);

    public PdOptions {
        if (maxStoreDownTime.compareTo(MIN_STORE_DOWN_TIME) < 0
                || maxStoreDownTime.compareTo(Duration.ofDays(1)) > 0) {
            throw new IllegalArgumentException(
                    "max-store-down-time is "
                            + maxStoreDownTime
                            + "; it must be between 3 s and 1 day");
        }
    }

    /** Returns the default settings in {@link ServerEnvironment#DEFAULT}. */
    public static PdOptions defaults() {
        // A restart replays the log since the last compaction, so the log is kept short.
        return new PdOptions(
                ServerEnvironment.DEFAULT,
                Duration.ofMinutes(5),
                Duration.ofMillis(500),
                2_000,
                ClusterVersion.LOCAL,
                1L << 30,
                Duration.ofMinutes(10));
    }

    public PdOptions withEnvironment(ServerEnvironment value) {
        return new PdOptions(
                value,
                maxStoreDownTime,
                electionTimeout,
                snapshotCount,
                version,
                regionMaxSizeBytes,
                regionMergeDelay);
    }

    public PdOptions withMaxStoreDownTime(Duration value) {
        return new PdOptions(
                environment,
                value,
                electionTimeout,
                snapshotCount,
                version,
                regionMaxSizeBytes,
                regionMergeDelay);
    }

    public PdOptions withElectionTimeout(Duration value) {
        return new PdOptions(
                environment,
                maxStoreDownTime,
                value,
                snapshotCount,
                version,
                regionMaxSizeBytes,
                regionMergeDelay);
    }

    public PdOptions withRegionMaxSizeBytes(long value) {
        return new PdOptions(
                environment,
                maxStoreDownTime,
                electionTimeout,
                snapshotCount,
                version,
                value,
                regionMergeDelay);
    }

    public PdOptions withRegionMergeDelay(Duration value) {
        return new PdOptions(
                environment,
                maxStoreDownTime,
                electionTimeout,
                snapshotCount,
                version,
                regionMaxSizeBytes,
                value);
    }
}
