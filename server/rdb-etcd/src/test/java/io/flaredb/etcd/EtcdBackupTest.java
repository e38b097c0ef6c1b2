package io.flaredb.etcd;

import static io.flaredb.etcd.EtcdRequests.delete;
import static io.flaredb.etcd.EtcdRequests.entries;
import static io.flaredb.etcd.EtcdRequests.get;
import static io.flaredb.etcd.EtcdRequests.put;
import static io.flaredb.etcd.EtcdRequests.range;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.common.io.MoreFiles;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.ConsistencyReport;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.backup.BackupFiles;
import io.flaredb.client.backup.BackupInfo;
import io.flaredb.client.backup.BackupOptions;
import io.flaredb.client.backup.BackupProgress;
import io.flaredb.client.backup.RestoreOptions;
import io.flaredb.etcd.apply.EtcdStateMachine;
import io.flaredb.etcd.auth.Passwords;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseTimeToLiveRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.User;
import io.flaredb.net.HostAndPort;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.grpc.ManagedChannel;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.zip.GZIPInputStream;
import java.util.zip.ZipException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Backs up, restores, replicates and recovers etcd key spaces. */
class EtcdBackupTest {
    private static final String LONG_KEY = "k".repeat(16_383);
    private static final KeySpaceLayout LAYOUT =
            new KeySpaceLayout(EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME));

    private final List<AutoCloseable> opened = new ArrayList<>();
    @TempDir Path root;

    private record Node(TestKeySpace etcd, FlareDb db) {
        RangeResponse all() {
            return etcd.kv().range(range("\0", "\0").build());
        }

        @CanIgnoreReturnValue
        long write(String key, String value, long lease) {
            return etcd.kv().put(put(key, value).setLease(lease).build()).getHeader().getRevision();
        }

        long revision() {
            return etcd.kv().range(get("none").build()).getHeader().getRevision();
        }

        void grant(long id, long ttl) {
            var _ =
                    etcd.leases()
                            .leaseGrant(
                                    LeaseGrantRequest.newBuilder().setID(id).setTTL(ttl).build());
        }

        AuthPolicy policy() {
            return new MvccReader(etcd.cluster().store().node().engine().extensions(), LAYOUT)
                    .policy();
        }

        ByteString tokenKey() {
            return policy().getTokenKey();
        }

        int storedChanges() {
            int[] count = {0};
            new MvccReader(etcd.cluster().store().node().engine().extensions(), LAYOUT)
                    .scanChanges(
                            ChangePosition.startOf(0),
                            ChangePosition.startOf(Long.MAX_VALUE),
                            _ -> ++count[0] > 0);
            return count[0];
        }
    }

    @AfterEach
    void close() throws Exception {
        for (AutoCloseable each : opened.reversed()) {
            each.close();
        }
    }

    @Test
    void restoresAChainWithRevisionsAndLeasesAndSweepsItsHistory() {
        Node source = start();
        source.db.raw().put(Bytes.utf8("raw"), Bytes.utf8("1"));
        source.grant(7, 600);
        source.write("a", "1", 0);
        source.write("gone", "1", 0);
        source.write(LONG_KEY + 1, "", 7);
        source.write(LONG_KEY + 2, "", 0);
        source.db.backups().create(root.resolve("full"));
        source.write("a", "2", 7);
        var _ = source.etcd.kv().deleteRange(delete("gone", "").build());
        BackupInfo info =
                source.db
                        .backups()
                        .create(
                                root.resolve("next"),
                                BackupOptions.DEFAULT
                                        .withBase(root.resolve("full"))
                                        .withProgress((_, done, total) ->
                                                assertThat(done).isLessThanOrEqualTo(total)));
        List<KeyValue> expected = source.all().getKvsList();
        long lost = source.write("lost", "", 0);

        Node target = start();
        target.db.backups().restore(root.resolve("next"));

        assertThat(info.storedBytes()).isLessThan(2_000_000); // a page starts at a long key
        assertThat(BackupFiles.verify(root.resolve("next")).extensions())
                .singleElement()
                .satisfies(each -> {
                    assertThat(each.type() + '/' + each.name()).isEqualTo("etcd/default");
                    assertThat(each.dataBytes()).isEqualTo(info.dataBytes() - 4);
                });
        assertThat(target.all().getKvsList().equals(expected)).as("the keys are equal").isTrue();
        assertThat(target.db.raw().get(Bytes.utf8("raw"))).isPresent();
        long restored = target.revision();
        assertThat(restored).isGreaterThan(lost + 1_000_000_000).isLessThan((long) 1e14);
        assertThatThrownBy(() -> target.etcd.kv().range(get("a").setRevision(restored - 1).build()))
                .hasMessageContaining("has been compacted");
        var lease =
                target.etcd
                        .leases()
                        .leaseTimeToLive(
                                LeaseTimeToLiveRequest.newBuilder().setID(7).setKeys(true).build());
        assertThat(lease.getTTL()).isBetween(500L, 600L);
        assertThat(lease.getKeysCount()).isEqualTo(2);
        await().until(() -> target.storedChanges() == expected.size());
        assertThat(target.write("b", "", 0)).isEqualTo(restored + 1);
        assertThatThrownBy(() -> target.db.backups().restore(root.resolve("full")))
                .hasMessageContaining("holds data");
    }

    @Test
    void restoredUsersApplyToAPortThatWasOpenAndNeverReplaceOtherUsers() throws Exception {
        Node source = start();
        TestCaller old = new TestCaller(source.etcd.channel());
        old.addUser("root");
        old.addOwnerOfPrefix("app");
        source.write("app/a", "secret", 0);
        old.enableAuth();
        String oldToken = old.logIn("app");
        source.db.backups().create(root.resolve("backup"));
        Node target = start();
        TestCaller anonymous = new TestCaller(target.etcd.channel());
        var watch = anonymous.watch("app/a");
        assertThat(watch.read().getCreated()).isTrue();

        target.db.backups().restore(root.resolve("backup"));

        assertThatThrownBy(() -> anonymous.kv().range(get("app/a").setSerializable(true).build()))
                .hasMessage(TestCaller.NO_USER);
        assertThatThrownBy(() -> anonymous.withToken(oldToken).put("app/a"))
                .hasMessage(TestCaller.INVALID_TOKEN);
        TestCaller app = anonymous.as("app");
        assertThatThrownBy(() -> app.put("other")).hasMessage(TestCaller.DENIED);
        var _ = app.put("app/a");
        TestCaller.assertEndsWithoutEvents(watch);

        Node other = start();
        TestCaller owner = new TestCaller(other.etcd.channel());
        owner.addUser("root");
        owner.enableAuth();
        assertThatThrownBy(() -> other.db.backups().restore(root.resolve("backup")))
                .hasMessageContaining("holds data");
        assertThatThrownBy(() -> owner.logIn("app")).hasMessage(TestCaller.AUTH_FAILED);
        assertThat(owner.logIn("root")).isNotEmpty();
    }

    @Test
    void aBackupHasTheTokenKeyOfNeitherItsSourceNorItsTarget() throws Exception {
        Node source = start();
        TestCaller installer = new TestCaller(source.etcd.channel());
        installer.addUser("root");
        installer.enableAuth();
        source.db.backups().create(root.resolve("backup"));
        Node target = start();

        target.db.backups().restore(root.resolve("backup"));

        assertThat(target.tokenKey()).hasSize(32);
        assertThat(dataOf(root.resolve("backup")))
                .contains("$2a$10$")
                .doesNotContain(source.tokenKey().toString(ISO_8859_1))
                .doesNotContain(target.tokenKey().toString(ISO_8859_1));
    }

    @Test
    void aBackupLeavesOutTheRepetitionOfAPassword() {
        Node source = start();
        TestCaller installer = new TestCaller(source.etcd.channel());
        installer.addUser("app");
        installer.changePassword("app", "same");
        await().until(() -> { // the cluster version rises after the start
            installer.changePassword("app", "same");
            return source.policy().getUsers(0).getRepetitionVersion() > 0;
        });
        source.db.backups().create(root.resolve("backup"));
        Node target = start();

        target.db.backups().restore(root.resolve("backup"));

        assertThat(target.policy().getUsersList())
                .containsExactly(
                        source.policy().getUsers(0).toBuilder().clearRepetitionVersion().build());
    }

    /** Returns the uncompressed files of a backup, with one character per byte. */
    private static String dataOf(Path backup) throws IOException {
        StringBuilder data = new StringBuilder();
        for (Path file : MoreFiles.listFiles(backup)) {
            try (InputStream in =
                    new GZIPInputStream(new ByteArrayInputStream(Files.readAllBytes(file)))) {
                data.append(new String(in.readAllBytes(), ISO_8859_1));
            } catch (ZipException _) {
                data.append(Files.readString(file, ISO_8859_1));
            }
        }
        return data.toString();
    }

    @Test
    void aRestoreRejectsAnInvalidPolicyAndContradictingCounters() {
        var root = User.newBuilder().setName("root").addRoles("root");
        var enabled = AuthPolicy.newBuilder().setEnabled(true).addUsers(root).build();
        var counters = KeySpaceState.newBuilder().setPolicyNumber(1).build();
        for (Message invalid :
                List.of(
                        enabled,
                        enabled.toBuilder().clearUsers().setTokenKey(Passwords.newKey()).build(),
                        AuthPolicy.newBuilder().addUsers(root).addUsers(root).build(),
                        counters.toBuilder().setRevocationNumber(2).build(),
                        counters.toBuilder().setAuthEnabled(true).build())) {
            Bytes key = invalid instanceof AuthPolicy ? LAYOUT.policy() : LAYOUT.state();
            assertThatThrownBy(() ->
                            new EtcdStateMachine()
                                    .restoredValue(
                                            LAYOUT.namespace(),
                                            key,
                                            Bytes.wrap(invalid.toByteArray())))
                    .as("%s", invalid)
                    .hasMessageContaining("the backup has an invalid record");
        }
    }

    @Test
    @Tag("full")
    void everyRestoreMovesTheRevisionForward() {
        Node source = start();
        source.write("a", "1", 0);
        source.db.backups().create(root.resolve("first"));
        assertThatThrownBy(() -> source.db.backups().restore(root.resolve("first")))
                .hasMessageContaining("holds data");
        Node first = start();
        first.db.backups().restore(root.resolve("first"));
        long seen = first.write("a", "2", 0);
        Node second = start();
        second.db.backups().restore(root.resolve("first"));
        assertThat(second.revision()).isGreaterThan(seen);

        long right = second.db.cluster().regions().getLast().id();
        assertThatThrownBy(() -> second.db.cluster().mergeRegions(regionOf(second).id(), right))
                .hasMessageContaining("cannot be merged");
        try (EtcdServer later =
                EtcdServer.start(
                        second.etcd.cluster().store(), "later", new HostAndPort("127.0.0.1", 0))) {
            ManagedChannel channel = TestKeySpace.connect(later.address());
            opened.add(channel::shutdownNow);
            assertThat(
                            KVGrpc.newBlockingStub(channel)
                                    .put(put("a", "").build())
                                    .getHeader()
                                    .getRevision())
                    .as("a key space whose region has inherited the version base")
                    .isGreaterThan(seen);
        }

        second.db.backups().create(root.resolve("second"));
        seen = second.write("a", "3", 0);
        Node third = start();
        BackupInfo info = third.db.backups().restore(root.resolve("second")).backup();
        assertThat(third.revision()).isGreaterThan(seen);
        assertThat(info.extensions())
                .map(BackupInfo.ExtensionKeySpace::name)
                .containsExactly("default", "later");
        assertThat(third.db.cluster().regions())
                .map(region -> region.range().startInclusive())
                .contains(EtcdServer.namespaceOf("later").prefix());
    }

    @Test
    @Tag("full")
    void aRepeatedRestoreDiscardsTheUnfinishedOneAndItsLeasesExpire() {
        Node source = start();
        source.write("kept", "", 0);
        source.grant(7, 2);
        source.write("leased", "", 7);
        source.db.backups().create(root.resolve("older"));
        source.write("discarded", "", 0);
        source.db.backups().create(root.resolve("newer"));
        Node target = start();
        RestoreOptions failing =
                RestoreOptions.DEFAULT.withProgress((stage, _, _) -> {
                    if (stage == BackupProgress.Stage.LOAD) {
                        throw new UnavailableException("interrupted");
                    }
                });
        assertThatThrownBy(() -> target.db.backups().restore(root.resolve("newer"), failing))
                .isInstanceOf(OutcomeUnknownException.class);
        assertThat(target.storedChanges()).isGreaterThanOrEqualTo(3);

        // The scheduler proposes the start of the lease while the region is still closed.
        target.db
                .backups()
                .restore(
                        root.resolve("older"),
                        RestoreOptions.DEFAULT.withProgress((stage, _, _) -> {
                            if (stage == BackupProgress.Stage.LOAD) {
                                long loaded = appliedIndex(target);
                                await().until(() -> appliedIndex(target) > loaded + 2);
                            }
                        }));

        assertThat(entries(target.all().getKvsList())).containsExactly("kept=", "leased=");
        await().until(() -> entries(target.all().getKvsList()).equals(List.of("kept=")));
    }

    @Test
    @Tag("full")
    void aReplicaFromASnapshotHasLongKeysAndARecoveryMovesTheRevisionForward() {
        Node node = start();
        node.write(LONG_KEY, "1", 0);
        long seen = node.write("a", "1", 0);
        long region = regionOf(node).id();
        long first = node.db.cluster().stores().getFirst().id();
        long second;
        try (StoreServer ignored =
                StoreServer.start(
                        root.resolve("second"),
                        ServerAddress.of(new HostAndPort("127.0.0.1", 0)),
                        List.of(node.etcd.cluster().address()),
                        StoreOptions.defaults()
                                .withStorage(new StorageOptions(8 << 20, 1 << 20, 1 << 20)),
                        Throwable::printStackTrace)) {
            node.db
                    .cluster()
                    .schedulers()
                    .forEach(each -> node.db.cluster().pauseScheduler(each.name()));
            second =
                    node.db.cluster().stores().stream()
                            .mapToLong(StoreInfo::id)
                            .filter(id -> id != first)
                            .findAny()
                            .orElseThrow();
            node.db.cluster().addPeer(region, second);

            ConsistencyReport report = node.db.cluster().checkRegion(region);
            assertThat(report.replicas())
                    .hasSize(2)
                    .allMatch(ConsistencyReport.Computed.class::isInstance);
            assertThat(report.isConsistent()).isTrue();
        }

        await().atMost(Duration.ofMinutes(1))
                .ignoreExceptions()
                .until(() -> node.db.cluster().recoverRegions(Set.of(second), false) != null);
        await().atMost(Duration.ofMinutes(1))
                .ignoreExceptions()
                .until(() -> node.revision() > seen + 1_000_000_000);
        assertThat(node.all().getKvsCount()).isEqualTo(2);
        assertThatThrownBy(() -> node.etcd.kv().range(get("a").setRevision(seen).build()))
                .hasMessageContaining("has been compacted");
        node.write("a", "2", 0);
        BackupInfo info = node.db.backups().create(root.resolve("recovered"));
        assertThat(BackupFiles.verify(root.resolve("recovered"))).isEqualTo(info);
    }

    private static RegionInfo regionOf(Node node) {
        return node.db.cluster().regions().stream()
                .filter(each -> each.range().contains(LAYOUT.namespace().prefix()))
                .findAny()
                .orElseThrow();
    }

    private static long appliedIndex(Node node) {
        return node.etcd
                .cluster()
                .store()
                .node()
                .engine()
                .appliedIndex(new RegionId(regionOf(node).id()));
    }

    private Node start() {
        TestKeySpace etcd = new TestKeySpace(root.resolve("cluster-" + opened.size()));
        opened.add(etcd);
        FlareDb db = etcd.connectNative();
        opened.add(db);
        return new Node(etcd, db);
    }
}
