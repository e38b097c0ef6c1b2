package io.flaredb.pd.server;

import java.io.BufferedReader;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** A placement driver in a child process that a test can kill. */
final class PdProcess implements AutoCloseable {
    private final Process process;
    private final int port;

    private PdProcess(Process process, int port) {
        this.process = process;
        this.port = port;
    }

    /** Starts the process and waits until it is ready. */
    static PdProcess start(Path directory, int port, Duration clockOffset) throws IOException {
        Path log = directory.resolve("pd.log");
        Process process =
                new ProcessBuilder(
                                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                                "--enable-native-access=ALL-UNNAMED",
                                "-Xmx256m",
                                "-XX:TieredStopAtLevel=1", // The process is short-lived.
                                // RocksDB extracts its native library here; a killed process leaks
                                // it.
                                "-Djava.io.tmpdir=" + directory,
                                "-cp",
                                System.getProperty("java.class.path"),
                                PdProcessMain.class.getName(),
                                directory.resolve("pd").toString(),
                                Integer.toString(port),
                                Long.toString(clockOffset.toMillis()))
                        .redirectError(Redirect.appendTo(log.toFile()))
                        .start();
        try {
            BufferedReader out = process.inputReader(StandardCharsets.UTF_8);
            String line = out.readLine(); // null if the process has exited
            if (line == null) {
                throw new IOException("did not start: " + Files.readString(log));
            }
            return new PdProcess(process, Integer.parseInt(line));
        } catch (IOException | RuntimeException e) {
            process.destroyForcibly();
            throw e;
        }
    }

    int port() {
        return port;
    }

    /** Sends SIGKILL and waits for the process to exit. */
    void kill() {
        process.destroyForcibly();
        try {
            if (!process.waitFor(20, TimeUnit.SECONDS)) {
                throw new IllegalStateException("process did not exit after SIGKILL");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() {
        kill();
    }
}
