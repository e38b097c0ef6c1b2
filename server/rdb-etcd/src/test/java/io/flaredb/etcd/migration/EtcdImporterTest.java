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
import com.google.protobuf.TextFormat;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.backup.BackupFiles;
import io.flaredb.client.internal.factory.ExtensionClient;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.TestCaller;
import io.flaredb.etcd.TestKeySpace;
import io.flaredb.etcd.proto.AuthGrpc;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.AuthStatusRequest;
import io.flaredb.etcd.proto.AuthStatusResponse;
import io.flaredb.etcd.proto.ImportStep;
import io.flaredb.etcd.proto.ImportedKeys;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseKeepAliveRequest;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.LeaseTimeToLiveRequest;
import io.flaredb.etcd.proto.MaintenanceGrpc;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.SnapshotPage;
import io.flaredb.etcd.proto.SnapshotRequest;
import io.flaredb.etcd.proto.SnapshotResponse;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.User;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.etcd.snapshot.EtcdSnapshotWriter;
import io.flaredb.net.HostAndPort;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.Server;
import io.grpc.StatusException;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.bouncycastle.crypto.generators.OpenBSDBCrypt;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Imports one FlareDB key space into another. */
class EtcdImporterTest {
    private static final EtcdImporter.Progress SILENT = (_, _, _) -> {};
    private static final Namespace DEFAULT = EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME);

    @TempDir Path root;
    private TestKeySpace source;
    private TestKeySpace target;
    private FlareDb db;
    private EtcdSource.@Nullable Login login;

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
        var _ = source.kv().txn(shared.build());
        for (int i = 0; i < 12; i++) { // each exceeds a step
            write(source, put("b" + i, "x".repeat(1_500_000)));
        }
        write(source, put("a1", "again").setLease(7));
        long revision = source.kv().deleteRange(delete("a2", "").build()).getHeader().getRevision();
        List<KeyValue> expected = all(source).getKvsList();

        EtcdImporter.Summary summary = run((_, _, _) -> write(source, put("a3", "later")));

        assertThat(summary)
                .isEqualTo(
                        new EtcdImporter.Summary(
                                revision, 51, summary.dataBytes(), 2, 0, 0, 0, false));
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
        var _ = target.leases().leaseRevoke(LeaseRevokeRequest.newBuilder().setID(7).build());
        assertThat(target.kv().range(get("a1").build()).getCount()).isZero();
        assertThatThrownBy(() -> run(SILENT)).hasMessageContaining("holds data");
        assertThat(all(target).getCount()).isEqualTo(50);
        assertBackupVerifies();
    }

    @Test
    void anInterruptedImportServesNothingAndCanBeRepeated() throws Exception {
        write(source, put("gone", ""));
        write(source, put("kept", ""));

        interruptImport();
        var _ = source.kv().deleteRange(delete("gone", "").build());

        assertThatThrownBy(() -> all(target)).hasMessageContaining("has not finished");
        assertThatThrownBy(() -> target.kv().range(get("kept").build()))
                .hasMessageContaining("has not finished");
        assertThatThrownBy(() -> write(target, put("a", "")))
                .hasMessageContaining("has not finished");
        assertThat(health()).contains("IMPORT NOT FINISHED");
        assertBackupVerifies();
        run(SILENT);
        assertThat(entries(all(target).getKvsList())).containsExactly("kept=");
    }

    private void assertBackupVerifies() {
        db.backups().create(root.resolve("backup"));
        assertThat(BackupFiles.verify(root.resolve("backup")).extensions()).hasSize(1);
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

        assertThatThrownBy(() -> new SnapshotFileSource(fileOf(content)))
                .hasMessageContaining("has 20000 bytes; the maximum is 16384");
    }

    @Test
    void usersTakeEffectWithTheEndOfTheImportOnAPortThatWasOpen() throws Exception {
        TestCaller old = new TestCaller(source.channel());
        old.addUser("root");
        old.addOwnerOfPrefix("app");
        grant(7, 600);
        write(source, put("app/a", "").setLease(7));
        old.enableAuth();
        String oldToken = old.logIn("app");
        TestCaller anonymous = new TestCaller(target.channel());
        var watch = anonymous.watch("app/a");
        assertThat(watch.read().getCreated()).isTrue();

        assertThatThrownBy(() -> run(SILENT))
                .hasMessageContaining("needs a user with the role root");
        login = new EtcdSource.Login("app", "app-password");
        assertThatThrownBy(() -> run(SILENT))
                .hasMessageContaining("needs a user with the role root");
        login = new EtcdSource.Login("root", "root-password");
        interruptImport();
        assertThat(run(SILENT)).isEqualTo(new EtcdImporter.Summary(2, 1, 5, 1, 0, 2, 2, true));

        assertThatThrownBy(() -> anonymous.put("app/a")).hasMessage(TestCaller.NO_USER);
        assertThatThrownBy(() -> anonymous.withToken(oldToken).put("app/a"))
                .hasMessage(TestCaller.INVALID_TOKEN);
        assertThatThrownBy(() -> anonymous.logIn("app", "wrong"))
                .hasMessage(TestCaller.AUTH_FAILED);
        TestCaller app = anonymous.as("app");
        assertThatThrownBy(() -> app.put("other")).hasMessage(TestCaller.DENIED);
        var renewal = LeaseGrpc.newBlockingV2Stub(app.channel()).leaseKeepAlive();
        renewal.write(LeaseKeepAliveRequest.newBuilder().setID(7).build());
        assertThat(renewal.read().getTTL()).isEqualTo(600);
        var _ = app.put("app/a");
        TestCaller.assertEndsWithoutEvents(watch);
        var status = AuthStatusRequest.getDefaultInstance();
        assertThat(anonymous.as("root").auth().authStatus(status).getAuthRevision())
                .isEqualTo(old.as("root").auth().authStatus(status).getAuthRevision());
    }

    @Test
    void usersInTheTargetPreventAnImport() {
        new TestCaller(target.channel()).addUser("root");

        assertThatThrownBy(() -> run(SILENT)).hasMessageContaining("users or roles");
    }

    @Test
    void permissionsThatOnlyOlderEtcdsAcceptedAllowNothing() throws Exception {
        String hash = OpenBSDBCrypt.generate("2a", "app-password".toCharArray(), new byte[16], 4);
        importPolicy(
                """
                enabled: true
                users {name: 'app' password: '%s' roles: ['gone', 'odd']}
                users {name: 'root' roles: 'root'}
                roles {
                  name: 'odd'
                  keyPermission {permType: READWRITE range_end: '\\0'}
                  keyPermission {permType: READWRITE range_end: 'z'}
                  keyPermission {permType: READWRITE}
                  keyPermission {permType: READWRITE key: 'ok'}
                  keyPermission {permType: READWRITE key: 'y' range_end: 'b'}
                }
                """
                        .formatted(hash));

        TestCaller app = new TestCaller(target.channel()).as("app");
        var _ = app.put("ok");
        for (String key : List.of("\0", "a", "b", "c", "y", "z")) {
            assertThatThrownBy(() -> app.put(key)).as(key).hasMessage(TestCaller.DENIED);
        }
    }

    @Test
    void invalidUsersAreRejectedBeforeTheFirstWrite() throws Exception {
        Map.of(
                        "enabled: true users {name: 'root'}",
                        "no user root with the role root",
                        "users {name: 'a' roles: ['b', 'a']}",
                        "unsorted or has a duplicate",
                        "users {name: 'a' roles: ['a', 'a']}",
                        "unsorted or has a duplicate",
                        "roles {name: '%s'}".formatted("r".repeat(513)),
                        "a name of 513 bytes",
                        "users {name: 'a' password: '$2a$16$%s'}".formatted("a".repeat(53)),
                        "user \"a\" has the bcrypt cost 16; the maximum is 15",
                        "users {name: 'a' password: '%s'}".formatted("a".repeat(2 << 20)),
                        "the maximum of 2097152 bytes")
                .forEach((policy, reason) ->
                        assertThatThrownBy(() -> importPolicy(policy))
                                .hasMessageContaining(reason));
        assertThat(all(target).getCount()).isZero();

        var step = ImportStep.newBuilder().setFinish(AuthPolicy.newBuilder().setEnabled(true));
        assertThatThrownBy(() -> new ImportTarget(ExtensionClient.of(db), DEFAULT, 1, 1).send(step))
                .hasMessageContaining("the key that signs tokens");
    }

    @Test
    void theLargestPolicyIsImportedAndSavedAgain() throws Exception {
        var content = SnapshotPage.newBuilder();
        for (int i = 100_000; i < 300_000; i++) {
            content.getPolicyBuilder().addUsersBuilder().setName("" + i);
        }
        try (var file = new SnapshotFileSource(fileOf(content))) {
            var _ = EtcdImporter.run(file, db, DEFAULT, "", SILENT);
        }

        try (var saved = download(target.address())) {
            assertThat(saved.policy().equals(content.getPolicy()))
                    .as("the users are equal")
                    .isTrue();
        }
    }

    @Test
    void aSnapshotFileHasNeitherTheTokenKeyNorVersionsOfPasswords() throws Exception {
        var content = SnapshotPage.newBuilder();
        var user =
                User.newBuilder()
                        .setName("root")
                        .addRoles("root")
                        .setPasswordVersion(77)
                        .setRepetitionVersion(78)
                        .build();
        content.getPolicyBuilder().setTokenKey(ByteString.copyFromUtf8("secret")).addUsers(user);

        assertThat(Files.readString(fileOf(content), StandardCharsets.ISO_8859_1))
                .contains("authEnabled")
                .doesNotContain(
                        "secret", user.toByteString().toString(StandardCharsets.ISO_8859_1));
    }

    /** The proxy sends only the Snapshot call to another server, which stands for a slow member. */
    @ParameterizedTest
    @ValueSource(strings = {"key", "user", "enable"})
    @Tag("full")
    void aSnapshotThatLacksAnAcknowledgedChangeIsRejected(String change) throws Exception {
        TestCaller current = new TestCaller(source.channel());
        current.addUser("root");
        new TestCaller(target.channel()).addUser("root");
        switch (change) {
            case "key" -> write(source, put("a", ""));
            case "user" -> current.addUser("app");
            default -> current.enableAuth();
        }
        TestCaller root = change.equals("enable") ? current.as("root") : current;
        var auth =
                new AuthGrpc.AuthImplBase() {
                    @Override
                    public void authStatus(
                            AuthStatusRequest request, StreamObserver<AuthStatusResponse> out) {
                        AuthGrpc.newStub(root.channel()).authStatus(request, out);
                    }
                };
        var kv =
                new KVGrpc.KVImplBase() {
                    @Override
                    public void range(RangeRequest request, StreamObserver<RangeResponse> out) {
                        KVGrpc.newStub(root.channel()).range(request, out);
                    }
                };
        var maintenance =
                new MaintenanceGrpc.MaintenanceImplBase() {
                    @Override
                    public void snapshot(
                            SnapshotRequest request, StreamObserver<SnapshotResponse> out) {
                        MaintenanceGrpc.newStub(target.channel()).snapshot(request, out);
                    }
                };
        Server proxy =
                Grpc.newServerBuilderForPort(0, InsecureServerCredentials.create())
                        .addService(auth)
                        .addService(kv)
                        .addService(maintenance)
                        .build()
                        .start();
        try {
            assertThatThrownBy(() -> download(new HostAndPort("127.0.0.1", proxy.getPort())))
                    .hasMessageContaining("lacks acknowledged changes");
        } finally {
            proxy.shutdownNow();
        }
    }

    @Test
    void aWatchCanStartOnlyAfterTheImportedRevision() {
        write(source, put("a", "1"));
        write(source, put("b", "1"));
        var _ = source.kv().deleteRange(delete("b", "").build());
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

        run((pass, _, _) -> {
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
        ImportTarget older = new ImportTarget(ExtensionClient.of(db), DEFAULT, 1, 5);
        ImportTarget newer = new ImportTarget(ExtensionClient.of(db), DEFAULT, 2, 5);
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

        assertThatThrownBy(() ->
                        older.send(
                                ImportStep.newBuilder().setFinish(AuthPolicy.getDefaultInstance())))
                .hasMessageContaining("superseded");
        newer.send(ImportStep.newBuilder().setFinish(AuthPolicy.getDefaultInstance()));

        await().until(() -> all(target).getHeader().getRevision() == 6);
        assertThat(all(target).getCount()).isZero();
        assertThat(target.kv().range(get("a").setRevision(5).build()).getKvsList())
                .containsExactly(key.build());
    }

    @CanIgnoreReturnValue
    private EtcdImporter.Summary run(EtcdImporter.Progress progress) {
        try (var snapshot = download(source.address())) {
            return EtcdImporter.run(snapshot, db, DEFAULT, "", progress);
        }
    }

    private SnapshotFileSource download(HostAndPort address) {
        try (var from =
                new EtcdSource(
                        address,
                        InsecureChannelCredentials.create(),
                        login,
                        Duration.ofSeconds(30))) {
            return from.download();
        }
    }

    private void interruptImport() {
        assertThatThrownBy(() ->
                        run((pass, _, _) -> {
                            if (pass == EtcdImporter.Pass.VERIFY) {
                                throw new UnavailableException("interrupted");
                            }
                        }))
                .hasMessageContaining("rejects requests until an import finishes");
    }

    private void importPolicy(String text) throws IOException {
        var content = SnapshotPage.newBuilder().setPolicy(TextFormat.parse(text, AuthPolicy.class));
        try (var file = new SnapshotFileSource(fileOf(content))) {
            var _ = EtcdImporter.run(file, db, DEFAULT, "", SILENT);
        }
    }

    private Path fileOf(SnapshotPage.Builder content) throws IOException {
        Path path = Files.createTempFile(root, "snapshot", null);
        try (FileChannel file = FileChannel.open(path, StandardOpenOption.WRITE)) {
            var writer = new EtcdSnapshotWriter(file);
            writer.append(content.build());
            writer.finish(2);
        }
        return Files.write(
                path,
                Hashing.sha256().hashBytes(Files.readAllBytes(path)).asBytes(),
                StandardOpenOption.APPEND);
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
        var _ =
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
