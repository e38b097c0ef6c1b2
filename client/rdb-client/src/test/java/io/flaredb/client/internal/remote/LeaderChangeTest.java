package io.flaredb.client.internal.remote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.scripted.ReplicatedFixture;
import io.flaredb.client.scripted.ScriptedPlacementDriver;
import io.flaredb.client.scripted.ScriptedStore;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.net.flow.CongestionWindow;
import io.flaredb.proto.kv.ClusterMismatch;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RegionNotFound;
import io.flaredb.proto.pd.RegionRoute;
import io.grpc.Status;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** The client recovers when a leader crashes, hangs or transfers its leadership. */
class LeaderChangeTest extends ReplicatedFixture {
    private static final Bytes LARGE = Bytes.wrap(new byte[CongestionWindow.LARGE_BYTES]);

    /**
     * Stops the leader and reconnects, so that no request is sent on a connection that only appears
     * to be open.
     */
    private void killTheLeader() {
        db.close();
        storeServer.stop();
        db = connect(LONG_TIMEOUT);
    }

    private void makeLeader(ScriptedStore leader) {
        leader.rejectFromNowOn(null);
    }

    @Test
    void findsTheNextLeaderWithoutThePlacementDriver() {
        db.raw().put(KEY, VALUE);
        placementServer.stop();
        storeServer.stop();
        second.rejectFromNowOn(notLeader(0));
        makeLeader(third);

        assertThat(db.raw().get(KEY)).contains(VALUE);
        db.raw().put(KEY, Bytes.utf8("w"));

        assertThat(third.calls()).isEqualTo(2);
    }

    @ParameterizedTest
    @MethodSource("foreignServers")
    void avoidsAddressReusedByAnotherServer(Step foreignServer) {
        db.raw().put(KEY, VALUE);
        store.fromNowOn(foreignServer);
        second.rejectFromNowOn(notLeader(0));
        makeLeader(third);

        assertThat(db.raw().get(KEY)).contains(VALUE);
        db.raw().put(KEY, Bytes.utf8("w"));

        assertThat(third.calls()).isEqualTo(2);
    }

    static List<Step> foreignServers() {
        RegionError ofAnotherCluster =
                RegionError.newBuilder()
                        .setClusterMismatch(ClusterMismatch.newBuilder().setClusterId(5))
                        .build();
        return List.of(new Step.Reject(ofAnotherCluster), new Step.Fail(Status.UNIMPLEMENTED));
    }

    @Test
    void waitsForAnElection() {
        killTheLeader();
        second.rejectFromNowOn(notLeader(0));
        third.rejectFromNowOn(notLeader(0));

        CompletableFuture<Void> put = db.raw().async().put(KEY, Bytes.utf8("w"));
        await().until(() -> second.calls() > 1 && third.calls() > 1);
        assertThat(put).isNotDone();
        makeLeader(second);

        put.join();
        assertThat(store.raw).containsEntry(KEY, Bytes.utf8("w"));
    }

    @Test
    void ignoresRedirectsToDeadLeader() {
        killTheLeader(); // the placement driver and the second store keep reporting it
        makeLeader(third);

        db.raw().put(KEY, VALUE);
        int callsBefore = second.calls();
        for (int i = 0; i < 20; i++) {
            db.raw().put(KEY, VALUE);
        }

        assertThat(third.writes()).isEqualTo(21);
        assertThat(second.calls()).isEqualTo(callsBefore);
    }

    @Test
    void followsRedirectFromFormerLeader() {
        db.raw().put(KEY, VALUE);
        placementServer.stop();
        store.rejectFromNowOn(notLeader(2));
        makeLeader(second);

        db.raw().put(KEY, VALUE);
        db.raw().put(KEY, VALUE);

        assertThat(store.writes()).isEqualTo(2);
        assertThat(second.writes()).isEqualTo(2);
        assertThat(third.calls()).isZero();
    }

    @Test
    void survivesRedirectLoop() {
        store.rejectFromNowOn(notLeader(2));
        second.rejectFromNowOn(notLeader(1));

        CompletableFuture<Void> put = db.raw().async().put(KEY, VALUE);
        await().until(() -> second.calls() > 5);
        makeLeader(store);

        put.join();
    }

    @Test
    void hedgesReadWhenLeaderHangs() {
        db.raw().put(KEY, VALUE);
        hedgeNextRequest();
        placementServer.stop();
        store.hangFromNowOn();
        makeLeader(second);

        assertThat(db.raw().get(KEY)).contains(VALUE);
        db.raw().put(KEY, VALUE); // goes directly to the new leader

        assertThat(store.writes()).isEqualTo(1);
    }

    @Test
    void retriesStalledLeaderWithinTimeout() {
        db.raw().put(KEY, VALUE);
        deadlines.hedge();
        store.then(new Step.ApplyAndHang());

        assertThat(db.raw().get(KEY)).contains(VALUE);
        store.then(new Step.ApplyAndHang());
        db.raw().put(KEY, VALUE);
    }

    /**
     * The leader is slow, the followers redirect to it, and it never responds to the hedged
     * attempt.
     */
    @ParameterizedTest
    @MethodSource("operations")
    void acceptsLateResponseOfSupersededAttempt(Function<FlareDb, CompletableFuture<?>> operation) {
        db.raw().put(KEY, VALUE);
        hedgeNextRequest();
        CompletableFuture<Void> late = new CompletableFuture<>();
        store.then(new Step.RespondAfter(late));
        store.hangFromNowOn();

        CompletableFuture<?> running = operation.apply(db);
        await().until(() -> second.calls() + third.calls() > 0);
        assertThat(running).isNotDone();
        late.complete(null);

        running.join();
    }

    /** Two hedged attempts must not both continue with the remaining keys. */
    @Test
    void hedgedBatchGetRequestsRemainingKeysOnce() {
        db.raw().put(KEY, VALUE);
        hedgeNextRequest();
        store.maxResponseEntries = 1;
        CompletableFuture<Void> first = new CompletableFuture<>();
        CompletableFuture<Void> second = new CompletableFuture<>();
        store.then(new Step.RespondAfter(first), new Step.RespondAfter(second));

        var running = db.raw().async().batchGet(List.of(KEY, Bytes.utf8("l"), Bytes.utf8("m")));
        await().until(() -> store.calls() == 2);
        first.complete(null);
        running.join();
        second.complete(null);
        db.raw().get(KEY);

        assertThat(store.calls()).isEqualTo(5);
    }

    static List<Function<FlareDb, CompletableFuture<?>>> operations() {
        return List.of(
                client -> client.raw().async().get(KEY),
                client -> client.raw().async().put(KEY, VALUE),
                client -> client.raw().async().batchGet(List.of(KEY)),
                client -> client.raw().async().batchPut(Map.of(KEY, LARGE)),
                client -> client.cas().async().put(KEY, 0, VALUE));
    }

    @Test
    void switchesStoreAfterWriteTimesOut() {
        deadlines.hedge();
        store.hangFromNowOn();
        makeLeader(second);
        List<CompletableFuture<Void>> puts = new ArrayList<>();

        await().until(() -> {
            puts.add(db.raw().async().put(KEY, VALUE));
            return second.calls() > 0;
        });

        puts.forEach(CompletableFuture::join); // sent writes are retried with their request IDs
    }

    @Test
    void sendsWriteToAnotherStoreWhenHandshakeHangs() throws Exception {
        // The kernel accepts the connection but nothing responds, as with a paused process.
        try (ServerSocket silent = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            String[] addresses = addresses();
            addresses[0] = "127.0.0.1:" + silent.getLocalPort();
            placement.routes = List.of(ScriptedPlacementDriver.replicated(1, 1, addresses));
            makeLeader(second);
            deadlines.hedge();

            db.raw().put(KEY, VALUE);

            assertThat(second.writes()).isEqualTo(1);
        }
    }

    @Test
    void reportsFailureOfEachStoreWhenRegionHasNoLeader() {

        secondServer.stop();
        third.rejectFromNowOn(notLeader(0));

        for (Runnable operation :
                List.<Runnable>of(() -> db.raw().get(KEY), () -> db.raw().put(KEY, VALUE))) {
            killTheLeader();
            int before = third.calls();
            assertThat(expiredAfter(() -> third.calls() > before, operation::run))
                    .isInstanceOf(UnavailableException.class)
                    .hasMessageContainingAll(
                            "no leader of region 1 is available: store ",
                            "store 1 at "
                                    + storeServer.address()
                                    + " cannot be reached: connection refused",
                            "store 2 at "
                                    + secondServer.address()
                                    + " cannot be reached: connection refused",
                            "store 3 at "
                                    + thirdServer.address()
                                    + " is not the leader of region 1 (leader unknown)",
                            " (gave up after 30 s)");
        }
    }

    @Test
    void recoversWhenLeaderRestarts() {
        killTheLeader();

        CompletableFuture<Void> put = db.raw().async().put(KEY, Bytes.utf8("w"));
        await().until(() -> second.calls() + third.calls() > 5);
        storeServer.restart();

        put.join();
        assertThat(db.raw().get(KEY)).contains(Bytes.utf8("w"));
    }

    @Test
    void triesAnotherReplicaAfterRegionNotFound() {
        db.raw().put(KEY, VALUE);
        placementServer.stop();
        store.rejectFromNowOn(
                RegionError.newBuilder()
                        .setRegionNotFound(RegionNotFound.getDefaultInstance())
                        .build());
        makeLeader(third);

        db.raw().put(KEY, VALUE);

        assertThat(third.writes()).isEqualTo(1);
    }

    @Test
    void usesOtherStoresWhenOneAddressIsInvalid() {
        String[] addresses = addresses();
        addresses[0] = "with_underscore:20160";
        placement.routes = List.of(ScriptedPlacementDriver.replicated(1, 1, addresses));
        makeLeader(third);

        db.raw().put(KEY, VALUE);

        assertThat(third.writes()).isEqualTo(1);
    }

    @Test
    void reportsInvalidAddressOfOnlyStore() {
        placement.everythingOn("with_underscore:20160");

        assertThat(expired(() -> db.raw().get(KEY)))
                .isInstanceOf(UnavailableException.class)
                .hasMessage(
                        "placement driver at "
                                + placementServer.address()
                                + " returned an invalid address for store 1:"
                                + " address \"with_underscore:20160\":"
                                + " \"with_underscore\" is neither an IP address"
                                + " nor a name of letters, digits, hyphens and dots"
                                + " (gave up after 30 s)");
    }

    @Test
    void keepsUsingStoreForOtherRegionsAfterRegionNotFound() {
        RegionRoute all = ScriptedPlacementDriver.replicated(1, 1, addresses());
        RegionRoute.Builder upToM = all.toBuilder();
        upToM.getRegionBuilder().setEndKey(KvMessageMapper.toProto(Bytes.utf8("m")));
        RegionRoute.Builder fromM = all.toBuilder();
        fromM.getRegionBuilder().setId(2).setStartKey(KvMessageMapper.toProto(Bytes.utf8("m")));
        placement.routes = List.of(upToM.build(), fromM.build());
        db.raw().get(Bytes.utf8("a"));
        db.raw().get(Bytes.utf8("z"));
        placementServer.stop();
        store.then(
                new Step.Reject(
                        RegionError.newBuilder()
                                .setRegionNotFound(RegionNotFound.getDefaultInstance())
                                .build()));
        makeLeader(second);

        db.raw().put(Bytes.utf8("a"), VALUE);
        db.raw().get(Bytes.utf8("z"));

        assertThat(second.contexts).extracting(RegionContext::getRegionId).containsExactly(1L);
    }

    @Test
    void retriesBatchGetOnAnotherStoreWhenLeaderCrashes() {
        db.raw().put(KEY, VALUE);
        store.then(new Step.ApplyAndHang());
        CompletableFuture<?> get = db.raw().async().batchGet(List.of(KEY));
        await().until(() -> store.calls() == 2);
        makeLeader(second);
        storeServer.stop();

        assertThat(get.join()).isEqualTo(Map.of(KEY, VALUE));
    }
}
