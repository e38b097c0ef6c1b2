package io.flaredb.cluster;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.kv.BatchCommandsRequest;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.CasBatchGetRequest;
import io.flaredb.proto.kv.CasBatchRequest;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CasIncrementRequest;
import io.flaredb.proto.kv.CasIncrementResponse;
import io.flaredb.proto.kv.CasOperation;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.CasScanRequest;
import io.flaredb.proto.kv.CommandError;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.CompareAndDeleteRequest;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.CountRequest;
import io.flaredb.proto.kv.CountResponse;
import io.flaredb.proto.kv.DeleteRangeRequest;
import io.flaredb.proto.kv.ExpiryChange;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareKvGrpc.FlareKvBlockingStub;
import io.flaredb.proto.kv.FlareKvInternalGrpc;
import io.flaredb.proto.kv.KeyValue;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.LeaseKeysResponse;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.proto.kv.RawBatchGetRequest;
import io.flaredb.proto.kv.RawBatchGetResponse;
import io.flaredb.proto.kv.RawBatchPutRequest;
import io.flaredb.proto.kv.RawDeleteRequest;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.kv.RawGetResponse;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.proto.kv.RawPutResponse;
import io.flaredb.proto.kv.RawScanRequest;
import io.flaredb.proto.kv.RawScanResponse;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.ScannedRange;
import io.flaredb.proto.meta.Region;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.server.admission.ReadLimits;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.proxy.KvProxy;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.Responder;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Sends requests without a region context to a store that joined a cluster of three regions without
 * a replica.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
class ForwardingTest {
    private static final int MAX_RESPONSE_BYTES = 4_096;
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private static final List<String> KEYS = List.of("a", "b", "f", "g", "h", "p", "q", "z");
    private static final StoreOptions OPTIONS =
            LocalCluster.DEFAULTS
                    .withInitialRegions(
                            new InitialRegions(1, List.of(Bytes.utf8("g"), Bytes.utf8("p"))))
                    .withReadLimits(new ReadLimits(2, 1 << 20, MAX_RESPONSE_BYTES, 64 << 20));

    private LocalCluster cluster;
    private StoreServer gateway;
    private ManagedChannel channel;

    @BeforeAll
    void start(@TempDir Path directory) {
        cluster = LocalCluster.start(directory, OPTIONS);
        gateway =
                StoreServer.start(
                        directory.resolve("gateway"),
                        HostAndPort.parse("127.0.0.1:0"),
                        List.of(HostAndPort.parse(cluster.placementAddress())),
                        OPTIONS,
                        _ -> {});
        channel = channelTo(address(viaLeader()));
    }

    @AfterAll
    void stop() {
        channel.shutdownNow();
        gateway.close();
        cluster.close();
    }

    @BeforeEach
    void deleteAllKeys() {
        kv().rawDeleteRange(DeleteRangeRequest.getDefaultInstance());
        kv().casDeleteRange(DeleteRangeRequest.getDefaultInstance());
    }

    @ParameterizedTest
    @ValueSource(strings = {"a", "g", "z"})
    void servesSingleKeyOperations(String name) {
        ByteString key = copyFromUtf8(name);
        ByteString value = copyFromUtf8("41");
        RawGetRequest get = RawGetRequest.newBuilder().setKey(key).build();
        assertThat(kv().rawPut(RawPutRequest.newBuilder().setKey(key).setValue(value).build()))
                .isEqualTo(RawPutResponse.getDefaultInstance());
        assertThat(kv().rawGet(get).getValue()).isEqualTo(value);
        assertThat(
                        kv().rawGet(
                                        get.toBuilder()
                                                .setContext(
                                                        RegionContext.newBuilder()
                                                                .setStaleRead(true))
                                                .build())
                                .getValue())
                .isEqualTo(value);
        kv().rawDelete(RawDeleteRequest.newBuilder().setKey(key).build());
        assertThat(kv().rawGet(get)).isEqualTo(RawGetResponse.getDefaultInstance());

        long version =
                kv().casPut(CasPutRequest.newBuilder().setKey(key).setValue(value).build())
                        .getVersion();
        assertThat(kv().casIncrement(increment(name).build()).getIncremented().getValue())
                .isEqualTo(42);
        assertThat(
                        kv().compareAndSwap(
                                        CompareAndSwapRequest.newBuilder()
                                                .setKey(key)
                                                .setExpectedVersion(version)
                                                .setWantCurrentValue(true)
                                                .build())
                                .getConflict()
                                .getCurrentValue())
                .isEqualTo(copyFromUtf8("42"));
        assertThat(kv().casGet(CasGetRequest.newBuilder().setKey(key).build()).getVersion())
                .isEqualTo(version + 1);
        assertThat(
                        kv().compareAndDelete(
                                        CompareAndDeleteRequest.newBuilder()
                                                .setKey(key)
                                                .setExpectedVersion(version + 1)
                                                .build())
                                .hasSwapped())
                .isTrue();
    }

    @Test
    void scanFillsItsLimitAcrossRegionsInBothDirections() {
        kv().rawBatchPut(batchPut(KEYS, 1).build());
        KEYS.forEach(key -> kv().casIncrement(increment(key).build()));

        assertThat(scan("", "", 100, false)).containsExactly(KEYS);
        assertThat(scan("", "", 100, true)).containsExactly(KEYS.reversed());
        assertThat(scan("b", "z", 4, false))
                .containsExactly(List.of("b", "f", "g", "h"), List.of("p", "q"));
        assertThat(scan("", "p", 3, true))
                .containsExactly(List.of("h", "g", "f"), List.of("b", "a"));
        assertThat(scan("z", "a", 3, false)).containsExactly(List.of());
        assertThat(
                        kv().casScan(
                                        CasScanRequest.newBuilder()
                                                .setLimit(100)
                                                .setReverse(true)
                                                .build())
                                .getEntriesList())
                .extracting(entry -> entry.getKey().toStringUtf8())
                .isEqualTo(KEYS.reversed());
    }

    @ParameterizedTest
    @ValueSource(ints = {700, 1_500, 5_000})
    void pagesOfLargeValuesOmitNoKey(int valueBytes) {
        kv().rawBatchPut(batchPut(KEYS, valueBytes).build());

        assertThat(scan("", "", 100, false))
                .hasSizeGreaterThan(1)
                .flatMap(page -> page)
                .isEqualTo(KEYS);
        assertThat(scan("", "", 100, true))
                .hasSizeGreaterThan(1)
                .flatMap(page -> page)
                .isEqualTo(KEYS.reversed());
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 700, 1_500, 5_000})
    void batchGetReturnsAPrefixInRequestOrder(int valueBytes) {
        kv().rawBatchPut(batchPut(KEYS, valueBytes).build());
        List<ByteString> remaining =
                Stream.of("z", "a", "missing", "h", "a", "q", "b", "g", "f")
                        .map(ByteString::copyFromUtf8)
                        .toList();

        List<String> found = new ArrayList<>();
        while (!remaining.isEmpty()) {
            RawBatchGetResponse page =
                    kv().rawBatchGet(RawBatchGetRequest.newBuilder().addAllKeys(remaining).build());
            assertThat(page.getKeysDone())
                    .isGreaterThanOrEqualTo(
                            Math.clamp(
                                    MAX_RESPONSE_BYTES / (valueBytes + 20), 1, remaining.size()));
            found.addAll(keysOf(page.getEntriesList()));
            remaining = remaining.subList(page.getKeysDone(), remaining.size());
        }

        assertThat(found).containsExactly("z", "a", "h", "a", "q", "b", "g", "f");
    }

    @Test
    void countsAndDeletesRangesAcrossRegions() {
        kv().rawBatchPut(batchPut(KEYS, 1).build());
        KEYS.forEach(key -> kv().casIncrement(increment(key).build()));
        assertThat(kv().rawCount(CountRequest.getDefaultInstance()))
                .isEqualTo(CountResponse.newBuilder().setCount(8).build());

        var middle =
                DeleteRangeRequest.newBuilder()
                        .setStartKey(copyFromUtf8("b"))
                        .setEndKey(copyFromUtf8("q"))
                        .build();
        kv().rawDeleteRange(middle);
        assertThat(scan("", "", 100, false)).containsExactly(List.of("a", "q", "z"));
        assertThat(kv().casCount(CountRequest.getDefaultInstance()).getCount()).isEqualTo(8);
        kv().casDeleteRange(middle);
        assertThat(
                        kv().casBatchGet(
                                        CasBatchGetRequest.newBuilder()
                                                .addAllKeys(
                                                        KEYS.stream()
                                                                .map(ByteString::copyFromUtf8)
                                                                .toList())
                                                .build())
                                .getEntriesList())
                .extracting(entry -> entry.getKey().toStringUtf8())
                .containsExactly("a", "q", "z");
    }

    @Test
    void casBatchAcrossRegionsIsAppliedOnce() {
        var batch = casBatch("z", "a").toBuilder().setRequestId(newId()).build();
        var first = kv().casBatch(batch);
        assertThat(first.getSwapped().getVersionsCount()).isEqualTo(2);
        assertThat(kv().casBatch(batch)).isEqualTo(first);
        assertThat(kv().casCount(CountRequest.getDefaultInstance()).getCount()).isEqualTo(2);
    }

    @Test
    void commitIsAppliedOnceAndCanBeResolved() {
        var commit =
                CommitRequest.newBuilder()
                        .setRequestId(newId())
                        .addRanges(ScannedRange.getDefaultInstance())
                        .addAllOperations(casBatch("z", "a").getOperationsList())
                        .build();
        var first = kv().commit(commit);
        assertThat(first.getTimestamp()).isPositive();
        assertThat(kv().commit(commit)).isEqualTo(first);
        var resolve =
                ResolveWriteRequest.newBuilder()
                        .setRequestId(commit.getRequestId())
                        .setKey(ByteString.EMPTY)
                        .setCommit(true);
        assertThat(kv().resolveWrite(resolve.build()).getCommit()).isEqualTo(first);
    }

    @Test
    void deduplicatesARetryThroughAnotherStore() {
        CasIncrementRequest increment = increment("z").setRequestId(newId()).build();
        RawBatchPutRequest batch = batchPut(KEYS, 1).setRequestId(newId()).build();
        CasIncrementResponse first = kv().casIncrement(increment);
        kv().rawBatchPut(batch);
        kv().rawDeleteRange(DeleteRangeRequest.getDefaultInstance());

        ManagedChannel other = channelTo(address(!viaLeader()));
        try {
            assertThat(stub(other).casIncrement(increment)).isEqualTo(first);
            stub(other).rawBatchPut(batch);
        } finally {
            other.shutdownNow();
        }

        assertThat(kv().rawCount(CountRequest.getDefaultInstance()).getCount()).isZero();
        assertThat(kv().resolveWrite(resolve(increment.getRequestId(), "z")).getIncrement())
                .isEqualTo(first);
    }

    @Test
    void putWithoutAnExpiryRemovesTheTtlUnlessItKeepsIt() {
        var put = CasPutRequest.newBuilder().setKey(copyFromUtf8("a")).build();
        var expiring = put.toBuilder().setExpiry(ExpiryChange.newBuilder().setTtlMs(3_600_000));
        var operation = CasOperation.newBuilder().setKey(put.getKey()).setPut(put.getValue());
        var get = CasGetRequest.newBuilder().setKey(put.getKey()).build();
        for (boolean keep : List.of(true, false)) {
            kv().casPut(expiring.build());
            kv().casPut(put.toBuilder().setKeepExpiry(keep).build());
            assertThat(kv().casGet(get).hasTtlMs()).isEqualTo(keep);
            kv().casPut(expiring.build());
            kv().casBatch(
                            CasBatchRequest.newBuilder()
                                    .addOperations(operation.setKeepExpiry(keep))
                                    .build());
            assertThat(kv().casGet(get).hasTtlMs()).isEqualTo(keep);
        }
        failure(
                () -> kv().casPut(expiring.setKeepExpiry(true).build()),
                Status.Code.INVALID_ARGUMENT);
    }

    @Test
    void rejectsAnotherWriteUnderAUsedId() {
        var increment = increment("z").setRequestId(newId()).build();
        var batch = batchPut(KEYS, 1).setRequestId(newId()).build();
        var casBatch = casBatch("b", "q").toBuilder().setRequestId(newId()).build();
        var first = kv().casIncrement(increment);
        kv().rawBatchPut(batch);
        kv().casBatch(casBatch);
        var ofAnotherCopy = increment.getRequestId().toBuilder().setNonce(1);

        List.<Runnable>of(
                        () -> kv().casIncrement(increment.toBuilder().setDelta(2).build()),
                        () ->
                                kv().casIncrement(
                                                increment.toBuilder()
                                                        .setRequestId(ofAnotherCopy)
                                                        .build()),
                        () ->
                                kv().casBatch(
                                                casBatch("a", "p").toBuilder()
                                                        .setRequestId(casBatch.getRequestId())
                                                        .build()))
                .forEach(write -> failure(write, Status.Code.ABORTED));
        assertThatExceptionOfType(StatusRuntimeException.class)
                .isThrownBy(() ->
                        kv().rawBatchPut(
                                        batchPut(KEYS, 2)
                                                .setRequestId(batch.getRequestId())
                                                .build()));

        assertThat(kv().casIncrement(increment)).isEqualTo(first);
        assertThat(kv().casCount(CountRequest.getDefaultInstance()).getCount()).isEqualTo(3);
    }

    @Test
    void resolveWriteFencesTheId() {
        RequestId id = newId();
        assertThat(
                        failure(
                                () ->
                                        kv().resolveWrite(
                                                        ResolveWriteRequest.newBuilder()
                                                                .setRequestId(id)
                                                                .build()),
                                Status.Code.INVALID_ARGUMENT))
                .hasMessageContaining("key is missing");
        assertThat(kv().resolveWrite(resolve(id, "z")).hasNotApplied()).isTrue();

        assertThat(
                        trailer(
                                failure(
                                        () ->
                                                kv().casIncrement(
                                                                increment("z")
                                                                        .setRequestId(id)
                                                                        .build()),
                                        Status.Code.ABORTED),
                                "flaredb-min-session-start-ms"))
                .hasSize(1);
        assertThat(kv().casCount(CountRequest.getDefaultInstance()).getCount()).isZero();
    }

    @Test
    void writeThatSucceedsInSomeRegionsHasAnUnknownOutcome() {
        RequestId id = newId();
        kv().resolveWrite(resolve(id, "z"));

        assertThat(
                        failure(
                                () -> kv().rawBatchPut(batchPut(KEYS, 1).setRequestId(id).build()),
                                Status.Code.UNKNOWN))
                .hasMessageContaining("only 2 of 3 regions");
    }

    @Test
    void validatesBeforeForwarding() {
        RegionContext.Builder context =
                RegionContext.newBuilder().setClusterId(gateway.node().identity().clusterId());
        failure(() -> kv().casIncrement(increment("").build()), Status.Code.INVALID_ARGUMENT);

        failure(
                () ->
                        kv().casIncrement(
                                        increment("a")
                                                .setContext(
                                                        context.clone()
                                                                .setClusterId(
                                                                        context.getClusterId() + 1))
                                                .build()),
                Status.Code.FAILED_PRECONDITION);

        assertThat(kv().rawCount(CountRequest.newBuilder().setContext(context).build()).getCount())
                .isZero();
        assertThat(kv().casCount(CountRequest.newBuilder().setContext(context).build()).getCount())
                .isZero();
    }

    @Test
    void forwardsTheCommandsOfAStream() throws Exception {
        RequestId fenced = newId();
        kv().resolveWrite(resolve(fenced, "z"));
        var commands = BatchCommandsRequest.newBuilder();
        commands.addCommandsBuilder().setId(0).setCasIncrement(increment("z").setRequestId(fenced));
        IntStream.rangeClosed(1, 100)
                .forEach(id ->
                        commands.addCommandsBuilder().setId(id).setCasIncrement(increment("z")));

        var call =
                FlareKvInternalGrpc.newBlockingV2Stub(channel)
                        .withDeadlineAfter(TIMEOUT)
                        .batchCommands();
        call.write(commands.build());
        call.halfClose();
        Map<Long, BatchResponse> responses = new HashMap<>();
        for (var message = call.read(); message != null; message = call.read()) {
            message.getResponsesList()
                    .forEach(response -> responses.put(response.getId(), response));
        }

        assertThat(responses.remove(0L))
                .extracting(BatchResponse::getError)
                .returns(Status.Code.ABORTED.value(), CommandError::getCode)
                .matches(CommandError::hasSessionExpired);
        assertThat(responses.values())
                .extracting(
                        response -> (int) response.getCasIncrement().getIncremented().getValue())
                .containsExactlyInAnyOrderElementsOf(
                        IntStream.rangeClosed(1, 100).boxed().toList());
    }

    @Test
    void appliesAWriteWithoutAnIdOnceIfItsResponseIsLost(@TempDir Path directory) throws Exception {
        // Too large for the batch stream, which the lossy proxy does not forward.
        var create =
                CompareAndSwapRequest.newBuilder()
                        .setKey(copyFromUtf8("k"))
                        .setValue(ByteString.copyFrom(new byte[64 * 1024]))
                        .build();
        try (LocalCluster single = LocalCluster.start(directory);
                FlareDb db =
                        FlareDb.connect(single.placementAddress(), LocalCluster.CLIENT_OPTIONS);
                LossyProxy lossy =
                        new LossyProxy(
                                single.placementAddress(),
                                db.cluster().stores().getFirst().address());
                var client =
                        ClusterClient.connect(
                                List.of(HostAndPort.parse(lossy.address())),
                                InsecureChannelCredentials.create(),
                                new NoRegions());
                KvProxy proxy = new KvProxy(client, () -> 0, MAX_RESPONSE_BYTES)) {
            CompletableFuture<String> dropped = new CompletableFuture<>();
            lossy.dropNextWriteResponse(() -> dropped.complete("dropped"));
            CompletableFuture<Object> outcome = new CompletableFuture<>();

            proxy.forward(
                    KvMethod.COMPARE_AND_SWAP,
                    create,
                    () -> CallerIdentity.ANONYMOUS,
                    null,
                    new Responder<>() {
                        @Override
                        public void respond(CompareAndSwapResponse response) {
                            outcome.complete(response.getResultCase());
                        }

                        @Override
                        public void fail(RequestFailure failure) {
                            outcome.complete(failure);
                        }
                    });

            // A second execution would conflict with the first.
            assertThat(outcome.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS))
                    .isEqualTo(CompareAndSwapResponse.ResultCase.SWAPPED);
            assertThat(dropped).isDone();
        }
    }

    @Test
    void servesLeasesWhoseIdsAndKeysAreInSeveralRegions() {
        long ttlMs = 3_600_000;
        List<ByteString> ids =
                Stream.of("zzzzzzzz", "aaaaaaaa", "hhhhhhhh")
                        .map(prefix ->
                                kv().leaseGrant(
                                                LeaseGrantRequest.newBuilder()
                                                        .setIdPrefix(copyFromUtf8(prefix))
                                                        .setTtlMs(ttlMs)
                                                        .build())
                                        .getLeaseId())
                        .toList();
        ByteString id = ids.get(1);
        ExpiryChange attach = ExpiryChange.newBuilder().setLeaseId(id).build();
        KEYS.forEach(key -> kv().casIncrement(increment(key).setExpiry(attach).build()));

        LeaseKeysResponse keys =
                kv().leaseKeys(LeaseKeysRequest.newBuilder().setLeaseId(id).build());
        assertThat(keys.getKeysList()).map(ByteString::toStringUtf8).isEqualTo(KEYS);
        assertThat(keys.hasResumeKey()).isFalse();

        LeaseRevokeRequest revoke =
                LeaseRevokeRequest.newBuilder().setLeaseId(id).setRequestId(newId()).build();
        assertThat(kv().leaseRevoke(revoke).hasLeaseEnded()).isFalse();
        assertThat(kv().casCount(CountRequest.getDefaultInstance()).getCount()).isZero();
        assertThat(kv().leaseRevoke(revoke).hasLeaseEnded()).as("a duplicate").isFalse();
        assertThat(kv().casIncrement(increment("z").setExpiry(attach).build()).hasLeaseEnded())
                .isTrue();

        assertThat(
                        kv().leaseKeepAlive(
                                        LeaseKeepAliveRequest.newBuilder()
                                                .addAllLeaseIds(ids)
                                                .addLeaseIds(ids.getFirst())
                                                .build())
                                .getTtlMsList())
                .containsExactly(ttlMs, 0L, ttlMs, ttlMs);
        assertThat(
                        kv().leaseGet(LeaseGetRequest.newBuilder().addAllLeaseIds(ids).build())
                                .getLeasesList())
                .map(LeaseStatus::getTtlMs)
                .containsExactly(ttlMs, 0L, ttlMs);
    }

    @Test
    void retriedGrantWithoutPrefixReturnsTheSameLease() {
        LeaseGrantRequest.Builder grant = LeaseGrantRequest.newBuilder().setTtlMs(60_000);
        assertThat(kv().leaseGrant(grant.build())).isNotEqualTo(kv().leaseGrant(grant.build()));
        for (int i = 0; i < 10; i++) {
            LeaseGrantRequest request = grant.setRequestId(newId()).build();
            assertThat(kv().leaseGrant(request).getLeaseId())
                    .hasSize(16)
                    .isEqualTo(kv().leaseGrant(request).getLeaseId());
        }
    }

    /** Returns the keys of each page. */
    private List<List<String>> scan(String start, String end, int limit, boolean reverse) {
        var request =
                RawScanRequest.newBuilder()
                        .setStartKey(copyFromUtf8(start))
                        .setEndKey(copyFromUtf8(end))
                        .setLimit(limit)
                        .setReverse(reverse);
        List<List<String>> pages = new ArrayList<>();
        while (true) {
            RawScanResponse page = kv().rawScan(request.build());
            if (pages.isEmpty() || page.getEntriesCount() > 0) {
                pages.add(keysOf(page.getEntriesList()));
            }
            if (!page.hasResumeKey()) {
                return pages;
            } else if (reverse) {
                request.setEndKey(page.getResumeKey());
            } else {
                request.setStartKey(page.getResumeKey());
            }
        }
    }

    /** Also checks that only a single entry exceeds the maximum response size. */
    private static List<String> keysOf(List<KeyValue> page) {
        if (page.size() > 1) {
            assertThat(page.stream().mapToInt(entry -> entry.getValue().size()).sum())
                    .isLessThanOrEqualTo(MAX_RESPONSE_BYTES);
        }
        return page.stream().map(entry -> entry.getKey().toStringUtf8()).toList();
    }

    private static RawBatchPutRequest.Builder batchPut(List<String> keys, int valueBytes) {
        var request = RawBatchPutRequest.newBuilder();
        keys.forEach(key ->
                request.addEntriesBuilder()
                        .setKey(copyFromUtf8(key))
                        .setValue(ByteString.copyFrom(new byte[valueBytes])));
        return request;
    }

    private static CasBatchRequest casBatch(String... keys) {
        var request = CasBatchRequest.newBuilder();
        for (String key : keys) {
            request.addOperationsBuilder().setKey(copyFromUtf8(key)).setSwap(ByteString.EMPTY);
        }
        return request.build();
    }

    static CasIncrementRequest.Builder increment(String key) {
        return CasIncrementRequest.newBuilder().setKey(copyFromUtf8(key)).setDelta(1);
    }

    private static ResolveWriteRequest resolve(RequestId id, String key) {
        return ResolveWriteRequest.newBuilder().setRequestId(id).setKey(copyFromUtf8(key)).build();
    }

    private static RequestId newId() {
        return RequestId.newBuilder()
                .setClientId(ThreadLocalRandom.current().nextLong())
                .setSequence(1)
                .setSessionStartMs(System.currentTimeMillis())
                .build();
    }

    static StatusRuntimeException failure(Runnable call, Status.Code expected) {
        StatusRuntimeException failure =
                catchThrowableOfType(StatusRuntimeException.class, call::run);
        assertThat(failure).isNotNull();
        assertThat(failure.getStatus().getCode()).as(failure.getMessage()).isEqualTo(expected);
        return failure;
    }

    static List<String> trailer(StatusRuntimeException failure, String name) {
        Metadata trailers = Objects.requireNonNull(failure.getTrailers());
        String value = trailers.get(Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER));
        return value == null ? List.of() : List.of(value);
    }

    boolean viaLeader() {
        return false;
    }

    private String address(boolean ofLeader) {
        return ofLeader ? cluster.storeAddress() : gateway.address().toString();
    }

    private FlareKvBlockingStub kv() {
        return stub(channel);
    }

    private static FlareKvBlockingStub stub(ManagedChannel channel) {
        return FlareKvGrpc.newBlockingStub(channel).withDeadlineAfter(TIMEOUT);
    }

    static ManagedChannel channelTo(String address) {
        return Grpc.newChannelBuilder(address, InsecureChannelCredentials.create()).build();
    }

    static final class NoRegions implements ClusterClient.LocalRegions {
        @Override
        public @Nullable Region findLed(Bytes key) {
            return null;
        }

        @Override
        public <Q, R> CompletableFuture<R> execute(KvMethod<Q, R> method, Q request) {
            throw new AssertionError();
        }
    }
}
