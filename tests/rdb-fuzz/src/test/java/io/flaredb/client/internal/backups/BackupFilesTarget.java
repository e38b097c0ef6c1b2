package io.flaredb.client.internal.backups;

import com.google.common.collect.Comparators;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.backup.BackupInfo;
import io.flaredb.client.backup.BackupProgress;
import io.flaredb.client.backup.BackupStorage;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.fuzz.harness.Finding;
import io.flaredb.fuzz.harness.FuzzFields;
import io.flaredb.fuzz.harness.FuzzTarget;
import io.flaredb.kv.command.RestoreStep;
import io.flaredb.kv.extension.ExtensionExecutors;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.User;
import io.flaredb.proto.backup.BackupFile;
import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.backup.BackupNamespace;
import io.flaredb.proto.backup.BackupRecord;
import io.flaredb.proto.kv.BackupEntry;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import java.util.zip.GZIPOutputStream;

/**
 * Fuzzes a chain of two backups. The fields of an input are the newer manifest, its data file, and
 * the data file of the base. A chain is corrupt, or it has the properties that a restore relies on.
 */
public final class BackupFilesTarget implements FuzzTarget {
    private final Path directory;

    public BackupFilesTarget(Path directory) {
        this.directory = directory;
    }

    @Override
    public List<byte[]> seeds() {
        BackupEntry raw =
                BackupEntry.newBuilder()
                        .setKey(ByteString.copyFromUtf8("k"))
                        .setValue(ByteString.copyFromUtf8("v"))
                        .build();
        ByteString stateKey =
                ByteString.copyFrom(
                        new KeySpaceLayout(Namespace.of("etcd", "default")).state().unsafeArray());
        ByteString state = KeySpaceState.newBuilder().setRevision(1).build().toByteString();
        int stateBytes = stateKey.size() + state.size();
        List<BackupEntry> entries =
                List.of(
                        raw,
                        raw.toBuilder().setVersion(2).setTtlMs(9).build(),
                        BackupEntry.newBuilder()
                                .setExtension(true)
                                .setKey(stateKey)
                                .setValue(state)
                                .build());
        byte[] manifest =
                BackupManifest.newBuilder()
                        .setId(2)
                        .setBaseId(1)
                        .setBasePath("../base")
                        .setCreatedMs(3)
                        .setHighestVersion(2)
                        .setRawKeys(1)
                        .setCasKeys(1)
                        .setDataBytes(4 + stateBytes)
                        .setPolicy(
                                AccessPolicy.newBuilder()
                                        .addUsers(User.newBuilder().setName("alice")))
                        .addNamespaces(
                                BackupNamespace.newBuilder()
                                        .setType("etcd")
                                        .setName("default")
                                        .setDataBytes(stateBytes))
                        .build()
                        .toByteArray();
        return Stream.of(
                        BackupRecord.Kind.PUT,
                        BackupRecord.Kind.DELETE,
                        BackupRecord.Kind.KEEP_VALUE)
                .map(kind ->
                        FuzzFields.join(
                                manifest,
                                records(kind, entries),
                                records(BackupRecord.Kind.PUT, entries)))
                .toList();
    }

    private static byte[] records(BackupRecord.Kind kind, List<BackupEntry> entries) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        for (BackupEntry entry : entries) {
            byte[] record =
                    BackupRecord.newBuilder().setKind(kind).setEntry(entry).build().toByteArray();
            out.write(record.length);
            out.writeBytes(record);
        }
        return out.toByteArray();
    }

    @Override
    public void run(byte[] input) throws IOException {
        List<byte[]> fields = FuzzFields.split(input, 3);
        try {
            write("next", BackupManifest.newBuilder().mergeFrom(fields.get(0)), fields.get(1));
        } catch (InvalidProtocolBufferException e) {
            Files.write(
                    Files.createDirectories(directory.resolve("next"))
                            .resolve(StoredBackup.MANIFEST),
                    fields.get(0));
        }
        write("base", BackupManifest.newBuilder().setId(1), fields.get(2));
        try {
            read(
                    BackupChain.verify(
                            BackupStorage.directory(directory.resolve("next")),
                            BackupProgress.NONE));
        } catch (CorruptionException | RequestRejectedException | UncheckedIOException e) {
            // These are documented. The path of a base can name something that is not readable.
        }
    }

    private static void read(BackupChain chain) {
        for (BackupInfo.ExtensionKeySpace each : chain.newest().describe().extensions()) {
            var _ = Namespace.of(each.type(), each.name());
        }
        try (ChainReader entries = new ChainReader(chain)) {
            if (!Comparators.isInStrictOrder(() -> entries, ChainReader.ORDER)) {
                throw new Finding("order", "the entries are not sorted");
            }
        }
        try (ChainReader entries = new ChainReader(chain)) {
            entries.forEachRemaining(
                    entry -> chain.converter().convert(entry).forEach(BackupFilesTarget::load));
        }
    }

    /** Throws if a store would reject the entry. */
    private static void load(BackupEntry entry) {
        Bytes key = Bytes.wrap(entry.getKey().toByteArray());
        Bytes value = Bytes.wrap(entry.getValue().toByteArray());
        if (entry.getVersion() < 0) {
            throw new Finding("version", "a version is 2^63 or higher");
        }
        if (entry.getExtension()) {
            Namespace namespace = Objects.requireNonNull(Namespace.containing(key));
            var _ = ExtensionExecutors.extensionOf(namespace).restoredValue(namespace, key, value);
        } else {
            var _ = new RestoreStep.Entry(key, entry.getVersion(), entry.getTtlMs(), value);
        }
    }

    private void write(String name, BackupManifest.Builder manifest, byte[] records)
            throws IOException {
        Path backup = Files.createDirectories(directory.resolve(name));
        ByteArrayOutputStream compressed = new ByteArrayOutputStream();
        try (GZIPOutputStream gzip = new GZIPOutputStream(compressed)) {
            gzip.write(records);
        }
        byte[] data = compressed.toByteArray();
        CRC32C crc = new CRC32C();
        crc.update(data);
        manifest.addFiles(
                BackupFile.newBuilder().setSizeBytes(data.length).setCrc32C((int) crc.getValue()));
        try (Stream<Path> files = Files.list(backup)) { // their names depend on the input
            for (Path file : files.toList()) {
                Files.delete(file);
            }
        }
        Files.write(backup.resolve(StoredBackup.dataFileName(manifest.getId(), 0)), data);
        Files.write(backup.resolve(StoredBackup.MANIFEST), ManifestCodec.encode(manifest.build()));
    }
}
