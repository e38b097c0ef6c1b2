package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.SECOND;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.kv.CasBatchRequest;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CasGetResponse;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.CasPutResponse;
import io.flaredb.proto.kv.CasScanRequest;
import io.flaredb.proto.kv.CasScanResponse;
import io.flaredb.proto.kv.CommitResponse;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.TransactionPriority;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.WriteBarrier;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.Responder;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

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
                            .setDurationMs(100)
                            .setMaxWaitMs(100);

                    var late =
                            cluster.storeOf(leader)
                                    .node()
                                    .handler()
                                    .executeAsNode(KvMethod.CAS_GET, request.build());

                    assertThatThrownBy(() -> complete(late)).hasMessageContaining("[key_reserved]");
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
                            var _ = reserve("z", 1, -1, false);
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
                        var _ = reserve(key, 1, 1_500, false);
                    }
                    assertThat(commit).isCompleted();
                });
    }

    private CompletableFuture<CasScanResponse> reserveScan(
            long timestamp, int limit, boolean reverse, boolean exclusive) {
        var request =
                CasScanRequest.newBuilder()
                        .setStartKey(ByteString.copyFromUtf8("q"))
                        .setEndKey(ByteString.copyFromUtf8("r"))
                        .setLimit(limit)
                        .setReverse(reverse);
        request.getContextBuilder()
                .getPriorityBuilder()
                .setTimestamp(timestamp)
                .setDurationMs(2_000)
                .setExclusive(exclusive);
        return send(KvMethod.CAS_SCAN, request.build(), "q");
    }

    private CompletableFuture<CasPutResponse> plainPut(String key) {
        var request = CasPutRequest.newBuilder().setKey(ByteString.copyFromUtf8(key));
        return send(KvMethod.CAS_PUT, request.build(), key);
    }

    /** Starts a put of each key, and returns the keys whose puts have to wait. */
    private List<String> delayedPuts(String... keys) {
        Map<String, CompletableFuture<?>> puts = new TreeMap<>();
        Stream.of(keys).forEach(key -> puts.put(key, plainPut(key)));
        cluster.world.run(SECOND / 2);
        return puts.entrySet().stream()
                .filter(put -> !put.getValue().isDone())
                .map(Map.Entry::getKey)
                .toList();
    }

    @ParameterizedTest
    @CsvSource({
        "1, false, true, q1 q2",
        "2, false, false, q1 q2 q3 q4",
        "3, false, true, q1 q2 q3 q4 q5 q6",
        "4, false, true, q1 q2 q3 q4 q5 q6 q7",
        "1, true, false, q6 q7",
        "2, true, true, q4 q5 q6 q7",
        "4, true, false, q1 q2 q3 q4 q5 q6 q7"
    })
    void scanReservesOnlyWhatItHasRead(
            int limit, boolean reverse, boolean exclusive, String reserved) {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    List.of("q2", "q4", "q6").forEach(this::put);
                    complete(reserveScan(1, limit, reverse, exclusive));
                    assertThat(delayedPuts("q1", "q2", "q3", "q4", "q5", "q6", "q7"))
                            .containsExactly(reserved.split(" "));
                });
    }

    @Test
    void scanThatHasWaitedReservesWhatItFindsInItsTurn() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    List.of("q2", "q4").forEach(this::put);
                    complete(reserve("q0", 1, 1_000, true));
                    var scan = reserveScan(2, 1, false, true);
                    cluster.world.run(SECOND / 10);
                    complete(
                            leaderOf("a")
                                    .propose(
                                            new RaftCommand.Write(
                                                    new Command.CasDelete(Bytes.utf8("q2")))));
                    assertThat(complete(scan).getEntries(0).getKey().toStringUtf8())
                            .isEqualTo("q4");
                    assertThat(delayedPuts("q3", "q5")).containsExactly("q3");
                });
    }

    private static RegionContext.Builder contextOfUpdate(long id, int millis) {
        return RegionContext.newBuilder()
                .setPriority(
                        TransactionPriority.newBuilder()
                                .setTimestamp(id)
                                .setByArrival(true)
                                .setExclusive(true)
                                .setDurationMs(millis));
    }

    /** Returns when the request has reached the leader. */
    private CompletableFuture<CasGetResponse> reserveForUpdate(String key, long id, int millis) {
        var request =
                CasGetRequest.newBuilder()
                        .setContext(contextOfUpdate(id, millis))
                        .setKey(ByteString.copyFromUtf8(key));
        var response = send(KvMethod.CAS_GET, request.build(), key);
        cluster.world.run(SECOND / 10);
        return response;
    }

    private static CompareAndSwapRequest.Builder swapOfUpdate(String key, long id, long version) {
        return CompareAndSwapRequest.newBuilder()
                .setContext(contextOfUpdate(id, 0))
                .setKey(ByteString.copyFromUtf8(key))
                .setExpectedVersion(version);
    }

    private void finishUpdate(String key, long id, CompletableFuture<CasGetResponse> read) {
        var swap = swapOfUpdate(key, id, complete(read).getVersion()).build();
        assertThat(complete(send(KvMethod.COMPARE_AND_SWAP, swap, key)).hasSwapped()).isTrue();
        cluster.world.run(SECOND / 10);
    }

    @Test
    void updatesAndTransactionsTakeTheirTurnsInArrivalOrder() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    var first = reserveForUpdate("a", 9, 5_000);
                    var second = reserveForUpdate("a", 8, 5_000);
                    var transaction = reserve("a", 1L << 60, 500, true);
                    cluster.world.run(SECOND / 10);
                    var last = reserveForUpdate("a", 7, 5_000);
                    var retryOfSecond = reserveForUpdate("a", 8, 5_000);
                    assertThat(List.of(second, transaction, last)).noneMatch(Future::isDone);

                    finishUpdate("a", 9, first);
                    assertThat(List.of(second, retryOfSecond)).allMatch(Future::isDone);
                    assertThat(List.of(transaction, last)).noneMatch(Future::isDone);

                    finishUpdate("a", 8, second);
                    assertThat(transaction).isDone();
                    assertThat(last).isNotDone();
                    finishUpdate("a", 7, last);
                });
    }

    @Test
    void waitingWritesRunBetweenTwoUpdatesWithoutFailingThem() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    var first = reserveForUpdate("a", 1, 5_000);
                    var second = reserveForUpdate("a", 2, 5_000);
                    var third = reserveForUpdate("a", 3, 5_000);
                    var outdated = swapOfUpdate("a", 0, 0).clearContext().build();
                    var conflict = send(KvMethod.COMPARE_AND_SWAP, outdated, "a");
                    cluster.world.run(SECOND / 10);
                    finishUpdate("a", 1, first);
                    assertThat(complete(conflict).hasConflict()).isTrue();

                    assertThat(delayedPuts("a")).hasSize(1);
                    finishUpdate("a", 2, second);
                    assertThat(complete(third).getVersion()).isEqualTo(3);
                });
    }

    @Test
    void updateWaitsInALongQueueForAsLongAsItAsks() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    for (int id = 1; id <= 3; id++) {
                        var _ = reserveForUpdate("a", id, 4_000);
                    }
                    var request =
                            CasGetRequest.newBuilder()
                                    .setKey(ByteString.copyFromUtf8("a"))
                                    .setContext(contextOfUpdate(4, 4_000));
                    request.getContextBuilder().getPriorityBuilder().setMaxWaitMs(20_000);
                    var patient = send(KvMethod.CAS_GET, request.build(), "a");
                    cluster.world.run(8 * SECOND);
                    var later = reserveForUpdate("a", 5, 4_000);

                    complete(patient);
                    assertThat(later).isNotDone();
                });
    }

    @Test
    void slowUpdateKeepsItsKeyAgainstPutsAndCommitsAcrossRegions() {
        simulate(
                3,
                () -> {
                    createRegions("a", "z");
                    var read = reserveForUpdate("z", 1, 5_000);
                    var put = plainPut("z");
                    var batch = CasBatchRequest.newBuilder();
                    batch.addAllOperations(commitRequest("a", "z").getOperationsList());
                    var swapped = send(KvMethod.CAS_BATCH, batch.build(), "a");
                    cluster.world.run(9 * SECOND / 2);

                    finishUpdate("z", 1, read);
                    complete(put);
                    complete(swapped);
                    assertThat(version("z")).isEqualTo(3);
                });
    }

    @Test
    void updateThatRenewsItsReservationCannotStarveAWrite() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    complete(reserveForUpdate("a", 1, -1));
                    var put = plainPut("a");
                    for (int i = 0; i < 55; i++) {
                        var _ = reserveForUpdate("a", 1, -1);
                    }
                    // The simulated client drops a response that arrives between two attempts.
                    assertThat(cluster.store(1).node().engine().getVersioned(Bytes.utf8("a")))
                            .isNotNull();
                    assertThat(complete(put).getVersion()).isOne();
                });
    }

    @Test
    void updatesCannotStarveACommitThatHasNotReadTheirKey() {
        simulate(
                3,
                () -> {
                    createRegions("a", "z");
                    for (String[] keys : new String[][] {{"z"}, {"a", "z"}}) {
                        var unused = reserveForUpdate("z", keys.length * 100L, 200);
                        var request = commitRequest(keys).toBuilder().setPriority(1L << 60);
                        var commit = send(KvMethod.COMMIT, request.build(), keys[0]);
                        for (int i = 1; i < 15; i++) {
                            unused = reserveForUpdate("z", keys.length * 100L + i, 200);
                        }
                        assertThat(commit)
                                .isCompletedWithValueMatching(CommitResponse::hasTimestamp);
                        cluster.world.run(5 * SECOND);
                    }
                });
    }

    @Test
    void onlyItsOwnUpdateReleasesAReservation() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    complete(reserveForUpdate("a", 1, 5_000));
                    var rival =
                            send(KvMethod.COMPARE_AND_SWAP, swapOfUpdate("a", 2, 0).build(), "a");
                    var unused = reserveForUpdate("a", 2, 0);
                    assertThat(rival).isNotDone();

                    unused = reserveForUpdate("a", 1, 0);
                    assertThat(rival).isCompleted();
                });
    }

    @Test
    void retryOfAnAppliedUpdateGetsItsResultAlthoughTheKeyIsReserved() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    RegionPeer leader = leaderOf("a");
                    var swap = swapOfUpdate("a", 1, 0);
                    swap.getContextBuilder()
                            .setRegionId(leader.id().value())
                            .setRegionEpoch(leader.descriptor().getEpoch());
                    swap.getRequestIdBuilder()
                            .setClientId(1)
                            .setSessionStartMs(cluster.world.clock(0).currentTimeMillis())
                            .setSequence(1);
                    var handler = cluster.storeOf(leader).node().handler();
                    complete(reserveForUpdate("a", 1, 5_000));
                    var first =
                            complete(
                                    handler.executeAsNode(KvMethod.COMPARE_AND_SWAP, swap.build()));
                    var next = reserveForUpdate("a", 2, 5_000);

                    var retry = handler.executeAsNode(KvMethod.COMPARE_AND_SWAP, swap.build());
                    finishUpdate("a", 2, next);

                    assertThat(first.hasSwapped()).isTrue();
                    assertThat(complete(retry)).isEqualTo(first);
                    assertThat(version("a")).isEqualTo(2);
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

    @Test
    void reservedKeysDoNotDelayTheExpiryOfOthers() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    List<String> keys = List.of("a", "b", "c", "d");
                    for (int i = 0; i < keys.size(); i++) {
                        var ttl =
                                new ExpiryChange.After(
                                        i < 2 ? 1_000 : 700 * i); // in three log entries
                        var put = new Command.CasPut(Bytes.utf8(keys.get(i)), Bytes.EMPTY, ttl);
                        var _ = leaderOf("a").propose(new RaftCommand.Write(put));
                    }
                    complete(reserveForUpdate("a", 1, 5_000));
                    complete(reserveForUpdate("c", 2, 5_000));
                    cluster.world.run(3 * SECOND);
                    assertThat(keys.stream().map(this::version)).containsExactly(1L, 0L, 1L, 0L);
                });
    }

    private void putWithTtl(String prefix, int count, int ttlMillis) {
        var ttl = new ExpiryChange.After(ttlMillis);
        List<CasStep> steps =
                IntStream.range(0, count)
                        .<CasStep>mapToObj(
                                i -> new CasStep.Swap(Bytes.utf8(prefix + i), 0, Bytes.EMPTY, ttl))
                        .toList();
        complete(leaderOf("a").propose(new RaftCommand.Write(new Command.CasBatch(steps))));
    }

    @Test
    void reservedRangeWithManyDueKeysDoesNotDelayTheExpiryOfOthers() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    for (int i = 0; i < 4; i++) {
                        putWithTtl("q" + i + "/", 100, 600 + 200 * i);
                    }
                    putWithTtl("z", 1, 1_400);
                    complete(reserveScan(1, 1_000, false, true));
                    cluster.world.run(17 * SECOND / 10);
                    assertThat(List.of(version("q0/0"), version("z0"))).containsExactly(1L, 0L);
                    cluster.world.run(SECOND);
                    assertThat(version("q3/99")).isZero();
                });
    }

    @Test
    void searchForTheKeysOfALeaseIgnoresAPriority() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    var request =
                            LeaseKeysRequest.newBuilder()
                                    .setContext(contextOfUpdate(1, 5_000))
                                    .setLeaseId(ByteString.copyFrom(new byte[16]));
                    complete(send(KvMethod.LEASE_KEYS, request.build(), "a"));
                    assertThat(delayedPuts("a")).isEmpty();
                });
    }

    @Test
    void waitingUpdateLearnsOfALeaderTransferAtOnce() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    complete(reserveForUpdate("a", 1, 5_000));
                    RegionPeer leader = leaderOf("a");
                    var request =
                            CasGetRequest.newBuilder()
                                    .setKey(ByteString.copyFromUtf8("a"))
                                    .setContext(
                                            contextOfUpdate(2, 5_000)
                                                    .setRegionId(leader.id().value())
                                                    .setRegionEpoch(
                                                            leader.descriptor().getEpoch()));
                    var waiting =
                            cluster.storeOf(leader)
                                    .node()
                                    .handler()
                                    .executeAsNode(KvMethod.CAS_GET, request.build());
                    cluster.world.run(SECOND / 10);
                    lead("a", 2);
                    cluster.world.run(SECOND / 10);

                    assertThat(waiting).isDone();
                    assertThatThrownBy(waiting::join).hasMessageContaining("NOT_LEADER");
                });
    }

    @Test
    void releaseDoesNotWaitForItsTurn() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    complete(reserveForUpdate("a", 1, 5_000));
                    assertThat(reserveForUpdate("a", 2, 0)).isCompleted();
                });
    }

    @Test
    void reservationOutlastsTheWaitOfItsOwnWrite() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    complete(reserve("a", 1, 1_500, false));
                    var first = reserveForUpdate("a", 2, 500);
                    var swap = swapOfUpdate("a", 2, complete(first).getVersion()).build();
                    var swapped = send(KvMethod.COMPARE_AND_SWAP, swap, "a");
                    var second = reserveForUpdate("a", 3, 5_000);

                    assertThat(complete(swapped).hasSwapped()).isTrue();
                    assertThat(complete(second).getVersion()).isOne();
                });
    }

    @Test
    void scanToTheEndKeepsFastAppendersOut() {
        simulate(
                3,
                () -> {
                    createRegions("a");
                    var scan = reserveScan(1, 1_000, false, false);
                    for (int i = 0; i < 500; i++) {
                        RegionPeer leader = leaderOf("a");
                        var request =
                                CasPutRequest.newBuilder()
                                        .setKey(ByteString.copyFromUtf8("q" + (100 + i)));
                        request.getContextBuilder()
                                .setRegionId(leader.id().value())
                                .setRegionEpoch(leader.descriptor().getEpoch());
                        var _ =
                                cluster.storeOf(leader)
                                        .node()
                                        .handler()
                                        .executeAsNode(KvMethod.CAS_PUT, request.build());
                        cluster.world.run(SECOND / 1_000);
                    }
                    int found = complete(scan).getEntriesCount();
                    assertThat(version("q" + (100 + found))).isZero();
                });
    }

    private RegionContext.Builder routeTo(String key) {
        RegionPeer leader = leaderOf(key);
        return RegionContext.newBuilder()
                .setRegionId(leader.id().value())
                .setRegionEpoch(leader.descriptor().getEpoch());
    }

    private <Q, R> void executeAs(String user, KvMethod<Q, R> method, Q request, String key) {
        CompletableFuture<R> outcome = new CompletableFuture<>();
        var responder =
                new Responder<R>() {
                    @Override
                    public void respond(R response) {
                        outcome.complete(response);
                    }

                    @Override
                    public void fail(RequestFailure failure) {
                        outcome.completeExceptionally(new AssertionError(failure));
                    }
                };
        cluster.storeOf(leaderOf(key))
                .node()
                .handler()
                .execute(method, request, () -> CallerIdentity.user(user), responder);
        assertThat(method.regionError(complete(outcome))).isNull();
    }

    @ParameterizedTest
    @CsvSource({"ann, 0", "bob, 1"})
    void commitAcrossRegionsEndsOnlyTheReservationsOfItsUser(String user, int remaining) {
        simulate(
                3,
                () -> {
                    createRegions("a", "y");
                    var read =
                            CasGetRequest.newBuilder()
                                    .setKey(ByteString.copyFromUtf8("z"))
                                    .setContext(routeTo("z"));
                    read.getContextBuilder()
                            .getPriorityBuilder()
                            .setTimestamp(7)
                            .setDurationMs(2_000);
                    executeAs("ann", KvMethod.CAS_GET, read.build(), "z");

                    var commit =
                            commitRequest("a", "y").toBuilder()
                                    .setPriority(7)
                                    .setContext(routeTo("a"));
                    executeAs(user, KvMethod.COMMIT, commit.build(), "a");

                    assertThat(delayedPuts("z")).hasSize(remaining);
                });
    }
}
