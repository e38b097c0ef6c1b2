package io.flaredb.raft.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.raft.Entry;
import io.flaredb.raft.log.RaftLogEditor;
import io.flaredb.raft.testing.PutStateMachine;
import io.flaredb.raft.testing.TestCluster;
import io.flaredb.raft.testing.TestStore;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.raftlog.CommitPosition;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StoredReplicaTest {
    @Test
    void trustsASavedCommitPositionOnlyWhereTheLogHasItsTerm(@TempDir Path directory) {
        try (StorageEngine engine = StorageEngine.open(directory, TestStore.SMALL)) {
            StoredReplica replica = replicaWithTwoEntriesOfTerm5(engine);
            RaftLog log = replica.log();
            assertThat(replica.commitIndex()).isZero();

            log.save(new CommitPosition(1, 5, 0));
            assertThat(replica.commitIndex()).isEqualTo(1);

            log.save(new CommitPosition(9, 5, 0));
            assertThat(replica.commitIndex()).isEqualTo(2);

            log.save(new CommitPosition(2, 6, 0));
            assertThat(replica.commitIndex()).isZero();

            log.reset(1);
            assertThat(log.readCommitPosition()).isEqualTo(CommitPosition.NONE);
        }
    }

    @Test
    void usesTheEarlierCommitIndexUntilTheLogHasAnEntryOfTheNextTerm(@TempDir Path directory) {
        try (StorageEngine engine = StorageEngine.open(directory, TestStore.SMALL)) {
            StoredReplica replica = replicaWithTwoEntriesOfTerm5(engine);
            var writer = new CommitPositionWriter(replica);
            writer.save(entry(1, 5));
            writer.save(entry(2, 5));

            writer.save(entry(4, 6));

            assertThat(replica.commitIndex()).isEqualTo(2);
            new RaftLogEditor(engine, TestCluster.REGION)
                    .forceSingleVoter(TestCluster.peer(1), 6, List.of());
            assertThat(replica.commitIndex()).isEqualTo(4);
        }
    }

    private static Entry entry(long index, long term) {
        return new Entry(index, term, new byte[0], null);
    }

    private static StoredReplica replicaWithTwoEntriesOfTerm5(StorageEngine engine) {
        new RaftLogEditor(engine, TestCluster.REGION)
                .forceSingleVoter(TestCluster.peer(1), 5, List.of());
        return new StoredReplica(
                TestCluster.REGION,
                TestCluster.peer(1),
                engine.raftLogs().log(TestCluster.REGION),
                engine,
                new PutStateMachine(TestCluster.REGION, engine),
                true);
    }
}
