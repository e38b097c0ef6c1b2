package io.flaredb.it.etcd;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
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
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Node;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Saves the data of a key space from the last of three nodes. */
@Tag("ci")
class EtcdQuorumLossIT {
    @TempDir Path directory;

    @Test
    void survivorHasItsAcknowledgedWritesDuringALargeWriteAndAfterARestart() throws IOException {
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
                                        .until(() -> save(channel), unused -> true))
                        .isEqualTo(applied);
                assertThat(read(channel)).isEqualTo(applied);
            } finally {
                channel.shutdownNow();
            }
        }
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
        var unused =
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
            return keysOf(Lists.newArrayList(source.keys(source.extent().revision())));
        }
    }

    private static List<String> keysOf(List<KeyValue> entries) {
        return entries.stream().map(each -> each.getKey().toStringUtf8()).toList();
    }
}
