package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.it.process.DirectoryTree;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.pd.LogPosition;
import io.flaredb.proto.pd.PdCheckpoint;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ProcessRole;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Restarts the processes of a cluster of three nodes, one at a time and all together. */
@Tag("full")
class NodeRestartIT {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final FlareDbOptions PATIENT =
            FlareDbOptions.defaults().withTimeout(Duration.ofMinutes(1));

    @TempDir Path directory;

    @Test
    void rollingRestartFailsNoOperation() {
        try (NodeCluster cluster = new NodeCluster(directory, 3).init("--initial-regions=g,p")) {
            FlareDb db = cluster.client();
            AtomicBoolean stop = new AtomicBoolean();
            AtomicLong rounds = new AtomicLong();
            CompletableFuture<Void> load =
                    CompletableFuture.runAsync(
                            () -> runLoad(db, stop, rounds),
                            task -> Thread.ofPlatform().daemon().start(task));

            for (Node node : cluster.nodes()) {
                assertThat(node.stop().exitCode()).isZero();
                long before = rounds.get();
                await().atMost(FlareProcess.DEADLINE)
                        .until(() -> rounds.get() > before + 1 || load.isDone());
                cluster.start(node);
            }

            stop.set(true);
            load.join();
        }
    }

    /** Writes and reads a key of each region, and takes a timestamp, in every round. */
    private static void runLoad(FlareDb db, AtomicBoolean stop, AtomicLong rounds) {
        long previous = 0;
        while (!stop.get()) {
            long timestamp = db.tso().next();
            assertThat(timestamp).isGreaterThan(previous);
            previous = timestamp;
            Bytes value = Bytes.utf8(Long.toString(timestamp));
            for (String key : new String[] {"a", "k", "z"}) {
                db.raw().put(Bytes.utf8(key), value);
                assertThat(db.raw().get(Bytes.utf8(key))).contains(value);
            }
            rounds.incrementAndGet();
        }
    }

    @Test
    void fullRestartWithAnEmptyDirectoryAndARepeatedInitKeepsTheCluster() {
        try (NodeCluster cluster = new NodeCluster(directory, 3).init()) {
            FlareDb before = cluster.client(PATIENT);
            before.raw().put(KEY, Bytes.utf8("v"));
            long timestamp = before.tso().next();
            long clusterId = before.cluster().clusterId();
            Node wiped = cluster.awaitPdLeader(); // probably the node that created the cluster
            cluster.nodes().forEach(Node::kill);
            wiped.wipe();

            wiped.launch();
            await().atMost(FlareProcess.DEADLINE)
                    .until(() -> NodeCluster.clusterInfo(wiped).isPresent());
            ProcessResult alone = cluster.cli().run("init", "--timeout=1s", "--replicas=1");
            cluster.nodes().stream().filter(node -> !node.isStarted()).forEach(Node::launch);
            ProcessResult repeated = cluster.cli().run("init");

            assertThat(alone.errorLine()).contains("no cluster was created", "must be running");
            assertThat(repeated.errorLine())
                    .contains("already initialized", Long.toString(clusterId));
            assertThat(wiped.awaitReady().orElseThrow().errorLine())
                    .contains("the directory is new", "--replace");
            FlareDb after = cluster.client(PATIENT);
            assertThat(after.cluster().stores()).hasSize(3);
            assertThat(after.tso().next()).isGreaterThan(timestamp);

            long successor = cluster.replace(wiped).storeId();

            await().atMost(FlareProcess.DEADLINE)
                    .until(() ->
                            after.cluster()
                                    .regions()
                                    .getFirst()
                                    .peerStoreIds()
                                    .contains(successor));
            assertThat(after.raw().get(KEY)).contains(Bytes.utf8("v"));
        }
    }

    @Test
    void fullRestartWithAnOlderDirectoryRejectsThatNode() {
        try (NodeCluster cluster = new NodeCluster(directory, 3).init()) {
            Node restored = cluster.node(0);
            Path older = directory.resolve("older");
            restored.stop();
            DirectoryTree.copy(restored.spec().data(), older);
            cluster.start(restored);
            FlareDb before = cluster.client(PATIENT);
            before.raw().put(KEY, Bytes.utf8("later"));
            before.cluster().checkRegion(1); // The node has applied the write.
            Instant written = Instant.now();
            await().atMost(FlareProcess.DEADLINE)
                    .until(() ->
                            before.cluster().stores().stream()
                                    .allMatch(store ->
                                            store.lastHeartbeat().orElseThrow().isAfter(written)));
            long timestamp = before.tso().next();
            cluster.nodes().forEach(Node::kill);
            DirectoryTree.restore(older, restored.spec().data());

            cluster.nodes().forEach(Node::launch);

            assertThat(restored.awaitReady().orElseThrow().errorLine())
                    .contains("restored from an older copy");
            FlareDb after = cluster.client(PATIENT);
            assertThat(after.raw().get(KEY)).contains(Bytes.utf8("later"));
            assertThat(after.tso().next()).isGreaterThan(timestamp);
        }
    }

    @Test
    void rejectsAndReportsTheOnlyNodeWithTheWritesThatARollbackHasLost() {
        try (NodeCluster cluster = new NodeCluster(directory, 3).init()) {
            Node current = cluster.node(0);
            Node restored = cluster.node(1);
            Node lagging = cluster.node(2);
            long currentId = current.storeId();
            long restoredId = restored.storeId();
            Path older = directory.resolve("older");
            lagging.kill();
            restored.pause();
            DirectoryTree.copy(restored.spec().data(), older);
            restored.resume();
            FlareDb before = cluster.client(PATIENT);
            long copied = logPosition(older);
            await().atMost(FlareProcess.DEADLINE)
                    .until(() -> {
                        before.raw().put(KEY, Bytes.utf8("lost"));
                        return savedLogPosition(current.spec().data(), restoredId) > copied;
                    });
            current.kill();
            restored.kill();
            DirectoryTree.restore(older, restored.spec().data());
            restored.launch();
            cluster.start(lagging);
            assertThat(restored.awaitReady()).isEmpty();

            current.launch();

            assertThat(current.awaitReady().orElseThrow().errorLine())
                    .contains("store " + currentId + " cannot rejoin", "older copy");
            assertThat(cluster.cli().run("health").stdout())
                    .contains("degraded", "acknowledged writes that the cluster has lost");
            String backup = directory.resolve("backup").toString();
            assertThat(cluster.cli().run("backup", "create", backup).stderr())
                    .contains("warning: replicas differ");
        }
    }

    private static long logPosition(Path node) {
        try (StorageEngine engine =
                StorageEngine.open(node.resolve("store"), PdNode.STORAGE, ProcessRole.STORE)) {
            return engine.raftLogs().durablePosition();
        }
    }

    /** Reads a store's log position from the checkpoint in a node's directory. */
    private static long savedLogPosition(Path node, long storeId) throws IOException {
        byte[] file = Files.readAllBytes(node.resolve("store/PD_CHECKPOINT"));
        return PdCheckpoint.parseFrom(ByteBuffer.wrap(file).position(Integer.BYTES))
                .getLogPositionsOrDefault(storeId, LogPosition.getDefaultInstance())
                .getPosition();
    }
}
