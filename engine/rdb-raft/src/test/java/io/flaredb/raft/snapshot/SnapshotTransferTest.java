package io.flaredb.raft.snapshot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.group.JRaftGroup;
import io.flaredb.raft.testing.PutStateMachine;
import io.flaredb.raft.testing.TestCluster;
import io.flaredb.raft.testing.TestStore;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.storage.snapshot.SnapshotFiles;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests snapshot transfers between stores, including interruptions and crashes. */
class SnapshotTransferTest {
    /** Random and larger than a block, so that compression does not shrink the SST files. */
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
        cluster.pinLeader();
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

    /** Stops a follower, compacts the log past its last entry, and returns its store ID. */
    private long createLaggingFollower() {
        cluster.putMany("old", 50, VALUE);
        long behind = leaderId() % 3 + 1;
        cluster.awaitValue(behind, "old49", VALUE);
        cluster.stop(behind);
        cluster.putMany("new", 300, VALUE);
        cluster.compactLogs();
        return behind;
    }

    @Test
    void interruptedTransferLeavesReplicaUnchanged() {
        startThree(256 << 10); // the transfer takes about 20 s
        long behind = createLaggingFollower();
        TestStore store = cluster.open(behind);
        List<RawEntry> before = cluster.contents(behind);
        store.start(TestCluster.REGION, behind, RaftConfiguration.UNKNOWN);
        Path incoming = dir.resolve("store" + behind + "/staging/in-" + behind + "-" + behind);
        await().atMost(TestCluster.DEADLINE).until(() -> Files.exists(incoming));
        cluster.stop(leaderId());
        assertThat(cluster.contents(behind)).isEqualTo(before);
        assertThat(store.engine.installStates().isInstalling(TestCluster.REGION)).isFalse();
        assertThat(store.fatal).isEmpty();
        cluster.stop(behind);
        cluster.open(behind);
        assertThat(cluster.contents(behind)).isEqualTo(before);
    }

    @Test
    void fetchesNewSnapshotAfterCrashDuringInstall() {
        startThree(64L << 20);
        long behind = createLaggingFollower();
        TestStore broken = cluster.open(behind);
        SnapshotFiles lost =
                new SnapshotFiles(
                        ApplyState.NONE.withAppliedIndex(1),
                        Map.of(ColumnFamily.RAW, List.of(dir.resolve("absent"))));
        assertThatThrownBy(() ->
                        broken.engine
                                .installer()
                                .install(
                                        TestCluster.REGION,
                                        new PutStateMachine(TestCluster.REGION, broken.engine)
                                                .range(),
                                        lost,
                                        0,
                                        new byte[0],
                                        () -> {}))
                .isInstanceOf(StorageException.class);
        cluster.stop(behind);
        TestStore store = cluster.open(behind);
        assertThat(store.engine.installStates().isInstalling(TestCluster.REGION)).isTrue();
        PutStateMachine machine = new PutStateMachine(TestCluster.REGION, store.engine);
        machine.lastKnownPeers = TestCluster.members(1, 2, 3).voters();
        JRaftGroup<Long> group =
                store.start(TestCluster.REGION, behind, RaftConfiguration.UNKNOWN, machine);
        assertThatThrownBy(() -> group.propose(PutStateMachine.put("a", "1")).join())
                .hasCauseInstanceOf(RaftFailure.class);
        awaitSameContents();
        await().atMost(TestCluster.DEADLINE) // the data is visible before the install ends
                .until(() -> !store.engine.installStates().isInstalling(TestCluster.REGION));
        assertThat(store.fatal).isEmpty();
    }

    /** Returns the store ID of a stopped follower. */
    private long interruptInstallBeforeMetadataIsSaved() {
        long behind = createLaggingFollower();
        TestStore broken = cluster.open(behind);
        PutStateMachine failing = new PutStateMachine(TestCluster.REGION, broken.engine);
        failing.failOnInstall = true;
        broken.start(TestCluster.REGION, behind, RaftConfiguration.UNKNOWN, failing);
        await().atMost(TestCluster.DEADLINE).until(() -> !broken.fatal.isEmpty());
        cluster.stop(behind);
        return behind;
    }

    @Test
    void catchesUpAfterFetchingANewerSnapshotThanTheLeaderHas() {
        startThree(64L << 20);
        long behind = interruptInstallBeforeMetadataIsSaved();
        long otherFollower = behind % 3 + 1;
        cluster.putMany("in-snapshot", 100, VALUE); // several requests
        cluster.awaitValue(otherFollower, "in-snapshot99", VALUE);
        cluster.group(otherFollower).snapshot().join();
        cluster.putMany("later", 3, VALUE);

        TestStore store = cluster.open(behind);
        PutStateMachine machine = new PutStateMachine(TestCluster.REGION, store.engine);
        machine.lastKnownPeers = TestCluster.members(otherFollower).voters();
        store.start(TestCluster.REGION, behind, RaftConfiguration.UNKNOWN, machine);
        cluster.awaitValue(behind, "in-snapshot99", VALUE);

        awaitSameContents();
    }

    @Test
    void fetchesNewSnapshotAfterCrashBeforeMetadataIsSaved() {
        startThree(64L << 20);
        long behind = interruptInstallBeforeMetadataIsSaved();

        TestStore store = cluster.open(behind);
        assertThat(store.engine.installStates().isInstalling(TestCluster.REGION)).isTrue();
        PutStateMachine machine = new PutStateMachine(TestCluster.REGION, store.engine);
        machine.lastKnownPeers = TestCluster.members(1, 2, 3).voters();
        store.start(TestCluster.REGION, behind, RaftConfiguration.UNKNOWN, machine);
        awaitSameContents();
        await().atMost(TestCluster.DEADLINE) // the metadata is delivered after the data is visible
                .untilAsserted(() ->
                        assertThat(store.receivedMetadata(TestCluster.REGION))
                                .asString()
                                .isEqualTo("metadata"));
    }

    @Test
    @Tag("full")
    void delaysLogCompactionDuringTransfer() {
        int snapshotAfterEntries = 1_000;
        startThree(1 << 20, snapshotAfterEntries); // the transfer takes about 7 s
        long behind = createLaggingFollower();
        cluster.open(behind).start(TestCluster.REGION, behind, RaftConfiguration.UNKNOWN);
        Path incoming = dir.resolve("store" + behind + "/staging/in-" + behind + "-" + behind);
        await().atMost(TestCluster.DEADLINE).until(() -> Files.exists(incoming));
        RaftLog log = cluster.store(leaderId()).engine.raftLogs().log(TestCluster.REGION);
        byte[] sent = log.snapshot();
        cluster.putMany("meanwhile", 5 * snapshotAfterEntries, "v");
        assertThat(log.snapshot()).isEqualTo(sent);
        assertThat(incoming).exists();
        awaitSameContents();
        await().atMost(TestCluster.DEADLINE) // the log is held for another transfer duration
                .until(() -> {
                    cluster.putMany("after", 2 * snapshotAfterEntries, "v");
                    return !Arrays.equals(log.snapshot(), sent);
                });
    }
}
