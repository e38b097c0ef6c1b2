package io.flaredb.proto.limit;

import java.time.Duration;

/**
 * The limits that a store observes in its heartbeats, and that the placement driver (PD) enforces.
 */
public final class HeartbeatLimits {
    /** A store may be replaced after this time without a heartbeat. */
    public static final Duration STORE_TIMEOUT = Duration.ofSeconds(10);

    /** The longest time between a store's heartbeats. It lets several in a row be lost. */
    public static final Duration MAX_GAP = STORE_TIMEOUT.dividedBy(5);

    /** The PD detects further leaderless regions by their missing heartbeats. */
    public static final int MAX_LEADERLESS_REGIONS = 4_096;

    /** Further descriptors follow in the next heartbeats. */
    public static final int MAX_CHANGED_REGIONS = 64;

    /** The region heartbeats in one request. */
    public static final int MAX_BATCH_REGIONS = 128;

    public static final int MAX_INCONSISTENCIES = 64;
    public static final int MAX_SERVICES = 64;
    public static final int MAX_STEP_ERROR_LENGTH = 512;

    private HeartbeatLimits() {}
}
