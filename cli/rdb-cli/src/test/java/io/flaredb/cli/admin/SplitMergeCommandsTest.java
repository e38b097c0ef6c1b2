package io.flaredb.cli.admin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.KeyRange;
import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.admin.RegionInfo;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs {@code region split} and {@code region merge} against a development cluster. */
@SuppressWarnings("NullAway.Init")
class SplitMergeCommandsTest {
    @TempDir private Path directory;
    private InProcessDaemon dev;

    @BeforeEach
    void start() {
        dev =
                InProcessDaemon.start(
                        "dev",
                        "--data-dir=" + directory.resolve("data"),
                        "--pd-addr=127.0.0.1:0",
                        "--addr=127.0.0.1:0");
    }

    @AfterEach
    void stop() throws Exception {
        dev.close();
    }

    @Test
    void splitsAndMergesAndRejectsBadInput() {
        String first = split("c");
        String second = split("m");
        String third = split("x");

        succeed("config protect-prefix p/");
        assertUsageError("region split p/1", "protected prefix");
        assertUsageError("region split m", "already the start of region " + second);
        assertUsageError("region merge " + first + " " + third, "not neighbors");
        assertThat(run("region merge " + second + " " + first))
                .isEqualTo(new CliRun(0, "merged into region " + first + "\n", ""));
        assertUsageError("region merge " + second + " " + third, "does not exist");
    }

    @Test
    @Tag("full")
    void importAndRestoreSplitInAdvanceExceptInsideAProtectedPrefix() throws IOException {
        String line = "{\"space\":\"raw\",\"key\":\"k%03d\",\"value\":\"" + "v".repeat(300) + "\"}";
        Path file =
                Files.write(
                        directory.resolve("keys.jsonl"),
                        IntStream.range(0, 360).mapToObj(line::formatted).toList());
        succeed("scheduler pause");
        succeed("config set region-max-size 64KiB");
        succeed("config protect-prefix k1");

        try (FlareDb db =
                FlareDb.connect(
                        dev.ready("pd"),
                        FlareDbOptions.defaults().withTimeout(InProcessDaemon.DEADLINE))) {
            succeed("import " + file);
            List<RegionInfo> regions = awaitQuartersWithoutTheMiddleBoundary(db);

            db.backups().create(directory.resolve("backup"));
            db.raw().deleteRange(KeyRange.ALL);
            regions.stream()
                    .skip(1)
                    .forEach(each -> db.cluster().mergeRegions(regions.getFirst().id(), each.id()));
            db.backups().restore(directory.resolve("backup"));
            awaitQuartersWithoutTheMiddleBoundary(db);
        }
    }

    private static List<RegionInfo> awaitQuartersWithoutTheMiddleBoundary(FlareDb db) {
        List<RegionInfo> regions =
                await().atMost(InProcessDaemon.DEADLINE)
                        .until(db.cluster()::regions, listed -> listed.size() == 3);
        assertThat(regions)
                .extracting(each -> Math.round(db.raw().count(each.range()) / 90.0))
                .containsExactly(1L, 2L, 1L);
        return regions;
    }

    private void succeed(String command) {
        CliRun run = run(command);
        assertThat(run.exitCode()).as(run.err()).isZero();
    }

    private String split(String key) {
        String out = run("region split " + key).out();
        assertThat(out).startsWith("created region ");
        return out.replaceAll("\\D", "");
    }

    private void assertUsageError(String command, String message) {
        CliRun run = run(command);
        assertThat(run.err()).contains(message);
        assertThat(run.exitCode()).isEqualTo(2);
    }

    private CliRun run(String command) {
        return CliRun.words(command, "--endpoints", dev.ready("pd"), "--timeout=1m");
    }
}
