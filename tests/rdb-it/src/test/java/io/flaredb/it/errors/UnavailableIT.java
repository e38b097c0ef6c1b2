package io.flaredb.it.errors;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.it.fault.SyncWatch;
import io.flaredb.it.process.Cli;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.SingleNodeCluster;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests client behaviour when a PD or store is down, paused or blocked on its disk. */
@Tag("full")
class UnavailableIT {
    private static final int UNAVAILABLE = 5;
    private static final int OUTCOME_UNKNOWN = 6;

    @SuppressWarnings("NullAway.Init")
    private static SingleNodeCluster cluster;

    /** All syncs of both processes block while this file exists. */
    @SuppressWarnings("NullAway.Init")
    private static Path stallFile;

    @BeforeAll
    static void start(@TempDir Path directory) {
        stallFile = directory.resolve("stall");
        SyncWatch watch = SyncWatch.compile(directory);
        cluster =
                new SingleNodeCluster(directory, watch.environmentStallingWhile(stallFile)).start();
    }

    @AfterAll
    static void stop() {
        cluster.close();
    }

    @Test
    void reportsUnreachablePd() {
        String unusedAddress = PortAllocator.address();
        Cli cli = new Cli(unusedAddress);

        for (String[] command :
                new String[][] {
                    {"raw", "get", "k"}, {"raw", "put", "k", "v"}, {"tso"}, {"status"}
                }) {
            ProcessResult finished = runWithShortTimeout(cli, command);

            assertThat(finished.exitCode()).as(finished.toString()).isEqualTo(UNAVAILABLE);
            assertThat(finished.errorLine()).contains(unusedAddress);
            assertThat(finished.stdout()).isEmpty();
        }
    }

    @Test
    void reportsStoreThatIsDownAndRecoversAfterRestart() {
        assertThat(cluster.cli().run("raw", "put", "k", "v").exitCode()).isZero();
        cluster.killServer();

        for (String[] command :
                new String[][] {{"raw", "get", "k"}, {"cas", "put", "k", "w", "--expect", "0"}}) {
            assertFails(UNAVAILABLE, cluster.serverAddress(), command);
        }
        assertThat(cluster.cli().run("tso").exitCode()).isZero();

        cluster.start();
        assertThat(cluster.cli().run("raw", "get", "k").stdout()).isEqualTo("v");
    }

    /** The client's region cache is sufficient while the PD is down. */
    @Test
    void storeServesWhileThePdIsDown() {
        try (FlareDb db = FlareDb.connect(cluster.pdAddress())) {
            db.raw().put(Bytes.utf8("k"), Bytes.utf8("before"));
            cluster.killPd();

            db.raw().put(Bytes.utf8("k"), Bytes.utf8("during"));

            assertThat(db.raw().get(Bytes.utf8("k"))).contains(Bytes.utf8("during"));
            cluster.start();
            assertThat(cluster.cli().run("raw", "get", "k").stdout()).isEqualTo("during");
        }
    }

    @Test
    void storeWaitsForPdAtStartup(@TempDir Path directory) {
        String pdAddress = PortAllocator.address();
        String serverData = directory.resolve("server").toString();
        try (FlareProcess server =
                FlareProcess.flaredb(
                        "server",
                        "--data-dir",
                        serverData,
                        "--addr",
                        "127.0.0.1:0",
                        "--endpoints",
                        pdAddress)) {
            server.awaitStderr("waiting for the placement driver");
            String pdData = directory.resolve("pd").toString();
            try (FlareProcess pd =
                    FlareProcess.flaredb("pd", "--data-dir", pdData, "--addr", pdAddress)) {
                pd.awaitReady();
                server.awaitReady();

                assertThat(new Cli(pdAddress).run("raw", "put", "k", "v").exitCode()).isZero();
            }
        }
    }

    @Test
    void writeToPausedStoreHasUnknownOutcome() {
        try (FlareDb db = FlareDb.connect(cluster.pdAddress())) {
            db.raw().put(Bytes.utf8("k"), Bytes.utf8("before"));

            cluster.server().pause();
            OutcomeUnknownException unknown;
            try {
                unknown =
                        catchThrowableOfType(
                                OutcomeUnknownException.class,
                                () -> db.raw().put(Bytes.utf8("k"), Bytes.utf8("perhaps")));
            } finally {
                cluster.server().resume();
            }

            boolean written = unknown.resolve().equals(new WriteOutcome.Written());
            assertThat(unknown.resolve())
                    .isEqualTo(
                            written ? new WriteOutcome.Written() : new WriteOutcome.NotApplied());
            assertThat(db.raw().get(Bytes.utf8("k")))
                    .contains(Bytes.utf8(written ? "perhaps" : "before"));
            db.raw().put(Bytes.utf8("k"), Bytes.utf8("after"));
            assertThat(db.raw().get(Bytes.utf8("k"))).contains(Bytes.utf8("after"));
        }
    }

    /**
     * The test cannot pause the store between the CLI's connect and write, so it stalls the disk
     * instead.
     */
    @Test
    void writeWithStalledSyncHasUnknownOutcomeWhileReadsSucceed() throws IOException {
        assertThat(cluster.cli().run("raw", "put", "k", "before").exitCode()).isZero();

        Files.createFile(stallFile);
        try {
            assertFails(OUTCOME_UNKNOWN, "may have happened", "raw", "put", "other", "perhaps");
            assertThat(cluster.cli().run("raw", "get", "k").stdout()).isEqualTo("before");
        } finally {
            Files.delete(stallFile);
        }

        assertThat(cluster.cli().run("raw", "put", "k", "after").exitCode()).isZero();
    }

    /**
     * Repeats a command until it fails for the given reason. On a loaded machine, it may first time
     * out while it waits for the PD or connects to the store.
     */
    private static void assertFails(int exitCode, String reason, String... command) {
        ProcessResult finished =
                await("failure: " + reason)
                        .atMost(FlareProcess.DEADLINE)
                        .until(
                                () -> runWithShortTimeout(cluster.cli(), command),
                                last -> last.errorLine().contains(reason));

        assertThat(finished.exitCode()).as(finished.toString()).isEqualTo(exitCode);
    }

    /** Runs a command that is expected to time out, with a short timeout. */
    private static ProcessResult runWithShortTimeout(Cli cli, String... command) {
        String[] arguments = Arrays.copyOf(command, command.length + 2);
        arguments[command.length] = "--timeout";
        arguments[command.length + 1] = "1s";
        return cli.run(arguments);
    }
}
