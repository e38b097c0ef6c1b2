package io.flaredb.compare.driver;

import io.flaredb.bench.FlareDbTarget;
import io.flaredb.bench.Target;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.compare.load.ClientFactory;
import io.flaredb.compare.load.LoadClient;
import io.flaredb.compare.load.Scenario;
import java.time.Duration;
import java.util.List;

/** The client process for FlareDB's native API. */
final class FlareDbLoad implements ClientFactory {
    /**
     * Matches the other drivers: a long timeout for slow startups, and callbacks that run on the
     * network thread.
     */
    private static final FlareDbOptions OPTIONS =
            FlareDbOptions.defaults()
                    .withTimeout(Duration.ofSeconds(30))
                    .withExecutor(Runnable::run);

    private final String endpoints;

    private FlareDbLoad(List<String> addresses) {
        endpoints = String.join(",", addresses);
    }

    public static void main(String[] arguments) {
        LoadClient.main(arguments, FlareDbLoad::new);
    }

    @Override
    public Target open(boolean pipelined) {
        return new FlareDbTarget(FlareDb.connect(endpoints, OPTIONS));
    }

    @Override
    public Target openWithDeadline() {
        return new FlareDbTarget(
                FlareDb.connect(endpoints, OPTIONS.withTimeout(Scenario.DEADLINE)));
    }
}
