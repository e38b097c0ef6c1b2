package io.flaredb.raft.group;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.common.base.Stopwatch;
import io.flaredb.net.HostAndPort;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.testing.PutStateMachine;
import io.flaredb.raft.testing.TestCluster;
import io.flaredb.raft.testing.TestStore;
import io.flaredb.rpc.monitor.ClusterClock;
import io.flaredb.rpc.monitor.ServerCondition;
import io.flaredb.rpc.monitor.ServerCondition.Diagnosis;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.stream.LongStream;
import org.assertj.core.util.introspection.FieldSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

@Execution(ExecutionMode.CONCURRENT) // the tests mostly wait for timeouts
class ThreeReplicasTest {
    @TempDir Path dir;
    private TestCluster cluster;

    @BeforeEach
    void start() {
        cluster = new TestCluster(dir, 1_000_000);
    }

    @AfterEach
    void stop() {
        cluster.close();
    }

    private void startThree() {
        cluster.startAll(TestCluster.REGION, 1, 2, 3);
        cluster.pinLeader();
    }

    private long followerId() {
        long leader = cluster.leader().self().storeId();
        return leader == 1 ? 2 : 1;
    }

    private void restart(long id) {
        cluster.stop(id);
        cluster.open(id).start(TestCluster.REGION, id, RaftConfiguration.UNKNOWN);
    }

    private void awaitSameContents(long... ids) {
        cluster.put("last", "one");
        for (long id : ids) {
            cluster.awaitValue(id, "last", "one");
        }
        for (long id : ids) {
            assertThat(cluster.contents(id)).isEqualTo(cluster.contents(ids[0]));
        }
    }

    @Test
    void busyServersKeepTheirLeaderThroughAPauseButNotItsLease() throws InterruptedException {
        startThree();
        ServerCondition busy = new ServerCondition(new ClusterClock());
        AtomicInteger reports = new AtomicInteger();
        busy.measureLagWith(() -> {
            reports.incrementAndGet();
            return 1_000; // earns a grace period of 3 s
        });
        JRaftGroup<Long> leader = cluster.leader();
        cluster.stores.values().forEach(store -> store.host.adaptTo(busy));
        await().until(() -> reports.get() > 30); // several rounds of heartbeats
        Stopwatch sinceBeforeLastContact = Stopwatch.createStarted();
        cluster.put("a", "1");
        cluster.stores.keySet().forEach(id -> cluster.awaitValue(id, "a", "1"));
        CompletableFuture<Boolean> resumed = new CompletableFuture<>();
        try {
            blockEventLoops(resumed);
            cluster.setElectionTimeout(TestCluster.FAST_ELECTIONS.electionTimeout());

            // A pause of this process can use up the grace period, but cannot end it early.
            Stopwatch silence = Stopwatch.createStarted();
            await().until(() -> silence.elapsed().toMillis() > 1_500 || !isFollowedByAll(leader));
            if (!isFollowedByAll(leader)) {
                assertThat(sinceBeforeLastContact.elapsed())
                        .as("the time until the leader was lost")
                        .isGreaterThan(Duration.ofSeconds(3));
            }
            CompletableFuture<?> read = leader.readIndex(RaftGroup.Consistency.LEASE);
            await().during(Duration.ofMillis(200))
                    .until(() -> !read.isDone() || read.isCompletedExceptionally());
        } finally {
            resumed.complete(true);
        }
    }

    @Test
    void leaderConfirmsReadsWhileEveryReplicaHoldsItsLock() {
        startThree();
        cluster.put("a", "1");
        JRaftGroup<Long> leader = cluster.leader();
        List<Lock> locks =
                cluster.replicas().stream()
                        .map(node ->
                                FieldSupport.extraction().fieldValue("writeLock", Lock.class, node))
                        .toList();
        locks.forEach(Lock::lock);
        try {
            for (RaftGroup.Consistency consistency : RaftGroup.Consistency.values()) {
                // On another thread, because the locks are reentrant.
                assertThat(
                                CompletableFuture.completedFuture(consistency)
                                        .thenComposeAsync(leader::readIndex))
                        .succeedsWithin(TestCluster.DEADLINE);
            }
        } finally {
            locks.forEach(Lock::unlock);
        }
    }

    @Test
    void leaderConfirmsNoReadOnceAMajorityHasSavedALaterTerm() {
        startThree();
        cluster.put("a", "1");
        JRaftGroup<Long> leader = cluster.leader();
        List<Long> followers =
                LongStream.of(1, 2, 3).filter(id -> id != leader.self().storeId()).boxed().toList();
        HardState later = new HardState(leader.term() + 1, "");

        // JRaft does not notice these terms, so the leader stays in office.
        cluster.store(followers.get(0)).engine.raftLogs().log(TestCluster.REGION).save(later);
        assertThat(leader.readIndex(RaftGroup.Consistency.READ_INDEX))
                .succeedsWithin(TestCluster.DEADLINE);

        cluster.store(followers.get(1)).engine.raftLogs().log(TestCluster.REGION).save(later);
        assertThat(leader.readIndex(RaftGroup.Consistency.READ_INDEX))
                .failsWithin(TestCluster.DEADLINE)
                .withThrowableThat()
                .withCauseInstanceOf(GroupBusyException.class);
    }

    @Test
    void replicasHaveNoThreadsOfTheirOwn() {
        startThree();
        cluster.put("a", "1");

        TestCluster.eventually()
                .untilAsserted(() ->
                        assertThat(Thread.getAllStackTraces().keySet())
                                .extracting(Thread::getName)
                                .noneMatch(name ->
                                        name.matches(
                                                "ReadOnlyService.*|JRaft-RPC-Processor.*|JRaft.*Timer.*")));
    }

    private boolean isFollowedByAll(JRaftGroup<Long> leader) {
        return LongStream.of(1, 2, 3)
                .allMatch(id -> leader.self().equals(cluster.group(id).state().leader()));
    }

    /** Returns when no store responds any more. */
    private void blockEventLoops(CompletableFuture<?> resumed) throws InterruptedException {
        for (TestStore store : cluster.stores.values()) {
            for (Executor loop : store.server.loops().all()) {
                CountDownLatch blocked = new CountDownLatch(1);
                loop.execute(() -> {
                    blocked.countDown();
                    resumed.join();
                });
                blocked.await();
            }
        }
    }

    @Test
    void decodedFormIsNotUsedForDifferentEntry() {
        startThree();
        byte[] bytes = PutStateMachine.put("a", "1");
        Proposal<Long> proposal = new Proposal<>(cluster.leader(), bytes, "a put");
        assertThat(proposal.decoded(bytes)).isEqualTo("a put");
        assertThat(proposal.decoded(PutStateMachine.put("a", "1"))).isNull();
    }

    @Test
    void persistsTermAndVoteOnQuorum() {
        startThree();
        cluster.put("a", "1");
        JRaftGroup<Long> leader = cluster.leader();
        int votes = 0;
        for (TestStore store : cluster.stores.values()) {
            HardState saved = store.engine.raftLogs().log(TestCluster.REGION).hardState();
            if (saved.term() == leader.state().term()
                    && saved.vote().equals(leader.self() + ":0")) {
                votes++;
            }
        }
        assertThat(votes).isGreaterThanOrEqualTo(2);
    }

    @Test
    void survivesLeaderLossAndRejoin() {
        startThree();
        cluster.putMany("before", 300, "v");
        cluster.setElectionTimeout(TestCluster.FAST_ELECTIONS.electionTimeout());
        long lost = cluster.leader().self().storeId();
        cluster.stop(lost);
        cluster.put("meanwhile", "1");
        cluster.open(lost).start(TestCluster.REGION, lost, RaftConfiguration.UNKNOWN);
        cluster.awaitValue(lost, "meanwhile", "1");
        awaitSameContents(1, 2, 3);
    }

    @Test
    void keepsDataAcrossFullClusterRestart() {
        startThree();
        cluster.putMany("k", 300, "v");
        for (long id = 1; id <= 3; id++) {
            cluster.stop(id);
        }
        startThree();
        awaitSameContents(1, 2, 3);
        assertThat(cluster.contents(1)).hasSize(301);
    }

    @Test
    void replacesAMemberUnderLoad() throws Exception {
        startThree();
        cluster.open(4).start(TestCluster.REGION, 4, RaftConfiguration.UNKNOWN);
        AtomicBoolean stop = new AtomicBoolean();
        AtomicInteger written = new AtomicInteger();
        Thread load =
                Thread.ofPlatform()
                        .start(() -> {
                            while (!stop.get()) {
                                int n = written.get();
                                cluster.put("k" + n, "v" + n);
                                written.incrementAndGet();
                            }
                        });
        await().atMost(TestCluster.DEADLINE).until(() -> written.get() > 50);
        changeWithRetry(leader -> leader.addPeer(TestCluster.peer(4)));
        long removed = followerId();
        changeWithRetry(leader -> leader.removePeer(TestCluster.peer(removed)));
        int soFar = written.get();
        await().atMost(TestCluster.DEADLINE).until(() -> written.get() > soFar + 50);
        stop.set(true);
        load.join();
        cluster.stop(removed);
        RaftConfiguration now = cluster.leader().members();
        assertThat(now.voters()).hasSize(3).contains(TestCluster.peer(4));
        long[] ids = now.voters().stream().mapToLong(RaftPeer::storeId).sorted().toArray();
        awaitSameContents(ids);
        assertThat(cluster.contents(4)).hasSize(written.get() + 1);
    }

    private interface ConfigurationChange {
        CompletableFuture<Void> submitTo(JRaftGroup<Long> leader);
    }

    /**
     * Retries a configuration change until it succeeds. Another change or an election may
     * interfere.
     */
    private void changeWithRetry(ConfigurationChange change) {
        await().atMost(TestCluster.DEADLINE)
                .until(() -> {
                    try {
                        change.submitTo(cluster.leader()).join();
                        return true;
                    } catch (CompletionException e) {
                        if (e.getCause() instanceof RaftFailure) {
                            return false;
                        }
                        throw e;
                    }
                });
    }

    @Test
    void replicatesMultipleRegionsOnSameStores() {
        List<RegionId> regions = new ArrayList<>();
        for (int i = 1; i <= 8; i++) {
            regions.add(new RegionId(i));
            cluster.startAll(new RegionId(i), 1, 2, 3);
        }
        for (int n = 0; n < 20; n++) {
            for (RegionId region : regions) {
                cluster.put(region, "k" + n, "v" + n);
            }
        }
        for (RegionId region : regions) {
            for (long id = 1; id <= 3; id++) {
                long store = id;
                await().atMost(TestCluster.DEADLINE)
                        .until(() -> "v19".equals(cluster.get(store, region, "k19")));
            }
        }
    }

    @Test
    void followerBehindCompactedLogReceivesSnapshot() {
        startThree();
        cluster.putMany("old", 200, "v");
        long behind = followerId();
        cluster.stop(behind);
        cluster.putMany("new", 300, "w");
        cluster.compactLogs();
        cluster.open(behind).start(TestCluster.REGION, behind, RaftConfiguration.UNKNOWN);
        awaitSameContents(1, 2, 3);
        byte[] expectedMetadata = "metadata".getBytes(java.nio.charset.StandardCharsets.UTF_8);
        await().atMost(TestCluster.DEADLINE) // the metadata is delivered after the data is visible
                .untilAsserted(() ->
                        assertThat(cluster.store(behind).receivedMetadata(TestCluster.REGION))
                                .isEqualTo(expectedMetadata));
        restart(behind);
        awaitSameContents(1, 2, 3);
    }

    /** Appended but unapplied entries are held in memory. */
    @Test
    @Tag("full")
    void slowFollowerBoundsItsApplyBacklog() {
        startThree();
        long slow = followerId();
        RaftLog log = cluster.store(slow).engine.raftLogs().log(TestCluster.REGION);
        long maxBacklogBytes = HeapBudget.UNAPPLIED_ENTRIES.bytes();
        String value = "x".repeat(64 << 10);
        int entries = (int) (maxBacklogBytes / value.length()) + 1_000;
        Lock applying = cluster.store(slow).machine(TestCluster.REGION).applyLock;
        applying.lock();
        try {
            cluster.putMany("k", entries, value);
            assertThat(log.lastIndex()).isLessThan(entries - 500);
        } finally {
            applying.unlock();
        }
        awaitSameContents(1, 2, 3);
        // no snapshot was sent
        assertThat(cluster.store(slow).receivedMetadata(TestCluster.REGION)).isEmpty();
    }

    @Test
    void newMemberReceivesSnapshot() {
        startThree();
        cluster.putMany("k", 300, "v");
        cluster.compactLogs();
        cluster.open(4).start(TestCluster.REGION, 4, RaftConfiguration.UNKNOWN);
        changeWithRetry(leader -> leader.addPeer(TestCluster.peer(4)));
        awaitSameContents(1, 2, 3, 4);
        restart(4);
        awaitSameContents(1, 2, 3, 4);
    }

    @Test
    void unreachableLeaderAbortsAPeerAdditionAndTransfersLeadership() {
        startThree();
        cluster.putMany("k", 300, "v");
        cluster.compactLogs();
        JRaftGroup<Long> leader = cluster.leader();
        long leaderId = leader.self().storeId();
        // The leader reaches the new peer, but the new peer cannot fetch its snapshot.
        HostAndPort address = cluster.addresses.remove(leaderId);
        cluster.setElectionTimeout(Duration.ofSeconds(2));
        JRaftGroup<Long> joining =
                cluster.open(4).start(TestCluster.REGION, 4, RaftConfiguration.UNKNOWN);
        CompletableFuture<Void> added = leader.addPeer(joining.self());
        ServerCondition condition = new ServerCondition(new ClusterClock());
        Diagnosis healthy = condition.diagnosis();
        condition.setDiagnosis(new Diagnosis("its port is closed", true, Set.of()));

        cluster.store(leaderId).host.adaptTo(condition);

        await().atMost(TestCluster.DEADLINE)
                .until(() -> cluster.leader() != leader && added.isDone());
        assertThat(added).isCompletedExceptionally();

        cluster.addresses.put(leaderId, address);
        condition.setDiagnosis(healthy);
        changeWithRetry(current ->
                current.transferLeadership(leader.self())
                        .thenCompose(_ -> leader.addPeer(joining.self())));
        awaitSameContents(1, 2, 3, 4);
    }

    @Test
    void leaderThatMayNotBeCopiedAbortsAPeerAdditionSoThatAPeerCanBeRemoved() {
        startThree();
        cluster.pinLeader();
        cluster.putMany("k", 300, "v");
        cluster.compactLogs();
        JRaftGroup<Long> leader = cluster.leader();
        TestStore store = cluster.store(leader.self().storeId());
        long removed = leader.self().storeId() % 3 + 1;
        store.machine(TestCluster.REGION).differingStoreIds = List.of(removed);
        cluster.setElectionTimeout(Duration.ofSeconds(2));
        JRaftGroup<Long> joining =
                cluster.open(4).start(TestCluster.REGION, 4, RaftConfiguration.UNKNOWN);
        CompletableFuture<Void> added = leader.addPeer(joining.self());

        store.host.adaptTo(new ServerCondition(new ClusterClock()));

        await().atMost(TestCluster.DEADLINE).until(added::isDone);
        assertThat(added).isCompletedExceptionally();
        assertThat(cluster.contents(4)).isEmpty();

        changeWithRetry(current -> current.removePeer(TestCluster.peer(removed)));
        store.machine(TestCluster.REGION).differingStoreIds = List.of();
        changeWithRetry(current -> current.addPeer(joining.self()));
        awaitSameContents(leader.self().storeId(), 4);
    }

    /** A replica can win an election while its removal is in its log. */
    @Test
    void leaderThatMayNotBeCopiedGivesWayIfItsOwnRemovalNeedsASnapshot() {
        startThree();
        cluster.pinLeader();
        JRaftGroup<Long> leader = cluster.leader();
        long other = leader.self().storeId() % 3 + 1;
        long lagging = other % 3 + 1;
        cluster.stop(lagging);
        cluster.putMany("k", 300, "v");
        cluster.compactLogs();
        TestStore store = cluster.store(leader.self().storeId());
        store.machine(TestCluster.REGION).differingStoreIds = List.of(other);
        cluster.open(lagging).start(TestCluster.REGION, lagging, RaftConfiguration.UNKNOWN);
        var _ = leader.removePeer(leader.self());
        await().atMost(TestCluster.DEADLINE).until(() -> !leader.voters().contains(leader.self()));
        cluster.setElectionTimeout(TestCluster.FAST_ELECTIONS.electionTimeout());

        store.host.adaptTo(new ServerCondition(new ClusterClock()));

        awaitSameContents(other, lagging);
    }
}
