package io.flaredb.server.clock;

import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.monitor.TimeBounds;
import io.flaredb.rpc.version.ClusterVersion;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The clocks that the replicas of a store share.
 *
 * @param ownWallClock may be wrong
 * @param verifiedWallClock see {@link ServerEnvironment#verifiedTime}
 * @param logsWallTime whether all stores can read a stamp with a wall-clock time
 */
public record StoreClocks(
        ElapsedClock elapsed,
        LongSupplier ownWallClock,
        Supplier<@Nullable TimeBounds> verifiedWallClock,
        BooleanSupplier logsWallTime) {
    public StoreClocks(ServerEnvironment environment, ClusterVersion version) {
        this(
                new ElapsedClock(environment.clock()),
                environment.clock().wallClock(),
                environment::verifiedTime,
                () -> version.allows(ClusterVersion.FORMAT_18));
    }
}
