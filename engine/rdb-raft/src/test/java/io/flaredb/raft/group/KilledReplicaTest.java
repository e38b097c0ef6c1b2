package io.flaredb.raft.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.raft.testing.TestCluster;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.io.TempDirFactory;

class KilledReplicaTest {
    private static final int ROUNDS = 4;
    private static final int PUTS_PER_ROUND = 2_000;

    @TempDir(factory = TempDirFactory.Standard.class) // shared memory may be mounted noexec
    Path dir;

    @Test
    @Tag("full")
    void keepsAcknowledgedWritesAndTermAfterKill() throws IOException {
        TestCluster cluster = new TestCluster(dir, 500);
        Set<Integer> acknowledged = new HashSet<>();
        long term = 0;
        for (int round = 0; round < ROUNDS; round++) {
            long next = run(cluster.clusterId, 1_000_000 * round, acknowledged);
            assertThat(next).isGreaterThan(term);
            term = next;
        }
        assertThat(acknowledged).hasSizeGreaterThanOrEqualTo(ROUNDS * PUTS_PER_ROUND);
        try (cluster) {
            cluster.startAll(TestCluster.REGION, 1);
            cluster.put("last", "one");
            assertThat(cluster.leader().state().term()).isGreaterThan(term);
            for (int n : acknowledged) {
                assertThat(cluster.get(1, "k" + n)).isEqualTo("v" + n);
            }
        }
    }

    /** Runs a replica until it has acknowledged enough writes, kills it, and returns its term. */
    private long run(long clusterId, int first, Set<Integer> acknowledged) throws IOException {
        Process process =
                new ProcessBuilder(
                                List.of(
                                        Path.of(System.getProperty("java.home"), "bin", "java")
                                                .toString(),
                                        "--enable-native-access=ALL-UNNAMED",
                                        "-Xmx256m",
                                        // The process is short-lived. RocksDB extracts its native
                                        // library to java.io.tmpdir, and a killed process does not
                                        // delete it.
                                        "-XX:TieredStopAtLevel=1",
                                        "-Djava.io.tmpdir=" + dir,
                                        "-cp",
                                        System.getProperty("java.class.path"),
                                        KilledReplica.class.getName(),
                                        dir.resolve("store1").toString(),
                                        Long.toString(clusterId),
                                        Integer.toString(first)))
                        .redirectError(ProcessBuilder.Redirect.DISCARD)
                        .start();
        long term = 0;
        int before = acknowledged.size();
        try (BufferedReader output = process.inputReader()) {
            for (String line = output.readLine(); line != null; line = output.readLine()) {
                if (line.startsWith("term ")) {
                    term = Long.parseLong(line.substring("term ".length()));
                } else if (line.startsWith("put ")) {
                    acknowledged.add(Integer.parseInt(line.substring("put ".length())));
                }
                if (acknowledged.size() - before >= PUTS_PER_ROUND) {
                    // Use the handle: Process.destroyForcibly() would discard unread output.
                    process.toHandle().destroyForcibly();
                }
            }
            return term;
        } finally {
            process.destroyForcibly().onExit().join();
        }
    }
}
