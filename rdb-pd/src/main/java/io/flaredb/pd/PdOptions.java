package io.flaredb.pd;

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
 */
public record PdOptions(
        ServerEnvironment environment,
        Duration maxStoreDownTime,
        Duration electionTimeout,
        long snapshotCount,
        NodeVersion version) {

    /** Longer than the interval between a store's heartbeats. */
    public static final Duration MIN_STORE_DOWN_TIME = Duration.ofSeconds(3);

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
                ClusterVersion.LOCAL);
    }

    public PdOptions withEnvironment(ServerEnvironment value) {
        return new PdOptions(value, maxStoreDownTime, electionTimeout, snapshotCount, version);
    }

    public PdOptions withMaxStoreDownTime(Duration value) {
        return new PdOptions(environment, value, electionTimeout, snapshotCount, version);
    }

    public PdOptions withElectionTimeout(Duration value) {
        return new PdOptions(environment, maxStoreDownTime, value, snapshotCount, version);
    }

    public PdOptions withSnapshotCount(long value) {
        return new PdOptions(environment, maxStoreDownTime, electionTimeout, value, version);
    }

    public PdOptions withVersion(NodeVersion value) {
        return new PdOptions(environment, maxStoreDownTime, electionTimeout, snapshotCount, value);
    }
}
