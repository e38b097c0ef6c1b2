package io.flaredb.it.jvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests that commands and servers use the JVM's ahead-of-time class cache that the build creates.
 */
@Tag("full")
class AotCacheIT {
    private static final Path CACHE = Installation.root().resolve("cli/rdb-cli/target/flaredb.aot");

    @TempDir Path directory;

    @Test
    void commandsLoadClassesFromTheCache() throws Exception {
        Path classes = directory.resolve("classes.log");
        ProcessResult version = run("-Xlog:class+load:file=" + classes);

        assertThat(version.stderr()).isEmpty();
        assertThat(Files.readAllLines(classes)).anyMatch(AotCacheIT::isCachedFlareDbClass);
    }

    @Test
    void serversLoadClassesFromTheCache() throws Exception {
        Path classes = directory.resolve("classes.log");
        try (FlareProcess server =
                start(
                        "-Xlog:class+load:file=" + classes,
                        "pd",
                        "--addr=127.0.0.1:0",
                        "--data-dir=" + directory.resolve("pd"))) {
            server.awaitReady();
            assertThat(server.terminate().stderr().lines())
                    .allMatch(line -> line.contains(" INFO io.flaredb."));
        }
        assertThat(Files.readAllLines(classes)).anyMatch(AotCacheIT::isCachedFlareDbClass);
    }

    private static boolean isCachedFlareDbClass(String line) {
        return line.contains(" io.flaredb.") && line.contains("shared objects file");
    }

    @Test
    void ignoresIncompatibleCacheSilently() {
        assertThat(run("-XX:+UseCompactObjectHeaders").stderr()).isEmpty();
    }

    @Test
    void startsWithADifferentGarbageCollector() {
        run("-XX:+UseParallelGC");
    }

    @Test
    void ignoresCorruptCache() throws Exception {
        Path corrupt = directory.resolve("corrupt.aot");
        Files.copy(CACHE, corrupt);
        try (RandomAccessFile file = new RandomAccessFile(corrupt.toFile(), "rw")) {
            byte[] bytes = new byte[20 * 1024];
            for (long offset = 1 << 20; offset + bytes.length < file.length(); offset += 4 << 20) {
                file.seek(offset);
                file.readFully(bytes);
                for (int i = 0; i < bytes.length; i++) {
                    bytes[i] ^= 0x55;
                }
                file.seek(offset);
                file.write(bytes);
            }
        }
        run("-XX:AOTCache=" + corrupt);
    }

    /** Runs {@code flaredb --version} and asserts that it succeeds. */
    private static ProcessResult run(String javaOption) {
        ProcessResult version = start(javaOption, "--version").awaitExit();
        assertThat(version.exitCode()).as(version.toString()).isZero();
        return version;
    }

    /**
     * Starts {@code flaredb} with the launcher's JVM options plus this one, omitting the usual test
     * options.
     */
    private static FlareProcess start(String javaOption, String... arguments) {
        List<String> command =
                new ArrayList<>(
                        List.of(
                                "env",
                                "FLAREDB_JAVA_OPTS=" + javaOption,
                                "FLAREDB_CLI_JAVA_OPTS=" + javaOption));
        command.addAll(Installation.flaredb(arguments));
        return FlareProcess.start(command, Map.of());
    }
}
