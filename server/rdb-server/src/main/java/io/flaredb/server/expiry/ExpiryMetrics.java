package io.flaredb.server.expiry;

import io.flaredb.rpc.monitor.MetricGroup;
import io.micrometer.core.instrument.Counter;

/** The meters of one {@link DeadlineSource} on a store. Thread-safe. */
final class ExpiryMetrics {
    final Counter processed;
    final Counter scans;

    // Written by the scheduler's thread.
    private volatile long queued;
    private volatile long lagMillis;

    ExpiryMetrics(MetricGroup group, String kind) {
        this.processed =
                group.counter(
                        "flaredb.expiry.processed",
                        "Passed deadlines whose expiry this store has committed as the leader",
                        "kind",
                        kind);
        this.scans =
                group.counter(
                        "flaredb.expiry.scans",
                        "Scans of a region's stored deadlines",
                        "kind",
                        kind);
        group.gauge(
                "flaredb.expiry.queued",
                "Deadlines that the leaders on this store hold in memory",
                () -> queued,
                "kind",
                kind);
        group.gauge(
                "flaredb.expiry.lag.seconds",
                "How long ago the oldest pending deadline passed",
                () -> lagMillis / 1000.0,
                "kind",
                kind);
    }

    void publish(long queuedNow, long lagNowMillis) {
        queued = queuedNow;
        lagMillis = lagNowMillis;
    }
}
