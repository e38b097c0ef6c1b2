package io.flaredb.cli.kv;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests range deletes, scan options, counts, unconditional puts, increments and CAS batch reads on
 * three regions.
 */
class RangeCommandsTest {
    private static final List<String> KEYS = List.of("a", "k/1", "k/2", "k/3", "z");

    @TempDir private static Path directory;
    private static InProcessDaemon dev;
    private static FlareDb db;

    @BeforeAll
    static void startDev() {
        dev =
                InProcessDaemon.start(
                        "dev",
                        "--data-dir=" + directory.resolve("data"),
                        "--pd-addr=127.0.0.1:0",
                        "--addr=127.0.0.1:0",
                        "--initial-regions=k/2,p");
        db =
                FlareDb.connect(
                        dev.ready("pd"),
                        FlareDbOptions.defaults().withTimeout(InProcessDaemon.DEADLINE));
    }

    @AfterAll
    static void stopDev() throws Exception {
        db.close();
        assertThat(dev.stop()).isZero();
    }

    @BeforeEach
    void resetKeys() {
        db.raw().deleteRange(KeyRange.ALL);
        db.cas().deleteRange(KeyRange.ALL);
        for (String key : KEYS) {
            db.raw().put(Bytes.utf8(key), Bytes.utf8("r" + key));
            db.cas().put(Bytes.utf8(key), Bytes.utf8("c" + key));
        }
    }

    @Test
    void incrementsCounter() {
        assertThat(output("cas increment n")).isEqualTo("1\n");
        assertThat(output("cas increment n --by -5")).isEqualTo("-4\n");
        long version = Long.parseLong(output("cas put n 40 --expect any").strip());
        assertThat(output("cas increment n --by 2 -o json"))
                .isEqualTo("{\"version\":\"" + (version + 1) + "\",\"value\":\"42\"}\n");
    }

    @ParameterizedTest
    @CsvSource({
        "--prefix k/, a z",
        "--from k/1 --to k/3, a k/3 z",
        "--from k/2, a k/1",
        "--to k/3, k/3 z",
        "--from k/1 --to k/1, a k/1 k/2 k/3 z",
        "--prefix 6b2f --encoding hex, a z",
        "--prefix ay8 --encoding base64, a z",
        "--all, ''",
        "--all --prefix=, ''"
    })
    void deletesOnlyTheRangeInItsOwnKeySpace(String range, String remaining) {
        assertThat(output("raw delete " + range)).isEmpty();
        assertThat(keys("raw")).isEqualTo(remaining);
        assertThat(keys("cas")).isEqualTo(String.join(" ", KEYS));

        assertThat(output("cas delete -o json " + range)).isEqualTo("{\"deleted\":true}\n");
        assertThat(keys("cas")).isEqualTo(remaining);
    }

    @ParameterizedTest
    @CsvSource({
        "--prefix=, use --all",
        "--from=, use --all",
        "--to=, use --all",
        "--from= --to=, use --all",
        "--from k/2 --to=, --to is empty",
        "--from= --to k/2, --from is empty",
        "--from 00 --encoding hex, use --all",
        "--all --prefix k/, narrower range",
        "a --prefix k/, KEY cannot be combined",
        "a --all, KEY cannot be combined",
        "--from z --to a, is after --to",
        "--prefix k/ --to z, --prefix cannot be combined",
        "-o text, specify a KEY"
    })
    void rejectsAnUnsafeDeleteWithoutChanges(String arguments, String message) {
        for (String keySpace : List.of("raw", "cas")) {
            CliRun run = run(keySpace + " delete " + arguments);
            assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE.number());
            assertThat(run.err()).contains(message).hasLineCount(1);
            assertThat(output(keySpace + " count")).isEqualTo("5\n");
        }
    }

    @Test
    void rejectsAnExpectedVersionWithARange() {
        CliRun run = run("cas delete --prefix k/ --expect 1");
        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE.number());
        assertThat(run.err()).contains("--expect cannot be combined with a range");
        assertThat(output("cas count")).isEqualTo("5\n");
    }

    @Test
    void doesNotReuseVersionsAfterARangeDelete() {
        long before = version("k/2");
        output("cas delete --prefix k/");
        output("cas put k/2 again --expect 0");
        assertThat(version("k/2")).isGreaterThan(before);
    }

    @Test
    void scansInReverseAcrossRegions() {
        assertThat(output("raw scan --reverse --limit 3"))
                .isEqualTo("z\trz\nk/3\trk/3\nk/2\trk/2\n");
        assertThat(output("raw scan --reverse --from k/1 --to k/3 --stale"))
                .isEqualTo("k/2\trk/2\nk/1\trk/1\n");
        assertThat(output("cas scan --reverse --prefix k/ --limit 1"))
                .isEqualTo("k/3\t" + version("k/3") + "\tck/3\n");
    }

    @Test
    void keysOnlyOmitsValuesButKeepsVersions() {
        assertThat(output("raw scan --keys-only --reverse --prefix k/"))
                .isEqualTo("k/3\nk/2\nk/1\n");
        assertThat(output("raw scan --keys-only --limit 1 -o json --encoding hex"))
                .isEqualTo("{\"entries\":[{\"key\":\"61\"}],\"count\":1}\n");
        assertThat(output("cas scan --keys-only --limit 1")).isEqualTo("a\t" + version("a") + "\n");
        assertThat(output("cas scan --keys-only --limit 1 -o json"))
                .isEqualTo(
                        "{\"entries\":[{\"key\":\"a\",\"version\":\"%d\"}],\"count\":1}\n",
                        version("a"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"raw", "cas"})
    void countsTheKeysInARange(String keySpace) {
        assertThat(output(keySpace + " count")).isEqualTo("5\n");
        assertThat(output(keySpace + " count --prefix k/ --stale")).isEqualTo("3\n");
        assertThat(output(keySpace + " count --from 6b2f32 --to 7a --encoding hex"))
                .isEqualTo("2\n");
        assertThat(output(keySpace + " count --prefix none -o json")).isEqualTo("{\"count\":0}\n");
    }

    @Test
    void expectAnyCreatesOrOverwritesAKey() {
        long created = Long.parseLong(output("cas put new one --expect any").strip());
        assertThat(output("cas put new two --expect any -o json"))
                .isEqualTo("{\"swapped\":true,\"version\":\"%d\"}\n", created + 1);
        assertThat(output("cas get new")).isEqualTo("%d\ntwo\n", created + 1);
    }

    @Test
    void batchGetPrintsExistingKeysInArgumentOrder() {
        assertThat(output("cas batch-get z none a"))
                .isEqualTo("z\t%d\tcz\na\t%d\tca\n", version("z"), version("a"));
        assertThat(output("cas batch-get YQ bm8 --encoding base64 -o json"))
                .isEqualTo(
                        "{\"entries\":[{\"key\":\"YQ==\",\"version\":\"%d\",\"value\":\"Y2E=\"}],\"count\":1}\n",
                        version("a"));
    }

    private static long version(String key) {
        return Long.parseLong(output("cas get " + key).lines().findFirst().orElseThrow());
    }

    private static String keys(String keySpace) {
        return output(keySpace + " scan")
                .lines()
                .map(line -> line.substring(0, line.indexOf('\t')))
                .collect(Collectors.joining(" "));
    }

    private static String output(String arguments) {
        CliRun run = run(arguments);
        assertThat(run.exitCode()).as(run.err()).isZero();
        return run.out();
    }

    private static CliRun run(String arguments) {
        return CliRun.words(arguments, "--endpoints", dev.ready("pd"), "--timeout=60s");
    }
}
