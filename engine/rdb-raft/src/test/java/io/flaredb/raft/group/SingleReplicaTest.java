package io.flaredb.raft.group;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.raft.ClosedException;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.testing.PutStateMachine;
import io.flaredb.raft.testing.TestCluster;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.file.Path;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SingleReplicaTest {
    @TempDir Path dir;
    private TestCluster cluster;

    @BeforeEach
    void start() {
        cluster = new TestCluster(dir, 1_000_000);
        cluster.startAll(TestCluster.REGION, 1);
    }

    @AfterEach
    void stop() {
        cluster.close();
    }

    private void restart() {
        cluster.stop(1);
        cluster.startAll(TestCluster.REGION, 1);
    }

    private RaftLog log() {
        return cluster.store(1).engine.raftLogs().log(TestCluster.REGION);
    }

    @Test
    void keepsDataAcrossRestart() {
        cluster.putMany("k", 500, "v");
        long term = cluster.leader().state().term();
        restart();
        assertThat(cluster.leader().state().term()).isGreaterThan(term);
        cluster.put("after", "1");
        assertThat(cluster.contents(1)).hasSize(501);
    }

    @Test
    void compactsLogUpToPreviousSnapshot() {
        cluster.putMany("a", 200, "v");
        cluster.leader().snapshot().join();
        cluster.putMany("b", 200, "v");
        cluster.leader().snapshot().join();
        await().atMost(TestCluster.DEADLINE).until(() -> log().firstIndex() > 200);
        assertThat(log().firstIndex())
                .isLessThanOrEqualTo(
                        cluster.store(1).engine.replicas().flushedIndex(TestCluster.REGION) + 1);
        restart();
        cluster.put("after", "1");
        assertThat(cluster.contents(1)).hasSize(401);
    }

    @Test
    void releasesAllAppliedEntriesAfterRepeatedSnapshots() {
        cluster.putMany("a", 200, "v");
        // The snapshots save the metadata, compact the log, and release the compacted entries.
        for (int i = 0; i < 3; i++) {
            cluster.leader().snapshot().join();
        }
        await().atMost(TestCluster.DEADLINE).until(() -> log().read(200) == null);
        restart();
        cluster.put("after", "1");
        assertThat(cluster.contents(1)).hasSize(201);
    }

    @Test
    void compactsLogDespiteFrequentRestarts() {
        cluster.close();
        cluster = new TestCluster(dir, 300);
        cluster.startAll(TestCluster.REGION, 1);
        putBeforeAndAfterARestart(160);
        await().atMost(TestCluster.DEADLINE).until(() -> log().snapshot() != null);
        flushAndRestart();
        putBeforeAndAfterARestart(160);
        await().atMost(TestCluster.DEADLINE).until(() -> log().firstIndex() > 200);
    }

    private void putBeforeAndAfterARestart(int count) {
        cluster.putMany("a", count, "v");
        flushAndRestart();
        cluster.putMany("a", count, "v");
    }

    /** Flushes first, so that no entry is replayed after the restart. */
    private void flushAndRestart() {
        cluster.store(1).engine.replicas().flush();
        restart();
    }

    @Test
    void stateMachineExceptionIsFatal() {
        JRaftGroup<Long> group = cluster.leader();
        assertThatThrownBy(
                        () -> group.propose(PutStateMachine.put("fail", "injected failure")).join())
                .isInstanceOf(CompletionException.class)
                .hasCauseInstanceOf(RaftOutcomeUnknownException.class);
        await().atMost(TestCluster.DEADLINE).until(() -> !cluster.store(1).fatal.isEmpty());
        assertThatThrownBy(() -> group.propose(PutStateMachine.put("a", "1")).join())
                .hasCauseInstanceOf(ClosedException.class);
    }

    /** New entries would reuse applied indexes, so they would be skipped and never acknowledged. */
    @Test
    void lossOfAppliedLogSuffixIsFatal() {
        cluster.putMany("a", 20, "v");
        cluster.store(1).engine.replicas().flush();
        log().truncateSuffix(log().lastIndex() - 10);
        restart();

        assertThatThrownBy(() -> cluster.leader().propose(PutStateMachine.put("b", "1")).join())
                .hasCauseInstanceOf(RaftOutcomeUnknownException.class);
        await().atMost(TestCluster.DEADLINE)
                .until(() ->
                        cluster.store(1).fatal.stream()
                                .anyMatch(DataCorruptionException.class::isInstance));
    }

    @Test
    void completesEveryProposalDuringConcurrentClose() throws InterruptedException {
        for (int i = 0; i < 30; i++) {
            JRaftGroup<Long> group =
                    cluster.store(1).start(new RegionId(2 + i), 1, TestCluster.members(1));
            TestCluster.eventually().until(() -> group.state().role() == GroupState.Role.LEADER);
            Queue<CompletableFuture<Long>> outcomes = new ConcurrentLinkedQueue<>();
            Runnable proposing =
                    () -> {
                        while (group.state().role() == GroupState.Role.LEADER) {
                            outcomes.add(group.propose(PutStateMachine.put("a", "1")));
                        }
                    };
            List<Thread> threads = List.of(new Thread(proposing), new Thread(proposing));
            threads.forEach(Thread::start);
            TestCluster.eventually().until(() -> !outcomes.isEmpty());
            group.close();
            for (Thread thread : threads) {
                thread.join();
            }
            TestCluster.eventually()
                    .until(() -> outcomes.stream().allMatch(CompletableFuture::isDone));
        }
    }
}
