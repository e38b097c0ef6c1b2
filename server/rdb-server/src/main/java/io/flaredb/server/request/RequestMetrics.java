package io.flaredb.server.request;

import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.server.traffic.RequestErrors;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReferenceArray;
import org.jspecify.annotations.Nullable;

/**
 * Records the count and latency of requests in a timer that is tagged with {@code operation} (the
 * RPC name) and {@code result}. The result is {@code ok}, the kind of region error or the failure
 * code, so the number of time series is bounded. Thread-safe.
 */
final class RequestMetrics {
    private static final String OK = "ok";

    private final MeterRegistry registry;
    private final RequestErrors errors;
    private final String name;
    private final String description;
    private final boolean enabled;

    /** Indexed by method ordinal. Avoids a registry lookup for each successful request. */
    private final AtomicReferenceArray<@Nullable Timer> okTimers =
            new AtomicReferenceArray<>(KvMethod.values().size());

    RequestMetrics(MeterRegistry registry, RequestErrors errors, String name, String description) {
        this.registry = registry;
        this.errors = errors;
        this.name = name;
        this.description = description;
        this.enabled = registry != ServerEnvironment.NO_METRICS;
    }

    /** Returns the start time to pass to a {@code record} method. */
    long startNanos() {
        return enabled ? registry.config().clock().monotonicTime() : 0;
    }

    void recordSuccess(KvMethod<?, ?> method, long startNanos) {
        if (!enabled) {
            return;
        }
        Timer timer = okTimers.get(method.ordinal());
        if (timer == null) {
            timer = timer(method, OK);
            okTimers.set(method.ordinal(), timer);
        }
        record(timer, startNanos);
    }

    void recordError(KvMethod<?, ?> method, RegionError error, long startNanos) {
        errors.reject(error);
        recordError(method, error.getKindCase(), startNanos);
    }

    /**
     * Records a rejected or failed request.
     *
     * @param result the kind of region error or the failure code
     */
    void recordError(KvMethod<?, ?> method, Enum<?> result, long startNanos) {
        if (enabled) {
            record(timer(method, result.name().toLowerCase(Locale.ROOT)), startNanos);
        }
    }

    private void record(Timer timer, long startNanos) {
        timer.record(registry.config().clock().monotonicTime() - startNanos, TimeUnit.NANOSECONDS);
    }

    private Timer timer(KvMethod<?, ?> method, String result) {
        return Timer.builder(name)
                .description(description)
                .tag("operation", method.name())
                .tag("result", result)
                .register(registry);
    }
}
