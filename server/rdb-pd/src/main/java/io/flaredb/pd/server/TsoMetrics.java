package io.flaredb.pd.server;

import io.flaredb.proto.pd.GetTsoResponse;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.time.TimeSource;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Timer;
import java.util.concurrent.TimeUnit;

/** Records the timestamp requests that this member has served. Thread-safe. */
final class TsoMetrics {
    private final TimeSource clock;
    private final Timer requests;
    private final Counter timestamps;

    TsoMetrics(ServerEnvironment environment) {
        MetricGroup metrics = environment.newMetricGroup();
        clock = environment.clock();
        requests =
                metrics.timer(
                        "flaredb.tso.request.duration",
                        "Successful timestamp requests, including the confirmation of the leadership");
        timestamps =
                metrics.counter(
                        "flaredb.tso.timestamps", "Timestamps that were allocated for clients");
    }

    /** Returns the start time to pass to {@link #record}. */
    long startNanos() {
        return clock.nanoTime();
    }

    /** Records a request, and returns its response. */
    GetTsoResponse record(long startNanos, GetTsoResponse response) {
        requests.record(clock.nanoTime() - startNanos, TimeUnit.NANOSECONDS);
        timestamps.increment(response.getCount());
        return response;
    }
}
