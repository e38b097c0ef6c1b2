package io.flaredb.client.admin;

/**
 * The rates of key-value requests, averaged over about 2 seconds.
 *
 * <p>A request counts once in each region that executes it, regardless of its number of keys. A CAS
 * conflict and a transaction's commit count as writes. Failed requests, health checks, watches,
 * lease operations, expiry and restores do not count.
 */
public record RequestRates(double readsPerSecond, double writesPerSecond) {
    /** The rates of an idle region, store or cluster. */
    public static final RequestRates ZERO = new RequestRates(0, 0);
}
