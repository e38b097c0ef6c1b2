package io.flaredb.etcd;

import static io.flaredb.etcd.EtcdRequests.delete;
import static io.flaredb.etcd.EtcdRequests.put;
import static io.flaredb.etcd.EtcdRequests.range;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.backup.BackupFiles;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.PendingWrite;
import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.backup.BackupRecord;
import io.flaredb.proto.kv.BackupEntry;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/** Changes the contents of a real backup, and gives its files valid checksums and totals. */
class ForgedBackupTest {
    private static final String DATA = "000001.gz is corrupt";
    private static final String MANIFEST = "MANIFEST is corrupt";
    private static final String KEY_SPACE = "etcd key space \"default\"";
    private static final ByteString PREFIX =
            ByteString.copyFrom(
                    EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME).prefix().unsafeArray());

    @TempDir static Path root;
    private static TestKeySpace target;
    private static FlareDb db;

    interface Forgery {
        void apply(Contents backup) throws IOException;
    }

    @BeforeAll
    static void backUpAndStartAnEmptyCluster() {
        try (TestKeySpace source = new TestKeySpace(root.resolve("source"));
                FlareDb client = source.connectNative()) {
            client.raw().put(Bytes.utf8("a"), Bytes.utf8("1"));
            client.raw().put(Bytes.utf8("b"), Bytes.utf8("2"));
            client.cas().put(Bytes.utf8("c"), Bytes.utf8("3"));
            var _ =
                    source.leases()
                            .leaseGrant(
                                    LeaseGrantRequest.newBuilder().setID(7).setTTL(600).build());
            for (var put :
                    List.of(
                            put("first", "old"),
                            put("first", "new"),
                            put("gone", ""),
                            put("large", "v".repeat(5_000)),
                            put("leased", "").setLease(7))) {
                var _ = source.kv().put(put.build());
            }
            var _ = source.kv().deleteRange(delete("gone", "").build());
            client.backups().create(root.resolve("original"));
        }
        target = new TestKeySpace(root.resolve("target"));
        db = target.connectNative();
    }

    @AfterAll
    static void stop() {
        db.close();
        target.close();
    }

    static Stream<Arguments> forgeries() {
        return Stream.of(
                forgery(DATA, "not in key order", b -> Collections.swap(b.entries, 0, 1)),
                forgery(DATA, "not in key order", b -> b.entries.get(1).setKey(b.raw().getKey())),
                forgery(DATA, "a version is 18446744073709551615", b -> b.cas().setVersion(-1)),
                forgery(
                        DATA,
                        "a version is 9223372036854775807",
                        b -> b.cas().setVersion(Long.MAX_VALUE)),
                forgery(DATA, "TTL is -1", b -> b.cas().setTtlMs(-1)),
                forgery(DATA, "without a version has a TTL", b -> b.raw().setTtlMs(-1)),
                forgery(DATA, "key is empty", b -> b.raw().clearKey()),
                forgery(DATA, "key is 4097 bytes", b -> b.raw().setKey(zeros(4_097))),
                forgery(
                        DATA,
                        "value is 4194305 bytes",
                        b -> b.raw().setValue(zeros((4 << 20) + 1))),
                forgery(
                        DATA,
                        "belongs to no key space",
                        b -> b.cas().clearVersion().setExtension(true)),
                forgery(DATA, "version of an extension's entry", b -> b.etcd('v').setVersion(1)),
                forgery(DATA, "does not list", b -> b.manifest.clearNamespaces()),
                forgery(
                        MANIFEST,
                        "list of key spaces",
                        b -> b.manifest.getNamespacesBuilder(0).setName("other")),
                forgery(MANIFEST, "2 raw keys", b -> b.entries.removeFirst()),
                forgery(MANIFEST, "bytes of data", b -> b.manifest.setDataBytes(1)),
                forgery(MANIFEST, "highest version", b -> b.manifest.setHighestVersion(1L << 62)),
                forgery(MANIFEST, "highest version", b -> b.manifest.setTimestamp(-1)),
                forgery(MANIFEST, "created_ms is 0", b -> b.manifest.clearCreatedMs()),
                forgery(MANIFEST, "replicas is 8", b -> b.manifest.setReplicas(8)),
                forgery(
                        MANIFEST,
                        "protected prefix is 0",
                        b ->
                                b.manifest
                                        .addProtectedPrefixes(zeros(1))
                                        .addProtectedPrefixes(zeros(0))),
                forgery(
                        MANIFEST,
                        "role \"lost\" does not exist",
                        b ->
                                b.manifest
                                        .getPolicyBuilder()
                                        .addUsersBuilder()
                                        .setName("u")
                                        .addRoles("lost")),
                forgery(KEY_SPACE, "index of keys", b -> b.remove('c')),
                forgery(KEY_SPACE, "index of keys", b -> b.remove('h')),
                forgery(
                        KEY_SPACE,
                        "index of keys",
                        b -> b.merge('h', KeyChange.newBuilder().setRevision(2))),
                forgery(
                        KEY_SPACE,
                        "index of keys",
                        b -> b.merge('h', KeyChange.newBuilder().setValueSize(9))),
                forgery(
                        KEY_SPACE,
                        "stated size",
                        b -> b.merge('c', KeyChange.newBuilder().setValueSize(9))),
                forgery(
                        KEY_SPACE,
                        "another position",
                        b -> b.merge('c', KeyChange.newBuilder().setOrdinal(9))),
                forgery(KEY_SPACE, "is corrupt", b -> b.etcd('c').setValue(zeros(3))),
                forgery(KEY_SPACE, "key is unknown", b -> b.add('z', KeyChange.newBuilder())),
                forgery(KEY_SPACE, "large values", b -> b.remove('v')),
                forgery(KEY_SPACE, "large values", b -> b.etcd('v').setValue(zeros(1))),
                forgery(KEY_SPACE, "index of leased keys", b -> b.remove('a')),
                forgery(KEY_SPACE, "missing lease 7", b -> b.remove('l')),
                forgery(
                        KEY_SPACE,
                        "TTL of a lease",
                        b -> b.etcd('l').setValue(ByteString.copyFromUtf8("\177".repeat(17)))),
                forgery(
                        KEY_SPACE,
                        "leases per user",
                        b -> b.etcd('l').setValue(b.etcd('l').getValue().concat(zeros(1)))),
                forgery(KEY_SPACE, "no record with its revision", b -> b.remove('s')),
                forgery(
                        KEY_SPACE,
                        "change after its revision",
                        b -> b.merge('s', state().setRevision(2))),
                forgery(
                        KEY_SPACE,
                        "revision is 9223372036854775807",
                        b -> b.merge('s', state().setRevision(Long.MAX_VALUE))),
                forgery(
                        KEY_SPACE,
                        "sweep_target is 99",
                        b -> b.merge('s', state().setSweepTarget(99))),
                forgery(
                        KEY_SPACE,
                        "write_revision is 99",
                        b -> b.merge('s', state().setWriteRevision(99))),
                forgery(KEY_SPACE, "number of leases", b -> b.merge('s', state().setLeaseCount(9))),
                forgery(KEY_SPACE, "version base", b -> b.merge('s', state().setVersionBase(-1))),
                forgery(
                        KEY_SPACE,
                        "states of authentication",
                        b ->
                                b.merge(
                                        's',
                                        state().setAuthEnabled(true)
                                                .setPolicyNumber(1)
                                                .setRevocationNumber(1))),
                forgery(KEY_SPACE, "part of a pending write", b -> b.merge('s', pendingState())),
                forgery(
                        KEY_SPACE,
                        "would overwrite",
                        b -> { // in an older revision
                            b.merge('s', state().setWriteStartMs(1).setWriteRevision(3));
                            b.add('p', PendingWrite.newBuilder());
                        }),
                forgery(
                        KEY_SPACE,
                        "would overwrite",
                        b -> {
                            b.merge('s', pendingState());
                            b.add('p', PendingWrite.newBuilder());
                        }),
                forgery(
                        KEY_SPACE,
                        "lease that has not ended",
                        b -> {
                            b.merge('s', pendingState().setWriteLease(8));
                            b.add('p', PendingWrite.newBuilder().setLease(8));
                        }));
    }

    @ParameterizedTest(name = "{0}: {1}")
    @MethodSource("forgeries")
    void verifyAndRestoreFailAndTheClusterKeepsServing(
            String subject, String problem, Forgery forgery, @TempDir Path forged)
            throws IOException {
        forge(forgery, forged);
        var settings = db.cluster().settings();

        assertThatThrownBy(() -> BackupFiles.verify(forged))
                .isInstanceOf(CorruptionException.class)
                .hasMessageContainingAll(forged.getFileName().toString(), subject, problem);
        assertThatThrownBy(() -> db.backups().restore(forged))
                .isInstanceOf(CorruptionException.class)
                .hasMessageContaining(problem);

        assertThat(db.cluster().settings()).isEqualTo(settings);
        assertThat(db.raw().count(KeyRange.ALL)).isZero();
        assertThat(target.kv().range(range("\0", "\0").build()).getHeader().getRevision()).isOne();
    }

    /** The link leads from the key "gone" to the change of the key "first". */
    @Test
    void theSweepAfterARestoreFollowsNoForgedLink(@TempDir Path forged) throws IOException {
        forge(
                b -> {
                    var link = KeyChange.newBuilder().setPreviousRevision(3).build().toByteString();
                    var last =
                            b.entries.stream()
                                    .filter(each -> Contents.tagOf(each) == 'c')
                                    .toList()
                                    .getLast();
                    last.setValue(last.getValue().concat(link));
                },
                forged);

        try (TestKeySpace other = new TestKeySpace(root.resolve("other"));
                FlareDb client = other.connectNative()) {
            client.backups().restore(forged);
            long revision = other.kv().put(put("new", "").build()).getHeader().getRevision();
            var _ =
                    other.kv()
                            .compact(
                                    CompactionRequest.newBuilder()
                                            .setRevision(revision)
                                            .setPhysical(true)
                                            .build());

            assertThat(EtcdRequests.entries(other.kv().range(range("f", "h").build()).getKvsList()))
                    .containsExactly("first=new");
        }
    }

    private static Arguments forgery(String subject, String problem, Forgery forgery) {
        return Arguments.of(subject, problem, forgery);
    }

    private static KeySpaceState.Builder state() {
        return KeySpaceState.newBuilder();
    }

    private static KeySpaceState.Builder pendingState() {
        return state().setWriteStartMs(1).setWriteRevision(7);
    }

    private static ByteString zeros(int sizeBytes) {
        return ByteString.copyFrom(new byte[sizeBytes]);
    }

    private static void forge(Forgery forgery, Path forged) throws IOException {
        Contents contents = new Contents(root.resolve("original"));
        long before = contents.sizeBytes(false);
        long etcdBefore = contents.sizeBytes(true);
        forgery.apply(contents);
        BackupManifest.Builder manifest = contents.manifest;
        manifest.setDataBytes(manifest.getDataBytes() + contents.sizeBytes(false) - before);
        manifest.getNamespacesBuilderList()
                .forEach(each ->
                        each.setDataBytes(
                                each.getDataBytes() + contents.sizeBytes(true) - etcdBefore));
        contents.write(forged);
    }

    /** A full backup with one data file. */
    static final class Contents {
        private static final int HEADER_BYTES = 12;

        final BackupManifest.Builder manifest = BackupManifest.newBuilder();
        final List<BackupEntry.Builder> entries = new ArrayList<>();
        private final byte[] original;

        Contents(Path directory) throws IOException {
            original = Files.readAllBytes(directory.resolve("MANIFEST"));
            manifest.mergeFrom(
                    original, HEADER_BYTES, original.length - HEADER_BYTES - Integer.BYTES);
            try (InputStream in = new GZIPInputStream(Files.newInputStream(dataFile(directory)))) {
                for (BackupRecord record;
                        (record = BackupRecord.parseDelimitedFrom(in)) != null; ) {
                    entries.add(record.getEntry().toBuilder());
                }
            }
        }

        BackupEntry.Builder raw() {
            return entries.getFirst();
        }

        BackupEntry.Builder cas() {
            return entries.get(2);
        }

        /** Returns the first record with a tag of the key space's layout. */
        BackupEntry.Builder etcd(char tag) {
            return entries.stream().filter(each -> tagOf(each) == tag).findFirst().orElseThrow();
        }

        void remove(char tag) {
            entries.removeIf(each -> tagOf(each) == tag);
        }

        void merge(char tag, Message.Builder fields) {
            etcd(tag).setValue(etcd(tag).getValue().concat(fields.build().toByteString()));
        }

        void add(char tag, Message.Builder value) {
            entries.add(
                    (int) entries.stream().filter(each -> tagOf(each) < tag).count(),
                    BackupEntry.newBuilder()
                            .setExtension(true)
                            .setKey(PREFIX.concat(ByteString.copyFromUtf8(String.valueOf(tag))))
                            .setValue(value.build().toByteString()));
        }

        static int tagOf(BackupEntry.Builder entry) {
            return entry.getKey().startsWith(PREFIX) ? entry.getKey().byteAt(PREFIX.size()) : 0;
        }

        long sizeBytes(boolean onlyEtcd) {
            return entries.stream()
                    .filter(each -> !onlyEtcd || each.getExtension())
                    .mapToLong(each -> each.getKey().size() + each.getValue().size())
                    .sum();
        }

        void write(Path directory) throws IOException {
            var data = new ByteArrayOutputStream();
            try (var out = new GZIPOutputStream(data)) {
                for (BackupEntry.Builder entry : entries) {
                    BackupRecord.newBuilder().setEntry(entry).build().writeDelimitedTo(out);
                }
            }
            Files.write(dataFile(directory), data.toByteArray());
            manifest.getFilesBuilder(0)
                    .setSizeBytes(data.size())
                    .setCrc32C(checksum(data.toByteArray(), data.size()));
            byte[] body = manifest.build().toByteArray();
            byte[] file = new byte[HEADER_BYTES + body.length + Integer.BYTES];
            ByteBuffer out = ByteBuffer.wrap(file).put(original, 0, HEADER_BYTES).put(body);
            out.putInt(checksum(file, out.position()));
            Files.write(directory.resolve("MANIFEST"), file);
        }

        private Path dataFile(Path directory) {
            return directory.resolve("%016x-000001.gz".formatted(manifest.getId()));
        }

        private static int checksum(byte[] content, int sizeBytes) {
            CRC32C crc = new CRC32C();
            crc.update(content, 0, sizeBytes);
            return (int) crc.getValue();
        }
    }
}
