package io.flaredb.it.durability;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.it.fault.SmallDisk;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.process.ReplicatedCluster;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests a region with three replicas whose disks run out of space. */
@Tag("full")
class ReplicatedFullDiskIT {
    private static final int SERVERS = 3;
    private static final Duration TIMEOUT = Duration.ofSeconds(20);
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Bytes OTHER_KEY = Bytes.utf8("other");
    private static final int VALUE_BYTES = 256 * 1024;

    @TempDir Path directory;
    private final List<SmallDisk> disks = new ArrayList<>();
    private final Random random = new Random(1);

    @AfterEach
    void unmountDisks() {
        disks.forEach(SmallDisk::close);
    }

    @Test
    void fullLeaderIsReplacedAndCatchesUpWhenSpaceIsFreed() throws IOException {
        try (ReplicatedCluster cluster = start(512, 512, 512)) {
            FlareDb db = cluster.client(TIMEOUT);
            db.raw().put(KEY, KEY);
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
            int full = ReplicaInspector.leader(cluster, db, KEY);

            disks.get(full).takeFreeSpace();
            await("another leader")
                    .atMost(FlareProcess.DEADLINE)
                    .until(() -> ReplicaInspector.leader(cluster, db, KEY) != full);
            write(db, 80);

            assertThat(cluster.isAlive(full)).as(cluster.toString()).isTrue();
            disks.get(full).free();
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
        }
    }

    @Test
    void leaderAcceptsOnlyDeletesWhileBothFollowersAreFull() throws IOException {
        try (ReplicatedCluster cluster = start(512, 512, 512)) {
            FlareDb db = cluster.client(TIMEOUT);
            db.raw().put(KEY, KEY);
            db.raw().put(OTHER_KEY, KEY);
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
            int leader = ReplicaInspector.leader(cluster, db, KEY);

            disks.get((leader + 1) % SERVERS).takeFreeSpace();
            disks.get((leader + 2) % SERVERS).takeFreeSpace();

            assertThat(writeUntilRejected(db)).hasMessageContaining("disk full");
            db.raw().delete(KEY);
            assertThat(db.raw().get(KEY)).isEmpty();
            disks.get(leader).takeFreeSpace();
            try (var snapshot = db.snapshot()) {
                db.raw().deleteRange(KeyRange.ALL);
                snapshot.renew();
                assertThat(snapshot.raw().get(OTHER_KEY)).contains(KEY);
            }
            assertThat(db.raw().get(OTHER_KEY)).isEmpty();

            // The leader may accept a put before it learns that the followers are full. One of them
            // then stores it for the quorum, and the other stops replicating until it has space.
            for (SmallDisk disk : disks) {
                disk.free();
            }
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
        }
    }

    /** The small follower cannot store the puts that precede the deletes in the log. */
    @Test
    void deletesRecoverAllReplicasIncludingOneWithASmallerDisk() throws IOException {
        try (ReplicatedCluster cluster = start(512, 512, 256)) {
            FlareDb db = cluster.client(TIMEOUT);
            assertThat(writeUntilRejected(db)).hasMessageContaining("disk full");

            db.raw().deleteRange(KeyRange.ALL);

            await("writes to resume")
                    .atMost(FlareProcess.DEADLINE)
                    .ignoreExceptionsInstanceOf(RequestRejectedException.class)
                    .untilAsserted(() -> db.raw().put(KEY, KEY));
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
        }
    }

    private ReplicatedCluster start(int... diskMebibytes) throws IOException {
        List<NodeSpec> servers = new ArrayList<>();
        for (int mebibytes : diskMebibytes) {
            SmallDisk disk = SmallDisk.mount(directory.resolve("disk-" + disks.size()), mebibytes);
            disks.add(disk);
            servers.add(NodeSpec.local(disk.mountPoint().resolve("server")));
        }
        return new ReplicatedCluster(directory, NodeSpec.local(directory.resolve("pd")), servers);
    }

    private Throwable writeUntilRejected(FlareDb db) {
        Throwable failure = catchThrowable(() -> write(db, 4_000));
        assertThat(failure).isInstanceOf(RequestRejectedException.class);
        return failure;
    }

    private void write(FlareDb db, int count) {
        for (int i = 0; i < count; i++) {
            byte[] value = new byte[VALUE_BYTES];
            random.nextBytes(value);
            db.raw().put(Bytes.utf8("key%06d".formatted(i)), Bytes.wrap(value));
        }
    }
}
