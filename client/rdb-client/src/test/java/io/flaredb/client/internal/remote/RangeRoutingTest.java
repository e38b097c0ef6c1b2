package io.flaredb.client.internal.remote;

import static io.flaredb.client.scripted.ScriptedPlacementDriver.route;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.client.scripted.ScriptedStore;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.client.scripted.SingleStoreFixture;
import io.flaredb.proto.kv.EpochNotMatch;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.StoreNotWritable;
import io.grpc.Status;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Range deletes, reverse scans and batch gets when regions fail or their routes are stale. */
class RangeRoutingTest extends SingleStoreFixture {
    private static final Step DISK_FULL =
            new Step.Reject(
                    RegionError.newBuilder()
                            .setStoreNotWritable(
                                    StoreNotWritable.newBuilder().setReason("disk full"))
                            .build());

    @BeforeEach
    void fill() {
        Stream.of("a", "l", "m", "z").forEach(key -> store.raw.put(Bytes.utf8(key), VALUE));
    }

    private static KeyRange range(String start, String end) {
        return new KeyRange(Bytes.utf8(start), Bytes.utf8(end));
    }

    /** The store reports that the only region known to the client has been split at "m". */
    private Step splitAtM() {
        return new Step.Reject(
                RegionError.newBuilder()
                        .setEpochNotMatch(
                                EpochNotMatch.newBuilder()
                                        .addCurrentRegions(
                                                route(1, "", "m", 2, 1, storeServer.address())
                                                        .getRegion())
                                        .addCurrentRegions(
                                                route(2, "m", "", 2, 1, storeServer.address())
                                                        .getRegion()))
                        .build());
    }

    @Test
    void splitsRangeDeleteAgainWhenRouteIsStale() {
        store.then(splitAtM());

        db.raw().deleteRange(range("b", ""));

        assertThat(store.raw).containsOnlyKeys(Bytes.utf8("a"));
        assertThat(store.contexts.subList(1, store.calls()))
                .extracting(RegionContext::getRegionId)
                .containsOnly(1L, 2L);
    }

    @Test
    void doesNotResendRangeDeleteThatWasAppliedBeforeASplit() {
        store.then(new Step.ApplyAndFail(Status.UNAVAILABLE), splitAtM());

        db.raw().deleteRange(KeyRange.ALL);

        assertThat(store.ids).extracting(RequestId::getSequence).containsOnly(1L);
        assertThat(regionsAddressed()).isOne();
    }

    @Test
    void resendsRangeDeleteThatWasLostBeforeASplit() {
        store.then(new Step.Fail(Status.UNAVAILABLE), splitAtM());

        db.raw().deleteRange(KeyRange.ALL);

        assertThat(store.raw).isEmpty();
    }

    @Test
    void resolvesPartialRangeDeleteToItsRanges() {
        ScriptedStore fullStore = new ScriptedStore();
        fullStore.fromNowOn(DISK_FULL);
        try (ScriptedServer fullServer = ScriptedServer.start(fullStore)) {
            placement.routes =
                    List.of(
                            route(1, "", "h", 1, 1, storeServer.address()),
                            route(2, "h", "p", 1, 2, fullServer.address()),
                            route(3, "p", "", 1, 1, storeServer.address()));

            OutcomeUnknownException unknown =
                    catchThrowableOfType(
                            OutcomeUnknownException.class,
                            () -> db.raw().deleteRange(range("b", "x")));

            assertThat(unknown)
                    .hasMessageStartingWith("the write succeeded in only 2 of 3 regions");
            assertThat(unknown.resolve())
                    .isEqualTo(
                            new WriteOutcome.PartiallyDeleted(
                                    List.of(range("b", "h"), range("p", "x")),
                                    List.of(range("h", "p"))));
        }
    }

    @Test
    void reportsDefiniteFailureWhenEveryRegionRejectsRangeDelete() {
        store.then(splitAtM());
        store.fromNowOn(DISK_FULL);

        assertThatThrownBy(() -> db.raw().deleteRange(KeyRange.ALL))
                .isInstanceOf(RequestRejectedException.class);
    }

    @Test
    void deletesMoreRegionsThanFitInFlight() {
        int regions = 100;
        placement.routes =
                IntStream.range(0, regions)
                        .mapToObj(i ->
                                route(
                                        i + 1,
                                        i == 0 ? "" : "k%03d".formatted(i),
                                        i == regions - 1 ? "" : "k%03d".formatted(i + 1),
                                        1,
                                        1,
                                        storeServer.address()))
                        .toList();
        CompletableFuture<Void> release = new CompletableFuture<>();
        store.fromNowOn(new Step.RespondAfter(release));
        try (FlareDb limited = connect(LONG_TIMEOUT.withMaxInFlight(1))) {
            CompletableFuture<Void> deletion = limited.raw().async().deleteRange(KeyRange.ALL);
            await().atMost(LONG_TIMEOUT.timeout()).until(() -> regionsAddressed() >= 16);
            assertThat(regionsAddressed()).isEqualTo(16);

            release.complete(null);

            assertThat(deletion).succeedsWithin(LONG_TIMEOUT.timeout());
        }
        assertThat(regionsAddressed()).isEqualTo(regions);
        assertThat(store.raw).isEmpty();
    }

    private long regionsAddressed() {
        return store.contexts.stream().map(RegionContext::getRegionId).distinct().count();
    }

    @Test
    void scansInReverseWhenRouteIsStale() {
        store.then(splitAtM());
        store.maxResponseEntries = 1;

        assertThat(db.raw().scan(KeyRange.ALL, ScanOptions.DEFAULT.withReverse(true)))
                .extracting(entry -> entry.key().utf8())
                .containsExactly("z", "m", "l", "a");
        assertThat(store.contexts.get(1).getRegionId()).isEqualTo(2);
    }

    @Test
    void regroupsBatchGetWhenRouteIsStale() {
        store.then(splitAtM());

        assertThat(db.raw().batchGet(store.raw.keySet())).isEqualTo(store.raw);
        assertThat(regionsAddressed()).isEqualTo(2);
    }
}
