package io.flaredb.client.internal.remote;

import static io.flaredb.client.scripted.ScriptedPlacementDriver.route;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.client.scripted.ScriptedStore;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.client.scripted.SingleStoreFixture;
import io.flaredb.proto.kv.ClusterMismatch;
import io.flaredb.proto.kv.EpochNotMatch;
import io.flaredb.proto.kv.KeyNotInRegion;
import io.flaredb.proto.kv.NotLeader;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RegionNotFound;
import io.flaredb.proto.kv.ServerIsBusy;
import io.flaredb.proto.kv.StoreNotWritable;
import io.flaredb.proto.pd.RegionRoute;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * A region error means that the request had no effect. The client updates its routes and retries.
 */
class RegionErrorTest extends SingleStoreFixture {
    static Stream<RegionError> transientErrors() {
        return Stream.of(
                RegionError.newBuilder().setNotLeader(NotLeader.getDefaultInstance()).build(),
                RegionError.newBuilder()
                        .setEpochNotMatch(EpochNotMatch.getDefaultInstance())
                        .build(),
                RegionError.newBuilder()
                        .setRegionNotFound(RegionNotFound.getDefaultInstance())
                        .build(),
                RegionError.newBuilder()
                        .setKeyNotInRegion(KeyNotInRegion.getDefaultInstance())
                        .build(),
                busy(1),
                RegionError.getDefaultInstance()); // an error type from a newer server
    }

    private static RegionError busy(long backoffMs) {
        return RegionError.newBuilder()
                .setServerIsBusy(
                        ServerIsBusy.newBuilder()
                                .setBackoffMs(backoffMs)
                                .setMessage("it is full [write_memory]"))
                .build();
    }

    @ParameterizedTest
    @MethodSource("transientErrors")
    void retriesWriteAfterTransientRegionError(RegionError error) {
        store.then(new Step.Reject(error), new Step.Reject(error));

        db.raw().put(KEY, VALUE);

        assertThat(store.raw).containsEntry(KEY, VALUE);
        assertThat(store.calls()).isEqualTo(3);
    }

    @Test
    void reportsLastRegionErrorAtDeadline() {
        store.rejectFromNowOn(busy(0));

        assertUnavailable(
                () -> db.raw().put(KEY, VALUE),
                "store 1 at "
                        + storeServer.address()
                        + " is busy: it is full [write_memory] (gave up after 30 s)");
    }

    @Test
    void failsImmediatelyWhenBackoffExceedsDeadline() {
        store.then(new Step.Reject(busy(60_000)));

        assertThatThrownBy(() -> db.raw().put(KEY, VALUE)).isInstanceOf(UnavailableException.class);
        assertThat(store.calls()).isEqualTo(1);
    }

    @Test
    void reportsWhyStoreIsNotWritable() {
        store.then(
                new Step.Reject(
                        RegionError.newBuilder()
                                .setStoreNotWritable(
                                        StoreNotWritable.newBuilder().setReason("disk full"))
                                .build()));

        assertThatThrownBy(() -> db.raw().put(KEY, VALUE))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessage("store 1 at " + storeServer.address() + " rejects writes: disk full");
    }

    @Test
    void reportsClusterMismatch() {
        store.rejectFromNowOn(
                RegionError.newBuilder()
                        .setClusterMismatch(ClusterMismatch.newBuilder().setClusterId(5))
                        .build());

        assertUnavailable(
                () -> db.raw().get(KEY),
                "store 1 at "
                        + storeServer.address()
                        + " belongs to cluster 5, but this client is bound to"
                        + " cluster 77 (gave up after 30 s)");
    }

    @Test
    void cachesRegionsFromEpochMismatch() {
        db.raw().put(KEY, VALUE);
        int lookups = placement.lookups.get();
        List<RegionRoute> split =
                List.of(
                        route(1, "", "m", 2, 1, storeServer.address()),
                        route(2, "m", "", 2, 1, storeServer.address()));
        store.then(
                new Step.Reject(
                        RegionError.newBuilder()
                                .setEpochNotMatch(
                                        EpochNotMatch.newBuilder()
                                                .addCurrentRegions(split.get(0).getRegion())
                                                .addCurrentRegions(split.get(1).getRegion()))
                                .build()));

        db.raw().put(Bytes.utf8("a"), VALUE);
        db.raw().put(Bytes.utf8("z"), VALUE);

        assertThat(store.contexts.get(2).getRegionId()).isEqualTo(1);
        assertThat(store.contexts.get(2).getRegionEpoch().getVersion()).isEqualTo(2);
        assertThat(store.contexts.get(3).getRegionId()).isEqualTo(2);
        assertThat(placement.lookups).hasValue(lookups);
    }

    @Test
    void followsTheLeader() {
        ScriptedStore leader = new ScriptedStore();
        try (ScriptedServer leaderServer = ScriptedServer.start(leader)) {
            RegionRoute leaderRoute = route(1, "", "", 1, 2, leaderServer.address());
            RegionRoute staleRoute =
                    route(1, "", "", 1, 1, storeServer.address()).toBuilder()
                            .addStores(leaderRoute.getStores(0))
                            .build();
            placement.routes = List.of(staleRoute);
            store.then(
                    new Step.Reject(
                            RegionError.newBuilder()
                                    .setNotLeader(
                                            NotLeader.newBuilder()
                                                    .setLeader(leaderRoute.getLeader()))
                                    .build()));

            db.raw().put(KEY, VALUE);
            db.raw().put(KEY, VALUE);

            assertThat(store.calls()).isEqualTo(1);
            assertThat(leader.calls()).isEqualTo(2);
            assertThat(placement.lookups).hasValue(1);
        }
    }

    @Test
    void sendsClusterIdRegionIdAndEpoch() {
        db.raw().put(KEY, VALUE);

        assertThat(store.contexts.get(0).getClusterId()).isEqualTo(77);
        assertThat(store.contexts.get(0).getRegionId()).isEqualTo(1);
        assertThat(store.contexts.get(0).getRegionEpoch().getVersion()).isEqualTo(1);
    }
}
