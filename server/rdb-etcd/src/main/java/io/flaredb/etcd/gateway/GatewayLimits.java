package io.flaredb.etcd.gateway;

import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.runtime.HeapBudget;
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
    /** The average name and punctuation of a field. */
    private static final int FIELD_BYTES = 16;

    /** A body fits the largest request in Base64, and the names of a large transaction's fields. */
    public static GatewayLimits of(EtcdRequestLimits requests) {
        return new GatewayLimits(
                requests.messageBytes() / 2 * 3
                        + FIELD_BYTES
                                * EtcdRequestLimits.FIELDS_PER_OPERATION
                                * requests.txnOperations(),
                HeapBudget.ETCD_JSON_BODIES.bytes(),
                Duration.ofMinutes(5),
                Duration.ofMinutes(1));
    }
}
