package io.flaredb.server.proxy;

/**
 * Decides when a forwarded watch stops waiting for its regions, so that its client can try another
 * node. Not thread-safe.
 *
 * <p>After a failover, thousands of watches queue for the new leader. While others resume, the
 * store is not partitioned, and the reconnecting clients would only add to the load.
 */
final class ResumeTimeout {
    static final int MAX_SECONDS = 60;
    private static final int MAX_STALLED_SECONDS = 10;

    private long resumedWatches;
    private int seconds;
    private int stalledSeconds;

    ResumeTimeout(long resumedWatches) {
        this.resumedWatches = resumedWatches;
    }

    /**
     * Counts one second, and returns whether the wait has ended.
     *
     * @param resumedNow see {@link WatchProxy#resumedWatches}
     */
    boolean tick(long resumedNow) {
        stalledSeconds = resumedNow == resumedWatches ? stalledSeconds + 1 : 0;
        resumedWatches = resumedNow;
        return ++seconds >= MAX_SECONDS || stalledSeconds >= MAX_STALLED_SECONDS;
    }
}
