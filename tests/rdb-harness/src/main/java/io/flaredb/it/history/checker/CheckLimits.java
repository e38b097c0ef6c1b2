package io.flaredb.it.history.checker;

import java.time.Duration;

/**
 * Resource limits of a linearizability check. A key that exceeds them is reported as undecided.
 *
 * @param timeout total for all keys of a history; time that one key does not use goes to the others
 * @param memoryBytes estimated maximum size of the visited states of one key
 */
public record CheckLimits(Duration timeout, long memoryBytes) {
    /** One minute and 256 MiB, which fits a test JVM with a 1 GiB heap. */
    public static final CheckLimits DEFAULT = new CheckLimits(Duration.ofMinutes(1), 256L << 20);
}
