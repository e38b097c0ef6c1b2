package io.flaredb.cli.kv;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.cli.CliRun;
import io.flaredb.cli.FailingOutputStream;
import io.flaredb.cli.InProcessDaemon;
import java.io.ByteArrayOutputStream;
import java.io.OutputStream;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests scans that exceed one page or the stdout buffer. */
class LargeScansTest {
    @TempDir private static Path directory;

    private static InProcessDaemon dev;
    private static Map<String, String> env;

    @BeforeAll
    static void startDev() {
        String data = directory.resolve("data").toString();
        dev =
                InProcessDaemon.start(
                        "dev", "--data-dir", data, "--pd-addr=127.0.0.1:0", "--addr=127.0.0.1:0");
        env = Map.of("FLAREDB_ENDPOINTS", dev.ready("pd"));
    }

    @AfterAll
    static void stopDev() throws Exception {
        assertThat(dev.stop()).isZero();
        assertThat(dev.err()).matches("flaredb: web console at \\S+\n");
    }

    /** Streaming gives each page the full timeout and keeps only one page in memory. */
    @Test
    void printsTheFirstPageBeforeReadingTheNext() {
        List<String> put = new ArrayList<>(List.of("raw", "batch-put"));
        for (int i = 1_000; i <= 2_000; i++) { // one more than the page size
            put.addAll(List.of("page/" + i, "v".repeat(100)));
        }
        assertWrites(put.toArray(String[]::new));
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        OutputStream writing =
                new OutputStream() {
                    @Override
                    public void write(int b) {
                        if (out.size() == 0) {
                            assertWrites("raw", "put", "page/3000", "written during scan");
                        }
                        out.write(b);
                    }
                };

        CliRun run =
                CliRun.writingTo(
                        writing, env, "raw scan --from page/ --to page0 --limit 1002".split(" "));

        assertThat(run).isEqualTo(new CliRun(0, "", ""));
        assertThat(out.toString(UTF_8))
                .hasLineCount(1_002)
                .endsWith("page/3000\twritten during scan\n");
    }

    @Test
    void stopsSoonAfterStdoutFails() {
        String value = "v".repeat(50_000);
        for (int i = 10; i < 30; i++) {
            assertWrites("raw", "put", "gone/" + i, value);
        }
        for (Map.Entry<String, CliRun> each :
                Map.of(
                                "Broken pipe",
                                new CliRun(141, "", ""),
                                "full",
                                new CliRun(1, "", "flaredb: cannot write to stdout: full\n"))
                        .entrySet()) {
            FailingOutputStream out = new FailingOutputStream(each.getKey());
            assertThat(CliRun.writingTo(out, env, "raw scan --from gone/ --to gone0".split(" ")))
                    .isEqualTo(each.getValue());
            assertThat(out.rejectedBytes()).isBetween(1L, 500_000L);
        }
    }

    private static void assertWrites(String... args) {
        assertThat(CliRun.flaredb(env, new byte[0], args)).isEqualTo(new CliRun(0, "", ""));
    }
}
