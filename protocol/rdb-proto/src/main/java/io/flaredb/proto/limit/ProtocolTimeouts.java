package io.flaredb.proto.limit;

import java.time.Duration;

/** The intervals of servers from which a client derives its own timeouts. */
public final class ProtocolTimeouts {
    /** The time after which a store sends an idle watch its position. */
    public static final Duration WATCH_PROGRESS = Duration.ofSeconds(2);

    /**
     * How long the placement driver waits for the other servers to confirm a change of users or
     * roles.
     */
    public static final Duration POLICY_CONFIRMATION = Duration.ofSeconds(2);

    /**
     * How long a leader lets a small request wait for a lock or a window. The rejection must arrive
     * before a client with the default timeout suspects the store and sends a hedged request.
     */
    public static final Duration MAX_QUEUE_WAIT = Duration.ofMillis(500);

    private ProtocolTimeouts() {}
}
