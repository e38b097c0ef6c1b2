package io.flaredb.server.request;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.proto.kv.CasBatchGetRequest;
import io.flaredb.proto.kv.CasBatchGetResponse;
import io.flaredb.proto.kv.CasBatchRequest;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CasGetResponse;
import io.flaredb.proto.kv.CasIncrementRequest;
import io.flaredb.proto.kv.CasIncrementResponse;
import io.flaredb.proto.kv.CasOperation;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.CasScanRequest;
import io.flaredb.proto.kv.CompareAndDeleteRequest;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.CountRequest;
import io.flaredb.proto.kv.CountResponse;
import io.flaredb.proto.kv.DeleteRangeRequest;
import io.flaredb.proto.kv.ExpiryChange;
import io.flaredb.proto.kv.KeyValue;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.NoExpiry;
import io.flaredb.proto.kv.RawBatchPutRequest;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.proto.kv.RawScanRequest;
import io.flaredb.proto.kv.RawScanResponse;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.ResolveWriteResponse;
import io.flaredb.proto.kv.VersionedEntry;
import io.flaredb.server.DirectCalls;
import io.flaredb.server.FakeClusterClient;
import io.flaredb.server.FakePdClient;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.server.admission.ReadLimits;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the range operations, CAS put and CAS batch get on a region that covers {@code [b, m)}. */
@Timeout(120)
class KvOperationsTest {
    private static final int MAX_RESPONSE_BYTES = 10_000;
    private static final long HOUR_MS = 3_600_000;
    private static final ExpiryChange NO_EXPIRY =
            ExpiryChange.newBuilder().setNone(NoExpiry.getDefaultInstance()).build();
    private static final String OVERSIZED = "c".repeat(SizeLimits.MAX_BOUND_BYTES + 1);

    @TempDir Path dataDir;
    private StoreNode node;
    private RegionContext context;

    @BeforeEach
    void start() {
        ReadLimits limits = new ReadLimits(2, 1 << 20, MAX_RESPONSE_BYTES, 1 << 20);
        node = StoreNode.open(dataDir, TestStores.DEFAULTS.withReadLimits(limits), _ -> {});
        node.join(
                FakePdClient.ofRange(copyFromUtf8("b"), copyFromUtf8("m")),
                FakeClusterClient.of(node),
                "127.0.0.1:1");
        node.start();
        assertThat(node.awaitLeaders(Duration.ofSeconds(30))).isTrue();
        context = DirectCalls.contextOf(node.regionOf(Bytes.utf8("b")));
        for (String key : List.of("b", "c", "d", "e")) {
            rawPut(key);
            casPut(key, key);
        }
    }

    @AfterEach
    void stop() {
        node.close();
    }

    @Test
    void deletesHalfOpenRangeInOneKeySpace() {
        call(KvMethod.RAW_DELETE_RANGE, deleteRange("c", "e").build());
        assertThat(rawKeys()).containsExactly("b", "e");
        assertThat(casKeys()).containsExactly("b", "c", "d", "e");

        call(KvMethod.CAS_DELETE_RANGE, deleteRange("b", "m").build());
        assertThat(rawKeys()).containsExactly("b", "e");
        assertThat(casKeys()).isEmpty();
    }

    @Test
    void doesNotResolveAKeyWithTheResultOfAnotherPartOfTheWrite() {
        call(KvMethod.RAW_DELETE_RANGE, deleteRange("c", "e").setRequestId(id(1)).build());
        var request = ResolveWriteRequest.newBuilder().setContext(context).setRequestId(id(1));

        var inside = call(KvMethod.RESOLVE_WRITE, request.setKey(copyFromUtf8("d")).build());
        var outside = call(KvMethod.RESOLVE_WRITE, request.setKey(copyFromUtf8("e")).build());

        assertThat(inside.hasWritten()).isTrue();
        assertThat(outside.hasNotApplied()).isTrue();
    }

    @Test
    void deletesNothingForEmptyOrInvertedRange() {
        for (var method : List.of(KvMethod.RAW_DELETE_RANGE, KvMethod.CAS_DELETE_RANGE)) {
            assertThat(call(method, deleteRange("c", "c").build()).hasRegionError()).isFalse();
            assertThat(call(method, deleteRange("e", "c").build()).hasRegionError()).isFalse();
        }
        assertThat(rawKeys()).hasSize(4);
        assertThat(casKeys()).hasSize(4);
    }

    @ParameterizedTest
    @CsvSource({"'',m", "a,d", "b,''", "b,ma", "'',''", "m,z"})
    void rejectsRangeDeleteThatExtendsBeyondRegion(String start, String end) {
        assertKeyNotInRegion(KvMethod.RAW_DELETE_RANGE, deleteRange(start, end).build());
        assertKeyNotInRegion(KvMethod.CAS_DELETE_RANGE, deleteRange(start, end).build());

        assertThat(rawKeys()).hasSize(4);
        assertThat(casKeys()).hasSize(4);
    }

    @Test
    void duplicateRangeDeleteKeepsKeysWrittenSince() {
        DeleteRangeRequest raw = deleteRange("b", "m").setRequestId(id(1)).build();
        DeleteRangeRequest cas = deleteRange("b", "m").setRequestId(id(2)).build();
        call(KvMethod.RAW_DELETE_RANGE, raw);
        call(KvMethod.CAS_DELETE_RANGE, cas);
        rawPut("c");
        assertThat(casPut("c", "again")).as("version after a range delete").isGreaterThan(1);

        assertThat(call(KvMethod.RAW_DELETE_RANGE, raw).hasRegionError()).isFalse();
        assertThat(call(KvMethod.CAS_DELETE_RANGE, cas).hasRegionError()).isFalse();

        assertThat(rawKeys()).containsExactly("c");
        assertThat(casKeys()).containsExactly("c");
        assertThat(resolve(id(1)).hasWritten()).isTrue();
        assertThat(resolve(id(2)).hasWritten()).isTrue();
    }

    @Test
    void duplicateDeleteWithoutAVersionSparesANewKey() {
        var put = casPutRequest("f", "v").build();
        var delete =
                CompareAndDeleteRequest.newBuilder()
                        .setContext(put.getContext())
                        .setKey(put.getKey())
                        .setAnyVersion(true);
        for (int sequence = 1; sequence <= 2; sequence++) {
            var request = delete.setRequestId(id(sequence)).build();
            var original = call(KvMethod.COMPARE_AND_DELETE, request);
            call(KvMethod.CAS_PUT, put);

            assertThat(original.hasSwapped()).as("the key existed").isEqualTo(sequence == 2);
            assertThat(call(KvMethod.COMPARE_AND_DELETE, request)).isEqualTo(original);
            assertThat(resolve(id(sequence)).getSwap()).isEqualTo(original);
            assertThat(casKeys()).contains("f");
        }
    }

    @Test
    void batchRejectsAnIncrement() {
        assertInvalid(() -> casBatch(operation("f").setIncrement(1)), "use Commit");
    }

    @Test
    void duplicateIncrementReturnsOriginalResultEvenIfItFailed() {
        assertDuplicateReturnsOriginal("40", 1, CasIncrementResponse.ResultCase.INCREMENTED);
        assertDuplicateReturnsOriginal("x", 2, CasIncrementResponse.ResultCase.NOT_AN_INTEGER);
        assertDuplicateReturnsOriginal(
                Long.toString(Long.MAX_VALUE), 3, CasIncrementResponse.ResultCase.OVERFLOW);
    }

    private void assertDuplicateReturnsOriginal(
            String value, int sequence, CasIncrementResponse.ResultCase expected) {
        var put = casPutRequest("c", value).build();
        call(KvMethod.CAS_PUT, put);
        var increment =
                CasIncrementRequest.newBuilder()
                        .setContext(put.getContext())
                        .setRequestId(id(sequence))
                        .setKey(put.getKey())
                        .setDelta(2)
                        .build();
        var resolve =
                ResolveWriteRequest.newBuilder()
                        .setContext(put.getContext())
                        .setRequestId(id(sequence))
                        .build();

        CasIncrementResponse original = call(KvMethod.CAS_INCREMENT, increment);
        long version = call(KvMethod.CAS_PUT, casPutRequest("c", "0").build()).getVersion();

        assertThat(original.getResultCase()).isEqualTo(expected);
        assertThat(call(KvMethod.CAS_INCREMENT, increment)).isEqualTo(original);
        assertThat(call(KvMethod.RESOLVE_WRITE, resolve).getIncrement()).isEqualTo(original);
        assertThat(call(KvMethod.CAS_PUT, put).getVersion()).isEqualTo(version + 1);
    }

    @Test
    void rejectsFencedRangeDeleteAndCasPut() {
        assertThat(resolve(id(1)).hasNotApplied()).isTrue();

        var deleted =
                call(KvMethod.CAS_DELETE_RANGE, deleteRange("b", "m").setRequestId(id(1)).build());
        var put = call(KvMethod.CAS_PUT, casPutRequest("f", "v").setRequestId(id(1)).build());

        assertThat(deleted.getRegionError().hasSessionExpired()).isTrue();
        assertThat(put.getRegionError().hasSessionExpired()).isTrue();
        assertThat(casKeys()).containsExactly("b", "c", "d", "e");
    }

    @Test
    void duplicateCasPutReturnsOriginalVersion() {
        CasPutRequest put = casPutRequest("c", "first").setRequestId(id(1)).build();
        assertThat(call(KvMethod.CAS_PUT, put).getVersion()).isEqualTo(2);
        assertThat(casPut("c", "second")).isEqualTo(3);

        assertThat(call(KvMethod.CAS_PUT, put).getVersion()).isEqualTo(2);

        assertThat(resolve(id(1)).getSwap().getSwapped().getVersion()).isEqualTo(2);
        assertThat(casBatchGet("c").getEntriesList()).containsExactly(entry("c", 3, "second"));
    }

    @Test
    void rejectsRequestIdOfDifferentKindOfWrite() {
        call(KvMethod.RAW_DELETE_RANGE, deleteRange("b", "c").setRequestId(id(1)).build());
        call(KvMethod.CAS_PUT, casPutRequest("c", "v").setRequestId(id(2)).build());

        assertInvalid(
                () -> call(KvMethod.CAS_PUT, casPutRequest("c", "v").setRequestId(id(1)).build()),
                "belongs to another request");
        assertInvalid(
                () ->
                        call(
                                KvMethod.RAW_DELETE_RANGE,
                                deleteRange("b", "m").setRequestId(id(2)).build()),
                "belongs to another request");
        assertThat(rawKeys()).containsExactly("c", "d", "e");
    }

    @Test
    void casBatchGetReturnsExistingKeysInRequestOrder() {
        CasBatchGetResponse response = casBatchGet("e", "f", "b");

        assertThat(response.getEntriesList())
                .containsExactly(entry("e", 1, "e"), entry("b", 1, "b"));
        assertThat(response.getKeysDone()).isEqualTo(3);
    }

    @Test
    void casBatchGetStopsAtMaxResponseSize() {
        casPut("b", "v".repeat(MAX_RESPONSE_BYTES * 2 / 3));
        casPut("c", "v".repeat(MAX_RESPONSE_BYTES * 2 / 3));

        assertThat(casBatchGet("b", "c").getKeysDone()).isEqualTo(1);
    }

    @Test
    void reverseScanResumesAtExclusiveEndKey() {
        RawScanResponse first =
                call(KvMethod.RAW_SCAN, rawScan("", "").setReverse(true).setLimit(3).build());
        RawScanResponse second =
                call(
                        KvMethod.RAW_SCAN,
                        rawScan("", first.getResumeKey().toStringUtf8()).setReverse(true).build());

        assertThat(keysOf(first)).containsExactly("e", "d", "c");
        assertThat(keysOf(second)).containsExactly("b");
        assertThat(second.hasResumeKey()).isFalse();
    }

    @Test
    void keysOnlyScanOmitsValuesAndKeepsVersions() {
        casPut("e", "again");

        assertThat(
                        call(KvMethod.RAW_SCAN, rawScan("b", "c").setKeysOnly(true).build())
                                .getEntriesList())
                .containsExactly(KeyValue.newBuilder().setKey(copyFromUtf8("b")).build());
        assertThat(
                        call(
                                        KvMethod.CAS_SCAN,
                                        casScan()
                                                .setKeysOnly(true)
                                                .setReverse(true)
                                                .setLimit(2)
                                                .build())
                                .getEntriesList())
                .containsExactly(entry("e", 2, ""), entry("d", 1, ""));
    }

    @Test
    void scansAndCountsStopAtRegionBoundary() {
        // The engine is shared with other regions.
        node.engine().put(Bytes.utf8("a"), Bytes.EMPTY);
        node.engine().put(Bytes.utf8("m"), Bytes.EMPTY);

        assertThat(rawKeys()).containsExactly("b", "c", "d", "e");
        assertThat(keysOf(call(KvMethod.RAW_SCAN, rawScan("d", "z").build())))
                .containsExactly("d", "e");
        assertThat(keysOf(call(KvMethod.RAW_SCAN, rawScan("a", "d").setReverse(true).build())))
                .containsExactly("c", "b");
        assertThat(call(KvMethod.RAW_COUNT, count("", "")).getCount()).isEqualTo(4);
        assertThat(call(KvMethod.RAW_COUNT, count("d", "z")).getCount()).isEqualTo(2);
    }

    @Test
    void rejectsRequestsThatStartOutsideRegion() {
        assertKeyNotInRegion(KvMethod.RAW_SCAN, rawScan("a", "d").build());
        assertKeyNotInRegion(KvMethod.RAW_SCAN, rawScan("c", "z").setReverse(true).build());
        assertKeyNotInRegion(
                KvMethod.CAS_SCAN, casScan().setEndKey(copyFromUtf8("b")).setReverse(true).build());
        assertKeyNotInRegion(KvMethod.RAW_COUNT, count("a", "d"));
        assertKeyNotInRegion(KvMethod.CAS_COUNT, count("m", ""));
        assertKeyNotInRegion(KvMethod.CAS_PUT, casPutRequest("m", "v").build());
        assertThat(casBatchGet("b", "m").getRegionError().hasKeyNotInRegion()).isTrue();
    }

    @Test
    void countsLargeRangeInPages() {
        for (int batch = 0; batch < 10; batch++) {
            var put = RawBatchPutRequest.newBuilder().setContext(context);
            for (int i = 0; i < 10_000; i++) {
                put.addEntriesBuilder().setKey(copyFromUtf8("f" + batch + "-" + i));
            }
            call(KvMethod.RAW_BATCH_PUT, put.build());
        }

        CountResponse first = call(KvMethod.RAW_COUNT, count("", ""));
        CountResponse second =
                call(KvMethod.RAW_COUNT, count(first.getResumeKey().toStringUtf8(), ""));

        assertThat(first.getCount()).isEqualTo(100_000);
        assertThat(second.getCount()).isEqualTo(4);
        assertThat(second.hasResumeKey()).isFalse();
        assertThat(call(KvMethod.CAS_COUNT, count("c", "")).getCount()).isEqualTo(3);
    }

    @Test
    void rejectsInvalidInput() {
        assertInvalid(
                () -> call(KvMethod.RAW_DELETE_RANGE, deleteRange(OVERSIZED, "m").build()),
                "start key is 4098 bytes");
        assertInvalid(
                () -> call(KvMethod.CAS_DELETE_RANGE, deleteRange("b", OVERSIZED).build()),
                "end key is 4098 bytes");
        assertInvalid(
                () -> call(KvMethod.RAW_COUNT, count(OVERSIZED, "")), "start key is 4098 bytes");
        assertInvalid(
                () -> call(KvMethod.CAS_COUNT, count("", OVERSIZED)), "end key is 4098 bytes");
        assertInvalid(
                () -> call(KvMethod.CAS_SCAN, casScan().setReverse(true).setLimit(0).build()),
                "scan limit is 0");
        assertInvalid(() -> casPut("", "v"), "key is empty");
        assertInvalid(
                () -> casPut("c", "v".repeat(SizeLimits.MAX_VALUE_BYTES + 1)),
                "value is 4194305 bytes");
        assertInvalid(() -> casBatchGet("b", ""), "key is empty");
        assertInvalid(
                () -> casBatchGet(Collections.nCopies(10_001, "b").toArray(String[]::new)),
                "10001");
    }

    @Test
    void everyWriteSetsATtlAndEveryReadReportsIt() {
        ByteString value = copyFromUtf8("v");
        call(KvMethod.CAS_PUT, casPutRequest("b", "v").setExpiry(ttl(HOUR_MS)).build());
        call(
                KvMethod.COMPARE_AND_SWAP,
                CompareAndSwapRequest.newBuilder()
                        .setContext(context)
                        .setKey(copyFromUtf8("c"))
                        .setExpectedVersion(1)
                        .setExpiry(ttl(HOUR_MS))
                        .build());
        casBatch(
                operation("d").setSwap(value).setExpectedVersion(1).setExpiry(ttl(HOUR_MS)),
                operation("e").setPut(value).setExpiry(ttl(HOUR_MS)));
        call(
                KvMethod.CAS_INCREMENT,
                CasIncrementRequest.newBuilder()
                        .setContext(context)
                        .setKey(copyFromUtf8("f"))
                        .setExpiry(ttl(HOUR_MS))
                        .build());

        for (List<VersionedEntry> entries :
                List.of(
                        casBatchGet("b", "c", "d", "e", "f").getEntriesList(),
                        call(KvMethod.CAS_SCAN, casScan().build()).getEntriesList(),
                        call(KvMethod.CAS_SCAN, casScan().setKeysOnly(true).build())
                                .getEntriesList())) {
            assertThat(entries)
                    .hasSize(5)
                    .allSatisfy(
                            entry -> assertThat(entry.getTtlMs()).isBetween(HOUR_MS / 2, HOUR_MS));
        }
        call(KvMethod.CAS_PUT, casPutRequest("b", "kept").setKeepExpiry(true).build());
        assertThat(casGet("b").getTtlMs()).isBetween(HOUR_MS / 2, HOUR_MS);
        call(KvMethod.CAS_PUT, casPutRequest("b", "v").setExpiry(NO_EXPIRY).build());
        assertThat(casGet("b").hasTtlMs()).isFalse();
    }

    @Test
    void rejectsInvalidExpiryAndChangesNothing() {
        ByteString value = copyFromUtf8("v");
        Map.of(
                        ttl(0),
                        "TTL is 0 ms",
                        ttl(ExpiryLimits.MAX_TTL_MS + 1),
                        "10 years",
                        ttl(-1),
                        "10 years",
                        ExpiryChange.getDefaultInstance(),
                        "the expiry is empty",
                        ExpiryChange.newBuilder().setLeaseId(value).build(),
                        "lease ID is 1 bytes")
                .forEach((expiry, message) -> {
                    assertInvalid(
                            () ->
                                    call(
                                            KvMethod.CAS_PUT,
                                            casPutRequest("c", "v").setExpiry(expiry).build()),
                            message);
                    assertInvalid(
                            () -> casBatch(operation("c").setPut(value).setExpiry(expiry)),
                            message);
                });
        assertInvalid(
                () -> casBatch(operation("c").setPut(value).setExpectedVersion(1)), "use a swap");
        CasOperation.Builder delete = operation("c").setExpectedVersion(1).setExpiry(NO_EXPIRY);
        delete.getDeleteBuilder();
        assertInvalid(() -> casBatch(delete), "only on a swap, put or increment");

        assertThat(casBatchGet("c").getEntriesList()).containsExactly(entry("c", 1, "c"));
    }

    private static ExpiryChange ttl(long millis) {
        return ExpiryChange.newBuilder().setTtlMs(millis).build();
    }

    private static CasOperation.Builder operation(String key) {
        return CasOperation.newBuilder().setKey(copyFromUtf8(key));
    }

    private void casBatch(CasOperation.Builder... operations) {
        var request = CasBatchRequest.newBuilder().setContext(context);
        List.of(operations).forEach(request::addOperations);
        assertThat(call(KvMethod.CAS_BATCH, request.build()).hasSwapped()).isTrue();
    }

    private CasGetResponse casGet(String key) {
        return call(
                KvMethod.CAS_GET,
                CasGetRequest.newBuilder().setContext(context).setKey(copyFromUtf8(key)).build());
    }

    private <Q, R> R call(KvMethod<Q, R> method, Q request) {
        return DirectCalls.execute(node, method, request, DirectCalls.EMBEDDED).join();
    }

    private <Q, R> void assertKeyNotInRegion(KvMethod<Q, R> method, Q request) {
        assertThat(method.regionError(call(method, request)))
                .isNotNull()
                .matches(RegionError::hasKeyNotInRegion);
    }

    private static void assertInvalid(ThrowingCallable call, String message) {
        assertThatThrownBy(call).hasMessageContainingAll("INVALID_ARGUMENT", message);
    }

    private void rawPut(String key) {
        ByteString bytes = copyFromUtf8(key);
        call(
                KvMethod.RAW_PUT,
                RawPutRequest.newBuilder()
                        .setContext(context)
                        .setKey(bytes)
                        .setValue(bytes)
                        .build());
    }

    private long casPut(String key, String value) {
        return call(KvMethod.CAS_PUT, casPutRequest(key, value).build()).getVersion();
    }

    private CasPutRequest.Builder casPutRequest(String key, String value) {
        return CasPutRequest.newBuilder()
                .setContext(context)
                .setKey(copyFromUtf8(key))
                .setValue(copyFromUtf8(value));
    }

    private CasBatchGetResponse casBatchGet(String... keys) {
        var request = CasBatchGetRequest.newBuilder().setContext(context);
        List.of(keys).forEach(key -> request.addKeys(copyFromUtf8(key)));
        return call(KvMethod.CAS_BATCH_GET, request.build());
    }

    private DeleteRangeRequest.Builder deleteRange(String start, String end) {
        return DeleteRangeRequest.newBuilder()
                .setContext(context)
                .setStartKey(copyFromUtf8(start))
                .setEndKey(copyFromUtf8(end));
    }

    private CountRequest count(String start, String end) {
        return CountRequest.newBuilder()
                .setContext(context)
                .setStartKey(copyFromUtf8(start))
                .setEndKey(copyFromUtf8(end))
                .build();
    }

    private RawScanRequest.Builder rawScan(String start, String end) {
        return RawScanRequest.newBuilder()
                .setContext(context)
                .setStartKey(copyFromUtf8(start))
                .setEndKey(copyFromUtf8(end))
                .setLimit(100);
    }

    private CasScanRequest.Builder casScan() {
        return CasScanRequest.newBuilder().setContext(context).setLimit(100);
    }

    private ResolveWriteResponse resolve(RequestId id) {
        return call(
                KvMethod.RESOLVE_WRITE,
                ResolveWriteRequest.newBuilder().setContext(context).setRequestId(id).build());
    }

    private List<String> rawKeys() {
        return keysOf(call(KvMethod.RAW_SCAN, rawScan("", "").build()));
    }

    private List<String> casKeys() {
        return call(KvMethod.CAS_SCAN, casScan().build()).getEntriesList().stream()
                .map(entry -> entry.getKey().toStringUtf8())
                .toList();
    }

    private static List<String> keysOf(RawScanResponse response) {
        return response.getEntriesList().stream()
                .map(entry -> entry.getKey().toStringUtf8())
                .toList();
    }

    private static VersionedEntry entry(String key, long version, String value) {
        return VersionedEntry.newBuilder()
                .setKey(copyFromUtf8(key))
                .setVersion(version)
                .setValue(copyFromUtf8(value))
                .build();
    }

    private static RequestId id(long sequence) {
        return RequestId.newBuilder()
                .setClientId(1)
                .setSessionStartMs(1)
                .setSequence(sequence)
                .setLowestInFlight(1)
                .build();
    }
}
