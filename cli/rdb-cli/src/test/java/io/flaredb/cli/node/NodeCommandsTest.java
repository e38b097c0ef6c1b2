package io.flaredb.cli.node;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.net.HostAndPort;
import io.flaredb.node.NodeDirectory;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs {@code flaredb node} and {@code flaredb init} in this JVM. */
class NodeCommandsTest {
    private final List<InProcessDaemon> started = new ArrayList<>();
    private final List<String> addresses = PortAllocator.addresses(3);
    private final String a = addresses.get(0);
    private final String b = addresses.get(1);
    private final String c = addresses.get(2);

    @TempDir Path directory;

    @AfterEach
    void stop() throws Exception {
        for (InProcessDaemon node : started.reversed()) {
            node.close();
        }
    }

    @Test
    void concurrentInitsCreateOneClusterThatAFurtherNodeJoins() throws Exception {
        // The lists differ, but they lead to the same nodes.
        List<InProcessDaemon> nodes =
                List.of(node("a", a, b + "," + c), node("b", b, c), node("c", c, a));
        List<CliRun> inits;
        try (ExecutorService threads = Executors.newCachedThreadPool()) {
            List<Future<CliRun>> running =
                    Stream.of(a, b, c)
                            .map(address ->
                                    threads.submit(() -> init(address, "--initial-regions=g,p")))
                            .toList();
            inits = new ArrayList<>();
            for (Future<CliRun> init : running) {
                inits.add(init.get());
            }
        }
        assertThat(inits)
                .extracting(CliRun::exitCode)
                .as("%s", inits)
                .containsExactlyInAnyOrder(0, 1, 1);
        nodes.forEach(InProcessDaemon::awaitReady);
        String cluster = nodes.getFirst().ready("cluster");
        assertThat(nodes).extracting(node -> node.ready("cluster")).containsOnly(cluster);
        assertThat(inits)
                .extracting(CliRun::out)
                .contains("initialized cluster " + cluster + ": 3 regions with 3 replicas\n");
        assertThat(inits)
                .filteredOn(init -> init.exitCode() != 0)
                .allSatisfy(
                        init -> assertThat(init.err()).contains("already initialized", cluster));

        String d = PortAllocator.address();
        InProcessDaemon further = node("d", d, b);
        further.awaitReady();

        assertThat(further.out())
                .contains("flaredb node ready: " + d + " store 4 cluster " + cluster);
        assertThat(CliRun.words("raw put k v --endpoints", d).exitCode()).isZero();
        assertThat(init(d).err()).contains("already initialized", cluster, "flaredb recover pd");
    }

    @Test
    void healthAndInitNameTheRecoveryAfterThePdDataIsLost() throws Exception {
        InProcessDaemon node = node("a", a, a);
        assertSucceeds(init(a, "--replicas=1", "--pd-members=1"));
        node.close();
        Files.move(new NodeDirectory(directory.resolve("a")).pd(), directory.resolve("lost"));

        node("a", a, a);

        assertThat(init(a).err()).contains("already initialized", "flaredb recover pd");
        await().atMost(InProcessDaemon.DEADLINE)
                .untilAsserted(() -> {
                    CliRun health = CliRun.words("health --timeout=2s --endpoints", a);
                    assertThat(health.out() + health.err())
                            .contains("flaredb recover pd")
                            .doesNotContain("init");
                });
    }

    @Test
    void healthAndStoresNameTheRecoveryAfterASeparatePdIsWiped() throws Exception {
        String data = "--data-dir=" + directory.resolve("store");
        try (InProcessDaemon ignored = pd("lost");
                InProcessDaemon store =
                        InProcessDaemon.start(
                                "server",
                                data,
                                "--addr=" + b,
                                "--endpoints=" + a,
                                "--http-addr=off")) {
            store.awaitReady();
        }

        for (String[] flags : new String[][] {{}, {"--join=" + a}}) {
            try (InProcessDaemon ignored = pd("empty" + flags.length, flags)) {
                await().atMost(InProcessDaemon.DEADLINE)
                        .untilAsserted(() -> {
                            CliRun health = CliRun.words("health --timeout=1s --endpoints", a);
                            assertThat(health.out() + health.err()).contains("flaredb recover pd");
                            CliRun store =
                                    CliRun.words(
                                            "server --join-timeout=1s --http-addr=off",
                                            data,
                                            "--addr=" + b,
                                            "--endpoints=" + a);
                            assertThat(store.err())
                                    .contains("flaredb recover pd")
                                    .doesNotContain("flaredb init");
                        });
            }
        }
    }

    private InProcessDaemon pd(String name, String... flags) {
        return InProcessDaemon.launch(
                Stream.concat(
                                Stream.of(
                                        "pd",
                                        "--data-dir=" + directory.resolve(name),
                                        "--addr=" + a,
                                        "--http-addr=off"),
                                Stream.of(flags))
                        .toArray(String[]::new));
    }

    @Test
    void rejectedInitChangesNothing() throws Exception {
        node("a", a, a + "," + b);
        assertThat(init(a, "--timeout=1s").exitCode()).isEqualTo(5); // b may belong to a cluster
        String[] misconfigured = {
            "node",
            "--data-dir",
            path("b"),
            "--join",
            a,
            "--listen-addr",
            b.replace("127.0.0.1", "0.0.0.0"),
            "--insecure",
            "--advertise-addr",
            c
        };
        try (InProcessDaemon ignored = InProcessDaemon.launch(misconfigured)) {
            assertThat(init(a, "--replicas=2").err())
                    .contains(
                            "the node at "
                                    + b
                                    + " cannot be reached at its advertised address "
                                    + c);
        }
        node("b", b, a);
        assertThat(init(a).err()).contains("3 replicas need as many nodes");

        assertThat(init(b, "--replicas=2", "--pd-members=1").out())
                .contains("1 region with 2 replicas");
    }

    @Test
    void rejectsAWipedNodeAndANodeOfAnotherCluster() throws Exception {
        node("a", a, a);
        InProcessDaemon other = node("other", c, c);
        assertSucceeds(init(a, "--replicas=1", "--pd-members=1"));
        assertSucceeds(init(c, "--replicas=1", "--pd-members=1"));
        InProcessDaemon second = node("b", b, a);
        second.awaitReady();
        second.close();
        other.close();

        CliRun wiped = CliRun.flaredb(arguments("empty", b, a));
        CliRun foreign = CliRun.flaredb(arguments("other", c, a));

        assertThat(wiped.err()).contains("address " + b + " is registered to store 2", "--replace");
        assertThat(foreign.err())
                .contains("but " + a + " belongs to cluster", "correct --join or --data-dir");
        assertThat(List.of(wiped, foreign)).extracting(CliRun::exitCode).containsOnly(1);
        assertThat(CliRun.words("store list --endpoints", a).out().lines()).hasSize(3);
        InProcessDaemon restored = node("b", b, a);
        restored.awaitReady();
        assertThat(restored.ready("store")).isEqualTo("2");
    }

    @Test
    void initWaitsForANodeThatStartsLater() throws Exception {
        CompletableFuture<CliRun> init;
        try (ServerSocket socket =
                new ServerSocket(
                        HostAndPort.parse(a).port(), 1, InetAddress.getLoopbackAddress())) {
            socket.setSoTimeout((int) InProcessDaemon.DEADLINE.toMillis());
            init =
                    CompletableFuture.supplyAsync(
                            () -> init(a, "--replicas=1", "--pd-members=1"),
                            task -> Thread.ofPlatform().start(task));
            socket.accept().close(); // The first attempt fails.
        }
        node("a", a, a);

        assertSucceeds(init.get());
    }

    @Test
    void rejectsARolledBackNodeBeforeItsPdMemberStarts() throws Exception {
        node("a", a, b + "," + c);
        node("b", b, a);
        InProcessDaemon third = node("c", c, a);
        assertSucceeds(init(a));
        third.close();
        copy("c", "copy");
        long position = pdLogPosition("copy");
        assertSucceeds(CliRun.words("raw put k v --timeout=30s --endpoints", a));
        // The first start appends the write, and the second registers the new log position.
        InProcessDaemon.start(arguments("c", c, a)).close();
        InProcessDaemon.start(arguments("c", c, a)).close();

        InProcessDaemon rolledBack = node("copy", c, a);
        rolledBack.awaitReady();

        assertThat(rolledBack.stop()).isEqualTo(1);
        assertThat(rolledBack.err())
                .contains("its PD member was not started", "has lost acknowledged writes");
        assertThat(pdLogPosition("copy")).isEqualTo(position);
    }

    @Test
    void rejectsACloneOfARunningNodeButAcceptsAMove() throws Exception {
        InProcessDaemon first = node("a", a, a);
        assertSucceeds(init(a, "--replicas=1", "--pd-members=1"));
        first.close();
        copy("a", "clone");
        InProcessDaemon original = node("a", a, a);
        original.awaitReady();

        InProcessDaemon clone = node("clone", b, a);
        clone.awaitReady();

        assertThat(clone.stop()).isEqualTo(1);
        assertThat(clone.err()).contains("is a copy of that of store 1, which is running at " + a);
        assertThat(original.stop()).isZero();
        node("a", b, b).awaitReady();
        assertThat(CliRun.words("store list --endpoints", b).out()).contains(b);
    }

    @Test
    void rejectsClonesOfASeparatePdAndStore() throws Exception {
        InProcessDaemon pd = daemon("pd", "pd", a);
        InProcessDaemon store = daemon("server", "store", b, "--endpoints", a);
        // A clone finds the original's address in this file, which is saved in the background.
        await().until(() -> Files.exists(directory.resolve("store/PD_CHECKPOINT")));
        store.close();
        pd.close();
        copy("pd", "pd-clone");
        copy("store", "store-clone");
        daemon("pd", "pd", a);
        daemon("server", "store", b, "--endpoints", a);

        InProcessDaemon pdClone = daemon("pd", "pd-clone", c);
        assertThat(pdClone.stop()).isEqualTo(1);
        InProcessDaemon storeClone = daemon("server", "store-clone", c, "--endpoints", a);
        assertThat(storeClone.stop()).isEqualTo(1);

        assertThat(pdClone.err()).contains("PD member 1, which is running at " + a);
        assertThat(storeClone.err()).contains("store 1, which is running at " + b);
        assertSucceeds(CliRun.words("raw put k v --timeout=30s --endpoints", a));
    }

    /** Returns when the process is ready or has exited. */
    private InProcessDaemon daemon(String command, String name, String address, String... options)
            throws Exception {
        Stream<String> common =
                Stream.of(command, "--data-dir", path(name), "--listen-addr", address);
        InProcessDaemon daemon =
                InProcessDaemon.launch(
                        Stream.concat(common, Stream.of(options)).toArray(String[]::new));
        started.add(daemon);
        daemon.awaitReady();
        return daemon;
    }

    private void copy(String from, String to) throws IOException {
        Path source = directory.resolve(from);
        try (Stream<Path> files = Files.walk(source)) {
            for (Path file : files.toList()) {
                Files.copy(file, directory.resolve(to).resolve(source.relativize(file)));
            }
        }
    }

    private long pdLogPosition(String name) {
        try (StorageEngine engine =
                StorageEngine.open(
                        new NodeDirectory(directory.resolve(name)).pd(),
                        PdNode.STORAGE,
                        ProcessRole.PLACEMENT_DRIVER)) {
            return engine.raftLogs().durablePosition();
        }
    }

    private static void assertSucceeds(CliRun run) {
        assertThat(run.exitCode()).as(run.err()).isZero();
    }

    private InProcessDaemon node(String name, String address, String join) {
        InProcessDaemon node = InProcessDaemon.launch(arguments(name, address, join));
        started.add(node);
        return node;
    }

    private String[] arguments(String name, String address, String join) {
        return new String[] {
            "node", "--data-dir", path(name), "--listen-addr", address, "--join", join
        };
    }

    private static CliRun init(String endpoints, String... options) {
        return CliRun.words("init --endpoints " + endpoints, options);
    }

    private String path(String name) {
        return directory.resolve(name).toString();
    }
}
