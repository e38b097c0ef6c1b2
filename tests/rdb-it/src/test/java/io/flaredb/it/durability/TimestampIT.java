package io.flaredb.it.durability;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.it.load.LoadReport;
import io.flaredb.it.load.TimestampLoad;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.testlog.PortAllocator;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests timestamp allocation by many concurrent clients while the PD is killed and restarted. */
class TimestampIT {
    private static final int CLIENTS = 8;
    private static final int THREADS_PER_CLIENT = 4;
    private static final double UNLIMITED_RATE = Double.POSITIVE_INFINITY;
    private static final int TIMESTAMPS_PER_INCARNATION = 1_000_000;

    @TempDir Path directory;

    @Test
    void timestampsStayUniqueAndMonotonicAcrossPdCrashes() throws Exception {
        String address = PortAllocator.address();
        LoadReport report = new LoadReport();
        FlareDbOptions options = FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(1));
        List<FlareDb> clients =
                Stream.generate(() -> FlareDb.connect(address, options)).limit(CLIENTS).toList();
        try (TimestampLoad load =
                new TimestampLoad(clients, THREADS_PER_CLIENT, UNLIMITED_RATE, report, 3)) {
            for (int incarnation = 1; incarnation <= 3; incarnation++) {
                long target = report.timestampsReceived() + TIMESTAMPS_PER_INCARNATION;
                try (FlareProcess pd =
                        FlareProcess.flaredb(
                                "pd", "--data-dir", directory.toString(), "--addr", address)) {
                    pd.awaitReady();
                    await("timestamps from PD incarnation " + incarnation)
                            .atMost(FlareProcess.DEADLINE)
                            .until(() -> report.timestampsReceived() >= target);
                    pd.kill();
                }
            }
        } finally {
            clients.forEach(FlareDb::close);
        }

        assertThat(report.violations()).isEmpty();
    }
}
