package io.flaredb.client.internal.factory;

import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.internal.concurrent.ApplicationCode;
import io.flaredb.client.metrics.ClientMetrics;
import java.lang.System.Logger.Level;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Catches the exceptions of the application's metrics, which would otherwise interrupt a retry or
 * the completion of an operation. A Micrometer registry throws, for example, if a meter's name is
 * taken. Thread-safe.
 */
final class GuardedMetrics implements ClientMetrics {
    private static final System.Logger LOG = System.getLogger(GuardedMetrics.class.getName());

    private final ClientMetrics metrics;
    private final ApplicationCode application = ApplicationCode.registered();
    private final AtomicBoolean logged = new AtomicBoolean();

    private GuardedMetrics(ClientMetrics metrics) {
        this.metrics = metrics;
    }

    /** Returns the options with metrics that do not throw. */
    static FlareDbOptions install(FlareDbOptions options) {
        return options.metrics() == NONE
                ? options
                : options.withMetrics(new GuardedMetrics(options.metrics()));
    }

    private void guard(Runnable measurement) {
        Throwable failure = application.tryRun(measurement);
        if (failure != null && !logged.getAndSet(true)) {
            LOG.log(
                    Level.WARNING,
                    "cannot record a client metric; further failures are not logged",
                    failure);
        }
    }

    @Override
    public void operationStarted() {
        guard(metrics::operationStarted);
    }

    @Override
    public void operationCompleted(String operation, String result, long nanos) {
        guard(() -> metrics.operationCompleted(operation, result, nanos));
    }

    @Override
    public void requestRetried() {
        guard(metrics::requestRetried);
    }

    @Override
    public void readRepeated(boolean inSnapshot) {
        guard(() -> metrics.readRepeated(inSnapshot));
    }

    @Override
    public void routeChanged(boolean relayed) {
        guard(() -> metrics.routeChanged(relayed));
    }

    @Override
    public void leaseLost() {
        guard(metrics::leaseLost);
    }

    @Override
    public void watchStarted() {
        guard(metrics::watchStarted);
    }

    @Override
    public void watchEnded() {
        guard(metrics::watchEnded);
    }

    @Override
    public void watchEventDelivered(boolean resync) {
        guard(() -> metrics.watchEventDelivered(resync));
    }

    @Override
    public void watchDisconnected() {
        guard(metrics::watchDisconnected);
    }
}
