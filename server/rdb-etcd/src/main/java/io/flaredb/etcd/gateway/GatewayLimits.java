package io.flaredb.etcd.gateway;

import io.flaredb.bytes.internal.HeapBudget;
import java.time.Duration;

/**
 * The limits of a JSON gateway.
 *
 * @param bodyBytes the maximum size of one request body
 * @param totalBodyBytes the maximum size of all bodies that have not been decoded yet
 * @param idleTimeout how long a connection may wait for the headers of its next request
 * @param transferTimeout the time for receiving a body, and for sending one response message
 */
public record GatewayLimits(
        int bodyBytes, long totalBodyBytes, Duration idleTimeout, Duration transferTimeout) {
    /** A body fits etcd's largest request, 2 MiB, in Base64. */
    public static final GatewayLimits DEFAULT =
            new GatewayLimits(
                    3 << 20,
                    HeapBudget.CLIENT_MESSAGES.bytes() / 4,
                    Duration.ofMinutes(5),
                    Duration.ofMinutes(1));
}
