package io.flaredb.pd.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.testlog.PortAllocator;
import io.flaredb.testlog.TestSeed;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Checks timestamp order over real connections while the placement driver is killed and restarted.
 */
class TsoHammerTest {
    private static final long RESPONSES_PER_RESTART = 5_000; // per RPC type; takes a few seconds

    @TempDir Path directory;

    @Test
    @Tag("full")
    void timestampsIncreaseAcrossKillsAndClockRollback() throws Exception {
        long seed = TestSeed.get();
        PdProcess first = PdProcess.start(directory, PortAllocator.port(), Duration.ZERO);
        try (TsoHammer hammer = new TsoHammer(first.port(), seed)) {
            try (first) {
                awaitResponses(hammer);
            }
            try (PdProcess second = PdProcess.start(directory, first.port(), Duration.ZERO)) {
                hammer.reconnect();
                awaitResponses(hammer);
                assertThat(second.port()).isEqualTo(first.port());
            }
            try (PdProcess third = PdProcess.start(directory, first.port(), Duration.ofHours(-1))) {
                hammer.reconnect();
                awaitResponses(hammer);
                List<TsoHammer.Allocation> allocations = hammer.stop();
                assertThat(third.port()).isEqualTo(first.port());
                assertThat(allocations).as("seed %d", seed).hasSizeGreaterThan(30_000);
                TsoHammer.check(allocations);
            }
        }
    }

    private static void awaitResponses(TsoHammer hammer) {
        long before = hammer.responsesOfEachKind();
        await().atMost(Duration.ofMinutes(2))
                .until(() -> hammer.responsesOfEachKind() >= before + RESPONSES_PER_RESTART);
    }
}
