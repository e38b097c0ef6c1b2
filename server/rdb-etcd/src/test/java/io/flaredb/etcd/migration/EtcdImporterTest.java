package io.flaredb.etcd.migration;

import static io.flaredb.etcd.EtcdRequests.delete;
import static io.flaredb.etcd.EtcdRequests.entries;
import static io.flaredb.etcd.EtcdRequests.get;
import static io.flaredb.etcd.EtcdRequests.put;
import static io.flaredb.etcd.EtcdRequests.range;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.common.hash.Hashing;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.FlareDb;
import io.flaredb.client.internal.factory.ExtensionClient;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.TestKeySpace;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.ImportStep;
import io.flaredb.etcd.proto.ImportedKeys;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.LeaseTimeToLiveRequest;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.SnapshotPage;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.etcd.snapshot.EtcdSnapshotWriter;
import io.grpc.InsecureChannelCredentials;
import io.grpc.StatusException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Imports one FlareDB key space into another. */
class EtcdImporterTest {
    private static final EtcdImporter.Progress SILENT = (unused, unused2, unused3) -> {};

    @TempDir Path root;
    private TestKeySpace source;
    private TestKeySpace target;
    private FlareDb db;

    @BeforeEach
    void start() {
        source = new TestKeySpace(root.resolve("source"));
        target = new TestKeySpace(root.resolve("target"));
        db = target.connectNative();
    }

    @AfterEach
    void stop() {
        db.close();
        target.close();
        source.close();
    }

    @Test
    void copiesOneRevisionIntoARestoredClusterAndContinuesAfterIt() {
        db.backups().create(root.resolve("empty"));
        db.backups().restore(root.resolve("empty")); // raises the version base
        grant(7, 600);
        grant(8, 300);
        TxnRequest.Builder shared = TxnRequest.newBuilder();
        for (int i = 0; i < 40; i++) {
            shared.addSuccess(RequestOp.newBuilder().setRequestPut(put("a" + i, "v" + i)));
        }
        var unused = source.kv().txn(shared.build());
        for (int i = 0; i < 12; i++) { // exceeds a response after the pages have grown
            write(source, put("b" + i, "x".repeat(1_500_000)));
        }
        write(source, put("a1", "again").setLease(7));
        long revision = source.kv().deleteRange(delete("a2", "").build()).getHeader().getRevision();
        List<KeyValue> expected = all(source).getKvsList();

        EtcdImporter.Summary summary =
                run((unused2, unused3, unused4) -> write(source, put("a3", "later")));

        assertThat(summary)
                .isEqualTo(new EtcdImporter.Summary(revision, 51, summary.dataBytes(), 2, 0));
        assertThat(all(target).getKvsList().equals(expected)).as("the keys are equal").isTrue();
        assertThat(all(target).getHeader().getRevision()).isEqualTo(revision);
        assertThatThrownBy(() -> target.kv().range(get("a1").setRevision(revision - 1).build()))
                .hasMessageContaining("has been compacted");
        assertThat(
                        target.leases()
                                .leaseTimeToLive(
                                        LeaseTimeToLiveRequest.newBuilder().setID(8).build())
                                .getTTL())
                .isBetween(200L, 300L);
        assertThat(write(target, put("a4", "new"))).isEqualTo(revision + 1);
        assertThat(entries(target.kv().range(get("a4").setRevision(revision).build()).getKvsList()))
                .containsExactly("a4=v4");
        var unused2 = target.leases().leaseRevoke(LeaseRevokeRequest.newBuilder().setID(7).build());
        assertThat(target.kv().range(get("a1").build()).getCount()).isZero();
        assertThatThrownBy(() -> run(SILENT)).hasMessageContaining("holds data");
        assertThat(all(target).getCount()).isEqualTo(50);
    }

    @Test
    void anImportThatACompactionInterruptsServesNothingAndCanBeRepeated() throws Exception {
        write(source, put("gone", ""));
        write(source, put("kept", ""));

        assertThatThrownBy(() ->
                        run((unused, keys, unused2) -> {
                            if (keys > 0) {
                                long later =
                                        source.kv()
                                                .deleteRange(delete("gone", "").build())
                                                .getHeader()
                                                .getRevision();
                                var unused3 =
                                        source.kv()
                                                .compact(
                                                        CompactionRequest.newBuilder()
                                                                .setRevision(later)
                                                                .build());
                            }
                        }))
                .hasMessageContaining("the source has compacted revision 3");

        assertThatThrownBy(() -> all(target)).hasMessageContaining("has not finished");
        assertThatThrownBy(() -> target.kv().range(get("kept").build()))
                .hasMessageContaining("has not finished");
        assertThatThrownBy(() -> write(target, put("a", "")))
                .hasMessageContaining("has not finished");
        assertThat(health()).contains("IMPORT NOT FINISHED");
        run(SILENT);
        assertThat(entries(all(target).getKvsList())).containsExactly("kept=");
    }

    @Test
    void aSnapshotFileBeyondALimitIsRejectedWhenItIsOpened() throws Exception {
        var content = SnapshotPage.newBuilder();
        content.addChangesBuilder()
                .getKvBuilder()
                .setKey(ByteString.copyFromUtf8("k".repeat(20_000)))
                .setCreateRevision(2)
                .setModRevision(2)
                .setVersion(1);
        Path path = Files.createFile(root.resolve("snapshot"));
        try (FileChannel file = FileChannel.open(path, StandardOpenOption.WRITE)) {
            var writer = new EtcdSnapshotWriter(file);
            writer.append(content.build());
            writer.finish(2);
        }
        Files.write(
                path,
                Hashing.sha256().hashBytes(Files.readAllBytes(path)).asBytes(),
                StandardOpenOption.APPEND);

        assertThatThrownBy(() -> new SnapshotFileSource(path))
                .hasMessageContaining("has 20000 bytes; the maximum is 16384");
    }

    @Test
    void aWatchCanStartOnlyAfterTheImportedRevision() {
        write(source, put("a", "1"));
        write(source, put("b", "1"));
        var unused = source.kv().deleteRange(delete("b", "").build());
        long revision = run(SILENT).revision();
        write(target, put("a", "2"));

        assertThat(watchFrom(revision).getCompactRevision()).isEqualTo(revision + 1);
        assertThat(watchFrom(revision + 1).getEventsList())
                .singleElement()
                .satisfies(event ->
                        assertThat(entries(List.of(event.getPrevKv(), event.getKv())))
                                .containsExactly("a=1", "a=2"));
    }

    @Test
    @Tag("full")
    void leasesStartOnlyAfterTheImport() {
        grant(7, 2);
        write(source, put("leased", "").setLease(7));

        run((pass, unused, unused2) -> {
            if (pass == EtcdImporter.Pass.VERIFY) {
                await().until(() -> all(source).getCount() == 0);
            }
        });

        assertThat(all(target).getCount()).isOne();
        await().until(() -> all(target).getCount() == 0);
    }

    @Test
    @Tag("full")
    void theKeysOfAnEndedLeaseExpireAndASupersededImportFails() {
        Namespace namespace = EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME);
        ImportTarget older = new ImportTarget(ExtensionClient.of(db), namespace, 1, 5);
        ImportTarget newer = new ImportTarget(ExtensionClient.of(db), namespace, 2, 5);
        var key =
                KeyValue.newBuilder()
                        .setKey(ByteString.copyFromUtf8("a"))
                        .setCreateRevision(2)
                        .setModRevision(2)
                        .setVersion(1)
                        .setLease(7);
        older.send(ImportStep.newBuilder().setBegin(true));
        newer.send(ImportStep.newBuilder().setBegin(true));
        newer.send(ImportStep.newBuilder().setKeys(ImportedKeys.newBuilder().addKvs(key)));

        assertThatThrownBy(() -> older.send(ImportStep.newBuilder().setFinish(true)))
                .hasMessageContaining("superseded");
        newer.send(ImportStep.newBuilder().setFinish(true));

        await().until(() -> all(target).getHeader().getRevision() == 6);
        assertThat(all(target).getCount()).isZero();
        assertThat(target.kv().range(get("a").setRevision(5).build()).getKvsList())
                .containsExactly(key.build());
    }

    @CanIgnoreReturnValue
    private EtcdImporter.Summary run(EtcdImporter.Progress progress) {
        try (var from =
                new EtcdSource(
                        source.address(),
                        InsecureChannelCredentials.create(),
                        null,
                        Duration.ofSeconds(30))) {
            return EtcdImporter.run(
                    from, db, EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME), "", progress);
        }
    }

    /** Returns the response that follows the confirmation of a new watcher. */
    private WatchResponse watchFrom(long revision) {
        var call =
                WatchGrpc.newBlockingV2Stub(target.channel())
                        .withDeadlineAfter(1, TimeUnit.MINUTES)
                        .watch();
        var create =
                WatchCreateRequest.newBuilder()
                        .setKey(ByteString.copyFromUtf8("a"))
                        .setRangeEnd(ByteString.copyFromUtf8("z"))
                        .setStartRevision(revision)
                        .setPrevKv(true);
        try {
            call.write(WatchRequest.newBuilder().setCreateRequest(create).build());
            assertThat(call.read().getCreated()).isTrue();
            return call.read();
        } catch (InterruptedException | StatusException e) {
            throw new AssertionError(e);
        } finally {
            call.cancel("done", null);
        }
    }

    private String health() throws Exception {
        try (HttpClient http = HttpClient.newHttpClient()) {
            URI uri = URI.create("http://" + target.address() + "/health");
            return http.send(HttpRequest.newBuilder(uri).build(), BodyHandlers.ofString()).body();
        }
    }

    private void grant(long id, long ttl) {
        var unused =
                source.leases()
                        .leaseGrant(LeaseGrantRequest.newBuilder().setID(id).setTTL(ttl).build());
    }

    @CanIgnoreReturnValue
    private static long write(TestKeySpace to, PutRequest.Builder put) {
        return to.kv().put(put.build()).getHeader().getRevision();
    }

    private static RangeResponse all(TestKeySpace of) {
        return of.kv().range(range("\0", "\0").build());
    }
}
