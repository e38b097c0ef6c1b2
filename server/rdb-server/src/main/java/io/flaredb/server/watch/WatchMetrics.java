package io.flaredb.server.watch;

import io.flaredb.rpc.monitor.MetricGroup;
import io.micrometer.core.instrument.Counter;

/** The counters of a store's watches. */
public record WatchMetrics(Counter events, Counter resyncs, Counter resets, Counter historyReads) {
    static WatchMetrics register(MetricGroup group) {
        return new WatchMetrics(
                group.counter("flaredb.watch.events", "Events sent to watchers"),
                group.counter(
                        "flaredb.watch.resyncs",
                        "Watches that the store ended because their history was gone"),
                group.counter(
                        "flaredb.watch.resets",
                        "Stalled watch streams that the store reset to free their memory"),
                group.counter(
                        "flaredb.watch.history.reads",
                        "Pages of history read for watchers that are behind"));
    }
}
