package io.flaredb.pd.server;

import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TimeSource;
import java.io.IOException;
import java.nio.file.Path;

/**
 * The entry point of {@link PdProcess}. Arguments: {@code DATA_DIR PORT CLOCK_OFFSET_MILLIS}.
 * Prints the port when it is ready, and exits when standard input closes, so that it cannot outlive
 * the test.
 */
final class PdProcessMain {
    private PdProcessMain() {}

    public static void main(String[] args) throws IOException {
        long clockOffsetMillis = Long.parseLong(args[2]);
        ServerEnvironment options =
                ServerEnvironment.DEFAULT.withClock(
                        new TimeSource(
                                () -> System.currentTimeMillis() + clockOffsetMillis,
                                System::nanoTime));
        try (PlacementDriverServer server =
                PlacementDriverServer.start(
                        new HostAndPort("127.0.0.1", Integer.parseInt(args[1])),
                        Path.of(args[0]),
                        PdOptions.defaults().withEnvironment(options),
                        failure -> {})) {
            System.out.println(server.address().port());
            while (System.in.read() >= 0) {
                // Discard input until EOF.
            }
        }
    }
}
