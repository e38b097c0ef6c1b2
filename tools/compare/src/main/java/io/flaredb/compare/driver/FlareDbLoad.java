package io.flaredb.compare.driver;

import io.flaredb.bench.FlareDbTarget;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.compare.load.LoadClient;
import java.time.Duration;

/** The client process for FlareDB. It connects to the placement driver's address. */
final class FlareDbLoad {
    /**
     * Matches the other drivers: a long timeout for slow startups, and callbacks that run on the
     * network thread.
     */
    private static final FlareDbOptions OPTIONS =
            FlareDbOptions.defaults()
                    .withTimeout(Duration.ofSeconds(30))
                    .withExecutor(Runnable::run);

    private FlareDbLoad() {}

    public static void main(String[] arguments) {
        LoadClient.main(
                arguments,
                addresses ->
                        _ -> new FlareDbTarget(FlareDb.connect(addresses.getFirst(), OPTIONS)));
    }
}
