package io.flaredb.it.commands;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.FlareDb;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import io.flaredb.it.process.SingleNodeCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests how {@code flaredb lock} reacts to signals and to an unreachable store. */
@Tag("full")
@SuppressWarnings("NullAway.Init")
class LockIT {
    /**
     * Prints its token, the PID of a child and two variables that the launcher changes. Exits with
     * 42 after SIGTERM.
     */
    private static final String SCRIPT =
            "trap 'echo terminated; exit 42' TERM; sleep 600 &"
                    + " echo $FLAREDB_FENCING_TOKEN $! $LC_ALL$JAVA_TOOL_OPTIONS; wait";

    private static SingleNodeCluster cluster;
    private static FlareDb db;

    @BeforeAll
    static void start(@TempDir Path directory) {
        cluster = SingleNodeCluster.started(directory);
        db = FlareDb.connect(cluster.pdAddress());
    }

    @AfterAll
    static void stop() {
        db.close();
        cluster.close();
    }

    @Test
    void sigtermRemovesAWaiterAndReleasesTheLockOfAHolder() {
        try (FlareProcess holder = hold("term", "10m");
                FlareProcess waiter = lock("term", "10m")) {
            await().atMost(FlareProcess.DEADLINE).until(() -> countKeys("term") == 2);

            assertThat(waiter.terminate().exitCode()).isEqualTo(143);
            assertThat(countKeys("term")).isOne();

            ProcessResult finished = holder.terminate();
            assertThat(finished.exitCode()).isEqualTo(42);
            assertThat(finished.stdout()).contains(" POSIX-Xmx1g\n", "terminated");
            assertThat(countKeys("term")).isZero();
            awaitExitOfChild(holder);
        }
    }

    @Test
    void commandDoesNotOutliveAKilledHolder() {
        try (FlareProcess holder = hold("kill", "10m")) {
            holder.kill();
            awaitExitOfChild(holder);
        }
    }

    @Test
    void holdsTheLockUntilADaemonOfTheCommandHasExited() {
        try (FlareProcess holder =
                holdInOwnGroup("daemon", "env -i setsid sleep 600 & echo - $! -; exit 7")) {
            try {
                holder.awaitStderr("waiting for its descendants");
                assertThat(countKeys("daemon")).isOne();
            } finally {
                ProcessHandle.of(field(holder, 1)).ifPresent(ProcessHandle::destroy);
            }

            assertThat(holder.awaitExit().exitCode()).isEqualTo(7);
            assertThat(countKeys("daemon")).isZero();
        }
    }

    @Test
    void sigtermStopsAThousandOrphansAndReleasesTheLock() {
        String script = "for i in $(seq 1000); do sleep 600 & done; echo - $! -";
        try (FlareProcess holder = holdInOwnGroup("orphans", script)) {
            holder.terminate();

            assertThat(countKeys("orphans")).isZero();
            awaitExitOfChild(holder);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"INT", "HUP", "KILL"})
    void signalToTheProcessGroupStopsAWorkerOutsideTheGroup(String signal) throws Exception {
        String script = "(setsid sh -c 'echo $0 $$ -; exec sleep 600' $PPID &); sleep 600";
        try (FlareProcess holder = holdInOwnGroup(signal, script)) {
            ProcessHandle worker = ProcessHandle.of(field(holder, 1)).orElseThrow();
            try {
                new ProcessBuilder("kill", "-s", signal, "--", "-" + field(holder, 0))
                        .start()
                        .waitFor();

                if (signal.equals("KILL")) {
                    awaitExitOfChild(holder);
                } else {
                    await().atMost(FlareProcess.DEADLINE).until(() -> countKeys(signal) == 0);
                    assertThat(worker.isAlive()).isFalse();
                }
            } finally {
                worker.destroyForcibly();
            }
        }
    }

    @Test
    void pausedHolderIsFencedAndStopsItsCommandWhenItResumes() throws Exception {
        try (FlareProcess holder = hold("pause", "4s")) {
            holder.pause();
            try (HeldLock next = db.recipes().lock(utf8("pause")).acquire()) {
                long token = field(holder, 0);
                assertThat(next.token()).isGreaterThan(token);
                assertThat(db.cas().batch(List.of(CasOperation.check(utf8("pause"), token))))
                        .isInstanceOf(CasBatchResult.Conflict.class);

                holder.resume();

                assertThat(holder.awaitExit().exitCode()).isEqualTo(8);
                awaitExitOfChild(holder);
                assertThat(db.cas().batch(List.of(next.guard())))
                        .isInstanceOf(CasBatchResult.Swapped.class);
            }
        }
    }

    @Test
    void terminatesTheCommandWhenRenewalsFail() {
        try (FlareProcess holder = hold("outage", "4s")) {
            cluster.server().pause();
            try {
                ProcessResult finished = holder.awaitExit();
                assertThat(finished.exitCode()).isEqualTo(8);
                assertThat(finished.errorLine()).contains("could not be renewed");
                awaitExitOfChild(holder);
            } finally {
                cluster.server().resume();
            }
        }
    }

    private static FlareProcess lock(String name, String ttl) {
        return FlareProcess.start(
                Installation.flaredb("lock", name, "--ttl", ttl, "--", "sh", "-c", SCRIPT),
                Map.of(
                        "FLAREDB_ENDPOINTS",
                        cluster.pdAddress(),
                        "LC_ALL",
                        "POSIX",
                        "JAVA_TOOL_OPTIONS",
                        "-Xmx1g"));
    }

    private static FlareProcess hold(String name, String ttl) {
        FlareProcess holder = lock(name, ttl);
        await().atMost(FlareProcess.DEADLINE).until(() -> holder.stdoutLines() > 0);
        return holder;
    }

    private static FlareProcess holdInOwnGroup(String name, String script) {
        List<String> command = new ArrayList<>(List.of("setsid", "env", "--default-signal"));
        command.addAll(
                Installation.flaredb("lock", name, "--ttl", "10m", "--", "sh", "-c", script));
        FlareProcess holder =
                FlareProcess.start(command, Map.of("FLAREDB_ENDPOINTS", cluster.pdAddress()));
        await().atMost(FlareProcess.DEADLINE).until(() -> holder.stdoutLines() > 0);
        return holder;
    }

    private static long field(FlareProcess holder, int index) {
        return Long.parseLong(holder.stdout().split(" ")[index]);
    }

    private static long countKeys(String name) {
        return db.cas().count(KeyRange.startingWith(utf8(name)));
    }

    /** A zombie has no command either. */
    private static void awaitExitOfChild(FlareProcess holder) {
        long pid = field(holder, 1);
        await().atMost(Duration.ofSeconds(30))
                .until(() -> ProcessHandle.of(pid).flatMap(it -> it.info().command()).isEmpty());
    }
}
