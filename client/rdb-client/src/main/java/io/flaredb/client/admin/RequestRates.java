package io.flaredb.client.admin;

/**
 * The rates of key-value requests, averaged over about 2 seconds.
 *
 * <p>A request counts once in each region that executes it, regardless of its number of keys. A CAS
 * conflict and a transaction's commit count as writes. Failed requests, health checks, watches,
 * lease operations, expiry and restores are neither reads nor writes.
 *
 * <p>Failed and rejected requests count at the store to which the client sent them, once per
 * attempt. They include lease operations and the etcd API. Both rates are 0 for a region or a
 * range.
 *
 * @param failedPerSecond requests that timed out, found no leader or ended with a server error.
 *     Invalid and denied requests, conflicts and redirects do not count.
 * @param rejectedPerSecond requests that were rejected because of overload, a quota or a full disk
 * @param conflictsPerSecond compare-and-swaps, batches and commits that had a conflict. They count
 *     like rejected requests, but exclude the etcd API.
 */
public record RequestRates(
        double readsPerSecond,
        double writesPerSecond,
        double failedPerSecond,
        double rejectedPerSecond,
        double conflictsPerSecond) {
    /** The rates of an idle region, store or cluster. */
    public static final RequestRates ZERO = new RequestRates(0, 0, 0, 0, 0);
}
