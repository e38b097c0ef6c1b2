package io.flaredb.server.write;

import java.time.Duration;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/** Describes the request that makes a write. Thread-safe. */
public interface WriteCaller {
    /** The store itself. */
    WriteCaller STORE = new WriteCaller() {};

    /** Returns the name under which the write takes memory; empty for a node. */
    default String user() {
        return "";
    }

    /**
     * Returns the executor that appends the write and completes it. Writes that are queued before
     * it runs share one log entry.
     */
    default Executor executor() {
        return WritePipeline.UNBATCHED;
    }

    /** Returns the time for which the caller waits for this write, or null for no limit. */
    default @Nullable Duration timeout() {
        return null;
    }

    /**
     * Returns the time until the deadline of the gRPC call, which may carry many writes, or null.
     */
    default @Nullable Duration callTimeLeft() {
        return null;
    }

    /** Returns whether the outcome must not reveal the boundaries of regions. */
    default boolean mustNotSeeBoundaries() {
        return false;
    }
}
