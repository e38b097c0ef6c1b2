package io.flaredb.it.durability;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.fault.PowerLoss;
import io.flaredb.it.fault.SyncWatch;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Installation;
import io.flaredb.testlog.PortAllocator;
import io.flaredb.testlog.TestSeed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Simulates a power loss at successive syncs during the initialization of a data directory. The
 * process must be able to start from whatever state remains.
 *
 * <p>By default the test samples the syncs, using the seed {@code flaredb.seed}. Set the system
 * property {@code flaredb.it.everySync} to test all of them.
 */
@Tag("full")
class FirstStartCrashIT {
    private static final int MAX_SYNCS = 200;
    private static final boolean EVERY_SYNC = Boolean.getBoolean("flaredb.it.everySync");
    private static final int STRIDE = EVERY_SYNC ? 1 : 9;
    private static final long SEED = TestSeed.get();

    private static final int SIGKILL_EXIT_CODE = 128 + 9;

    @SuppressWarnings("NullAway.Init")
    private static SyncWatch library;

    @TempDir Path directory;

    @BeforeAll
    static void compile(@TempDir Path libraryDirectory) {
        library = SyncWatch.compile(libraryDirectory);
    }

    @ParameterizedTest
    @EnumSource
    void pdRecoversFromPowerLossDuringFirstStart(PowerLoss loss) throws IOException {
        assertRecovers(loss, data -> pd(data, "127.0.0.1:0"));
    }

    @Test
    void storeRecoversFromPowerLossDuringFirstStart() throws IOException {
        String pdAddress = PortAllocator.address();
        try (FlareProcess pd =
                FlareProcess.start(pd(directory.resolve("pd"), pdAddress), Map.of())) {
            pd.awaitReady();
            assertRecovers(
                    PowerLoss.CLEAN,
                    data ->
                            Installation.flaredb(
                                    "server",
                                    "--data-dir",
                                    data.toString(),
                                    "--addr",
                                    PortAllocator.address(),
                                    "--endpoints",
                                    pdAddress));
        }
    }

    private static List<String> pd(Path data, String address) {
        return Installation.flaredb("pd", "--data-dir", data.toString(), "--addr", address);
    }

    /** Builds the command line for a data directory. */
    private interface Command {
        List<String> on(Path data);
    }

    private void assertRecovers(PowerLoss loss, Command command) throws IOException {
        Random random = new Random(SEED);
        int firstSync = 1 + random.nextInt(STRIDE);
        int sync = firstSync;
        while (crashesAt(sync, loss, command, random)) {
            sync += STRIDE;
            assertThat(sync).as("number of syncs during startup").isLessThan(MAX_SYNCS);
        }
        assertThat(sync).as("seed " + SEED).isGreaterThan(firstSync);
    }

    /**
     * Crashes a first start at the given sync and restarts. Returns false if startup has fewer
     * syncs.
     */
    private boolean crashesAt(int sync, PowerLoss loss, Command command, Random random)
            throws IOException {
        Path data = directory.resolve("data-sync" + sync);
        SyncWatch watch = library.loggingTo(directory.resolve("log-sync" + sync));
        try (FlareProcess first =
                FlareProcess.start(command.on(data), watch.environmentKillingAt(sync))) {
            if (first.awaitReadyOrExit()) {
                return false;
            }
            assertThat(first.awaitExit().exitCode())
                    .as(first.toString())
                    .isEqualTo(SIGKILL_EXIT_CODE);
        }
        if (Files.exists(data)) {
            loss.simulate(data, watch, random);
        }
        try (FlareProcess second = FlareProcess.start(command.on(data), Map.of())) {
            second.awaitReady();
        }
        return true;
    }
}
