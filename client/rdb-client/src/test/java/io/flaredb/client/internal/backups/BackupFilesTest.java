package io.flaredb.client.internal.backups;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.collect.Lists;
import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.backup.BackupFiles;
import io.flaredb.client.backup.BackupProgress;
import io.flaredb.client.backup.BackupStorage;
import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.backup.BackupRecord;
import io.flaredb.proto.kv.BackupEntry;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Writes and reads the files of backups, without a cluster. */
class BackupFilesTest {
    @TempDir Path root;
    private long nextId = 1;

    enum Damage {
        FLIP_BIT,
        TRUNCATE,
        EMPTY,
        EXTEND,
        DELETE
    }

    @Test
    void everyBackupOfAChainYieldsItsOwnEntries() throws IOException {
        Random random = new Random(1);
        String base = null;
        for (int round = 0; round < 12; round++) {
            Set<BackupEntry> entries = new TreeSet<>(ChainReader.ORDER);
            for (int i = 0; i < round % 4 * 20; i++) {
                int version = random.nextInt(3);
                entries.add(
                        BackupEntry.newBuilder()
                                .setKey(
                                        ByteString.copyFrom(
                                                new byte[] {(byte) (16 * random.nextInt(16))}))
                                .setValue(ByteString.copyFromUtf8("v".repeat(random.nextInt(3))))
                                .setVersion(version)
                                .setTtlMs(version == 0 ? 0 : random.nextInt(2))
                                .build());
            }
            write("b" + round, base, entries);
            base = "b" + round;

            assertThat(read(chain(base))).containsExactlyElementsOf(entries);
        }
    }

    @ParameterizedTest
    @EnumSource
    void namesTheDamagedFileOfABackupOrItsBase(Damage damage) throws IOException {
        write("full", null, entries("a"));
        write("next", "full", entries("b"));
        for (String name :
                List.of(
                        "full/MANIFEST",
                        "full/0000000000000001-000001.gz",
                        "next/MANIFEST",
                        "next/0000000000000002-000002.gz")) {
            Path file = root.resolve(name);
            byte[] intact = Files.readAllBytes(file);
            switch (damage) {
                case FLIP_BIT -> flipBit(file);
                case TRUNCATE -> Files.write(file, Arrays.copyOf(intact, intact.length - 1));
                case EMPTY -> Files.write(file, new byte[0]);
                case EXTEND -> Files.write(file, Arrays.copyOf(intact, intact.length + 1));
                case DELETE -> Files.delete(file);
            }

            assertThatThrownBy(() -> chain("next"))
                    .isInstanceOf(CorruptionException.class)
                    .hasMessageContaining(name);
            Files.write(file, intact);
        }
    }

    @Test
    void detectsAChangeAfterTheVerification() throws IOException {
        write("full", null, entries("a"));
        BackupChain verified = chain("full");
        flipBit(root.resolve("full/0000000000000001-000002.gz"));

        assertThatThrownBy(() -> read(verified)).hasMessageContaining("000002.gz is corrupt");
    }

    @Test
    void namesAMissingOrReplacedBase() throws IOException {
        write("full", null, entries("a"));
        write("next", "full", entries("b"));
        Files.move(root.resolve("full"), root.resolve("elsewhere"));

        assertThatThrownBy(() -> chain("next"))
                .hasMessageContainingAll("base 0000000000000001", "full, which does not exist");
        assertThat(BackupFiles.describe(root.resolve("next")).base())
                .contains(root.toRealPath().resolve("full").toString());
        write("full", null, entries("a"));
        assertThatThrownBy(() -> chain("next")).hasMessageContaining("0000000000000003 instead");
    }

    @Test
    @EnabledOnOs({OS.LINUX, OS.MAC})
    void onlyTheOwnerCanReadABackup() throws IOException {
        write("full", null, entries("a"));

        for (String name : List.of("full", "full/MANIFEST", "full/0000000000000001-000001.gz")) {
            assertThat(
                            PosixFilePermissions.toString(
                                    Files.getPosixFilePermissions(root.resolve(name))))
                    .endsWith("------");
        }
    }

    @Test
    void neverOverwritesABackup() throws IOException {
        write("full", null, entries("a"));

        assertThatThrownBy(() -> write("full", null, entries("b")))
                .hasMessageContaining("not an empty directory");
        assertThat(read(chain("full"))).isEqualTo(entries("a"));
    }

    @Test
    void compressesTheData() throws IOException {
        write("full", null, entries("a"));

        assertThat(chain("full").newest().storedBytes()).isLessThan(100);
    }

    @Test
    void stopsDecompressingAFileThatNoWriterProduces() throws IOException {
        try (BackupWriter out = new BackupWriter(storage("forged"), 1, Integer.MAX_VALUE)) {
            for (int i = 0; i < 100; i++) {
                out.append(
                        BackupRecord.newBuilder()
                                .setEntry(
                                        BackupEntry.newBuilder()
                                                .setKey(ByteString.copyFrom(new byte[] {(byte) i}))
                                                .setValue(ByteString.copyFrom(new byte[1 << 19])))
                                .build());
            }
            out.commit(emptyManifest());
        }

        assertThatThrownBy(() -> read(BackupChain.open(storage("forged"))))
                .isInstanceOf(CorruptionException.class);
    }

    @Test
    void rejectsASecondWriterBeforeTheFirstHasData() throws IOException {
        try (BackupWriter first = new BackupWriter(storage("full"), 7, 200)) {
            assertThatThrownBy(() -> write("full", null, entries("b")))
                    .hasMessageContaining("not an empty directory");
            first.commit(emptyManifest());
        }

        assertThat(chain("full").newest().manifest().getId()).isEqualTo(7);
    }

    @Test
    void aWriterWhoseFilesWereDeletedCommitsNothingAndSparesItsSuccessor() throws IOException {
        try (BackupWriter first = new BackupWriter(storage("full"), 7, 200)) {
            first.append(BackupRecord.newBuilder().setEntry(entries("a").get(0)).build());
            Files.move(root.resolve("full"), root.resolve("deleted"));
            write("full", null, entries("b"));

            assertThatThrownBy(() -> first.commit(emptyManifest()))
                    .hasMessageContaining("0000000000000007-000001.gz is missing");
        }

        assertThat(read(chain("full"))).isEqualTo(entries("b"));
    }

    @Test
    void verifiesTheMergedEntriesAndNamesTheFileOfAnInvalidOne() throws IOException {
        BackupEntry invalid = entries("a").get(0).toBuilder().setVersion(-1).build();
        write("full", null, List.of(invalid));
        write("kept", "full", List.of(entries("b").get(0), invalid));
        write("deleted", "full", entries("b"));

        assertThatThrownBy(() -> chain("kept"))
                .hasMessageContainingAll("full/0000000000000001-000001.gz", "a version is");
        assertThat(read(chain("deleted"))).isEqualTo(entries("b"));
    }

    @Test
    void rejectsAKeySpaceThatNothingOnTheClassPathCanVerify() throws IOException {
        Bytes key = Namespace.of("etcd", "default").prefix().concat(Bytes.utf8("s"));
        write(
                "full",
                null,
                List.of(
                        BackupEntry.newBuilder()
                                .setExtension(true)
                                .setKey(ByteString.copyFrom(key.unsafeArray()))
                                .build()));

        assertThatThrownBy(() -> chain("full"))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessageContainingAll("etcd key space \"default\"", "use the flaredb command");
    }

    @Test
    void saysThatAnIntactBaseWithAHigherFormatIsFromANewerRelease() throws IOException {
        write("full", null, entries("a"));
        write("next", "full", entries("b"));
        Path manifest = root.resolve("full/MANIFEST");
        byte[] content = Files.readAllBytes(manifest);
        ByteBuffer fields = ByteBuffer.wrap(content).putInt(8, ManifestCodec.FORMAT + 1);
        Files.write(manifest, content);
        assertThatThrownBy(() -> chain("next")).isInstanceOf(CorruptionException.class);

        int end = content.length - Integer.BYTES;
        fields.putInt(end, Hashing.crc32c().hashBytes(content, 0, end).asInt());
        Files.write(manifest, content);

        assertIsFromNewerRelease("next");
    }

    @Test
    void saysThatAnUnknownFieldOrKindIsFromANewerRelease() throws IOException {
        var unknown = UnknownFieldSet.newBuilder().mergeVarintField(99, 1).build();
        write("entry", null, List.of(BackupEntry.newBuilder().setUnknownFields(unknown).build()));
        try (BackupWriter kind = new BackupWriter(storage("kind"), 7, 200);
                BackupWriter manifest = new BackupWriter(storage("manifest"), 8, 200)) {
            kind.append(BackupRecord.newBuilder().setKindValue(99).build());
            kind.commit(emptyManifest());
            manifest.commit(emptyManifest().setUnknownFields(unknown));
        }

        Stream.of("entry", "kind", "manifest").forEach(this::assertIsFromNewerRelease);
    }

    private void assertIsFromNewerRelease(String name) {
        assertThatThrownBy(() -> chain(name))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessageContaining("is from a newer release")
                .hasMessageNotContaining("corrupt");
    }

    private static BackupManifest.Builder emptyManifest() {
        return BackupManifest.newBuilder().setTimestamp(1).setCreatedMs(1);
    }

    private static void flipBit(Path file) throws IOException {
        byte[] content = Files.readAllBytes(file);
        content[content.length / 2] ^= 1;
        Files.write(file, content);
    }

    /** Returns entries that fill one data file each. */
    private static List<BackupEntry> entries(String value) {
        return Stream.of("k", "l")
                .map(key ->
                        BackupEntry.newBuilder()
                                .setKey(ByteString.copyFromUtf8(key))
                                .setValue(ByteString.copyFromUtf8(value.repeat(200)))
                                .build())
                .toList();
    }

    private BackupStorage storage(String name) {
        return BackupStorage.directory(root.resolve(name));
    }

    private BackupChain chain(String name) {
        return BackupChain.verify(storage(name), BackupProgress.NONE);
    }

    private static List<BackupEntry> read(BackupChain chain) {
        try (ChainReader reader = new ChainReader(chain)) {
            return Lists.newArrayList(reader);
        }
    }

    private void write(String name, @Nullable String base, Collection<BackupEntry> entries)
            throws IOException {
        BackupChain older =
                base == null ? new BackupChain(List.of()) : BackupChain.open(storage(base));
        BackupManifest.Builder manifest = emptyManifest();
        if (base != null) {
            manifest.setBaseId(older.newest().manifest().getId()).setBasePath("../" + base);
        }
        try (BackupWriter out = new BackupWriter(storage(name), nextId++, 200);
                ChainReader reader = new ChainReader(older)) {
            DeltaWriter delta = new DeltaWriter(reader, out);
            for (BackupEntry entry : entries) {
                delta.add(entry);
                EntryTally.add(manifest, entry);
            }
            delta.finish();
            out.commit(manifest);
        }
    }
}
