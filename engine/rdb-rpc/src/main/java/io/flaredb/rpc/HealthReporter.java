package io.flaredb.rpc;

import io.flaredb.runtime.TickExecutor;
import io.grpc.BindableService;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import io.grpc.protobuf.services.HealthStatusManager;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * Decides what the gRPC health service reports. A service is SERVING once the server is ready, and
 * while its condition holds. The whole server ("") is SERVING while all services are. Thread-safe.
 */
final class HealthReporter {
    static final Duration UPDATE_INTERVAL = TickExecutor.TICK;

    /** A condition may fail for this long, so that an ordinary election is not reported. */
    static final Duration GRACE = Duration.ofSeconds(2);

    private record Condition(String problem, BooleanSupplier holds) {}

    private final HealthStatusManager manager = new HealthStatusManager();
    private final LongSupplier nanoClock;
    private final Map<String, Condition> conditions = new TreeMap<>();
    private final Map<String, Long> failingSinceNanos = new HashMap<>();
    private boolean ready;
    private boolean stopped;
    private String waitingFor = "the server to start";

    /** Written under the lock. */
    private volatile List<String> problems = List.of();

    HealthReporter(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
        update();
    }

    BindableService service() {
        return manager.getHealthService();
    }

    /** Adds a service that is serving whenever the server is ready. */
    void addService(String service) {
        setCondition(service, "", () -> true);
    }

    /** Adds a service, or replaces its condition. The condition must not block. */
    synchronized void setCondition(String service, String problem, BooleanSupplier condition) {
        conditions.put(service, new Condition(problem, condition));
        update();
    }

    synchronized void setWaitingFor(String cause) {
        waitingFor = cause;
        update();
    }

    /** Returns why the whole server is NOT_SERVING, or an empty list. Never blocks. */
    List<String> problems() {
        return problems;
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
        List<String> found = new ArrayList<>();
        if (!ready) {
            found.add("waiting for " + waitingFor);
        }
        conditions.forEach((service, condition) -> {
            boolean failed = ready && hasFailed(service, condition);
            report(service, ready && !failed);
            if (failed) {
                found.add(condition.problem());
            }
        });
        problems = List.copyOf(found);
        report(HealthStatusManager.SERVICE_NAME_ALL_SERVICES, found.isEmpty());
    }

    private boolean hasFailed(String service, Condition condition) {
        if (condition.holds().getAsBoolean()) {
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
        problems = List.of("the server is stopping");
        manager.enterTerminalState();
    }
}
