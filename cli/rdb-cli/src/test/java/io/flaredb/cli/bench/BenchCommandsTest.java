package io.flaredb.cli.bench;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the benchmarks that measure real time against a PD and a store in this process. */
class BenchCommandsTest {
    @TempDir private static Path directory;
    private static InProcessDaemon dev;

    @BeforeAll
    static void startDev() {
        dev =
                InProcessDaemon.start(
                        "dev",
                        "--data-dir=" + directory.resolve("data"),
                        "--pd-addr=127.0.0.1:0",
                        "--addr=127.0.0.1:0");
    }

    @AfterAll
    static void stopDev() throws Exception {
        assertThat(dev.stop()).isZero();
    }

    /** Each call in flight completes, so the rate is rounded to 0 only after two minutes. */
    @Test
    void tsoReportsTheRate() {
        JsonObject result = bench("tso --in-flight 64 --warm-up 1ms --seconds 1");

        assertThat(result.get("timestamps_per_second").getAsLong()).isPositive();
    }

    @Test
    void expiryReportsTheDelayAfterTheDeadline() {
        JsonObject result = bench("expiry --keys 20 --ttl 10s");

        assertThat(result.get("keys").getAsInt()).isEqualTo(20);
        assertThat(result.get("delay_ms").getAsLong()).isNotNegative();
    }

    @Test
    void leasesHoldsAllLeases() {
        JsonObject result = bench("leases --leases 5 --ttl 10m --warm-up 1ms --seconds 1");

        assertThat(result.get("leases").getAsInt()).isEqualTo(5);
        assertThat(result.get("lost").getAsInt()).isZero();
    }

    private static JsonObject bench(String arguments) {
        CliRun run =
                CliRun.words("bench " + arguments, "-o=json", "--endpoints=" + dev.ready("pd"));
        assertThat(run.exitCode()).as(run.err()).isZero();
        return JsonParser.parseString(run.out()).getAsJsonObject();
    }
}
