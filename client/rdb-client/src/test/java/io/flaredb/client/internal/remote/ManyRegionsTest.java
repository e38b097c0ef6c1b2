package io.flaredb.client.internal.remote;

import static io.flaredb.client.scripted.ScriptedPlacementDriver.route;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.KeyValue;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.client.scripted.ScriptedSessionTable;
import io.flaredb.client.scripted.ScriptedStore;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.client.scripted.SingleStoreFixture;
import io.flaredb.proto.kv.EpochNotMatch;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.StoreNotWritable;
import io.flaredb.proto.pd.RegionRoute;
import io.grpc.Status;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Tests operations across three regions, which are split at "h" and "p". The first is on one store,
 * and the others are on a second store.
 */
class ManyRegionsTest extends SingleStoreFixture {
    private final ScriptedStore other = new ScriptedStore();
    private ScriptedServer otherServer;

    @BeforeEach
    void split() {
        otherServer = ScriptedServer.start(other);
        placement.routes =
                List.of(
                        route(1, "", "h", 3, 1, storeServer.address()),
                        route(2, "h", "p", 3, 2, otherServer.address()),
                        route(3, "p", "", 3, 2, otherServer.address()));
    }

    @AfterEach
    void stopOther() {
        otherServer.close();
    }

    private static Bytes key(String text) {
        return Bytes.utf8(text);
    }

    private Map<Bytes, Bytes> alphabet() {
        Map<Bytes, Bytes> letters = new LinkedHashMap<>();
        for (char letter = 'a'; letter <= 'z'; letter++) {
            letters.put(key(String.valueOf(letter)), key("value of " + letter));
        }
        return letters;
    }

    @Test
    void usesSeparateGaplessSessionPerRegion() {
        for (String key : List.of("m", "z", "a", "n", "y", "o")) {
            db.raw().put(key(key), VALUE);
        }

        assertThat(other.ids)
                .extracting(RequestId::getSequence)
                .containsExactly(1L, 1L, 2L, 2L, 3L);
        long second = other.ids.get(0).getClientId();
        long third = other.ids.get(1).getClientId();
        assertThat(other.ids)
                .extracting(RequestId::getClientId)
                .containsExactly(second, third, second, third, second);
        assertThat(List.of(store.ids.get(0).getClientId(), second, third)).doesNotHaveDuplicates();
    }

    @Test
    void sessionExpiryDoesNotAffectOtherRegions() {
        db.raw().put(key("m"), VALUE);
        store.then(new Step.Reject(ScriptedSessionTable.sessionExpired(Long.MAX_VALUE / 2)));

        db.raw().put(key("a"), VALUE);
        db.raw().put(key("n"), VALUE);

        assertThat(store.ids.get(1).getSessionStartMs()).isEqualTo(Long.MAX_VALUE / 2);
        assertThat(other.ids.get(1).getClientId()).isEqualTo(other.ids.get(0).getClientId());
    }

    @Test
    void prefetchesAllRoutesOnFirstLookup() {
        db.raw().put(key("a"), VALUE);
        db.raw().put(key("m"), VALUE);
        db.raw().put(key("z"), VALUE);

        assertThat(placement.lookups).hasValue(1);
    }

    @Test
    void prefetchesFollowingRoutesOnCacheMiss() {
        placement.routesPerResponse = 1;
        db.raw().put(key("a"), VALUE);
        placement.routesPerResponse = 2;
        db.raw().put(key("i"), VALUE);
        await().until(() -> placement.scans.get() == 2);
        db.cluster().regions(); // its response arrives after that of the prefetch
        int before = placement.lookups.get();
        db.raw().put(key("z"), VALUE);

        assertThat(placement.lookups).hasValue(before);
    }

    @Test
    void splitsBatchPutByRegion() {
        db.raw().batchPut(alphabet());

        assertThat(store.raw).hasSize(7);
        assertThat(other.raw).hasSize(19);
        assertThat(store.calls() + other.calls()).isEqualTo(3);
    }

    @Test
    void mergesBatchGetResultsInRequestOrder() {
        db.raw().batchPut(alphabet());
        store.maxResponseEntries = 2; // forces partial responses
        other.maxResponseEntries = 2;
        List<Bytes> requested = List.of(key("z"), key("a"), key("nowhere"), key("b"), key("c"));

        assertThat(db.raw().batchGet(requested))
                .containsExactly(
                        Map.entry(key("z"), key("value of z")),
                        Map.entry(key("a"), key("value of a")),
                        Map.entry(key("b"), key("value of b")),
                        Map.entry(key("c"), key("value of c")));
    }

    @Test
    void failsBatchGetWhenResponseMakesNoProgress() {
        store.maxResponseEntries = 0;

        assertThatThrownBy(() -> db.raw().batchGet(List.of(key("a"))))
                .isInstanceOf(CorruptionException.class)
                .hasMessageContaining("reported reading 0 of 1 requested keys");
    }

    @Test
    void splitsBatchPutAgainAfterEpochMismatch() {
        db.raw().batchPut(alphabet());
        List<RegionRoute> split =
                List.of(
                        route(1, "", "c", 4, 1, storeServer.address()),
                        route(4, "c", "h", 4, 1, storeServer.address()));
        store.then(
                new Step.Reject(
                        RegionError.newBuilder()
                                .setEpochNotMatch(
                                        EpochNotMatch.newBuilder()
                                                .addCurrentRegions(split.get(0).getRegion())
                                                .addCurrentRegions(split.get(1).getRegion()))
                                .build()));
        store.raw.clear();

        db.raw().batchPut(alphabet());

        assertThat(store.raw).hasSize(7);
        assertThat(store.calls()).isEqualTo(1 + 1 + 2);
    }

    @Test
    void reportsPartiallyWrittenBatch() {
        RegionError diskFull =
                RegionError.newBuilder()
                        .setStoreNotWritable(StoreNotWritable.newBuilder().setReason("disk full"))
                        .build();
        store.then(new Step.Reject(diskFull));

        assertThatThrownBy(() -> db.raw().batchPut(alphabet()))
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessage(
                        "the write succeeded in only 2 of 3 regions: store 1 at "
                                + storeServer.address()
                                + " rejects writes: disk full")
                .isInstanceOfSatisfying(
                        OutcomeUnknownException.class,
                        partial ->
                                assertThat(partial.resolve())
                                        .isEqualTo(
                                                new WriteOutcome.PartiallyWritten(
                                                        letters('h', 'z'), letters('a', 'g'))));
    }

    /** Lets a batch expire after the stores have received all of its parts. */
    private OutcomeUnknownException expiredBatch() {
        return (OutcomeUnknownException)
                expiredAfter(
                        () -> store.writes() + other.writes() == 3,
                        () -> db.raw().batchPut(alphabet()));
    }

    private static List<Bytes> letters(char first, char last) {
        return IntStream.rangeClosed(first, last)
                .mapToObj(letter -> key(Character.toString(letter)))
                .toList();
    }

    @Test
    void resolvesEachPartOfBatch() {

        store.fromNowOn(new Step.ApplyAndFail(Status.UNAVAILABLE));
        OutcomeUnknownException unknown = expiredBatch();
        assertThat(unknown).hasMessageStartingWith("the write succeeded in only 2 of 3");
        store.fromNowOn(new Step.Respond());

        assertThat(unknown.resolve()).isEqualTo(new WriteOutcome.Written());
        assertThat(store.raw).hasSize(7);
    }

    @Test
    void resolvesUnappliedBatchAsNotApplied() {

        store.fromNowOn(new Step.Fail(Status.UNAVAILABLE));
        other.fromNowOn(new Step.Fail(Status.UNAVAILABLE));
        OutcomeUnknownException unknown = expiredBatch();
        store.fromNowOn(new Step.Respond());
        other.fromNowOn(new Step.Respond());

        assertThat(unknown.resolve()).isEqualTo(new WriteOutcome.NotApplied());
    }

    @Test
    void appliesCasBatchWithinOneRegion() {
        assertThat(
                        db.cas()
                                .batch(
                                        List.of(
                                                CasOperation.swap(key("i"), 0, key("1")),
                                                CasOperation.swap(key("j"), 0, key("2")))))
                .isEqualTo(new CasBatchResult.Swapped(Map.of(key("i"), 1L, key("j"), 1L)));

        assertThat(store.calls()).isZero();
        assertThat(other.cas).hasSize(2);
    }

    @Test
    void sendsCasBatchAcrossRegionsToTheRegionOfItsLowestKey() {
        db.cas()
                .batch(
                        List.of(
                                CasOperation.check(key("i"), 0),
                                CasOperation.swap(key("a"), 0, key("1"))));
        assertThat(store.calls()).isOne();
        assertThat(other.calls()).isZero();
    }

    @Test
    void reportsRejectionWhenEveryRegionRejectsBatch() {
        Step diskFull =
                new Step.Reject(
                        RegionError.newBuilder()
                                .setStoreNotWritable(
                                        StoreNotWritable.newBuilder().setReason("disk full"))
                                .build());
        store.then(diskFull);
        other.then(diskFull, diskFull);

        assertThatThrownBy(() -> db.raw().batchPut(alphabet()))
                .isInstanceOf(RequestRejectedException.class);
    }

    @Test
    void scansOverRegionsAndPages() {
        db.raw().batchPut(alphabet());
        other.maxResponseEntries = 3;

        assertThat(db.raw().scan(KeyRange.ALL, 1_000))
                .extracting(KeyValue::key)
                .containsExactlyElementsOf(alphabet().keySet());
        assertThat(db.raw().scan(new KeyRange(key("f"), key("r")), 1_000)).hasSize(12);
        assertThat(db.raw().scan(new KeyRange(key("f"), key("r")), 5)).hasSize(5);
        assertThat(db.raw().scan(KeyRange.ALL, 0)).isEmpty();
    }

    @Test
    void iteratesPageByPage() {
        db.raw().batchPut(alphabet());
        store.maxResponseEntries = 3;
        other.maxResponseEntries = 3;
        int callsBefore = store.calls();
        List<Bytes> seen = new ArrayList<>();

        Iterable<KeyValue> everything = db.raw().scan(KeyRange.ALL);
        assertThat(store.calls()).isEqualTo(callsBefore);
        for (KeyValue entry : everything) {
            if (seen.isEmpty()) {
                assertThat(store.calls()).isEqualTo(callsBefore + 1);
            }
            seen.add(entry.key());
        }

        assertThat(seen).containsExactlyElementsOf(alphabet().keySet());
        assertThat(everything).hasSize(26); // a second iteration scans again
    }

    @Test
    void requestsNoMoreEntriesThanLimit() {
        db.raw().batchPut(alphabet());

        assertThat(db.raw().scan(KeyRange.ALL, ScanOptions.DEFAULT.withLimit(9))).hasSize(9);

        assertThat(store.scanLimits).containsExactly(9);
        assertThat(other.scanLimits).containsExactly(2);
    }

    @Test
    void resumesScanAfterMaximumLengthKey() {
        Bytes longest = Bytes.wrap(new byte[4 * 1024]);
        db.raw().batchPut(Map.of(longest, key("first"), key("b"), key("second")));

        assertThat(db.raw().scan(new KeyRange(longest.next(), Bytes.EMPTY), 5))
                .extracting(KeyValue::key)
                .containsExactly(key("b"));
    }

    @Test
    void locatesRegionForBoundAfterMaximumLengthKey() {
        Bytes longest = Bytes.wrap(new byte[4 * 1024]);

        assertThat(db.raw().scan(new KeyRange(longest.next(), Bytes.EMPTY), 5)).isEmpty();
    }

    @Test
    void listsAllRegionsPageByPage() {
        placement.routesPerResponse = 1;

        assertThat(db.cluster().regions()).extracting(RegionInfo::id).containsExactly(1L, 2L, 3L);
    }
}
