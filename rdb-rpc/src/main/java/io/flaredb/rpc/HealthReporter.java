package io.flaredb.rpc;

import io.grpc.BindableService;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import io.grpc.protobuf.services.HealthStatusManager;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * Decides what the gRPC health service reports. A service is SERVING once the server is ready, and
 * while its condition holds. The whole server ("") is SERVING while all services are. Thread-safe.
 */
final class HealthReporter {
    static final Duration UPDATE_INTERVAL = Duration.ofMillis(250);

    /** A condition may fail for this long, so that an ordinary election is not reported. */
    static final Duration GRACE = Duration.ofSeconds(2);

    private final HealthStatusManager manager = new HealthStatusManager();
    private final LongSupplier nanoClock;
    private final Map<String, BooleanSupplier> conditions = new HashMap<>();
    private final Map<String, Long> failingSinceNanos = new HashMap<>();
    private boolean ready;
    private boolean stopped;

    HealthReporter(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
        manager.setStatus(HealthStatusManager.SERVICE_NAME_ALL_SERVICES, ServingStatus.NOT_SERVING);
    }

    BindableService service() {
        return manager.getHealthService();
    }

    /** Adds a service, or replaces its condition. The condition must not block. */
    synchronized void setCondition(String service, BooleanSupplier condition) {
        conditions.put(service, condition);
        update();
    }

    synchronized void becomeReady() {
        ready = true;
        update();
    }

    /** Evaluates the conditions. Call it every {@link #UPDATE_INTERVAL}. */
    synchronized void update() {
        if (stopped) {
            return;
        }
        boolean allServing = ready;
        for (String service : conditions.keySet()) {
            boolean serving = ready && !hasFailed(service);
            report(service, serving);
            allServing &= serving;
        }
        report(HealthStatusManager.SERVICE_NAME_ALL_SERVICES, allServing);
    }

    private boolean hasFailed(String service) {
        if (conditions.getOrDefault(service, () -> true).getAsBoolean()) {
            failingSinceNanos.remove(service);
            return false;
        }
        long now = nanoClock.getAsLong();
        return now - failingSinceNanos.computeIfAbsent(service, _ -> now) >= GRACE.toNanos();
    }

    private void report(String service, boolean serving) {
        manager.setStatus(service, serving ? ServingStatus.SERVING : ServingStatus.NOT_SERVING);
    }

    /** Reports NOT_SERVING from now on. */
    synchronized void stop() {
        stopped = true;
        manager.enterTerminalState();
    }
}
