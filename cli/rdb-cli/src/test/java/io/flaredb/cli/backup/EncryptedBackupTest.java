package io.flaredb.cli.backup;

import static io.flaredb.bytes.Bytes.utf8;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.KeyRange;
import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.client.FlareDb;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import java.util.zip.GZIPInputStream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/**
 * Each test has its own copy of these backups: {@code full} and {@code twin} have the same data and
 * the old key, {@code plain} has that data and no key, {@code next} is based on {@code full} and
 * has the new key, and {@code idle} is based on {@code next} and has no data file.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
class EncryptedBackupTest {
    private static final List<String> BACKUPS = List.of("full", "twin", "plain", "next", "idle");

    @TempDir static Path root;
    @AutoClose private InProcessDaemon source;
    @AutoClose private InProcessDaemon empty;
    @AutoClose private FlareDb emptyDb;
    private String oldKey;
    private String newKey;
    private Path backups;

    @BeforeAll
    void createBackups() throws IOException {
        oldKey = "--key-file=" + Files.writeString(root.resolve("old.key"), "01".repeat(32));
        newKey = "--key-file=" + Files.writeString(root.resolve("new.key"), "02".repeat(32));
        backups = root;
        source = start("source");
        empty = start("empty");
        emptyDb = connect(empty);
        try (FlareDb db = connect(source)) {
            db.cluster().protectPrefix(utf8("secret-bound/"));
            db.raw().put(utf8("secret-raw-key"), utf8("secret-raw-value"));
            succeed(create("full", oldKey));
            succeed(create("twin", oldKey));
            succeed(create("plain"));
            db.cas().put(utf8("secret-cas-key"), utf8("secret-cas-value"));
            succeed(create("next", newKey, oldKey, base("full")));
            succeed(create("idle", newKey, oldKey, base("next")));
        }
    }

    @BeforeEach
    void copyBackups(@TempDir Path copies) throws IOException {
        backups = copies;
        for (String name : BACKUPS) {
            copy(root.resolve(name), copies.resolve(name));
        }
    }

    @Test
    void restoresAChainWithARotatedKey() throws Exception {
        try (InProcessDaemon target = start("target");
                FlareDb db = connect(target)) {
            succeed(backup("restore", "idle", endpoints(target), oldKey, newKey));

            assertThat(db.raw().get(utf8("secret-raw-key"))).contains(utf8("secret-raw-value"));
            assertThat(db.cas().get(utf8("secret-cas-key")).orElseThrow().value())
                    .isEqualTo(utf8("secret-cas-value"));
        }
        assertThat(succeed(backup("show", "next", newKey))).contains("secret-bound/");
    }

    @Test
    void noFileRevealsAKeyAValueOrABound() throws IOException {
        assertThat(readable("plain"))
                .contains("secret-raw-key", "secret-raw-value", "secret-bound");
        assertThat(readable("full") + readable("next")).doesNotContain("secret");
    }

    @Test
    void explainsAMissingWrongOrSuperfluousKey() {
        assertRejected("full", "full/MANIFEST is encrypted; pass its key with --key-file");
        assertRejected("full", "full/MANIFEST is encrypted with the key", newKey);
        assertRejected("next", "full/MANIFEST is encrypted with the key", newKey);
        assertRejected("plain", "plain/MANIFEST is not encrypted", oldKey);
        assertThat(backup("show", "full").err()).contains("is encrypted; pass its key");
    }

    @Test
    void createsNothingWithAMalformedKeyOrAMixedChain() throws IOException {
        Path malformed = Files.writeString(backups.resolve("bad.key"), "password");

        CliRun run = create("new", "--key-file=" + malformed);
        assertThat(run.exitCode()).isEqualTo(2);
        assertThat(run.err()).contains("bad.key must hold exactly 64 hexadecimal digits");
        assertThat(create("new", oldKey, base("plain")).err()).contains("is not encrypted");
        assertThat(create("new", base("full")).err()).contains("is encrypted; pass its key");
        assertThat(backups.resolve("new")).doesNotExist();
    }

    @Test
    void rejectsEveryChangedOrTruncatedFileOfAChain() throws IOException {
        for (Path file : files("full", "next")) {
            byte[] intact = Files.readAllBytes(file);
            byte[] changed = intact.clone();
            changed[changed.length - 20] ^= 1;
            for (byte[] content : List.of(changed, Arrays.copyOf(intact, intact.length - 1))) {
                Files.write(file, content);
                assertRejected("next", backups.relativize(file) + " is corrupt", newKey, oldKey);
            }
            Files.write(file, intact);
        }
    }

    /** The data files of the twins have the same plaintext, and so the same size and CRC. */
    @Test
    void rejectsADataFileOfAnotherBackupWithTheSameKey() throws IOException {
        replace(dataFile("full"), dataFile("twin"));

        assertRejected("full", ".gz is corrupt: it fails authentication", oldKey);
    }

    @Test
    void rejectsAnyFileInThePlaceOfAnother() throws IOException {
        for (Path file : files("full")) {
            byte[] intact = Files.readAllBytes(file);
            for (Path other : files("full", "twin", "plain", "idle")) {
                if (!other.equals(file)) {
                    replace(file, other);
                    assertRejected("full", "backup file", oldKey, newKey);
                }
            }
            Files.write(file, intact);
        }
    }

    @Test
    void rejectsAReplacedBase() throws IOException {
        Files.move(backups.resolve("full"), backups.resolve("original"));
        Files.move(backups.resolve("twin"), backups.resolve("full"));
        assertRejected("next", "which contains the backup", newKey, oldKey);

        Files.move(backups.resolve("full"), backups.resolve("twin"));
        Files.move(backups.resolve("plain"), backups.resolve("full"));
        assertRejected("next", "full/MANIFEST is not encrypted", newKey, oldKey);
    }

    /** Both commands must fail, and the cluster must stay open and empty. */
    private void assertRejected(String name, String message, String... keys) {
        for (CliRun run :
                List.of(
                        backup("verify", name, keys),
                        backup("restore " + endpoints(empty), name, keys))) {
            assertThat(run.err()).contains(message);
            assertThat(run.exitCode()).as(run.err()).isEqualTo(1);
        }
        assertThat(emptyDb.raw().scan(KeyRange.ALL)).isEmpty();
    }

    /** Returns the names and contents of a backup's files, decompressed where that is possible. */
    private String readable(String name) throws IOException {
        StringBuilder text = new StringBuilder();
        for (Path file : files(name)) {
            byte[] content = Files.readAllBytes(file);
            text.append(file.getFileName()).append(new String(content, ISO_8859_1));
            for (int start = 0; start < content.length; start++) {
                try (InputStream in =
                        new GZIPInputStream(
                                new ByteArrayInputStream(content, start, content.length))) {
                    text.append(new String(in.readAllBytes(), ISO_8859_1));
                } catch (IOException e) {
                    // No gzip stream starts here.
                }
            }
        }
        return text.toString();
    }

    private Path dataFile(String name) throws IOException {
        return files(name).stream()
                .filter(file -> file.toString().endsWith(".gz"))
                .findAny()
                .orElseThrow();
    }

    private List<Path> files(String... names) throws IOException {
        List<Path> directories = Stream.of(names).map(backups::resolve).toList();
        try (Stream<Path> all = Files.walk(backups)) {
            return all.filter(file -> directories.contains(file.getParent())).toList();
        }
    }

    private static void replace(Path file, Path replacement) throws IOException {
        Files.copy(replacement, file, StandardCopyOption.REPLACE_EXISTING);
    }

    private static void copy(Path from, Path to) throws IOException {
        try (Stream<Path> files = Files.walk(from)) {
            for (Path file : files.toList()) {
                Files.copy(file, to.resolve(from.relativize(file)));
            }
        }
    }

    private String base(String name) {
        return "--base=" + backups.resolve(name);
    }

    private CliRun create(String name, String... options) {
        return backup("create " + endpoints(source), name, options);
    }

    private CliRun backup(String command, String name, String... options) {
        return CliRun.words(
                "backup " + command,
                Stream.concat(Stream.of(options), Stream.of(backups.resolve(name).toString()))
                        .toArray(String[]::new));
    }

    private static String succeed(CliRun run) {
        assertThat(run.exitCode()).as(run.err()).isZero();
        return run.out();
    }

    private static InProcessDaemon start(String name) {
        return InProcessDaemon.start(
                "dev",
                "--data-dir=" + root.resolve(name),
                "--pd-addr=127.0.0.1:0",
                "--addr=127.0.0.1:0");
    }

    private static FlareDb connect(InProcessDaemon dev) {
        return FlareDb.connect(dev.ready("pd"), InProcessDaemon.CLIENT_OPTIONS);
    }

    private static String endpoints(InProcessDaemon dev) {
        return "--endpoints=" + dev.ready("pd");
    }
}
