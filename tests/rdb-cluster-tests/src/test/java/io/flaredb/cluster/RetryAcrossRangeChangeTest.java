package io.flaredb.cluster;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.KeyValue;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.internal.remote.RemoteBackend;
import io.flaredb.client.internal.transport.ClientIdentity;
import io.flaredb.client.internal.transport.ClientThreads;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.DeleteRangeRequest;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RawBatchPutRequest;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.cluster.BackendClusterClient;
import io.grpc.Context;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A write is applied once if a split or a merge comes between its attempts. Each test starts with
 * one region.
 */
@Tag("ci")
@Timeout(120)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
class RetryAcrossRangeChangeTest {
    private static final Bytes LEFT = utf8("a");
    private static final Bytes RIGHT = utf8("z");
    private static final Bytes LATER = utf8("later");

    /** Too large for the batch stream, which the proxy does not forward. */
    private static final Bytes LARGE = Bytes.wrap(new byte[64 * 1024]);

    private LocalCluster cluster;
    private FlareDb db;
    private LossyProxy proxy;
    private FlareDb proxied;
    private ManagedChannel channel;
    private FlareKvGrpc.FlareKvBlockingStub forwarding;
    private RequestId id = RequestId.getDefaultInstance();

    @BeforeAll
    void start(@TempDir Path directory) throws IOException {
        cluster = LocalCluster.start(directory);
        db = FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS);
        String store = db.cluster().stores().getFirst().address();
        proxy = new LossyProxy(cluster.placementAddress(), store);
        proxied = FlareDb.connect(proxy.address(), LocalCluster.CLIENT_OPTIONS);
        channel = Grpc.newChannelBuilder(store, InsecureChannelCredentials.create()).build();
        forwarding = FlareKvGrpc.newBlockingStub(channel);
    }

    @AfterAll
    void stop() {
        channel.shutdownNow();
        proxied.close();
        proxy.close();
        db.close();
        cluster.close();
    }

    @BeforeEach
    void reset() {
        merge();
        proxied.raw().deleteRange(KeyRange.ALL); // also updates the routes
        proxied.cas().deleteRange(KeyRange.ALL);
        id =
                RequestId.newBuilder()
                        .setClientId(id.getClientId() + 1)
                        .setSessionStartMs(System.currentTimeMillis())
                        .setSequence(1)
                        .setLowestInFlight(1)
                        .setFingerprint(1) // as the parts of one forwarded write have
                        .build();
    }

    @Test
    void splitAndMergeSucceedAfterALostResponse() {
        proxy.dropNextWriteResponse(() -> {});
        long right = proxied.cluster().splitRegion(RIGHT);
        long left = db.cluster().regions().getFirst().id();
        assertThat(db.cluster().regions()).extracting(RegionInfo::id).containsExactly(left, right);

        proxy.dropNextWriteResponse(() -> {});
        assertThat(LocalCluster.merge(proxied, left, right)).isEqualTo(left);
        assertThat(db.cluster().regions()).hasSize(1);
    }

    @Test
    void regionErrorsNameTheCurrentRegions() {
        RawGetRequest beforeSplit = getFromLastRegion();
        split();
        RawGetRequest beforeMerge = getFromLastRegion();
        long left = beforeSplit.getContext().getRegionId();
        assertThat(
                        forwarding
                                .rawGet(beforeSplit)
                                .getRegionError()
                                .getEpochNotMatch()
                                .getCurrentRegionsList())
                .extracting(Region::getId)
                .containsExactly(left, beforeMerge.getContext().getRegionId());

        merge();
        assertThat(
                        forwarding
                                .rawGet(beforeMerge)
                                .getRegionError()
                                .getRegionNotFound()
                                .getCurrentRegionsList())
                .extracting(Region::getId)
                .contains(left);
    }

    @Test
    void putReturnsItsFirstVersion() {
        for (Runnable change : List.<Runnable>of(this::split, this::merge)) {
            long before = db.cas().put(RIGHT, LATER);

            loseResponse(
                    () -> assertThat(proxied.cas().put(RIGHT, LARGE)).isEqualTo(before + 1),
                    change);

            assertThat(db.cas().get(RIGHT).orElseThrow().version()).isEqualTo(before + 1);
        }
    }

    @Test
    void casBatchDoesNotConflictWithItself() {
        for (Runnable change : List.<Runnable>of(this::split, this::merge)) {
            db.cas().deleteRange(KeyRange.ALL);
            var batch =
                    List.of(CasOperation.swap(LEFT, 0, LARGE), CasOperation.swap(RIGHT, 0, LARGE));

            loseResponse(
                    () ->
                            assertThat(proxied.cas().batch(batch))
                                    .isInstanceOf(CasBatchResult.Swapped.class),
                    change);
        }
    }

    @Test
    void batchThatNowSpansRegionsKeepsALaterWrite() {
        loseResponse(
                () -> proxied.raw().batchPut(Map.of(LEFT, LARGE, RIGHT, LARGE)),
                this::splitAndWrite);

        assertThat(contents()).isEqualTo(Map.of(LEFT, LARGE, RIGHT, LATER));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void storeRetriesARangeDeleteAsItsCaller(boolean hasCallerId) {
        db.raw().put(LEFT, LEFT);
        proxy.resolutions().clear();
        FlareDbOptions options = LocalCluster.CLIENT_OPTIONS;
        Timer timer = new Timer("forwarding-test");
        var backend =
                new RemoteBackend(
                        proxy.address(),
                        false,
                        new ClientIdentity(options.credentials(), options.token()),
                        options.metrics(),
                        ClientThreads.unshared(null),
                        timer);
        var request = hasCallerId ? deleteRange("", "") : DeleteRangeRequest.getDefaultInstance();
        var user = RegionContext.newBuilder().setOnBehalfOf("alice").build();
        try (var store = new BackendClusterClient(backend, new ForwardingTest.NoRegions(), timer)) {
            loseResponse(
                    () ->
                            store.send(
                                            KvMethod.RAW_DELETE_RANGE,
                                            request,
                                            user,
                                            new EmbeddedClusterClientTest.ShortestPage(),
                                            Deadline.after(options.timeout()))
                                    .join(),
                    this::splitAndWrite);
        }

        assertThat(contents()).isEqualTo(Map.of(RIGHT, LATER));
        assertThat(proxy.resolutions())
                .allMatch(each -> each.getContext().getOnBehalfOf().equals("alice"));
    }

    @Test
    void forwardedBatchWritesItsRemainderOnce() {
        split();
        forwarding.rawBatchPut(batchPut("z"));
        db.raw().put(RIGHT, LATER);
        merge();

        forwarding.rawBatchPut(batchPut("a", "z"));
        assertThat(contents()).isEqualTo(Map.of(LEFT, LEFT, RIGHT, LATER));

        db.raw().delete(LEFT);
        split();
        forwarding.rawBatchPut(batchPut("a", "z"));
        assertThat(contents()).isEqualTo(Map.of(RIGHT, LATER));
    }

    @Test
    void forwardedRangeDeleteSkipsThePartsOfBothMergedRegions() {
        split();
        forwarding.rawDeleteRange(deleteRange("", "c"));
        forwarding.rawDeleteRange(deleteRange("x", ""));
        db.raw().batchPut(Map.of(LEFT, LATER, utf8("d"), LATER, utf8("p"), LATER, RIGHT, LATER));
        merge();

        forwarding.rawDeleteRange(deleteRange("", ""));

        assertThat(contents()).containsOnlyKeys(LEFT, RIGHT);
    }

    @Test
    void fencedPartStaysFenced() {
        split();
        forwarding.rawBatchPut(batchPut("z"));
        assertThat(forwarding.resolveWrite(resolve("a")).hasNotApplied()).isTrue();

        for (Runnable change : List.<Runnable>of(this::merge, this::split)) {
            change.run();
            assertThatThrownBy(() -> forwarding.rawBatchPut(batchPut("a")))
                    .hasMessageStartingWith("ABORTED");
            assertThat(forwarding.resolveWrite(resolve("a")).hasNotApplied()).isTrue();
            assertThat(forwarding.resolveWrite(resolve("z")).hasWritten()).isTrue();
        }
    }

    private void loseResponse(Runnable write, Runnable beforeRetry) {
        CompletableFuture<Void> applied = new CompletableFuture<>();
        CompletableFuture<Void> changed = applied.thenRun(beforeRetry);
        proxy.dropNextWriteResponse(() -> Context.ROOT.run(() -> applied.complete(null)));
        write.run();
        changed.join(); // a hedged attempt may have finished first
    }

    private void split() {
        db.cluster().splitRegion(utf8("m"));
    }

    private void splitAndWrite() {
        split();
        db.raw().put(RIGHT, LATER);
    }

    private void merge() {
        LocalCluster.mergeAll(db);
    }

    private Map<Bytes, Bytes> contents() {
        return db.raw().scan(KeyRange.ALL, 10).stream()
                .collect(Collectors.toMap(KeyValue::key, KeyValue::value));
    }

    private RawGetRequest getFromLastRegion() {
        RegionInfo region = db.cluster().regions().getLast();
        var request = RawGetRequest.newBuilder().setKey(copyFromUtf8("z"));
        request.getContextBuilder()
                .setRegionId(region.id())
                .getRegionEpochBuilder()
                .setVersion(region.epoch().version())
                .setConfVersion(region.epoch().confVersion());
        return request.build();
    }

    private RawBatchPutRequest batchPut(String... keys) {
        var request = RawBatchPutRequest.newBuilder().setRequestId(id);
        for (String key : keys) {
            request.addEntriesBuilder().setKey(copyFromUtf8(key)).setValue(copyFromUtf8(key));
        }
        return request.build();
    }

    private DeleteRangeRequest deleteRange(String start, String end) {
        return DeleteRangeRequest.newBuilder()
                .setRequestId(id)
                .setStartKey(copyFromUtf8(start))
                .setEndKey(copyFromUtf8(end))
                .build();
    }

    private ResolveWriteRequest resolve(String key) {
        return ResolveWriteRequest.newBuilder().setRequestId(id).setKey(copyFromUtf8(key)).build();
    }
}
