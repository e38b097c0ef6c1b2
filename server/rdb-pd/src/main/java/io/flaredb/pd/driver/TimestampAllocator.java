package io.flaredb.pd.driver;

import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.pd.tso.RestoreFloor;
import io.flaredb.pd.tso.TimestampOracle;
import io.flaredb.pd.tso.TimestampRateLimiter;
import io.flaredb.proto.pd.AdvanceTsoRequest;
import io.flaredb.proto.pd.AdvanceTsoResponse;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.monitor.ClusterClock;
import java.time.Duration;

/**
 * Allocates the timestamps of one term, within the rate limits of users. Thread-safe. An allocation
 * never waits for the disk.
 */
public final class TimestampAllocator {
    /** How far the persisted high-water mark runs ahead of the allocated timestamps. */
    private static final Duration TSO_AHEAD = Duration.ofSeconds(3);

    private final ClusterId clusterId;
    private final ServerEnvironment environment;
    private final TimestampOracle oracle;
    private final TimestampRateLimiter limiter;

    TimestampAllocator(ClusterId clusterId, ServerEnvironment environment, TimestampOracle oracle) {
        this.clusterId = clusterId;
        this.environment = environment;
        this.oracle = oracle;
        this.limiter = new TimestampRateLimiter(environment.clock()::nanoTime);
    }

    /**
     * Allocates {@code count} consecutive timestamps that are greater than all previously allocated
     * ones.
     *
     * @param count 1 to 262,144
     * @return the first timestamp
     * @throws IllegalArgumentException if {@code count} is out of range
     * @throws io.flaredb.pd.tso.TimestampsUnavailableException if the disk is stalled or failing,
     *     or large requests have moved the timestamps a minute ahead of real time
     */
    public long allocate(int count) {
        return allocate("", count);
    }

    /**
     * Like {@link #allocate(int)}, but also enforces the rate limit of a user.
     *
     * @param user empty if the caller is not a user
     */
    public long allocate(String user, int count) {
        limiter.admit(user, count);
        return oracle.allocate(count);
    }

    /** Implements AdvanceTso of pdpb.proto. Blocks until the change is committed. */
    public AdvanceTsoResponse advance(AdvanceTsoRequest request) {
        clusterId.require(request.getClusterId());
        long nowMillis = undisputedMillis(environment);
        return AdvanceTsoResponse.newBuilder()
                .setTimestamp(oracle.advanceTo(RestoreFloor.of(request, nowMillis)))
                .build();
    }

    /** Starts the oracle of a term. Blocks until it has committed a new high-water mark. */
    static TimestampOracle startOracle(ServerEnvironment environment, MetadataStore state) {
        environment.condition().compareClocks(); // A timestamp cannot be taken back.
        return TimestampOracle.start(
                environment.scheduler(), state, () -> undisputedMillis(environment), TSO_AHEAD);
    }

    private static long undisputedMillis(ServerEnvironment environment) {
        ClusterClock cluster = environment.condition().clock();
        return cluster.limitToUndisputed(environment.clock().currentTimeMillis());
    }
}
