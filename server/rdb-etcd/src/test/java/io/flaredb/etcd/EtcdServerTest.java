package io.flaredb.etcd;

import static io.flaredb.etcd.EtcdRequests.entries;
import static io.flaredb.etcd.EtcdRequests.get;
import static io.flaredb.etcd.EtcdRequests.put;
import static io.flaredb.etcd.EtcdRequests.range;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.etcd.request.RequestTraits;
import io.flaredb.etcd.service.CallBinder;
import io.flaredb.etcd.service.EtcdLeaseService;
import io.flaredb.etcd.service.KeySpaceClient;
import io.flaredb.etcd.service.StreamTerminator;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.kv.ExtensionRequest;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.server.request.RequestContext;
import io.grpc.InsecureServerCredentials;
import io.grpc.ManagedChannel;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
class EtcdServerTest {
    private TestKeySpace space;

    @BeforeAll
    void start(@TempDir Path directory) {
        space = new TestKeySpace(directory);
    }

    @AfterAll
    void stop() {
        space.close();
    }

    @Test
    void keySpaceHasARegionThatCannotBeSplitOrMerged() {
        Bytes prefix = EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME).prefix();
        try (FlareDb db = space.connectNative()) {
            RegionInfo own =
                    await().until(
                                    () ->
                                            db.cluster().regions().stream()
                                                    .filter(each ->
                                                            each.range()
                                                                    .startInclusive()
                                                                    .equals(prefix))
                                                    .findAny(),
                                    Optional::isPresent)
                            .orElseThrow();

            assertThatThrownBy(() -> db.cluster().splitRegion(prefix.concat(Bytes.utf8("h"))))
                    .hasMessageContaining("cannot be split");
            assertThatThrownBy(() ->
                            db.cluster()
                                    .mergeRegions(db.cluster().regions().getFirst().id(), own.id()))
                    .hasMessageContaining("cannot be merged");
        }
    }

    @Test
    void keySpacesAreApartFromEachOtherAndFromRawAndCasKeys() {
        space.kv().put(put("apart", "first").build());
        try (EtcdServer other =
                        EtcdServer.start(
                                space.cluster().store(), "other", new HostAndPort("127.0.0.1", 0));
                FlareDb db = space.connectNative()) {
            ManagedChannel channel = TestKeySpace.connect(other.address());
            try {
                var kv = KVGrpc.newBlockingStub(channel);
                assertThat(kv.put(put("apart", "second").build()).getHeader().getRevision())
                        .isEqualTo(2);
            } finally {
                channel.shutdownNow();
            }
            assertThat(db.raw().count(KeyRange.ALL)).isZero();
        }
        assertThat(entries(space.kv().range(get("apart").build()).getKvsList()))
                .containsExactly("apart=first");
    }

    @Test
    void callToTheNativePortNamesTheFlag() throws Exception {
        HostAndPort address = space.cluster().store().address();
        ManagedChannel channel = TestKeySpace.connect(address);
        var post =
                HttpRequest.newBuilder(URI.create("http://" + address + "/v3/kv/range"))
                        .POST(HttpRequest.BodyPublishers.ofString("{}"))
                        .build();
        try (HttpClient http = HttpClient.newHttpClient()) {
            assertThatThrownBy(() -> KVGrpc.newBlockingStub(channel).range(get("a").build()))
                    .hasMessageContainingAll("UNIMPLEMENTED", "--etcd-addr");
            assertThat(http.send(post, HttpResponse.BodyHandlers.ofString()).body())
                    .contains("--etcd-addr");
        } finally {
            channel.shutdownNow();
        }
    }

    @Test
    void storesKeysUpToTheMaximumLength() {
        String key = "long/" + "k".repeat(16_379);
        space.kv().put(put("long/a", "1").build());
        space.kv().put(put(key, "2").build());
        var tooLong = put(key + "k", "3").build();
        assertThatThrownBy(() -> space.kv().put(tooLong))
                .hasMessageContainingAll("INVALID_ARGUMENT", "16385 bytes; the maximum is 16384");
        assertThatThrownBy(() ->
                        space.kv()
                                .txn(
                                        TxnRequest.newBuilder()
                                                .addSuccess(
                                                        RequestOp.newBuilder()
                                                                .setRequestPut(tooLong))
                                                .build()))
                .hasMessageContaining("the maximum is 16384");

        assertThat(entries(space.kv().range(range("long/", "long0").build()).getKvsList()))
                .containsExactly("long/a=1", key + "=2");
    }

    @Test
    void transactionIsLimitedByTheBytesThatItCompares() {
        for (int i = 0; i < 140; i++) {
            space.kv().put(put("wide/" + i + "k".repeat(16_000), "").build());
        }
        var all =
                Compare.newBuilder()
                        .setKey(ByteString.copyFromUtf8("wide/"))
                        .setRangeEnd(ByteString.copyFromUtf8("wide0"))
                        .setVersion(1)
                        .build();
        var txn =
                TxnRequest.newBuilder()
                        .addSuccess(RequestOp.newBuilder().setRequestPut(put("compared", "")));

        space.kv().txn(txn.addAllCompare(Collections.nCopies(4, all)).build());
        assertThatThrownBy(() ->
                        space.kv().txn(txn.addAllCompare(Collections.nCopies(124, all)).build()))
                .hasMessageContaining("would read more than 268435456 bytes");

        assertThat(space.kv().range(get("compared").build()).getKvs(0).getVersion()).isOne();
    }

    @Test
    void runningReadStopsWhenItsCallerHasGone() {
        var puts = TxnRequest.newBuilder();
        for (int i = 0; i < 100; i++) {
            puts.addSuccessBuilder().setRequestPut(put("gone/" + i, ""));
        }
        space.kv().txn(puts.build());
        var client =
                new KeySpaceClient(
                        space.cluster().store().node(),
                        EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                        EtcdRequestLimits.DEFAULT,
                        false);
        AtomicInteger checks = new AtomicInteger();
        var leavesDuringTheRead =
                new RequestContext() {
                    @Override
                    public CallerIdentity caller() {
                        return CallerIdentity.ANONYMOUS;
                    }

                    @Override
                    public boolean isCancelled() {
                        return checks.incrementAndGet() > 50;
                    }
                };

        var read =
                client.readReplica(
                        KeySpaceRequest.newBuilder().setRange(range("gone/", "gone0")).build(),
                        leavesDuringTheRead);

        assertThatThrownBy(read::join).hasMessageContaining("CANCELLED");
    }

    @Test
    void largeResponseOfAWriteWaitsUntilTheClientReads() {
        space.kv().put(put("unread", "v".repeat(100_000)).build());
        var client =
                new KeySpaceClient(
                        space.cluster().store().node(),
                        EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                        EtcdRequestLimits.DEFAULT,
                        false);
        AtomicInteger checks = new AtomicInteger();
        var stalled =
                new RequestContext() {
                    @Override
                    public CallerIdentity caller() {
                        return CallerIdentity.ANONYMOUS;
                    }

                    @Override
                    public boolean hasResponseCapacity() {
                        return checks.incrementAndGet() > 10;
                    }
                };

        var write =
                client.execute(
                        KeySpaceRequest.newBuilder()
                                .setPut(put("unread", "").setPrevKv(true))
                                .build(),
                        stalled);

        assertThat(write.join().getPut().getPrevKv().getValue().size()).isEqualTo(100_000);
        assertThat(checks).hasValueGreaterThan(10);
    }

    @Test
    void rejectsAnOversizedPayloadBeforeDecodingIt() {
        var request = KeySpaceRequest.newBuilder().setRange(get("k".repeat(13 << 20))).build();

        assertThatThrownBy(() -> sendNatively(request, RequestId.getDefaultInstance()))
                .hasMessageContaining("the maximum is 13108224");
    }

    @Test
    void limitsTheStreamsOfAKeySpace() throws Exception {
        var keySpace =
                new KeySpaceClient(
                        space.cluster().store().node(),
                        EtcdServer.namespaceOf("streams"),
                        EtcdRequestLimits.DEFAULT,
                        false);
        var binder =
                new CallBinder(
                        space.cluster().store().rpc().loops()::current,
                        space.cluster().store().responseBudget(),
                        EtcdRequestLimits.DEFAULT);
        try (StreamTerminator terminator = new StreamTerminator(keySpace, 0);
                RpcServer server =
                        RpcServer.start(
                                new HostAndPort("127.0.0.1", 0),
                                InsecureServerCredentials.create(),
                                List.of(terminator.guard(new EtcdLeaseService(keySpace, binder))),
                                Duration.ZERO)) {
            ManagedChannel channel = TestKeySpace.connect(server.address());
            try {
                assertThatThrownBy(LeaseGrpc.newBlockingV2Stub(channel).leaseKeepAlive()::read)
                        .hasMessageContaining("too many requests");
            } finally {
                channel.shutdownNow();
            }
        }
    }

    @Test
    void transactionsNestFourteenLevelsDeep() {
        var txn = TxnRequest.newBuilder();
        var innermost = txn;
        for (int level = 0; level < 14; level++) {
            innermost = innermost.addSuccessBuilder().getRequestTxnBuilder();
        }
        innermost.addSuccessBuilder().setRequestPut(put("nested", "v".repeat(100_000)));

        long revision = space.kv().txn(txn.build()).getHeader().getRevision();

        assertThat(space.kv().range(get("nested").build()).getKvs(0).getModRevision())
                .isEqualTo(revision);
        innermost
                .addSuccessBuilder()
                .getRequestTxnBuilder()
                .addSuccessBuilder()
                .getRequestTxnBuilder()
                .addSuccessBuilder();
        assertThatThrownBy(() -> space.kv().txn(txn.build()))
                .hasMessageContaining("the maximum is 32");
    }

    @Test
    void transactionReportsTheErrorOfItsFirstFailingOperation() {
        var future =
                RequestOp.newBuilder().setRequestRange(get("absent").setRevision(Long.MAX_VALUE));
        var noLease =
                RequestOp.newBuilder()
                        .setRequestPut(put("absent", "").setLease(404).setIgnoreValue(true));

        assertThatThrownBy(() ->
                        space.kv()
                                .txn(
                                        TxnRequest.newBuilder()
                                                .addSuccess(future)
                                                .addSuccess(noLease)
                                                .build()))
                .hasMessageEndingWith("a future revision");
        assertThatThrownBy(() ->
                        space.kv()
                                .txn(
                                        TxnRequest.newBuilder()
                                                .addSuccess(noLease)
                                                .addSuccess(future)
                                                .build()))
                .hasMessageEndingWith("lease not found");
    }

    @Test
    void everyPageCountsTheRestOfItsRangeAtItsRevision() {
        for (int i = 0; i < 5; i++) {
            space.kv().put(put("page/" + i, "").build());
        }
        RangeResponse first = space.kv().range(range("page/", "page0").setLimit(2).build());
        space.kv().put(put("page/9", "").build());
        var next = range("page/1\0", "page0").setLimit(2);

        assertThat(space.kv().range(next.build()).getCount()).isEqualTo(4);
        assertThat(
                        space.kv()
                                .range(next.setRevision(first.getHeader().getRevision()).build())
                                .getCount())
                .isEqualTo(3);
    }

    @Test
    void retriedWriteIsAppliedOnceAndItsResponseCanBeReplayed() {
        space.kv().put(put("retried", "old").build());
        var write = KeySpaceRequest.newBuilder().setPut(put("retried", "new").setPrevKv(true));
        var id =
                RequestId.newBuilder()
                        .setClientId(1)
                        .setSequence(1)
                        .setLowestInFlight(1)
                        .setSessionStartMs(System.currentTimeMillis())
                        .build();
        KeySpaceResponse first = sendNatively(write.build(), id);
        space.kv().put(put("retried", "newer").build());

        KeySpaceResponse duplicate = sendNatively(write.build(), id);

        assertThat(entries(space.kv().range(get("retried").build()).getKvsList()))
                .containsExactly("retried=newer");
        assertThat(entries(List.of(first.getPut().getPrevKv()))).containsExactly("retried=old");
        assertThat(
                        sendNatively(
                                write.setReplayRevision(duplicate.getReplayRevision()).build(),
                                RequestId.getDefaultInstance()))
                .isEqualTo(first);
    }

    private KeySpaceResponse sendNatively(KeySpaceRequest request, RequestId id) {
        var envelope =
                ExtensionRequest.newBuilder()
                        .setKey(
                                ByteStrings.toProto(
                                        EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME).prefix()))
                        .setRequestId(id)
                        .setPayload(request.toByteString());
        var response =
                space.cluster()
                        .store()
                        .node()
                        .handler()
                        .executeAsNode(RequestTraits.methodOf(request), envelope.build())
                        .join();
        return Payloads.parse(KeySpaceResponse.parser(), response.getPayload());
    }

    @Test
    void expiryDeletesTheKeysOfALease() {
        long lease =
                space.leases()
                        .leaseGrant(LeaseGrantRequest.newBuilder().setTTL(600).build())
                        .getID();
        space.kv().put(put("leased", "").setLease(lease).build());
        Bytes prefix = EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME).prefix();
        var clock = space.cluster().store().node().regionOf(prefix).clock();

        clock.resetTo(clock.nowMillis() + Duration.ofMinutes(10).toMillis());

        await().atMost(Duration.ofMinutes(1))
                .until(() -> space.kv().range(get("leased").build()).getCount() == 0);

        assertThatThrownBy(() -> space.kv().put(put("leased", "").setLease(lease).build()))
                .hasMessage("NOT_FOUND: etcdserver: requested lease not found");
    }

    @Test
    void physicalCompactionWaitsForTheSweep() {
        space.kv().put(put("swept", "1").build());
        long revision = space.kv().put(put("swept", "2").build()).getHeader().getRevision();

        space.kv()
                .compact(
                        CompactionRequest.newBuilder()
                                .setRevision(revision)
                                .setPhysical(true)
                                .build());

        var layout = new KeySpaceLayout(EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME));
        assertThat(
                        space.cluster()
                                .store()
                                .node()
                                .engine()
                                .extensions()
                                .get(layout.change(ChangePosition.startOf(revision - 1))))
                .isNull();
    }
}
