package io.flaredb.pd.replication;

import static io.flaredb.pd.driver.Requests.bootstrap;
import static io.flaredb.pd.driver.Requests.register;
import static io.flaredb.pd.testing.ThreeMembers.eventually;
import static io.flaredb.pd.testing.ThreeMembers.others;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.net.connect.PdRedirect;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.testing.ThreeMembers;
import io.flaredb.pd.tso.TimestampsUnavailableException;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.ListStoresRequest;
import io.flaredb.proto.pd.PdMember;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.IntToLongFunction;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PdReplicationTest {
    /** The leader changes only when the test says so, and a deposed leader does not time out. */
    private static final PdOptions NO_ELECTIONS =
            PdOptions.defaults().withElectionTimeout(Duration.ofSeconds(60));

    private static final PdOptions FAST_ELECTIONS =
            PdOptions.defaults().withElectionTimeout(Duration.ofMillis(300));

    private static final GetTsoRequest ONE = GetTsoRequest.newBuilder().setCount(1).build();
    private static final Duration WAIT = Duration.ofSeconds(30);

    @TempDir Path directory;

    @Test
    void followersRedirectAndAStoppingLeaderTransfersLeadership() {
        try (ThreeMembers pd = ThreeMembers.start(directory, NO_ELECTIONS)) {
            long cluster = pd.node(1).clusterId();
            long store = pd.stub(1).registerStore(register(new UUID(1, 1), "h:1")).getStoreId();
            var _ = pd.stub(1).bootstrap(bootstrap(cluster, store, 1, "m"));
            long before = timestamp(pd, 1);
            var list = ListStoresRequest.newBuilder().setClusterId(cluster).build();

            String leaderAddress = pd.addressAsSeenBy(2, 1).toString();
            assertRedirected(() -> timestamp(pd, 2), leaderAddress);
            assertRedirected(() -> pd.stub(2).listStores(list), leaderAddress);
            assertRedirected(
                    () -> pd.stub(2).registerStore(register(new UUID(2, 2), "h:2")), leaderAddress);
            GetClusterInfoResponse info =
                    pd.stub(2).getClusterInfo(GetClusterInfoRequest.getDefaultInstance());
            assertThat(info.getClusterId()).isEqualTo(cluster);
            assertThat(info.getLeaderId()).isEqualTo(1);
            assertThat(info.getResponder().getId()).isEqualTo(2);
            assertThat(info.getMembersList()).extracting(PdMember::getId).contains(1L, 2L);

            pd.stop(1);

            int successor = pd.awaitLeader();
            assertThat(timestamp(pd, successor)).isGreaterThan(before);
            assertThat(pd.stub(successor).listStores(list).getStoresList()).hasSize(1);
            assertThat(pd.node(successor).state().regions()).hasSize(2);
        }
    }

    /** A burst of lookups would otherwise delay the heartbeats that share that event loop. */
    @Test
    void confirmedRequestsDoNotRunOnTheEventLoopOfRaft() {
        try (ThreeMembers pd = ThreeMembers.start(directory, NO_ELECTIONS)) {
            var _ = timestamp(pd, 1);
            pd.delayMessagesTo(1);
            CompletableFuture<String> thread =
                    pd.node(1).confirmLeadership().thenApply(_ -> Thread.currentThread().getName());
            eventually().until(() -> pd.hasDelayedResponsesTo(1));

            pd.heal();

            eventually().until(thread::isDone); // A waiting thread could run the stage itself.
            assertThat(thread.join()).doesNotStartWith("raft-client-io");
        }
    }

    @Test
    void pausedLeaderIssuesNoStaleTimestampWhenItResumes() {
        try (ThreeMembers pd = ThreeMembers.start(directory, NO_ELECTIONS)) {
            var _ = timestamp(pd, 1);
            pd.delayMessagesTo(1);
            // The followers confirm this request, but their responses arrive after the election.
            var _ = pd.node(1).confirmLeadership();
            eventually().until(() -> pd.hasDelayedResponsesTo(1));
            replaceUnawareLeader(pd);
            long latest = askSuccessor(pd, id -> timestamp(pd, id));

            CompletableFuture<PlacementDriver> queued = pd.node(1).confirmLeadership();
            CompletableFuture<Long> call = CompletableFuture.supplyAsync(() -> timestamp(pd, 1));
            assertThat(pd.node(1).leader().timestamps().allocate(1))
                    .as("a timestamp without a confirmation")
                    .isLessThan(latest);
            assertThat(queued).isNotCompleted();
            pd.heal();

            assertThat(queued)
                    .failsWithin(WAIT)
                    .withThrowableOfType(ExecutionException.class)
                    .withCauseInstanceOf(PlacementDriverException.NotLeader.class);
            assertThat(call)
                    .failsWithin(WAIT)
                    .withThrowableOfType(ExecutionException.class)
                    .withMessageContaining("UNAVAILABLE");
        }
    }

    @Test
    void leaderThatIsElectedAgainContinuesFromItsSuccessor() {
        try (ThreeMembers pd = ThreeMembers.start(directory, NO_ELECTIONS)) {
            pd.setClockOffset(2, Duration.ofHours(1));
            LeaderTerm firstTerm = pd.node(1).leaderTerm();
            long first = timestamp(pd, 1);

            pd.transferLeadershipTo(2);
            long second = timestamp(pd, 2);
            long peerId = pd.node(2).leader().allocatePeerId();
            pd.setClockOffset(1, Duration.ofHours(-1));
            pd.transferLeadershipTo(1);

            assertThat(second).isGreaterThan(first);
            assertThat(timestamp(pd, 1)).isGreaterThan(second);
            assertThat(pd.node(1).leader().allocatePeerId()).isGreaterThan(peerId);
            assertThatThrownBy(() -> firstTerm.driver().timestamps().allocate(1))
                    .isInstanceOf(TimestampsUnavailableException.class);
            assertThatThrownBy(() -> firstTerm.driver().allocatePeerId())
                    .isInstanceOf(PlacementDriverException.NotLeader.class);
            assertThatThrownBy(() -> firstTerm.metadata().persist(first))
                    .isInstanceOf(PlacementDriverException.NotLeader.class);

            // A proposal of the first term that was delayed until after the second election.
            var late = new MetadataEntry(firstTerm.number(), List.of(MetadataCodec.nextStoreId(9)));
            assertThat(pd.group(1).propose(late.encode())).succeedsWithin(WAIT).isEqualTo(false);
            assertThat(pd.node(1).state().nextStoreId()).isEqualTo(1);
        }
    }

    @Test
    void deposedLeaderNeitherLowersTheMarkNorAllocatesIds() {
        try (ThreeMembers pd = ThreeMembers.start(directory, NO_ELECTIONS)) {
            long old = timestamp(pd, 1);
            LeaderTerm deposed = pd.node(1).leaderTerm();
            pd.isolate(1);
            replaceUnawareLeader(pd);
            long latest = askSuccessor(pd, id -> timestamp(pd, id));
            long peerId = askSuccessor(pd, id -> pd.node(id).leader().allocatePeerId());

            assertThat(deposed.isOpen()).isTrue();
            List<CompletableFuture<Void>> writes =
                    List.of(
                            inNewThread(() -> deposed.metadata().persist(old)),
                            inNewThread(() -> deposed.driver().allocatePeerId()));
            pd.heal();

            for (CompletableFuture<Void> write : writes) {
                assertThat(write)
                        .failsWithin(WAIT)
                        .withThrowableOfType(ExecutionException.class)
                        .withCauseInstanceOf(PlacementDriverException.class);
            }
            pd.transferLeadershipTo(1);
            eventually().until(() -> pd.node(1).state().nextPeerId() > peerId);
            assertThat(pd.node(1).state().nextPeerId()).isEqualTo(peerId + 1);
            assertThat(
                            eventually()
                                    .until(
                                            () -> {
                                                pd.transferLeadershipTo(1);
                                                return timestamp(pd, 1);
                                            },
                                            _ -> true))
                    .isGreaterThan(latest);
        }
    }

    @Test
    void memberBehindTheCompactedLogReceivesASnapshot() {
        try (ThreeMembers pd = ThreeMembers.start(directory, PdOptions.defaults())) {
            for (int i = 1; i <= 2; i++) {
                var request = register(new UUID(i, i), "h:" + i);
                eventually().untilAsserted(() -> pd.stub(pd.awaitLeader()).registerStore(request));
            }
            eventually().until(() -> pd.node(3).state().stores().size() == 2);
            pd.kill(3);
            eventually()
                    .untilAsserted(() ->
                            pd.node(pd.awaitLeader())
                                    .leaderTerm()
                                    .metadata()
                                    .change(state -> List.of(MetadataCodec.removedStore(1))));
            // A snapshot drops the entries below the previous snapshot.
            for (int round = 0; round < 3; round++) {
                eventually()
                        .untilAsserted(() -> pd.node(pd.awaitLeader()).leader().allocatePeerId());
                for (int id : others(3)) {
                    eventually().untilAsserted(() -> pd.group(id).snapshot().join());
                }
            }
            long latest = eventually().until(() -> timestamp(pd, pd.awaitLeader()), _ -> true);

            pd.restart(3);
            eventually().until(() -> pd.node(3).state().nextPeerId() > 3);
            pd.transferLeadershipTo(3);

            assertThat(pd.node(3).state().stores()).containsOnlyKeys(2L);
            eventually()
                    .untilAsserted(() -> {
                        pd.transferLeadershipTo(3);
                        var _ = timestamp(pd, 3);
                        assertThat(pd.node(3).leaderTerm().metadata().load()).isGreaterThan(latest);
                    });
        }
    }

    /** Lets members 2 and 3 elect a leader, while member 1 is cut off and keeps leading. */
    private static void replaceUnawareLeader(ThreeMembers pd) {
        for (int id : others(1)) {
            pd.kill(id);
            pd.restart(id, FAST_ELECTIONS);
        }
    }

    /** With fast elections, a short pause of this process deposes the successor too. */
    private static long askSuccessor(ThreeMembers pd, IntToLongFunction request) {
        return eventually()
                .until(() -> request.applyAsLong(pd.awaitLeaderAmong(others(1))), _ -> true);
    }

    private static long timestamp(ThreeMembers pd, int member) {
        return pd.stub(member).getTso(ONE).getFirst();
    }

    private static CompletableFuture<Void> inNewThread(Runnable task) {
        return CompletableFuture.runAsync(task, Thread.ofVirtual()::start);
    }

    private static void assertRedirected(ThrowingCallable call, String leaderAddress) {
        assertThatThrownBy(call)
                .isInstanceOfSatisfying(
                        StatusRuntimeException.class,
                        e -> {
                            assertThat(e.getStatus().getCode()).isEqualTo(Status.Code.UNAVAILABLE);
                            assertThat(PdRedirect.leaderIn(e.getTrailers()))
                                    .isEqualTo(leaderAddress);
                        });
    }
}
