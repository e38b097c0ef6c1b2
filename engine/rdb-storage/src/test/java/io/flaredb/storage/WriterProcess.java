package io.flaredb.storage;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** A child process that writes to a store until it is killed or its stdout is closed. */
public final class WriterProcess implements AutoCloseable {
    private final Process process;
    private final BufferedReader stdout;

    private WriterProcess(Process process) {
        this.process = process;
        this.stdout =
                new BufferedReader(
                        new InputStreamReader(process.getInputStream(), StandardCharsets.UTF_8));
    }

    /**
     * Starts a process that writes 1, 2, 3 and so on, each to the raw key of that name and to the
     * CAS key "counter".
     *
     * @param temp the directory for RocksDB's native library, which a killed process does not
     *     delete
     */
    public static WriterProcess writingTo(Path dir, Path temp) throws IOException {
        return new WriterProcess(
                new ProcessBuilder(
                                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                                "--enable-native-access=ALL-UNNAMED",
                                "-Djava.io.tmpdir=" + temp,
                                "-Dslf4j.internal.verbosity=ERROR",
                                "-cp",
                                System.getProperty("java.class.path"),
                                WriterProcess.class.getName(),
                                dir.toString())
                        .redirectError(ProcessBuilder.Redirect.INHERIT)
                        .start());
    }

    /** Returns the next acknowledged number, or null if the process has exited. */
    public @Nullable Long acknowledged() {
        try {
            String line = stdout.readLine();
            return line == null ? null : Long.valueOf(line);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Sends SIGKILL. Earlier acknowledgements can still be read. */
    public void kill() throws InterruptedException {
        process.toHandle().destroyForcibly(); // Process.destroyForcibly would close stdout
        if (!process.waitFor(30, TimeUnit.SECONDS)) {
            throw new AssertionError("the process is still running 30 s after SIGKILL");
        }
    }

    @Override
    public void close() throws Exception {
        kill();
        stdout.close();
    }

    @SuppressWarnings("SystemOut") // the parent reads stdout
    public static void main(String[] args) {
        Bytes counter = Bytes.utf8("counter");
        RegionId region = new RegionId(1);
        try (StorageEngine engine =
                StorageEngine.open(Path.of(args[0]), StorageOptions.defaults())) {
            for (long i = 1; !System.out.checkError(); i++) {
                Bytes value = Bytes.utf8(Long.toString(i));
                try (StorageBatch batch = engine.newBatch(region)) {
                    batch.advanceTo(2 * i);
                    batch.put(value, value);
                    batch.compareAndSwap(counter, i - 1, value);
                    batch.commit();
                }
                System.out.println(i);
            }
        }
    }
}
