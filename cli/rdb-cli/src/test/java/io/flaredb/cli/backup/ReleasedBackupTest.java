package io.flaredb.cli.backup;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.backup.BackupFiles;
import io.flaredb.client.backup.BackupOptions;
import io.flaredb.etcd.proto.AuthGrpc;
import io.flaredb.etcd.proto.AuthUserGetRequest;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.LeaseTimeToLiveRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.proto.backup.BackupManifest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Restores what {@code scripts/write-backup-samples.sh} has written with each release. */
class ReleasedBackupTest {
    static final Path SAMPLES = Path.of("../../tests/rdb-it/src/test/resources/released");

    private static final int MANIFEST_HEADER_BYTES = 12;

    @TempDir Path root;

    @ParameterizedTest
    @CsvSource({
        "711fdddb, incremental",
        "79307735, incremental",
        "ea00fd29, incremental",
        "ea00fd29, encrypted-incremental"
    })
    void aChainRestoresEverythingThatItHolds(String release, String name) throws IOException {
        Path backups = SAMPLES.resolve(release).resolve("backups");
        try (SampleNode node = new SampleNode(root)) {
            String backup = backups.resolve(name).toString();
            if (name.startsWith("encrypted")) {
                node.flaredb("backup", "restore", backup, "--key-file=" + backups.resolve("key"));
            } else {
                node.flaredb("backup", "restore", backup);
            }

            assertHasKeysOfExport(node, release);
            assertThat(node.db.cas().get(utf8("changed")).orElseThrow().version()).isEqualTo(2);
            assertThat(node.db.auth().user("alice").roles()).containsExactly("app");
            assertThat(node.db.auth().user("alice").tokens()).hasSize(1);
            assertThat(node.db.auth().role("app").grants()).hasSize(1);
            if (!release.equals("711fdddb")) {
                assertThat(node.db.cluster().settings().protectedPrefixes())
                        .containsExactly(utf8("app/"));
            }
            assertHasEtcdKeys(node, "changed 2 11 5 new");
            if (release.equals("ea00fd29")) {
                var bob = AuthUserGetRequest.newBuilder().setName("bob").build();
                assertThat(AuthGrpc.newBlockingStub(node.etcd).userGet(bob).getRolesList())
                        .containsExactly("reader");
            }
            assertThat(node.put("changed", "again", 0)).isGreaterThan(11);
        }
    }

    @Test
    void aBaseOfAnEarlierReleaseTakesAnIncrementOfThisOne() throws IOException {
        Path base = root.resolve("base");
        try (SampleNode upgraded = new SampleNode(root.resolve("upgraded"))) {
            copy(SAMPLES.resolve("79307735/backups/full"), base, upgraded.db.cluster().clusterId());
            upgraded.db.backups().restore(base);
            assertThat(describe(etcdKeys(upgraded).getFirst())).isEqualTo("changed 2 5 4 old");
            upgraded.db.raw().put(utf8("changed"), utf8("new"));
            upgraded.db.raw().delete(utf8("deleted"));
            upgraded.db.cas().put(utf8("changed"), utf8("new"));
            long revision = upgraded.put("changed", "new", 0);
            upgraded.db
                    .backups()
                    .create(root.resolve("next"), BackupOptions.DEFAULT.withBase(base));

            try (SampleNode restored = new SampleNode(root.resolve("restored"))) {
                restored.db.backups().restore(root.resolve("next"));

                assertHasKeysOfExport(restored, "79307735");
                assertHasEtcdKeys(restored, "changed 2 " + revision + " 5 new");
            }
        }
    }

    @Test
    void everyFullBackupVerifies() throws IOException {
        for (Path release : releasesWith("backups")) {
            assertThat(BackupFiles.verify(release.resolve("backups/full")).casKeys()).isEqualTo(4);
        }
    }

    /** A changed encoding of a line needs a first line that states a new format. */
    @Test
    void everyExportImportsAndIsExportedUnchanged() throws IOException {
        try (SampleNode node = new SampleNode(root)) {
            for (Path release : releasesWith("export.jsonl")) {
                node.db.raw().deleteRange(KeyRange.ALL);
                node.db.cas().deleteRange(KeyRange.ALL);

                node.flaredb("import", release.resolve("export.jsonl").toString());

                assertHasKeysOfExport(node, release.getFileName().toString());
            }
        }
    }

    private static List<Path> releasesWith(String file) throws IOException {
        try (Stream<Path> all = Files.list(SAMPLES)) {
            List<Path> releases = all.filter(each -> Files.exists(each.resolve(file))).toList();
            assertThat(releases).hasSizeGreaterThanOrEqualTo(3);
            return releases;
        }
    }

    /** A TTL starts again when its key is loaded, so the samples do not age. */
    private static void assertHasKeysOfExport(SampleNode node, String release) throws IOException {
        String expected = Files.readString(SAMPLES.resolve(release).resolve("export.jsonl"));
        assertThat(withoutTtl(node.flaredb("export"))).isEqualTo(withoutTtl(expected));
        assertThat(node.db.cas().get(utf8("expiring")).orElseThrow().ttl().orElseThrow())
                .isBetween(Duration.ofHours(23), Duration.ofHours(24));
    }

    private static String withoutTtl(String export) {
        return export.replaceAll(":\\d+}", ":TTL}");
    }

    private static void assertHasEtcdKeys(SampleNode node, String changed) {
        List<KeyValue> keys = etcdKeys(node);
        assertThat(keys)
                .map(ReleasedBackupTest::describe)
                .containsExactly(
                        changed, "large 6 7 2 " + "z".repeat(4_200), "leased 10 10 1 kept");

        long lease = keys.getLast().getLease();
        var leases = LeaseGrpc.newBlockingStub(node.etcd);
        var timeToLive = LeaseTimeToLiveRequest.newBuilder().setID(lease).build();
        assertThat(leases.leaseTimeToLive(timeToLive).getGrantedTTL()).isEqualTo(86_400);
        var _ = leases.leaseRevoke(LeaseRevokeRequest.newBuilder().setID(lease).build());
        assertThat(etcdKeys(node)).isEqualTo(keys.subList(0, 2));
    }

    private static List<KeyValue> etcdKeys(SampleNode node) {
        ByteString zero = ByteString.copyFrom(new byte[1]);
        return node.kv()
                .range(RangeRequest.newBuilder().setKey(zero).setRangeEnd(zero).build())
                .getKvsList();
    }

    private static String describe(KeyValue entry) {
        return "%s %d %d %d %s"
                .formatted(
                        entry.getKey().toStringUtf8(),
                        entry.getCreateRevision(),
                        entry.getModRevision(),
                        entry.getVersion(),
                        entry.getValue().toStringUtf8());
    }

    /** Copies a backup, and assigns it to a cluster, which otherwise rejects it as a base. */
    private static void copy(Path backup, Path target, long clusterId) throws IOException {
        Files.createDirectory(target);
        try (Stream<Path> files = Files.list(backup)) {
            for (Path file : files.toList()) {
                Files.copy(file, target.resolve(file.getFileName()));
            }
        }
        byte[] original = Files.readAllBytes(backup.resolve("MANIFEST"));
        int bodyBytes = original.length - MANIFEST_HEADER_BYTES - Integer.BYTES;
        byte[] body =
                BackupManifest.newBuilder()
                        .mergeFrom(original, MANIFEST_HEADER_BYTES, bodyBytes)
                        .setClusterId(clusterId)
                        .build()
                        .toByteArray();
        byte[] file = new byte[MANIFEST_HEADER_BYTES + body.length + Integer.BYTES];
        ByteBuffer out = ByteBuffer.wrap(file).put(original, 0, MANIFEST_HEADER_BYTES).put(body);
        out.putInt(Hashing.crc32c().hashBytes(file, 0, out.position()).asInt());
        Files.write(target.resolve("MANIFEST"), file);
    }
}
