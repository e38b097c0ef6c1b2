package io.flaredb.cli.backup;

import static io.flaredb.bytes.Bytes.utf8;
import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.TextFormat;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.backup.BackupOptions;
import io.flaredb.client.backup.BackupStorage;
import io.flaredb.encryption.BackupKey;
import io.flaredb.encryption.EncryptedBackupStorage;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.AuthGrpc;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.AuthRoleAddRequest;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.PendingWrite;
import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.backup.BackupRecord;
import io.flaredb.proto.kv.BackupEntry;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import java.util.zip.GZIPInputStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Compares a new backup with the description of its format number. A released description never
 * changes, because the releases that read this format must understand every backup that states it.
 */
class BackupEncodingTest {
    private static final KeySpaceLayout LAYOUT =
            new KeySpaceLayout(EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME));
    private static final int MANIFEST_HEADER_BYTES = 12;

    private final List<String> lines = new ArrayList<>();
    @TempDir Path root;

    @Test
    void theEncodingChangesOnlyWithTheFormatNumber() throws IOException {
        createBackups();
        describeBackup("full");
        describeBackup("incremental");
        describeEncryption();
        describeMessages();

        int format = ByteBuffer.wrap(Files.readAllBytes(root.resolve("full/MANIFEST"))).getInt(8);
        Path description = ReleasedBackupTest.SAMPLES.resolve("backup-format-" + format + ".txt");
        if (Boolean.getBoolean("flaredb.regenerate") && !Files.exists(description)) {
            Files.write(description, lines);
        }
        assertThat(description)
                .as(
                        "a changed encoding needs a new ManifestCodec.FORMAT and a reader for the old one; -Dflaredb.regenerate=true then writes its description")
                .hasContent(String.join("\n", lines));
    }

    private void createBackups() {
        try (SampleNode node = new SampleNode(root.resolve("node"))) {
            node.db.raw().put(utf8("deleted"), utf8("1"));
            node.db.cas().put(utf8("rewritten"), utf8("2"));
            var _ =
                    LeaseGrpc.newBlockingStub(node.etcd)
                            .leaseGrant(
                                    LeaseGrantRequest.newBuilder().setID(7).setTTL(86_400).build());
            var _ =
                    AuthGrpc.newBlockingStub(node.etcd)
                            .roleAdd(AuthRoleAddRequest.newBuilder().setName("reader").build());
            node.put("inline", "superseded".repeat(500), 0);
            node.put("inline", "x".repeat(4_096), 0);
            node.put("large", "x".repeat(4_097), 0);
            node.put("leased", "3", 7);
            node.put("deleted", "4", 0);
            ByteString deleted = ByteString.copyFromUtf8("deleted");
            var _ = node.kv().deleteRange(DeleteRangeRequest.newBuilder().setKey(deleted).build());
            node.db.backups().create(root.resolve("full"));

            node.db.raw().delete(utf8("deleted"));
            node.db.cas().put(utf8("rewritten"), utf8("2"));
            node.db
                    .backups()
                    .create(
                            root.resolve("incremental"),
                            BackupOptions.DEFAULT.withBase(root.resolve("full")));
        }
    }

    private void describeBackup(String name) throws IOException {
        Path directory = root.resolve(name);
        byte[] file = Files.readAllBytes(directory.resolve("MANIFEST"));
        int end = file.length - Integer.BYTES;
        assertThat(ByteBuffer.wrap(file).getInt(end)).isEqualTo(checksum(Arrays.copyOf(file, end)));
        BackupManifest manifest =
                BackupManifest.parseFrom(Arrays.copyOfRange(file, MANIFEST_HEADER_BYTES, end));
        String id = HexFormat.of().toHexDigits(manifest.getId());
        Path data = directory.resolve(id + "-000001.gz");
        assertThat(manifest.getFiles(0).getSizeBytes()).isEqualTo(Files.size(data));
        assertThat(manifest.getFiles(0).getCrc32C()).isEqualTo(checksum(Files.readAllBytes(data)));

        lines.add("# The " + name + " backup");
        try (Stream<Path> files = Files.list(directory)) {
            lines.add(
                    "files "
                            + files.map(each -> each.getFileName().toString().replace(id, "ID"))
                                    .sorted()
                                    .toList());
        }
        lines.add(
                "STARTED "
                        + escape(Files.readAllBytes(directory.resolve("STARTED")))
                                .replace(id, "ID"));
        lines.add("MANIFEST " + escape(Arrays.copyOf(file, MANIFEST_HEADER_BYTES)));
        lines.add(
                "fields "
                        + manifest.getAllFields().keySet().stream()
                                .map(FieldDescriptor::getNumber)
                                .toList());
        lines.add("base " + escape(manifest.getBasePathBytes().toByteArray()));
        try (InputStream in = new GZIPInputStream(Files.newInputStream(data))) {
            for (BackupRecord record; (record = BackupRecord.parseDelimitedFrom(in)) != null; ) {
                var stable = record.toBuilder().setEntry(withoutDeadline(record.getEntry()));
                lines.add("record " + escape(stable.build().toByteArray()));
            }
        }
    }

    private static BackupEntry withoutDeadline(BackupEntry entry) {
        if (!entry.getExtension() || !LAYOUT.isLease(Bytes.wrap(entry.getKey().toByteArray()))) {
            return entry;
        }
        byte[] lease = entry.getValue().toByteArray();
        Arrays.fill(lease, Long.BYTES, 2 * Long.BYTES, (byte) 0);
        return entry.toBuilder().setValue(ByteString.copyFrom(lease)).build();
    }

    /** The salt is random. {@link ReleasedBackupTest} shows that the cipher is unchanged. */
    private void describeEncryption() throws IOException {
        BackupKey key = BackupKey.read(ReleasedBackupTest.SAMPLES.resolve("ea00fd29/backups/key"));
        EncryptedBackupStorage.of(BackupStorage.directory(root.resolve("encrypted")), List.of(key))
                .create("MANIFEST", new byte[100_000]);
        byte[] file = Files.readAllBytes(root.resolve("encrypted/MANIFEST"));
        lines.add("# An encrypted file of 100,000 bytes");
        lines.add("size " + file.length);
        lines.add("magic " + new String(file, 0, 8, US_ASCII));
        lines.add("key ID and header size " + HexFormat.of().formatHex(file, 8, 17));
    }

    private void describeMessages() {
        Map<String, Descriptor> messages = new TreeMap<>();
        Stream.of(
                        BackupManifest.getDescriptor(),
                        BackupRecord.getDescriptor(),
                        KeyChange.getDescriptor(),
                        KeySpaceState.getDescriptor(),
                        PendingWrite.getDescriptor(),
                        AuthPolicy.getDescriptor())
                .forEach(each -> collect(each, messages));
        lines.add("# Messages");
        messages.forEach((name, message) ->
                message.getFields().stream()
                        // EtcdBackupTest checks that a backup leaves it out.
                        .filter(field ->
                                !field.getFullName().equals("etcdserverpb.User.repetition_version"))
                        .sorted(Comparator.comparingInt(FieldDescriptor::getNumber))
                        .forEach(field -> lines.add(name + " " + describe(field))));
    }

    private static void collect(Descriptor message, Map<String, Descriptor> messages) {
        if (messages.put(message.getFullName(), message) == null) {
            message.getFields().stream()
                    .filter(field -> field.getType() == FieldDescriptor.Type.MESSAGE)
                    .forEach(field -> collect(field.getMessageType(), messages));
        }
    }

    private static String describe(FieldDescriptor field) {
        String type = field.getType().name().toLowerCase(Locale.ROOT);
        if (field.getType() == FieldDescriptor.Type.MESSAGE) {
            type = field.getMessageType().getName();
        } else if (field.getType() == FieldDescriptor.Type.ENUM) {
            type +=
                    field.getEnumType().getValues().stream()
                            .map(value -> value.getName() + "=" + value.getNumber())
                            .toList();
        }
        return "%d %s%s %s"
                .formatted(
                        field.getNumber(),
                        field.isRepeated() ? "repeated " : "",
                        type,
                        field.getName());
    }

    private static int checksum(byte[] content) {
        return Hashing.crc32c().hashBytes(content).asInt();
    }

    private static String escape(byte[] bytes) {
        return '"' + TextFormat.escapeBytes(bytes).replace("x".repeat(4_096), "<4096 x>") + '"';
    }
}
