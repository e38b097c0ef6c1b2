package io.flaredb.pd;

import io.flaredb.pd.tso.WallClock;
import java.util.function.LongSupplier;

/**
 * The clocks that a placement driver uses.
 *
 * @param wallClock the source of timestamps and of the heartbeat times shown to operators
 * @param nanoClock a monotonic clock in nanoseconds, for timeouts
 */
public record PlacementDriverOptions(WallClock wallClock, LongSupplier nanoClock) {
    /** Returns options that use the system clocks. */
    public static PlacementDriverOptions defaults() {
        return new PlacementDriverOptions(WallClock.SYSTEM, System::nanoTime);
    }
}
