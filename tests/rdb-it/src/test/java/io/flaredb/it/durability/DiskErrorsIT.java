package io.flaredb.it.durability;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.FlareDb;
import io.flaredb.it.fault.DiskErrors;
import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.load.Load;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.process.ReplicatedCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests a three-node cluster under load while the leader's disk returns I/O errors. */
@Tag("full")
class DiskErrorsIT {
    private static final int SERVERS = 3;
    private static final Duration OPERATION_TIMEOUT = Duration.ofSeconds(10);

    @TempDir Path directory;

    private final List<DiskErrors> disks = new ArrayList<>();

    @Test
    void leaderExitsOnDiskErrorAndClusterLosesNoWrites() throws Exception {
        DiskErrors.missingPrerequisite().ifPresent(Prerequisites::skipOrFail);
        try (ReplicatedCluster cluster =
                new ReplicatedCluster(
                        directory, NodeSpec.local(directory.resolve("pd")), specs())) {
            FlareDb db = cluster.client(OPERATION_TIMEOUT);
            Load load = new Load(List.of(db, cluster.client(OPERATION_TIMEOUT)), 11);
            try (load) {
                DiskErrors syncs = failLeader(cluster, db, load, DiskErrors::failSyncs);
                assertThat(syncs.failedSyncs()).isPositive();
                assertThat(syncs.failedWrites()).isZero();

                DiskErrors writes = failLeader(cluster, db, load, DiskErrors::failWrites);
                assertThat(writes.failedWrites()).isPositive();
            }
            assertThat(load.report().violations()).as(cluster.toString()).isEmpty();
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
        }
    }

    @Test
    void injectsErrorsOnlyUnderTheDataDirectory() throws IOException {
        DiskErrors.missingPrerequisite().ifPresent(Prerequisites::skipOrFail);
        DiskErrors disk = disk(0);
        Path affected = directory.resolve("server-0/file");
        disk.failWrites(DiskErrors.ErrorCode.NO_SPACE);

        ProcessResult finished = write(disk, affected, directory.resolve("other"));

        assertThat(finished.stderr()).contains("No space left on device");
        assertThat(affected).hasContent("12"); // a failed write leaves half of its data
        assertThat(directory.resolve("other")).hasContent("1234");

        disk.heal();
        assertThat(write(disk, affected, directory.resolve("other")).stderr()).isEmpty();
        assertThat(affected).hasContent("1234");
    }

    private static ProcessResult write(DiskErrors disk, Path first, Path second) {
        String commands =
                "for file in %s %s; do printf 1234 | dd status=none of=$file; done"
                        .formatted(first, second);
        return FlareProcess.start(List.of("sh", "-c", commands), disk.environment()).awaitExit();
    }

    private interface Fault {
        void inject(DiskErrors disk);
    }

    private DiskErrors failLeader(ReplicatedCluster cluster, FlareDb db, Load load, Fault fault)
            throws InterruptedException {
        load.awaitWrites(200);
        int leader = leader(cluster, db);
        DiskErrors disk = disks.get(leader);

        fault.inject(disk);

        ProcessResult exit = cluster.awaitExit(leader);
        assertThat(exit.exitCode()).as(exit.toString()).isEqualTo(1);
        assertThat(exit.stderr()).containsPattern("flaredb: fatal error: .*Input/output error");
        load.awaitWrites(200);
        disk.heal();
        cluster.start(leader);
        ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
        load.pause();
        load.check(false);
        load.resume();
        assertThat(load.report().violations()).as(cluster.toString()).isEmpty();
        return disk;
    }

    private static int leader(ReplicatedCluster cluster, FlareDb db) {
        await().atMost(FlareProcess.DEADLINE)
                .until(() -> db.cluster().regions().getFirst().leaderStoreId().isPresent());
        return cluster.server(db.cluster().regions().getFirst().leaderStoreId().orElseThrow());
    }

    private List<NodeSpec> specs() throws IOException {
        List<NodeSpec> specs = new ArrayList<>();
        for (int i = 0; i < SERVERS; i++) {
            DiskErrors disk = disk(i);
            disks.add(disk);
            specs.add(NodeSpec.local(data(i)).with(disk.environment()));
        }
        return specs;
    }

    private DiskErrors disk(int server) throws IOException {
        Path control = Files.createDirectories(directory.resolve("control-" + server));
        return DiskErrors.create(control, data(server));
    }

    private Path data(int server) {
        return directory.resolve("server-" + server);
    }
}
