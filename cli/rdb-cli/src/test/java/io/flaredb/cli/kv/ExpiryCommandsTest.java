package io.flaredb.cli.kv;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import java.io.ByteArrayOutputStream;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the TTL options of {@code flaredb cas} and the {@code flaredb lease} commands. */
class ExpiryCommandsTest {
    private static final String ABOUT_AN_HOUR = "(3600|35\\d\\d(\\.\\d+)?)s";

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

    @BeforeEach
    void deleteAllKeys() {
        output("cas delete --all");
    }

    @Test
    void setsReportsAndClearsATtl() {
        output("cas put a 1 --expect 0 --ttl 1h");
        output("cas increment a");
        assertThat(output("cas get a")).matches("\\d+\n2\nttl " + ABOUT_AN_HOUR + "\n");
        assertThat(output("cas get a -o json"))
                .matches(
                        "\\{\"found\":true,\"key\":\"a\",\"version\":\"\\d+\",\"value\":\"2\",\"ttl_ms\":3\\d{6}}\n");
        assertThat(output("cas scan")).matches("a\t\\d+\t2\tttl " + ABOUT_AN_HOUR + "\n");
        assertThat(output("cas scan --keys-only -o json"))
                .contains("ttl_ms")
                .doesNotContain("value");

        output("cas increment a --no-ttl");
        assertThat(output("cas get a")).matches("\\d+\n3\n");
    }

    @Test
    void unconditionalPutRemovesTheTtlUnlessItKeepsIt() {
        for (String put : List.of("cas put a 2 --expect any", "cas batch --put a any 2")) {
            output("cas put a 1 --expect any --ttl 1h");
            output(put + " --keep-ttl");
            assertThat(output("cas get a")).contains("ttl");
            output(put);
            assertThat(output("cas get a")).doesNotContain("ttl");
            assertThat(run(put + " --keep-ttl --no-ttl").exitCode()).isEqualTo(2);
        }
    }

    @Test
    void changesOnlyTheExpiryAndDeletesWithoutAVersion() {
        output("cas increment a --ttl-if-created 1h");
        output("cas increment a --ttl-if-created 9h");
        assertThat(output("cas get a")).matches("\\d+\n2\nttl " + ABOUT_AN_HOUR + "\n");
        String version = output("cas expire a --no-ttl");
        assertThat(output("cas get a")).isEqualTo(version + "2\n");

        assertThat(output("cas delete a -o json")).isEqualTo("{\"deleted\":true}\n");
        assertThat(output("cas delete a -o json")).isEqualTo("{\"deleted\":false}\n");
        assertThat(run("cas expire a --ttl 1h").exitCode()).isEqualTo(4);
    }

    @Test
    void offersATtlForANewKeyOnlyWhereAKeyCanBeCreated() {
        assertThat(output("cas expire --help"))
                .contains("--ttl")
                .doesNotContain("--ttl-if-created");
        for (String command : new String[] {"put", "increment", "batch"}) {
            assertThat(output("cas " + command + " --help")).contains("--ttl-if-created");
        }
        assertThat(run("cas increment a --ttl-if-created 1h --no-ttl").exitCode()).isEqualTo(2);
    }

    @Test
    void attachesShowsAndRevokesALease() {
        String id = output("lease grant --ttl 1h").strip();
        output("cas batch --put a 0 x --put b any y --lease " + id);
        assertThat(output("cas batch-get b")).matches("b\t\\d+\ty\tlease " + id + "\n");
        assertThat(output("lease keep-alive --once " + id)).isEqualTo("ttl 3600s\n");
        assertThat(output("lease show " + id))
                .matches("ttl 3600s\nremaining " + ABOUT_AN_HOUR + "\nkey a\nkey b\n");
        assertThat(output("lease show -o json " + id))
                .endsWith("\"owner\":null,\"keys\":[\"a\",\"b\"]}\n");

        assertThat(output("lease revoke -o json " + id)).isEqualTo("{\"revoked\":true}\n");
        for (String command : new String[] {"show", "revoke", "keep-alive", "keep-alive --once"}) {
            CliRun ended = run("lease " + command + " " + id);
            assertThat(ended.exitCode()).as(command).isEqualTo(4);
            assertThat(ended.err()).contains(id + " has ended");
        }
        assertThat(run("cas put a x --expect any --lease " + id).exitCode()).isEqualTo(2);
        assertThat(output("cas count")).isEqualTo("0\n");
    }

    @Test
    void registerKeepsAKeyUntilItIsInterrupted() throws InterruptedException {
        Thread command =
                Thread.ofPlatform().daemon().start(() -> run("register instance a --ttl 1h"));
        await().atMost(InProcessDaemon.DEADLINE)
                .until(() -> run("cas get instance").exitCode() == 0);
        output(
                "cas delete instance --expect "
                        + output("cas get instance").lines().findFirst().orElseThrow());
        await().atMost(InProcessDaemon.DEADLINE)
                .until(() -> run("cas get instance").exitCode() == 0);

        command.interrupt();
        command.join();

        assertThat(run("cas get instance").exitCode()).isEqualTo(4);
    }

    @Test
    void keepAliveRunsUntilTheLeaseEnds() {
        String id = output("lease grant --ttl 4s").strip();
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        CompletableFuture<CliRun> keepAlive =
                CompletableFuture.supplyAsync(
                        () ->
                                CliRun.writingTo(
                                        out,
                                        Map.of(),
                                        "lease",
                                        "keep-alive",
                                        id,
                                        "--endpoints",
                                        dev.ready("pd"),
                                        "--timeout",
                                        "60s"),
                        Thread.ofPlatform().daemon()::start);
        await().atMost(InProcessDaemon.DEADLINE).until(() -> out.size() > 0);
        assertThat(keepAlive).isNotDone();

        output("lease revoke " + id);
        assertThat(keepAlive.thenApply(CliRun::exitCode))
                .succeedsWithin(InProcessDaemon.DEADLINE)
                .isEqualTo(4);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "cas put a 1 --expect 0 --ttl 0s | between 1ms and 3650d",
                "cas put a 1 --expect 0 --ttl 3651d | between 1ms and 3650d",
                "cas put a 1 --expect 0 --ttl 999999999999d | between 1ms and 3650d",
                "cas increment a --ttl 10 | units: ms, s, m, h, d",
                "cas increment a --ttl 1s --no-ttl | only one of",
                "cas put a 1 --expect 0 --lease 12 | 32 hexadecimal digits",
                "cas batch --check a 0 --ttl 1s | at least one --put",
                "lease grant --ttl 999ms | between 1s and 3650d",
                "lease show xyz | 32 hexadecimal digits"
            })
    void rejectsBadInputWithoutChanges(String command, String message) {
        CliRun run = run(command);
        assertThat(run.exitCode()).isEqualTo(2);
        assertThat(run.err()).contains(message);
        assertThat(output("cas count")).isEqualTo("0\n");
    }

    private static CliRun run(String command) {
        return CliRun.words(command, "--endpoints", dev.ready("pd"), "--timeout", "60s");
    }

    private static String output(String command) {
        CliRun run = run(command);
        assertThat(run.exitCode()).as(run.err()).isZero();
        return run.out();
    }
}
