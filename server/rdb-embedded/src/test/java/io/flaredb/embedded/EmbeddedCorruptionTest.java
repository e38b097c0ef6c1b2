package io.flaredb.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.common.io.MoreFiles;
import com.google.common.io.RecursiveDeleteOption;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasResult;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDb;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests how an embedded store reacts to corruption on disk. */
class EmbeddedCorruptionTest {
    private static final String WRITTEN = "a value that is found again on the disk";
    private static final Bytes CORRUPTED = Bytes.utf8("damaged");
    private static final Bytes INTACT = Bytes.utf8("whole");

    @TempDir Path dir;

    @Test
    void stopsAfterReadDetectsCorruption() throws Exception {
        try (FlareDb db = FlareDb.openEmbedded(dir, EmbeddedFlareDbTest.OPTIONS)) {
            db.raw().put(CORRUPTED, Bytes.utf8(WRITTEN));
            db.raw().put(INTACT, INTACT); // the last log entry is read at startup
        }
        flipAByteOf(WRITTEN, dir);
        try (FlareDb db = FlareDb.openEmbedded(dir, EmbeddedFlareDbTest.OPTIONS)) {
            assertThatThrownBy(() -> db.raw().get(CORRUPTED))
                    .isInstanceOf(CorruptionException.class)
                    .hasMessageContaining("is corrupt");

            assertStopped(() -> db.raw().put(INTACT, INTACT));
            assertStopped(() -> db.raw().get(INTACT));
            assertStopped(() -> db.cas().get(INTACT));
            assertStopped(() -> db.tso().next());
            assertStopped(() -> db.cluster().stores());
        }
    }

    @Test
    void failsToOpenWhenLogReplayDetectsCorruption() throws Exception {
        Path original = dir.resolve("original");
        long version;
        try (FlareDb db = FlareDb.openEmbedded(original, EmbeddedFlareDbTest.OPTIONS)) {
            CasResult first = db.cas().put(CORRUPTED, 0, Bytes.utf8(WRITTEN));
            version = ((CasResult.Swapped) first).version();
        }
        try (FlareDb db = FlareDb.openEmbedded(original, EmbeddedFlareDbTest.OPTIONS)) {
            db.cas().put(CORRUPTED, version, INTACT);
            copy(original, dir.resolve("killed")); // the last write is only in the Raft log
        }
        flipAByteOf(WRITTEN, dir.resolve("killed"));

        assertThatThrownBy(() ->
                        FlareDb.openEmbedded(dir.resolve("killed"), EmbeddedFlareDbTest.OPTIONS))
                .isInstanceOf(CorruptionException.class)
                .hasMessageContaining("is corrupt");
    }

    /** Repeats the copy if a compaction changes the files in the meantime. */
    private static void copy(Path from, Path to) {
        await().atMost(Duration.ofMinutes(1)).ignoreExceptions().until(() -> tryCopy(from, to));
    }

    private static boolean tryCopy(Path from, Path to) throws IOException {
        if (Files.exists(to)) {
            MoreFiles.deleteRecursively(to, RecursiveDeleteOption.ALLOW_INSECURE);
        }
        Map<Path, Long> before = sizes(from);
        for (Path file : before.keySet()) {
            Files.copy(file, to.resolve(from.relativize(file).toString()));
        }
        return sizes(from).equals(before);
    }

    /** A directory precedes its files. */
    private static Map<Path, Long> sizes(Path directory) throws IOException {
        Map<Path, Long> sizes = new LinkedHashMap<>();
        try (Stream<Path> files = Files.walk(directory)) {
            for (Path file : files.toList()) {
                sizes.put(file, Files.size(file));
            }
        }
        return sizes;
    }

    private static void assertStopped(Runnable operation) {
        assertThatThrownBy(operation::run)
                .isInstanceOf(CorruptionException.class)
                .hasMessageStartingWith("the embedded store has stopped: ");
    }

    /** Corrupts the value in its SST file, but not in the Raft log. */
    private static void flipAByteOf(String written, Path dir) throws IOException {
        int flipped = 0;
        try (DirectoryStream<Path> sstFiles =
                Files.newDirectoryStream(dir.resolve("store"), "*.sst")) {
            for (Path sstFile : sstFiles) {
                byte[] bytes = Files.readAllBytes(sstFile);
                String text = new String(bytes, StandardCharsets.ISO_8859_1);
                int at = text.indexOf(written);
                if (at >= 0) {
                    bytes[at] ^= 1;
                    Files.write(sstFile, bytes);
                    flipped++;
                }
            }
        }
        assertThat(flipped).isEqualTo(1);
    }
}
