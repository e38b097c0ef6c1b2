package io.flaredb.storage.rocks;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NativeLibraryTest {
    /** Otherwise a server that is interrupted during startup would keep running. */
    @Test
    void isLoadedWithoutLosingAnInterrupt(@TempDir Path temp) throws Exception {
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

        assertThat(new String(first.getInputStream().readAllBytes(), UTF_8)).isEqualTo("true");
        assertThat(first.waitFor()).isZero();
    }

    @SuppressWarnings("SystemOut") // the parent reads stdout
    public static void main(String[] arguments) {
        Thread.currentThread().interrupt();
        NativeLibrary.require(Path.of("any"));
        System.out.print(Thread.interrupted());
    }
}
