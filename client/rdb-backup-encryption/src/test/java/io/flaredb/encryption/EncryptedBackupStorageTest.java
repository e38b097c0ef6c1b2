package io.flaredb.encryption;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.backup.BackupStorage;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class EncryptedBackupStorageTest {
    private static final String KEY = "0123456789abcdef".repeat(4);

    /** The file offset at which the second segment starts. */
    private static final int SECOND_SEGMENT = 16 + 4096;

    @TempDir Path root;

    /** The first segment holds 4040 bytes, and the others 4080. */
    @ParameterizedTest
    @ValueSource(ints = {0, 1, 4039, 4040, 4041, 8119, 8120, 8121, 1 << 20})
    void returnsTheContentAndItsSize(int size) throws IOException {
        BackupStorage storage = storage();
        storage.create("file", content(size));

        assertThat(read(storage, "file")).isEqualTo(content(size));
        try (Stream<BackupStorage.Entry> entries = storage.list()) {
            assertThat(entries).containsExactly(new BackupStorage.Entry("file", size));
        }
    }

    @Test
    void encryptsTheSameContentDifferentlyEachTime() throws IOException {
        storage().write("file", content(100));
        byte[] first = Files.readAllBytes(file());
        storage().delete("file");
        storage().write("file", content(100));

        assertThat(Files.readAllBytes(file())).isNotEqualTo(first);
    }

    @Test
    void rejectsAChangeOrATruncationInEveryPartOfAFile() throws IOException {
        BackupStorage storage = storage();
        storage.create("file", content(4100));
        byte[] intact = Files.readAllBytes(file());
        int[] offsets =
                IntStream.concat(
                                IntStream.range(0, 80),
                                IntStream.range(SECOND_SEGMENT - 20, intact.length))
                        .toArray();

        for (int offset : offsets) {
            byte[] changed = intact.clone();
            changed[offset] ^= 1;
            Files.write(file(), changed);
            assertThatThrownBy(() -> read(storage, "file"), "change at %d", offset)
                    .isInstanceOf(
                            offset < 16
                                    ? RequestRejectedException.class
                                    : CorruptionException.class);

            Files.write(file(), Arrays.copyOf(intact, offset));
            assertThatThrownBy(() -> read(storage, "file"), "truncation at %d", offset)
                    .isInstanceOf(CorruptionException.class);
        }
    }

    /** The listed size does not change if 16 bytes follow a full segment. */
    @Test
    void rejectsAnExtensionBeforeItReturnsTheLastSegment() throws IOException {
        storage().create("file", content(4040));
        Files.write(file(), Arrays.copyOf(Files.readAllBytes(file()), SECOND_SEGMENT + 16));

        try (InputStream in = storage().read("file")) {
            assertThatThrownBy(in::read).isInstanceOf(CorruptionException.class);
        }
    }

    @Test
    void rejectsARenamedFile() throws IOException {
        storage().create("file", content(100));
        Files.move(file(), file().resolveSibling("other"));

        assertThatThrownBy(() -> read(storage(), "other"))
                .isInstanceOf(CorruptionException.class)
                .hasMessageContaining("other is corrupt: it fails authentication");
    }

    @Test
    void rejectsAMalformedKeyFileWithoutPrintingIt() throws IOException {
        for (String content :
                List.of(
                        "",
                        KEY.substring(1),
                        KEY + "00",
                        KEY.replace('f', 'g'),
                        KEY + "\n" + KEY,
                        KEY + " ".repeat(2000) + "x")) {
            Path file = Files.writeString(root.resolve("bad.key"), content);

            assertThatThrownBy(() -> BackupKey.read(file))
                    .isInstanceOf(InvalidRequestException.class)
                    .hasMessageContainingAll("bad.key", "64 hexadecimal digits")
                    .hasMessageNotContaining("123456789abcde");
        }
        assertThatThrownBy(() -> BackupKey.read(root.resolve("absent.key")))
                .hasMessageContaining("absent.key: no such file");
    }

    @Test
    void readsAKeyThatAnEditorHasSavedWithAByteOrderMark() throws IOException {
        BackupKey marked =
                BackupKey.read(Files.writeString(root.resolve("marked"), "\uFEFF" + KEY));

        assertThat(marked.id())
                .isEqualTo(BackupKey.read(Files.writeString(root.resolve("key"), KEY)).id());
    }

    @Test
    void needsAKey() {
        assertThatThrownBy(
                        () -> EncryptedBackupStorage.of(BackupStorage.directory(root), List.of()))
                .isInstanceOf(InvalidRequestException.class);
    }

    private BackupStorage storage() throws IOException {
        BackupKey key = BackupKey.read(Files.writeString(root.resolve("key"), KEY + "\r\n"));
        return EncryptedBackupStorage.of(
                BackupStorage.directory(root.resolve("backup")), List.of(key));
    }

    private Path file() {
        return root.resolve("backup/file");
    }

    private static byte[] content(int size) {
        byte[] content = new byte[size];
        new Random(size).nextBytes(content);
        return content;
    }

    private static byte[] read(BackupStorage storage, String name) throws IOException {
        try (InputStream in = storage.read(name)) {
            return in.readAllBytes();
        }
    }
}
