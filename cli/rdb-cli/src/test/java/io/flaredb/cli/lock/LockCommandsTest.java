package io.flaredb.cli.lock;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.recipe.HeldLock;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Runs {@code lock} and {@code elect} against a PD and a store in this process. */
@Timeout(120)
class LockCommandsTest {
    @TempDir private static Path directory;

    private static InProcessDaemon dev;
    private static FlareDb db;

    @BeforeAll
    static void startDev() {
        String data = directory.resolve("data").toString();
        dev =
                InProcessDaemon.start(
                        "dev",
                        "--data-dir",
                        data,
                        "--pd-addr",
                        "127.0.0.1:0",
                        "--addr",
                        "127.0.0.1:0");
        db = FlareDb.connect(dev.ready("pd"), InProcessDaemon.CLIENT_OPTIONS);
    }

    @AfterAll
    static void stopDev() throws Exception {
        db.close();
        dev.close();
    }

    @Test
    void passesTheTokenReturnsTheExitCodeAndReleasesTheLock() throws Exception {
        Path file = directory.resolve("token");
        String script = "echo $FLAREDB_FENCING_TOKEN >" + file + "; exit 42";

        assertThat(run("lock", "run", "--ttl=1h", "--", "sh", "-c", script))
                .isEqualTo(new CliRun(42, "", ""));

        try (HeldLock next = db.recipes().lock(utf8("run")).tryAcquire(Duration.ZERO).get()) {
            assertThat(Long.parseLong(Files.readString(file).strip()))
                    .isBetween(1L, next.token() - 1);
        }
    }

    @Test
    void exitsLikeAShellIfTheCommandCannotBeStarted() {
        assertThat(run("lock", "missing", "--", "flaredb-no-such-command").exitCode())
                .isEqualTo(127);
        assertThat(run("lock", "missing", "--", directory.toString()).exitCode()).isEqualTo(126);
        assertThat(db.cas().get(utf8("missing"))).isEmpty();
    }

    @Test
    void doesNotRunTheCommandIfTheLockIsTaken() throws Exception {
        try (HeldLock ignored = db.recipes().lock(utf8("taken"), Duration.ofHours(1)).acquire()) {
            assertThat(run("lock", "taken", "--wait", "0", "--", "true"))
                    .isEqualTo(
                            new CliRun(
                                    3,
                                    "",
                                    "flaredb: lock \"taken\" is taken; the command was not run\n"));
        }
    }

    @Test
    void waitsForTheRemainingTimeAfterItsFirstAttemptHasFailed() throws Exception {
        ContenderCommand command = new LockCommand();
        assertThat(timeoutAfterAFailure(command)).isGreaterThan(Duration.ofDays(365_000));

        command.wait = Duration.ofHours(1);
        assertThat(timeoutAfterAFailure(command)).isPositive().isLessThan(command.wait);
    }

    @Test
    void reportsAFailedFirstAttemptIfNoTimeRemains() {
        ContenderCommand command = new LockCommand();
        command.wait = Duration.ZERO;

        assertThatThrownBy(() -> timeoutAfterAFailure(command))
                .isInstanceOf(UnavailableException.class);
    }

    /** Fails the first attempt, and returns the timeout of the second. */
    private static Duration timeoutAfterAFailure(ContenderCommand command) throws Exception {
        List<Duration> timeouts = new ArrayList<>();
        Optional<Duration> second =
                command.acquire(timeout -> {
                    timeouts.add(timeout);
                    if (timeouts.size() == 1) {
                        throw new UnavailableException("the region has no leader");
                    }
                    return Optional.of(timeout);
                });
        return second.orElseThrow();
    }

    @Test
    void killsDescendantsThatIgnoreSigtermWhenTheLockIsLost() throws Exception {
        Path file = directory.resolve("pid");
        String script = "(trap '' TERM; sh -c 'echo $$ >" + file + "; exec sleep 600') & wait";
        CompletableFuture<CliRun> run = start("lock", "lost", "--ttl=1h", "--", "sh", "-c", script);
        awaitTrue(() -> Files.exists(file) && Files.readString(file).endsWith("\n"));
        ProcessHandle descendant =
                ProcessHandle.of(Long.parseLong(Files.readString(file).strip())).orElseThrow();
        try {
            deleteKey("lost");

            assertThat(run.get().exitCode()).isEqualTo(8);
            awaitTrue(() -> descendant.info().command().isEmpty()); // also true for a zombie
        } finally {
            descendant.destroyForcibly();
        }
    }

    @Test
    void candidateLeadsUntilItLosesTheKey() throws Exception {
        assertThat(run("elect", "vote", "--observe", "--count", "1").out()).isEqualTo("none\n");
        CompletableFuture<CliRun> candidate = start("elect", "vote", "--ttl=1h", "node-1");
        awaitTrue(() -> db.cas().get(utf8("vote")).isPresent());
        long token = db.cas().get(utf8("vote")).orElseThrow().version();

        assertThat(run("elect", "vote", "--observe", "--count", "1", "-o", "json").out())
                .isEqualTo(
                        "{\"type\":\"leader\",\"token\":\"" + token + "\",\"value\":\"node-1\"}\n");
        assertThat(run("elect", "vote", "node-2", "--wait", "0").exitCode()).isEqualTo(3);
        deleteKey("vote");

        assertThat(candidate.get())
                .isEqualTo(
                        new CliRun(
                                8,
                                "leader\t" + token + "\tnode-1\n",
                                "flaredb: the leadership of election \"vote\" was lost\n"));
    }

    @Test
    void rejectsInvalidArguments() {
        assertThat(run("lock", "a").exitCode()).isEqualTo(2);
        assertThat(run("lock", "", "--", "true").exitCode()).isEqualTo(2);
        assertThat(run("lock", "a", "--ttl", "0s", "--", "true").exitCode()).isEqualTo(2);
        assertThat(run("elect", "a").exitCode()).isEqualTo(2);
        assertThat(run("elect", "a", "v", "--observe").exitCode()).isEqualTo(2);
    }

    private static void deleteKey(String key) {
        db.cas().delete(utf8(key), db.cas().get(utf8(key)).orElseThrow().version());
    }

    private static CliRun run(String... args) {
        return CliRun.flaredb(Map.of("FLAREDB_ENDPOINTS", dev.ready("pd")), new byte[0], args);
    }

    private static CompletableFuture<CliRun> start(String... args) {
        return CompletableFuture.supplyAsync(() -> run(args), Thread::startVirtualThread);
    }

    private static void awaitTrue(Callable<Boolean> condition) {
        await().atMost(InProcessDaemon.DEADLINE)
                .pollInterval(Duration.ofMillis(10))
                .until(condition);
    }
}
