package io.flaredb.cli.daemon;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonArray;
import com.google.gson.JsonParser;
import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.testlog.PortAllocator;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * Tests the startup, startup failures and shutdown of {@code dev}, {@code pd} and {@code server}.
 */
@Execution(ExecutionMode.CONCURRENT) // the tests mostly wait for elections and timeouts
class DaemonCommandsTest {
    private static final String ANY = "127.0.0.1:0";

    @TempDir private Path directory;

    @Test
    void pdAndServerPrintReadyLinesAndStopGracefully() throws Exception {
        try (InProcessDaemon pd = pd("pd");
                InProcessDaemon server = server("store", pd.ready("ready:"))) {
            assertThat(pd.out())
                    .matches(
                            "flaredb pd ready: 127\\.0\\.0\\.1:\\d+ cluster \\d+ http 127\\.0\\.0\\.1:\\d+ data "
                                    + directory.resolve("pd")
                                    + "\n");
            assertThat(server.out())
                    .isEqualTo(
                            "flaredb server ready: "
                                    + server.ready("ready:")
                                    + " store 1 cluster "
                                    + pd.ready("cluster")
                                    + " pd "
                                    + pd.ready("ready:")
                                    + " http "
                                    + server.ready("http")
                                    + " data "
                                    + directory.resolve("store")
                                    + "\n");
            assertThat(server.stop()).isZero();
            assertThat(pd.stop()).isZero();
            assertThat(server.err()).isEmpty();
            assertThat(pd.err()).isEmpty();
        }
    }

    @Test
    void serverRegistersOnlyAnAdvertisedAddressThatLeadsToIt() throws Exception {
        try (InProcessDaemon pd = pd("pd")) {
            String address = pd.ready("ready:");
            String[] options = {
                "server",
                "--endpoints",
                address,
                "--data-dir",
                path("store"),
                "--listen-addr=0.0.0.0:0",
                "--insecure",
                "--join-timeout=1s",
                "--advertise-addr"
            };

            CliRun wrong = CliRun.flaredb(with(options, address));
            assertThat(wrong.err())
                    .startsWith("flaredb: advertised address " + address)
                    .contains("another server responds there");
            assertThat(wrong.exitCode()).isEqualTo(1);
            assertThat(CliRun.words("store list --endpoints", address).out())
                    .doesNotContain(address);

            try (InProcessDaemon server = InProcessDaemon.start(with(options, "localhost:0"))) {
                assertThat(server.out())
                        .containsPattern("ready: localhost:(\\d+) listen 0.0.0.0:\\1 store 1 ");
                assertThat(CliRun.words("raw put k v --endpoints", address).exitCode()).isZero();
            }
        }
    }

    @Test
    void pdMembersAreAddedListedAndRemoved() throws Exception {
        try (InProcessDaemon first = pd("first");
                InProcessDaemon second =
                        InProcessDaemon.start(
                                "pd",
                                "--addr=127.0.0.1:0",
                                "--data-dir",
                                path("second"),
                                "--join",
                                first.ready("ready:"))) {
            String a = first.ready("ready:");
            String b = second.ready("ready:");
            String both = a + "," + b;
            assertThat(second.out()).contains("waiting for 'flaredb pd member add " + b + "'");

            assertThat(CliRun.words("pd member add", b, "--endpoints", a).out())
                    .isEqualTo("added member 2\n");
            assertThat(CliRun.words("pd transfer-leader 2 --endpoints", a).exitCode()).isZero();
            assertThat(CliRun.words("pd member list --endpoints", a).out())
                    .containsPattern("1 +" + a + " +follower +up")
                    .containsPattern("2 +" + b + " +leader +up");
            assertThat(CliRun.words("pd member remove 3 --endpoints", a).err())
                    .contains("PD member 3 does not exist");
            assertThat(CliRun.words("pd member remove 2 --endpoints", both).exitCode()).isZero();

            await().atMost(Duration.ofSeconds(30))
                    .until(() ->
                            second.err().contains("PD member 2 has been removed from cluster"));
            assertThat(CliRun.words("pd member list --output json --endpoints", a).out())
                    .contains(a)
                    .doesNotContain(b);
        }
        try (InProcessDaemon other = pd("other")) {
            assertThat(
                            CliRun.flaredb(
                                            "pd",
                                            "--addr",
                                            ANY,
                                            "--data-dir",
                                            path("first"),
                                            "--join",
                                            other.ready("ready:"))
                                    .err())
                    .startsWith("flaredb: the data directory belongs to cluster")
                    .contains("correct --join or --data-dir");
        }
    }

    @Test
    void devKeepsItsDataAcrossRestarts() throws Exception {
        String cluster;
        try (InProcessDaemon dev = dev("data")) {
            cluster = dev.ready("cluster");
            assertThat(CliRun.words("raw put k v --endpoints", dev.ready("pd")).exitCode())
                    .isZero();
        }
        try (InProcessDaemon dev = dev("data")) {
            assertThat(dev.ready("cluster")).isEqualTo(cluster);
            assertThat(CliRun.words("raw get k --endpoints", dev.ready("pd")).out())
                    .isEqualTo("v\n");
        }
        assertThat(directory.resolve("data/pd")).isDirectory();
        assertThat(directory.resolve("data/store")).isDirectory();
    }

    @Test
    void rejectsAPortInUse() throws Exception {
        try (ServerSocket other = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                InProcessDaemon pd = pd("pd")) {
            String taken = "127.0.0.1:" + other.getLocalPort();
            String message = "cannot listen on " + taken + ": the address is already in use";
            assertRejected(message, "pd", "--addr", taken, "--data-dir", path("other-pd"));
            assertRejected(
                    message,
                    "server",
                    "--addr",
                    taken,
                    "--endpoints",
                    pd.ready("ready:"),
                    "--data-dir",
                    path("other-store"));
            assertRejected(message, "dev", "--pd-addr", taken, "--data-dir", path("a"));
            assertRejected(
                    message, "dev", "--pd-addr", ANY, "--addr", taken, "--data-dir", path("a"));
        }
    }

    @Test
    void rejectsALockedOrUnrelatedDataDirectory() throws Exception {
        Path foreign = Files.createDirectory(directory.resolve("foreign"));
        Files.writeString(foreign.resolve("letter.txt"), "Dear Sir or Madam");
        Path file = Files.writeString(directory.resolve("file"), "");
        try (InProcessDaemon pd = pd("pd")) {
            String pdAddress = pd.ready("ready:");
            assertRejected(
                    "data directory " + path("pd") + " is in use by this process",
                    "pd",
                    "--addr",
                    ANY,
                    "--data-dir",
                    path("pd"));
            assertRejected(
                    "data directory "
                            + foreign
                            + " is not empty and does not belong to FlareDB: it contains"
                            + " letter.txt; use an empty or new directory",
                    "pd",
                    "--addr",
                    ANY,
                    "--data-dir",
                    foreign.toString());
            assertRejected(
                    "data directory " + file + " is not a directory",
                    "server",
                    "--addr",
                    ANY,
                    "--endpoints",
                    pdAddress,
                    "--data-dir",
                    file.toString());
        }
        assertThat(Files.readString(foreign.resolve("letter.txt"))).isEqualTo("Dear Sir or Madam");
    }

    @Test
    void rejectsAStoreOfAnotherCluster() throws Exception {
        try (InProcessDaemon pd = pd("pd");
                InProcessDaemon server = server("store", pd.ready("ready:"))) {
            assertThat(server.stop()).isZero();
        }
        try (InProcessDaemon other = pd("other-pd")) {
            CliRun run =
                    CliRun.flaredb(
                            "server",
                            "--addr",
                            ANY,
                            "--endpoints",
                            other.ready("ready:"),
                            "--data-dir",
                            path("store"));
            assertThat(run.err())
                    .startsWith("flaredb: ")
                    .contains(
                            "belongs to cluster " + other.ready("cluster"),
                            "but this store belongs to cluster")
                    .hasLineCount(1);
            assertThat(run.exitCode()).isEqualTo(1);
            assertThat(run.out()).isEmpty();
        }
    }

    @Test
    void serverExitsWhenPdIsUnreachable() {
        String unusedAddress = PortAllocator.address();

        CliRun run =
                CliRun.flaredb(
                        "server",
                        "--addr",
                        ANY,
                        "--endpoints",
                        unusedAddress,
                        "--join-timeout",
                        "300ms",
                        "--data-dir",
                        path("store"));
        assertThat(run.exitCode()).isEqualTo(5);
        assertThat(run.err())
                .isEqualTo(
                        "flaredb: placement driver at "
                                + unusedAddress
                                + " cannot be reached: connection refused\n");
    }

    @Test
    void serverReportsAnAddressThatIsNotAPd() throws Exception {
        try (InProcessDaemon pd = pd("pd");
                InProcessDaemon store = server("store", pd.ready("ready:"))) {
            String notPd = store.ready("ready:");
            assertRejected(
                    "placement driver at "
                            + notPd
                            + " does not support this operation; check that it is a FlareDB server of the client's release or a later one",
                    "server",
                    "--addr",
                    ANY,
                    "--endpoints",
                    notPd,
                    "--data-dir",
                    path("other"));
        }
    }

    @Test
    void initialStoresWaitForEachOther() throws Exception {
        try (InProcessDaemon pd = pd("pd")) {
            String[] options = {
                "server",
                "--addr",
                ANY,
                "--endpoints",
                pd.ready("ready:"),
                "--initial-replicas",
                "2",
                "--initial-regions",
                "b,ü",
                "--read-mode=lease",
                "--election-timeout=500ms",
                "--data-dir"
            };
            InProcessDaemon first = InProcessDaemon.launch(with(options, path("store-1")));
            try (first;
                    InProcessDaemon second =
                            InProcessDaemon.start(with(options, path("store-2")))) {
                first.awaitReady();
                JsonArray regions =
                        JsonParser.parseString(
                                        CliRun.words(
                                                        "region list -o json --endpoints",
                                                        pd.ready("ready:"))
                                                .out())
                                .getAsJsonObject()
                                .getAsJsonArray("regions");
                assertThat(regions)
                        .extracting(each -> each.getAsJsonObject().get("end_key").getAsString())
                        .containsExactly("b", "ü", "");
                assertThat(regions)
                        .extracting(each -> each.getAsJsonObject().getAsJsonArray("stores").size())
                        .containsExactly(2, 2, 2);
                assertThat(first.err() + second.err()).doesNotContain("flaredb: ");
            }
        }
    }

    @Test
    void initialStoresCanBeStartedAndAwaitedOneAtATime() throws Exception {
        try (InProcessDaemon pd = pd("pd")) {
            String address = pd.ready("ready:");
            String[] options = {
                "server",
                "--addr",
                ANY,
                "--endpoints",
                address,
                "--initial-replicas=2",
                "--election-timeout=500ms",
                "--data-dir"
            };
            try (InProcessDaemon first = InProcessDaemon.start(with(options, path("store-1")));
                    InProcessDaemon second =
                            InProcessDaemon.start(with(options, path("store-2")))) {
                assertThat(first.out() + second.out()).contains(" store 1 ", " store 2 ");
                assertThat(CliRun.words("raw get absent --timeout 60s --endpoints", address).err())
                        .doesNotContain("gave up");
            }
        }
    }

    @Test
    void serverCanStopAndRestartWhileWaitingForBootstrap() throws Exception {
        try (InProcessDaemon pd = pd("pd")) {
            String address = pd.ready("ready:");
            String[] options = {
                "server",
                "--addr",
                ANY,
                "--endpoints",
                address,
                "--initial-replicas=2",
                "--data-dir"
            };
            InProcessDaemon waiting = InProcessDaemon.launch(with(options, path("store-1")));
            await().atMost(InProcessDaemon.DEADLINE)
                    .until(() ->
                            CliRun.words("store list --endpoints", address)
                                    .out()
                                    .contains("127.0.0.1"));

            assertThat(waiting.stop()).isZero();

            assertThat(waiting.out() + waiting.err()).isEmpty();
            InProcessDaemon again = InProcessDaemon.launch(with(options, path("store-1")));
            try (again;
                    InProcessDaemon second =
                            InProcessDaemon.start(with(options, path("store-2")))) {
                again.awaitReady();
                assertThat(again.out() + second.out()).contains(" store 1 ", " store 2 ");
            }
        }
    }

    private static String[] with(String[] options, String last) {
        String[] all = Arrays.copyOf(options, options.length + 1);
        all[options.length] = last;
        return all;
    }

    @Test
    void devRejectsADirectoryOfADifferentNodeCount() throws Exception {
        Files.createDirectories(directory.resolve("one/store"));
        assertRejected(
                "data directory "
                        + path("one")
                        + " belongs to a single-process cluster; start it without --nodes, or use"
                        + " another --data-dir",
                "dev",
                "--nodes",
                "3",
                "--data-dir",
                path("one"));
        for (int i = 1; i <= 3; i++) {
            Files.createDirectories(directory.resolve("three/node-" + i));
        }
        String message =
                "data directory "
                        + path("three")
                        + " belongs to a cluster of 3 nodes; start it with --nodes 3, or use"
                        + " another --data-dir";
        assertRejected(message, "dev", "--data-dir", path("three"));
        assertRejected(message, "dev", "--nodes", "2", "--data-dir", path("three"));
        Files.delete(directory.resolve("three/node-1")); // only one store is lost
        assertRejected(message, "dev", "--data-dir", path("three"));
        assertRejected(message, "dev", "--nodes", "2", "--data-dir", path("three"));
    }

    @Test
    void devRejectsADirectoryWhoseStoreIsMissing() throws Exception {
        try (InProcessDaemon dev = dev("data")) {
            assertThat(dev.stop()).isZero();
        }
        Path store = directory.resolve("data/store");
        Files.move(store, directory.resolve("elsewhere"));
        assertRejected(
                "data directory "
                        + path("data")
                        + " has no \"store\" subdirectory, but its PD has a registered store;"
                        + " restore the subdirectory, or use another --data-dir",
                "dev",
                "--pd-addr",
                ANY,
                "--addr",
                ANY,
                "--data-dir",
                path("data"));
        assertThat(store).doesNotExist();
        Files.move(directory.resolve("elsewhere"), store);
        try (InProcessDaemon dev = dev("data")) {
            assertThat(dev.stop()).isZero();
        }
    }

    @Test
    void devRejectsADirectoryThatItDidNotCreate() throws Exception {
        Path foreign = Files.createDirectory(directory.resolve("foreign"));
        Files.writeString(foreign.resolve("letter.txt"), "Dear Sir or Madam");
        String holds =
                " is not empty and does not belong to FlareDB: it contains letter.txt; use an empty"
                        + " or new directory";
        assertDevRejects("data directory " + foreign + holds, foreign);
        assertThat(foreign).isDirectoryNotContaining(file -> !file.endsWith("letter.txt"));
        try (InProcessDaemon pd = pd("pd")) {
            String standalone =
                    " belongs to a standalone PD or store; start it with 'flaredb pd' or 'flaredb"
                            + " server', or use another";
            assertDevRejects(
                    "data directory " + path("pd") + standalone + " --data-dir",
                    directory.resolve("pd"));
            assertThat(pd.stop()).isZero();
        }
    }

    private void assertDevRejects(String message, Path data) {
        assertRejected(
                message, "dev", "--pd-addr", ANY, "--addr", ANY, "--data-dir", data.toString());
        assertRejected(message, "dev", "--nodes", "2", "--data-dir", data.toString());
    }

    @Test
    void devAcceptsANewFileSystemAndAPartlyCreatedDirectory() throws Exception {
        Files.createDirectories(directory.resolve("fresh/lost+found"));
        Files.createDirectories(directory.resolve("begun/pd"));
        for (String data : List.of("fresh", "begun")) {
            try (InProcessDaemon dev = dev(data)) {
                assertThat(dev.stop()).isZero();
            }
        }
    }

    private void assertRejected(String message, String... args) {
        assertThat(CliRun.flaredb(args)).isEqualTo(new CliRun(1, "", "flaredb: " + message + "\n"));
    }

    private InProcessDaemon pd(String data) {
        return InProcessDaemon.start("pd", "--addr", ANY, "--data-dir", path(data));
    }

    private InProcessDaemon server(String data, String pd) {
        return InProcessDaemon.start(
                "server", "--addr", ANY, "--endpoints", pd, "--data-dir", path(data));
    }

    private InProcessDaemon dev(String data) {
        return InProcessDaemon.start(
                "dev", "--pd-addr", ANY, "--addr", ANY, "--data-dir", path(data));
    }

    private String path(String name) {
        return directory.resolve(name).toString();
    }
}
