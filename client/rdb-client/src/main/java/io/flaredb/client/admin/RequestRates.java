package io.flaredb.client.admin;

import java.util.Map;

/**
 * The rates of key-value requests, averaged over about 2 seconds.
 *
 * <p>A request counts once in each region that executes it, regardless of its number of keys. A CAS
 * conflict and a transaction's commit count as writes. Failed requests, health checks, watches,
 * lease operations, expiry and restores are neither reads nor writes.
 *
 * <p>Failed requests count at the store to which the client sent them, and rejected ones at the
 * store whose limit acted, once per attempt. They include lease operations and the etcd API. Both
 * rates are 0 for a region or a range.
 *
 * @param failedPerSecond requests that timed out, found no leader or ended with a server error.
 *     Invalid and denied requests, conflicts and redirects do not count.
 * @param rejectedByReason the rates of rejected requests, by the reasons that the error reference
 *     lists, such as {@code key_locked}. Unmodifiable.
 * @param conflictsPerSecond compare-and-swaps, batches and commits that had a conflict. They count
 *     like failed requests, but exclude the etcd API.
 */
public record RequestRates(
        double readsPerSecond,
        double writesPerSecond,
        double failedPerSecond,
        Map<String, Double> rejectedByReason,
        double conflictsPerSecond) {
    /** The rates of an idle region, store or cluster. */
    public static final RequestRates ZERO = new RequestRates(0, 0, 0, Map.of(), 0);

    /** Copies the map. */
    public RequestRates {
        rejectedByReason = Map.copyOf(rejectedByReason);
    }

    /** Returns the rate of rejected requests, for all reasons together. */
    public double rejectedPerSecond() {
        return rejectedByReason.values().stream().mapToDouble(Double::doubleValue).sum();
    }
}
