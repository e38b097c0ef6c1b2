package io.flaredb.etcd;

import static io.flaredb.etcd.EtcdRequests.delete;
import static io.flaredb.etcd.EtcdRequests.get;
import static io.flaredb.etcd.EtcdRequests.put;
import static io.flaredb.etcd.EtcdRequests.range;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.common.collect.Lists;
import com.google.protobuf.util.JsonFormat;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.DeleteRangeResponse;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.ResponseOp;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.etcd.service.KeySpaceClient;
import io.flaredb.net.flow.Deadline;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.proxy.KvProxy;
import io.flaredb.server.request.RequestContext;
import io.flaredb.testlog.TestSeed;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Timeout(120)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
class LargeResponseTest {
    private final SimpleMeterRegistry metrics = new SimpleMeterRegistry();
    private TestKeySpace space;
    private Random random;
    private List<KeyValue> stored;

    @BeforeAll
    void start(@TempDir Path directory) {
        long seed = TestSeed.get();
        random = new Random(seed);
        space = new TestKeySpace(directory, ServerEnvironment.DEFAULT.withMeterRegistry(metrics));
        stored = load("big/", 120);
    }

    @AfterAll
    void stop() {
        space.close();
    }

    /** Writes values of about 300 KB in random order, and returns the entries in key order. */
    private List<KeyValue> load(String prefix, int count) {
        List<String> keys =
                new ArrayList<>(IntStream.range(0, count).mapToObj(i -> prefix + i).toList());
        Collections.shuffle(keys, random);
        keys.forEach(key ->
                space.kv()
                        .put(
                                put(
                                                key,
                                                String.valueOf(random.nextInt(10))
                                                        .repeat(100_000 + random.nextInt(400_000)))
                                        .build()));
        return keys.stream()
                .sorted()
                .map(key -> space.kv().range(get(key).build()).getKvs(0))
                .toList();
    }

    /** A failure must not print the values. */
    private static void assertSame(List<KeyValue> actual, List<KeyValue> expected) {
        assertThat(Lists.transform(actual, KeyValue::getModRevision))
                .isEqualTo(Lists.transform(expected, KeyValue::getModRevision));
        assertThat(actual.equals(expected)).isTrue();
    }

    @ParameterizedTest
    @CsvSource({
        "KEY, ASCEND, 0",
        "KEY, NONE, 30",
        "KEY, DESCEND, 0",
        "KEY, DESCEND, 30",
        "MOD, DESCEND, 0",
        "CREATE, ASCEND, 50",
        "VERSION, DESCEND, 50",
        "VALUE, ASCEND, 0"
    })
    void rangeOfManyPagesIsServedInAnyOrder(
            RangeRequest.SortTarget target, RangeRequest.SortOrder order, int limit) {
        Comparator<KeyValue> ascending =
                switch (target) {
                    case MOD, CREATE -> Comparator.comparingLong(KeyValue::getModRevision);
                    case VERSION -> Comparator.comparingLong(KeyValue::getVersion);
                    case VALUE -> Comparator.comparing(each -> each.getValue().toStringUtf8());
                    default -> Comparator.comparing(each -> each.getKey().toStringUtf8());
                };

        RangeResponse response =
                space.kv()
                        .range(
                                range("big/", "big0")
                                        .setSortTarget(target)
                                        .setSortOrder(order)
                                        .setLimit(limit)
                                        .setMinModRevision(5)
                                        .build());

        assertSame(
                response.getKvsList(),
                stored.stream()
                        .filter(each -> each.getModRevision() >= 5)
                        .sorted(
                                order == RangeRequest.SortOrder.DESCEND
                                        ? ascending.reversed()
                                        : ascending)
                        .limit(limit == 0 ? stored.size() : limit)
                        .toList());
        assertThat(response.getCount()).isEqualTo(stored.size());
        assertThat(response.getMore()).isEqualTo(limit > 0);
        assertThat(
                        metrics.find("flaredb.rpc.duration")
                                .tags("grpc_method", "Range", "result", "cancelled")
                                .timers())
                .isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"0", "2", "30"})
    void rangeStreamHasSmallPartsOfOneRevisionAndTheOtherFieldsInTheLast(int limit) {
        long revision = space.kv().put(put("big/~", "").build()).getHeader().getRevision();
        List<KeyValue> expected = new ArrayList<>(stored);
        expected.add(space.kv().range(get("big/~").build()).getKvs(0));
        List<RangeResponse> parts = new ArrayList<>();

        var stream =
                space.kv()
                        .withMaxInboundMessageSize(2 << 20)
                        .rangeStream(range("big/", "big0").setLimit(limit).build());
        parts.add(stream.next().getRangeResponse());
        space.kv().deleteRange(delete("big/~", "").build());
        stream.forEachRemaining(each -> parts.add(each.getRangeResponse()));

        assertSame(
                parts.stream().flatMap(each -> each.getKvsList().stream()).toList(),
                limit == 0 ? expected : expected.subList(0, limit));
        RangeResponse last = parts.removeLast().toBuilder().clearKvs().build();
        assertThat(last.getHeader().getRevision()).isEqualTo(revision);
        assertThat(last.getCount()).isEqualTo(expected.size());
        assertThat(last.getMore()).isEqualTo(limit > 0);
        assertThat(parts)
                .map(each -> each.toBuilder().clearKvs().build())
                .allMatch(RangeResponse.getDefaultInstance()::equals);
    }

    @Test
    void rangeStreamRejectsTheOptionsThatEtcdRejects() {
        Map.of(
                        range("a", "b").setSortOrder(RangeRequest.SortOrder.DESCEND),
                                "UNIMPLEMENTED: RangeStream does not support custom sort orders",
                        range("a", "b").setMaxModRevision(1),
                                "UNIMPLEMENTED: RangeStream does not support revision filters",
                        range("", "b").setMaxModRevision(1),
                                "INVALID_ARGUMENT: etcdserver: key is not provided")
                .forEach((request, error) ->
                        assertThatThrownBy(() -> space.kv().rangeStream(request.build()).next())
                                .hasMessage(error));
    }

    @Test
    void eachOperationOfATransactionGetsItsOwnLargeList() {
        List<KeyValue> old = load("txn/", 30);
        String large = "v".repeat(1_400_000);
        var txn = TxnRequest.newBuilder();
        for (int i = 0; i < 3; i++) {
            space.kv().put(put("put/" + i, large).build());
            txn.addSuccessBuilder().setRequestPut(put("put/" + i, "new").setPrevKv(true));
        }
        var nested = txn.addSuccessBuilder().getRequestTxnBuilder();
        nested.addSuccessBuilder().setRequestDeleteRange(delete("txn/0", ""));
        nested.addSuccessBuilder().setRequestRange(range("txn/", "txn0"));
        txn.addSuccessBuilder().setRequestDeleteRange(delete("txn/", "txn0").setPrevKv(true));
        txn.addSuccessBuilder().setRequestRange(range("big/", "big0"));

        List<ResponseOp> results = space.kv().txn(txn.build()).getResponsesList();

        assertThat(results.subList(0, 3))
                .map(each -> each.getResponsePut().getPrevKv().getValue().size())
                .containsOnly(large.length());
        assertSame(
                results.get(3).getResponseTxn().getResponses(1).getResponseRange().getKvsList(),
                old.subList(1, 30));
        assertSame(results.get(4).getResponseDeleteRange().getPrevKvsList(), old.subList(1, 30));
        assertSame(results.get(5).getResponseRange().getKvsList(), stored);
    }

    @Test
    void gatewaySendsALargeRangeThatIsCompactedMeanwhile() throws Exception {
        List<KeyValue> old = load("big0", 3);
        var request =
                HttpRequest.newBuilder(URI.create("http://" + space.address() + "/v3/kv/range"))
                        .POST(
                                HttpRequest.BodyPublishers.ofString(
                                        JsonFormat.printer().print(range("big/", "big1"))))
                        .build();
        var keySpace =
                new KeySpaceClient(
                        space.cluster().store().node(),
                        EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                        EtcdRequestLimits.DEFAULT,
                        false);
        var response = RangeResponse.newBuilder();

        try (HttpClient http =
                        HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
                InputStream body =
                        http.send(request, HttpResponse.BodyHandlers.ofInputStream()).body()) {
            long revision =
                    space.kv()
                            .deleteRange(delete("big0", "big1").build())
                            .getHeader()
                            .getRevision();
            var compacted =
                    KVGrpc.newFutureStub(space.channel())
                            .compact(
                                    CompactionRequest.newBuilder()
                                            .setRevision(revision)
                                            .setPhysical(true)
                                            .build());
            await().until(() ->
                    keySpace.state(KeySpaceClient.AS_NODE).join().getSweepPostponedMs() > 0);
            JsonFormat.parser()
                    .merge(new InputStreamReader(body, StandardCharsets.UTF_8), response);
            compacted.get();
        }

        assertSame(response.getKvsList(), Stream.concat(stored.stream(), old.stream()).toList());
    }

    @Test
    @Tag("ci")
    void rangeWithoutADeadlineWaitsItsTurnBeyondTheDefaultTimeout() {
        var keySpace =
                new KeySpaceClient(
                        space.cluster().store().node(),
                        EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                        EtcdRequestLimits.DEFAULT,
                        false);
        Deadline busy = Deadline.after(KvProxy.timeoutFor(null).plusMillis(500));
        var queued =
                new RequestContext() {
                    @Override
                    public CallerIdentity caller() {
                        return CallerIdentity.ANONYMOUS;
                    }

                    @Override
                    public boolean hasResponseCapacity() {
                        return busy.isExpired();
                    }
                };

        var read =
                keySpace.execute(
                        KeySpaceRequest.newBuilder()
                                .setRange(range("big/", "big0").setLimit(2))
                                .build(),
                        queued);

        assertThat(read.join().getRange().getKvsCount()).isEqualTo(2);
    }

    /** Writes more keys than one log entry may delete, and returns the revision. */
    private long loadLongKeys(String prefix, long lease) {
        for (int i = 0; i < 15; i++) {
            var txn = TxnRequest.newBuilder();
            for (int j = 0; j < 90; j++) {
                txn.addSuccessBuilder()
                        .setRequestPut(
                                put(prefix + i + "/" + j + "k".repeat(16_000), "").setLease(lease));
            }
            space.kv().txn(txn.build());
        }
        return space.kv().range(get("none").build()).getHeader().getRevision();
    }

    @Test
    void revocationOfALargeLeaseDeletesAllItsKeysInOneRevision() throws Exception {
        space.leases().leaseGrant(LeaseGrantRequest.newBuilder().setID(7).setTTL(600).build());
        long revision = loadLongKeys("leased/", 7);

        var response = space.leases().leaseRevoke(LeaseRevokeRequest.newBuilder().setID(7).build());

        assertThat(response.getHeader().getRevision()).isEqualTo(revision + 1);
        var keys = range("leased/", "leased0").setCountOnly(true).setRevision(revision + 1);
        assertThat(space.kv().range(keys.build()).getCount()).isZero();
        space.kv().put(put("leased/later", "").build());
        var watch = WatchGrpc.newBlockingV2Stub(space.channel()).watch();
        var create =
                WatchCreateRequest.newBuilder()
                        .setKey(keys.getKey())
                        .setRangeEnd(keys.getRangeEnd())
                        .setStartRevision(revision + 1);
        watch.write(WatchRequest.newBuilder().setCreateRequest(create).build());
        List<Long> events = new ArrayList<>();
        while (!events.contains(revision + 2)) {
            Objects.requireNonNull(watch.read())
                    .getEventsList()
                    .forEach(each -> events.add(each.getKv().getModRevision()));
        }
        watch.cancel("done", null);
        assertThat(events).hasSize(15 * 90 + 1);
    }

    @Test
    void deletesMoreKeysThanOneLogEntryMayChange() {
        long revision = loadLongKeys("many/", 0);

        DeleteRangeResponse response = space.kv().deleteRange(delete("many/", "many0").build());

        assertThat(response.getDeleted()).isEqualTo(15 * 90);
        assertThat(response.getHeader().getRevision()).isEqualTo(revision + 1);
        assertThat(space.kv().range(range("many/", "many0").build()).getCount()).isZero();
    }
}
