package io.flaredb.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.server.InitialRegions;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SnapshotScaleTest {
    private static final int REGIONS = 40;

    @Test
    void storeReceivesFewerMessagesThanItHasRegions(@TempDir Path directory) {
        MeterRegistry meters = new SimpleMeterRegistry();
        List<Bytes> splitKeys =
                IntStream.range(1, REGIONS).mapToObj(i -> Bytes.utf8("%02d".formatted(i))).toList();
        var options =
                LocalCluster.DEFAULTS
                        .withInitialRegions(new InitialRegions(1, splitKeys))
                        .withEnvironment(ServerEnvironment.DEFAULT.withMeterRegistry(meters));
        try (LocalCluster cluster = LocalCluster.start(directory, options);
                FlareDb db =
                        FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS)) {
            db.cas().count(KeyRange.ALL); // waits for the leaders

            db.snapshot().close();

            long steps =
                    meters
                            .get("flaredb.request.duration")
                            .tag("operation", "SnapshotStep")
                            .timers()
                            .stream()
                            .mapToLong(Timer::count)
                            .sum();
            assertThat(steps).isLessThan(REGIONS);
        }
    }
}
