package io.flaredb.raft.snapshot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.raft.testing.PutMachine;
import io.flaredb.raft.testing.TestCluster;
import io.flaredb.raft.testing.TestStore;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.storage.snapshot.SnapshotFiles;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A replica that starts anew, and what may go wrong meanwhile. */
class SnapshotTransferTest {
    /** Larger than a block and of random letters: the tables stay as large as what is in them. */
    private static final String VALUE =
            new Random(7)
                    .ints(20_000, '0', 'z')
                    .collect(
                            StringBuilder::new,
                            StringBuilder::appendCodePoint,
                            StringBuilder::append)
                    .toString();

    @TempDir Path dir;
    private TestCluster cluster = new TestCluster(Path.of("unused"), 1);

    @AfterEach
    void stop() {
        cluster.close();
    }

    private void startThree(long sendBytesPerSecond) {
        startThree(sendBytesPerSecond, 1_000_000);
    }

    private void startThree(long sendBytesPerSecond, int snapshotAfterEntries) {
        cluster = new TestCluster(dir, snapshotAfterEntries, sendBytesPerSecond);
        cluster.startAll(TestCluster.REGION, 1, 2, 3);
        cluster.keepLeader();
    }

    private long leaderId() {
        return cluster.leader().self().storeId();
    }

    private void awaitSameContents() {
        cluster.put("last", "one");
        for (long id = 1; id <= 3; id++) {
            cluster.awaitValue(id, "last", "one");
            assertThat(cluster.contents(id)).isEqualTo(cluster.contents(1));
        }
    }

    /** Leaves a follower behind a log that is cut. */
    private long followerLeftBehind() {
        cluster.putMany("old", 50, VALUE);
        long behind = leaderId() % 3 + 1;
        cluster.awaitValue(behind, "old49", VALUE);
        cluster.stop(behind);
        cluster.putMany("new", 300, VALUE);
        cluster.cutLogs();
        return behind;
    }

    @Test
    void aTransferThatIsCutShortLeavesTheReplicaAsItWas() {
        startThree(256 << 10); // some twenty seconds for what there is
        long behind = followerLeftBehind();
        TestStore store = cluster.open(behind);
        List<RawEntry> before = cluster.contents(behind);
        store.start(TestCluster.REGION, behind, RaftConfiguration.UNKNOWN);
        Path incoming = dir.resolve("store" + behind + "/staging/in-" + behind + "-" + behind);
        await().atMost(TestCluster.DEADLINE).until(() -> Files.exists(incoming));
        cluster.stop(leaderId());
        assertThat(cluster.contents(behind)).isEqualTo(before);
        assertThat(store.engine.replicas().isInstalling(TestCluster.REGION)).isFalse();
        assertThat(store.fatal).isEmpty();
        cluster.stop(behind);
        cluster.open(behind);
        assertThat(cluster.contents(behind)).isEqualTo(before);
    }

    @Test
    void aReplicaThatCrashedWhileInstallingFetchesItsRecordsAgain() {
        startThree(64L << 20);
        long behind = followerLeftBehind();
        TestStore broken = cluster.open(behind);
        SnapshotFiles lost =
                new SnapshotFiles(1, 0, List.of(dir.resolve("absent")), List.of(), List.of());
        assertThatThrownBy(() ->
                        broken.engine
                                .replicas()
                                .install(
                                        TestCluster.REGION,
                                        new PutMachine(TestCluster.REGION, broken.engine).range(),
                                        lost,
                                        0,
                                        new byte[0],
                                        () -> {}))
                .isInstanceOf(StorageException.class);
        cluster.stop(behind);
        TestStore store = cluster.open(behind);
        assertThat(store.engine.replicas().isInstalling(TestCluster.REGION)).isTrue();
        PutMachine machine = new PutMachine(TestCluster.REGION, store.engine);
        machine.lastMembers = TestCluster.members(1, 2, 3).voters();
        RaftGroup<Long> group =
                store.start(TestCluster.REGION, behind, RaftConfiguration.UNKNOWN, machine);
        assertThatThrownBy(() -> group.propose(PutMachine.put("a", "1")).join())
                .hasCauseInstanceOf(RaftFailure.class);
        awaitSameContents();
        await().atMost(TestCluster.DEADLINE) // the records can be seen before the last step
                .until(() -> !store.engine.replicas().isInstalling(TestCluster.REGION));
        assertThat(store.fatal).isEmpty();
    }

    @Test
    void aReplicaThatStopsBeforeItIsDescribedFetchesItsRecordsAndDescriptionAgain() {
        startThree(64L << 20);
        long behind = followerLeftBehind();
        TestStore broken = cluster.open(behind);
        PutMachine failing = new PutMachine(TestCluster.REGION, broken.engine);
        failing.failsWhenInstalled = true;
        broken.start(TestCluster.REGION, behind, RaftConfiguration.UNKNOWN, failing);
        await().atMost(TestCluster.DEADLINE).until(() -> !broken.fatal.isEmpty());
        cluster.stop(behind);

        TestStore store = cluster.open(behind);
        assertThat(store.engine.replicas().isInstalling(TestCluster.REGION)).isTrue();
        PutMachine machine = new PutMachine(TestCluster.REGION, store.engine);
        machine.lastMembers = TestCluster.members(1, 2, 3).voters();
        store.start(TestCluster.REGION, behind, RaftConfiguration.UNKNOWN, machine);
        awaitSameContents();
        await().atMost(TestCluster.DEADLINE) // it is told after the records can be seen
                .untilAsserted(() ->
                        assertThat(store.description(TestCluster.REGION))
                                .asString()
                                .isEqualTo("described"));
    }

    @Test
    void theLogIsNotCutBehindWhatAFollowerIsBeingSent() {
        int snapshotAfterEntries = 1_000;
        startThree(1 << 20, snapshotAfterEntries); // some seven seconds for what there is
        long behind = followerLeftBehind();
        cluster.open(behind).start(TestCluster.REGION, behind, RaftConfiguration.UNKNOWN);
        Path incoming = dir.resolve("store" + behind + "/staging/in-" + behind + "-" + behind);
        await().atMost(TestCluster.DEADLINE).until(() -> Files.exists(incoming));
        RaftLog log = cluster.store(leaderId()).engine.replicas().log(TestCluster.REGION);
        byte[] sent = log.snapshot();
        cluster.putMany("meanwhile", 5 * snapshotAfterEntries, "v");
        assertThat(log.snapshot()).isEqualTo(sent);
        assertThat(incoming).exists();
        awaitSameContents();
        await().atMost(TestCluster.DEADLINE) // it is kept once more as long
                .until(() -> {
                    cluster.putMany("after", 2 * snapshotAfterEntries, "v");
                    return !Arrays.equals(log.snapshot(), sent);
                });
    }
}
