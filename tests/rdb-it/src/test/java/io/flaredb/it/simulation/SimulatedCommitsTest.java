package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.SECOND;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CasGetResponse;
import io.flaredb.proto.kv.CommitResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.WriteBarrier;
import io.flaredb.storage.cas.ExpiryChange;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Scripted commits and reservations. */
class SimulatedCommitsTest extends SimulatedScenario {
    private long version(String key) {
        return complete(
                        send(
                                KvMethod.CAS_GET,
                                CasGetRequest.newBuilder()
                                        .setKey(ByteString.copyFromUtf8(key))
                                        .build(),
                                key))
                .getVersion();
    }

    private CompletableFuture<CasGetResponse> reserve(
            String key, long timestamp, int millis, boolean exclusive) {
        var request = CasGetRequest.newBuilder().setKey(ByteString.copyFromUtf8(key));
        request.getContextBuilder()
                .getPriorityBuilder()
                .setTimestamp(timestamp)
                .setDurationMs(millis)
                .setElapsedMs(-1)
                .setExclusive(exclusive);
        return send(KvMethod.CAS_GET, request.build(), key);
    }

    /** Commits without a client, which would drop a late response and send the request again. */
    private CompletableFuture<CommitResponse> commitOnce(RegionPeer anchor, String... keys) {
        var request = commitRequest(keys).toBuilder();
        request.getContextBuilder()
                .setRegionId(anchor.id().value())
                .setRegionEpoch(anchor.descriptor().getEpoch());
        return cluster.storeOf(anchor)
                .node()
                .handler()
                .executeAsNode(KvMethod.COMMIT, request.build());
    }

    /** The recovery of a participant asks the anchor before that has its own locks. */
    @Test
    void participantsPrepareAndKeepTheirLocksWhileTheAnchorWaits() {
        simulate(
                3,
                () -> {
                    createRegions("a", "m", "z");
                    complete(reserve("a", 1, 500, false));
                    cluster.store(1).process().stall("lock-waits", 3 * SECOND / 2);
                    var commit = commit("a", "m", "z");
                    cluster.world.run(SECOND);
                    assertThat(List.of(hasLocks("a"), hasLocks("m"), hasLocks("z")))
                            .containsExactly(false, true, true);

                    assertThat(complete(commit).hasTimestamp()).isTrue();
                    assertThat(List.of(version("a"), version("m"), version("z"))).containsOnly(1L);
                });
    }

    /** The snapshot replaces the anchor's table of transactions while the commit waits. */
    @Test
    void commitIsAtomicIfItsCoordinatorInstallsASnapshotAndLeadsAgain() {
        simulate(
                3,
                () -> {
                    createRegions("a", "m");
                    RegionPeer anchor = leaderOf("a");
                    WriteBarrier.Hold hold = anchor.proposer().barrier().newHold();
                    var commit = commitOnce(anchor, "a", "m");
                    lead("a", 2);
                    SimulatedCluster.groupOf(anchor).orElseThrow().disconnect(5 * SECOND);
                    for (int i = 0; i < 3; i++) { // a compaction keeps the entries since the last
                        put("b");
                        complete(leaderOf("a").group().snapshot());
                    }
                    runUntil(() -> count("snapshot installed") == 1);
                    cluster.world.run(3 * SECOND);
                    lead("a", 1);

                    hold.end();
                    runUntil(commit::isDone);

                    long expected = commit.isCompletedExceptionally() ? 0 : 1;
                    assertThat(List.of(version("a"), version("m"))).containsOnly(expected);
                });
    }

    /** The anchor returns the result of the first attempt, and keeps the locks of the second. */
    @Test
    void retryOfACommittedRequestReleasesItsLocksWithoutRecovery() {
        simulate(
                3,
                () -> {
                    createRegions("a", "m");
                    RegionPeer anchor = leaderOf("a");
                    var request = commitRequest("a", "m").toBuilder();
                    request.getContextBuilder()
                            .setRegionId(anchor.id().value())
                            .setRegionEpoch(anchor.descriptor().getEpoch());
                    request.getRequestIdBuilder()
                            .setClientId(1)
                            .setSessionStartMs(cluster.world.clock(0).currentTimeMillis())
                            .setSequence(1);
                    var handler = cluster.storeOf(anchor).node().handler();
                    var first = complete(handler.executeAsNode(KvMethod.COMMIT, request.build()));
                    cluster.world.run(SECOND);

                    var retry = complete(handler.executeAsNode(KvMethod.COMMIT, request.build()));

                    assertThat(retry).isEqualTo(first);
                    assertThat(List.of(version("a"), version("m"))).containsOnly(1L);
                    assertThat(count("PartRecovery ABORTING")).isZero();
                });
    }

    @Test
    void transactionsThatLockEachOtherOutCommitInKeyOrder() {
        simulate(
                3,
                () -> {
                    createRegions("a", "b", "c", "y", "z");
                    Stream.of("a", "b", "c", "a", "b", "c")
                            .map(anchor -> commit(anchor, "y", "z"))
                            .toList()
                            .forEach(this::complete);
                    assertThat(List.of(version("y"), version("z"))).containsOnly(6L);
                });
    }

    @Test
    void exclusiveReservationsAreGrantedByAge() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    complete(reserve("a", 1, 400, true));
                    var younger = reserve("a", 3, 400, true);
                    cluster.world.run(SECOND / 10);
                    complete(reserve("a", 2, 400, true));
                    assertThat(younger).isNotDone();
                    complete(younger);
                });
    }

    @Test
    void readWhoseClientHasRunOutOfTimeIsNotGranted() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    complete(reserve("a", 1, 500, true));
                    RegionPeer leader = leaderOf("a");
                    var request = CasGetRequest.newBuilder().setKey(ByteString.copyFromUtf8("a"));
                    request.getContextBuilder()
                            .setRegionId(leader.id().value())
                            .setRegionEpoch(leader.descriptor().getEpoch())
                            .getPriorityBuilder()
                            .setTimestamp(2)
                            .setMaxWaitMs(100);

                    var late =
                            cluster.storeOf(leader)
                                    .node()
                                    .handler()
                                    .executeAsNode(KvMethod.CAS_GET, request.build());

                    assertThatThrownBy(() -> complete(late)).hasMessageContaining("SERVER_IS_BUSY");
                });
    }

    /** The reader claims to be the oldest transaction, and never stops renewing its reservation. */
    @Test
    void readerCannotStarveWriters() {
        simulate(
                3,
                () -> {
                    createRegions("a", "z");
                    for (String[] keys : new String[][] {{"z"}, {"a", "z"}}) {
                        long before = version("z");
                        complete(reserve("z", 1, -1, false));
                        CompletableFuture<?> write = commit(keys);
                        for (int i = 0; i < 100; i++) {
                            var unused = reserve("z", 1, -1, false);
                            cluster.world.run(SECOND / 10);
                            if (write.isDone()) {
                                write = commit(keys);
                            }
                        }
                        assertThat(version("z") - before).isGreaterThan(15);
                    }
                });
    }

    @Test
    void readerThatRotatesOverRegionsCannotStarveACommit() {
        simulate(
                3,
                () -> {
                    createRegions("a", "x", "y", "z");
                    complete(reserve("x", 1, 1_500, false));
                    var commit = commitOnce(leaderOf("a"), "a", "x", "y", "z");
                    for (String key : "y z x y z".split(" ")) {
                        cluster.world.run(SECOND);
                        var unused = reserve(key, 1, 1_500, false);
                    }
                    assertThat(commit).isCompleted();
                });
    }

    @Test
    void reservedKeyExpiresAfterItsReservation() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    complete(
                            leaderOf("a")
                                    .propose(
                                            new RaftCommand.Write(
                                                    new Command.CasPut(
                                                            Bytes.utf8("a"),
                                                            Bytes.EMPTY,
                                                            new ExpiryChange.After(500)))));
                    complete(reserve("a", 1, 2_000, false));
                    cluster.world.run(3 * SECOND / 2);
                    assertThat(version("a")).isOne();
                    cluster.world.run(SECOND);
                    assertThat(version("a")).isZero();
                });
    }
}
