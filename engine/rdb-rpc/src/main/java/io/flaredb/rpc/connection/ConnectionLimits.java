package io.flaredb.rpc.connection;

/**
 * The maximum number of incoming connections of one server.
 *
 * @param clients the number of connections on which clients may make calls; at least 1
 * @param reserved the number of additional connections, for stores and for connections that have
 *     not made a call yet; at least 2
 */
public record ConnectionLimits(int clients, int reserved) {
    /** The limits of a server whose program does not derive them from its descriptor limit. */
    public static final ConnectionLimits DEFAULT = new ConnectionLimits(10_000, 1_024);

    public ConnectionLimits {
        if (clients < 1 || reserved < 2) {
            throw new IllegalArgumentException(
                    "the connection limits are %d and %d; they must be at least 1 and 2"
                            .formatted(clients, reserved));
        }
    }

    /** Returns the maximum number of connections of all kinds. */
    public long total() {
        return (long) clients + reserved;
    }
}
