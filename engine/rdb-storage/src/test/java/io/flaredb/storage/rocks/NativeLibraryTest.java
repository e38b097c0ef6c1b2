package io.flaredb.storage.rocks;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.io.TempDirFactory;
import org.rocksdb.RocksDB;

class NativeLibraryTest {
    @TempDir(factory = TempDirFactory.Standard.class) // shared memory may be mounted noexec
    private Path temp;

    /** Otherwise a server that is interrupted during startup would keep running. */
    @Test
    void isLoadedWithoutLosingAnInterrupt() throws Exception {
        assertThat(loadAndHalt()).isEqualTo("true");
    }

    @Test
    @EnabledOnOs({OS.LINUX, OS.MAC})
    void killedProcessLeavesNoCopy() throws Exception {
        loadAndHalt();

        assertThat(temp).isEmptyDirectory();
    }

    @Test
    void deletesAbandonedCopiesOnly() throws Exception {
        Path abandoned = Files.createDirectory(temp.resolve("flaredb-rocksdb-1"));
        Files.createFile(abandoned.resolve("librocksdbjni-win64.dll"));
        Files.setLastModifiedTime(abandoned, FileTime.fromMillis(0));
        Path loading = Files.createDirectory(temp.resolve("flaredb-rocksdb-2"));

        loadAndHalt();

        assertThat(abandoned).doesNotExist();
        assertThat(loading).exists();
    }

    @Test
    void namesAVersionThatIsTooOldAndTheRemedy() {
        var old = new RocksDB.Version((byte) 7, (byte) 9, (byte) 2);

        assertThatThrownBy(() -> NativeLibrary.requireVersion(Path.of("data"), old))
                .hasMessageContainingAll("RocksDB 7.9.2", "10 or newer", "org.rocksdb:rocksdbjni");
    }

    /** Returns whether the loading thread was still interrupted. */
    private String loadAndHalt() throws Exception {
        Process first = // RocksDB loads once per process
                new ProcessBuilder(
                                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                                "--enable-native-access=ALL-UNNAMED",
                                "-Djava.io.tmpdir=" + temp,
                                "-Dslf4j.internal.verbosity=ERROR",
                                "-cp",
                                System.getProperty("java.class.path"),
                                NativeLibraryTest.class.getName())
                        .redirectError(ProcessBuilder.Redirect.INHERIT)
                        .start();

        String output = new String(first.getInputStream().readAllBytes(), UTF_8);
        assertThat(first.waitFor()).isZero();
        return output;
    }

    @SuppressWarnings("SystemOut") // the parent reads stdout
    public static void main(String[] arguments) {
        Thread.currentThread().interrupt();
        NativeLibrary.require(Path.of("any"));
        System.out.print(Thread.interrupted());
        System.out.flush();
        Runtime.getRuntime().halt(0);
    }
}
