package io.flaredb.it.etcd;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.common.collect.Lists;
import io.flaredb.etcd.migration.SnapshotFileSource;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.MaintenanceGrpc;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.SnapshotRequest;
import io.flaredb.etcd.proto.StatusRequest;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.WatchCancelRequest;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchProgressRequest;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Node;
import io.grpc.Channel;
import io.grpc.ClientInterceptors;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.stub.BlockingClientCall;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Uses a key space through the last of three nodes. */
@Tag("ci")
class EtcdQuorumLossIT {
    private static final String NO_LEADER = "UNAVAILABLE: etcdserver: no leader";
    private static final WatchRequest CANCEL_FIRST =
            WatchRequest.newBuilder()
                    .setCancelRequest(WatchCancelRequest.getDefaultInstance())
                    .build();

    @TempDir Path directory;

    @Test
    void survivorHasItsAcknowledgedWritesDuringALargeWriteAndAfterARestart() throws Exception {
        try (EtcdCluster cluster = new EtcdCluster(directory)) {
            Node survivor = cluster.leader();
            ManagedChannel channel =
                    Grpc.newChannelBuilder(
                                    cluster.addresses().get(cluster.indexOf(survivor)),
                                    InsecureChannelCredentials.create())
                            .build();
            try {
                List<String> acknowledged = putDuringALargeDeletion(channel);
                boolean hasLed = cluster.leader().equals(survivor);
                cluster.killAllBut(survivor);

                List<String> applied = read(channel);
                if (hasLed) { // a follower may lack the last writes
                    assertThat(applied).isEqualTo(acknowledged);
                }
                assertThat(save(channel)).isEqualTo(applied);

                survivor.kill();
                cluster.restartAlone(survivor);

                assertThat(
                                await().atMost(FlareProcess.DEADLINE)
                                        .ignoreExceptions()
                                        .until(() -> save(channel), _ -> true))
                        .isEqualTo(applied);
                assertThat(read(channel)).isEqualTo(applied);
                var watch = WatchGrpc.newBlockingV2Stub(channel).watch();
                watch.write(create("e" + "x".repeat(10_000) + "0/0", 1));
                assertThat(next(watch).getCreated()).isTrue();
                assertThat(next(watch).getEvents(0).getKv().getModRevision()).isEqualTo(2);
                watch.write(CANCEL_FIRST); // it does not wait for the end of the large write
                await().until(() -> next(watch).getCanceled());
            } finally {
                channel.shutdownNow();
            }
        }
    }

    @Test
    void survivorRejectsCallsThatRequireALeaderAndServesWatchesUntilTheQuorumReturns()
            throws Exception {
        try (EtcdCluster cluster = new EtcdCluster(directory);
                ClusterObserver members = new ClusterObserver(cluster.addresses())) {
            Node survivor = cluster.leader();
            members.select(cluster.indexOf(survivor));
            members.awaitLeader();
            Metadata headers = new Metadata();
            headers.put(Metadata.Key.of("hasleader", Metadata.ASCII_STRING_MARSHALLER), "true");
            Channel requiring =
                    ClientInterceptors.intercept(
                            members.channel(), MetadataUtils.newAttachHeadersInterceptor(headers));
            var kv = KVGrpc.newBlockingStub(members.channel());
            long first = kv.put(put("k")).getHeader().getRevision();
            kv.put(put("k"));
            members.awaitReplication(List.of(0, 1, 2));

            cluster.killAllBut(survivor);

            // Both calls would succeed without the metadata.
            await().atMost(FlareProcess.DEADLINE)
                    .untilAsserted(() ->
                            assertThatThrownBy(() ->
                                            MaintenanceGrpc.newBlockingStub(requiring)
                                                    .status(StatusRequest.getDefaultInstance()))
                                    .hasMessage(NO_LEADER));
            var local =
                    RangeRequest.newBuilder()
                            .setKey(copyFromUtf8("k"))
                            .setSerializable(true)
                            .build();
            assertThatThrownBy(() -> KVGrpc.newBlockingStub(requiring).range(local))
                    .hasMessage(NO_LEADER);
            // Without the metadata, etcd lets a write time out.
            assertThatThrownBy(() -> kv.withDeadlineAfter(2, TimeUnit.SECONDS).put(put("k")))
                    .hasMessageMatching(
                            "(?s)DEADLINE_EXCEEDED.*|UNAVAILABLE: etcdserver: request timed out");

            var watch = WatchGrpc.newBlockingV2Stub(members.channel()).watch();
            watch.write(create("k", 0));
            assertThat(next(watch).getHeader().getRevision()).isEqualTo(first + 1);
            watch.write(CANCEL_FIRST);
            assertThat(next(watch).getCanceled()).isTrue();
            watch.write(create("k", first));
            assertThat(next(watch).getCreated()).isTrue();
            assertThat(revisionsOf(next(watch))).containsExactly(first, first + 1);
            watch.write(
                    WatchRequest.newBuilder()
                            .setProgressRequest(WatchProgressRequest.getDefaultInstance())
                            .build());
            assertThat(next(watch).getHeader().getRevision()).isEqualTo(first + 1);

            cluster.restartAllBut(survivor);

            members.awaitLeader();
            kv.put(put("k"));
            assertThat(revisionsOf(next(watch))).containsExactly(first + 2);
            await().atMost(FlareProcess.DEADLINE)
                    .ignoreExceptions()
                    .until(() -> KVGrpc.newBlockingStub(requiring).range(local).getCount() == 1);
        }
    }

    private static WatchRequest create(String key, long startRevision) {
        return WatchRequest.newBuilder()
                .setCreateRequest(
                        WatchCreateRequest.newBuilder()
                                .setKey(copyFromUtf8(key))
                                .setStartRevision(startRevision))
                .build();
    }

    private static WatchResponse next(BlockingClientCall<?, WatchResponse> call) throws Exception {
        return Objects.requireNonNull(
                call.read(FlareProcess.DEADLINE.toSeconds(), TimeUnit.SECONDS));
    }

    private static List<Long> revisionsOf(WatchResponse response) {
        return response.getEventsList().stream()
                .map(each -> each.getKv().getModRevision())
                .toList();
    }

    /** Returns when a put has a later revision than the deletion, which takes about 20 steps. */
    private static List<String> putDuringALargeDeletion(ManagedChannel channel) {
        var kv = KVGrpc.newBlockingStub(channel);
        long revision = 0;
        for (int group = 0; group < 30; group++) {
            var txn = TxnRequest.newBuilder();
            for (int i = 0; i < 100; i++) {
                txn.addSuccessBuilder()
                        .setRequestPut(put("e" + "x".repeat(10_000) + group + "/" + i));
            }
            revision = kv.txn(txn.build()).getHeader().getRevision();
        }
        var _ =
                KVGrpc.newFutureStub(channel)
                        .deleteRange(
                                DeleteRangeRequest.newBuilder()
                                        .setKey(copyFromUtf8("e"))
                                        .setRangeEnd(copyFromUtf8("f"))
                                        .build());
        List<String> keys = new ArrayList<>();
        do {
            keys.add("order%06d".formatted(keys.size()));
        } while (kv.put(put(keys.getLast())).getHeader().getRevision() == ++revision);
        return keys;
    }

    private static PutRequest put(String key) {
        return PutRequest.newBuilder().setKey(copyFromUtf8(key)).build();
    }

    private static List<String> read(ManagedChannel channel) {
        var all =
                RangeRequest.newBuilder()
                        .setKey(copyFromUtf8("\0"))
                        .setRangeEnd(copyFromUtf8("\0"))
                        .setSerializable(true);
        return keysOf(KVGrpc.newBlockingStub(channel).range(all.build()).getKvsList());
    }

    private List<String> save(ManagedChannel channel) throws IOException {
        Path path = directory.resolve("snapshot.db");
        var chunks =
                MaintenanceGrpc.newBlockingStub(channel)
                        .snapshot(SnapshotRequest.getDefaultInstance());
        try (OutputStream file = Files.newOutputStream(path)) {
            while (chunks.hasNext()) {
                chunks.next().getBlob().writeTo(file);
            }
        }
        try (var source = new SnapshotFileSource(path)) {
            return keysOf(Lists.newArrayList(source.keys()));
        }
    }

    private static List<String> keysOf(List<KeyValue> entries) {
        return entries.stream().map(each -> each.getKey().toStringUtf8()).toList();
    }
}
