package io.flaredb.cli.dev;

import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.Diagnostics;
import io.flaredb.cli.output.ExitCode;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * A node process started by {@code flaredb dev}. Its stderr is forwarded with its name before each
 * line.
 *
 * <p>Thread-safe.
 */
final class ChildProcess {

    private static final Pattern READY =
            Pattern.compile(
                    "flaredb node ready: (\\S+)(?: listen \\S+)? store (\\d+) cluster (\\d+)(?: etcd (\\S+))? http (\\S+) .*");
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(30);

    /** A process killed by a signal exits with this value plus the signal number. */
    private static final int SIGNAL_BASE = 128;

    /**
     * The fields of the ready line.
     *
     * @param etcd the addresses of the etcd API, or null
     * @param http the HTTP address, or "off"
     */
    record Ready(
            String address, String storeId, String clusterId, @Nullable String etcd, String http) {}

    final String name;
    final Path dataDir;
    private final Process process;
    private final PrintStream err;
    private final Thread stderrReader;

    /** Completes with the ready line, or exceptionally if the process exits first. */
    private final CompletableFuture<Ready> ready = new CompletableFuture<>();

    /** The error message that the process printed before it became ready. */
    private volatile @Nullable String startupError;

    private volatile boolean stopping;
    private volatile long stopDeadlineNanos; // set by requestStop

    /**
     * @param name the name used in messages
     * @param process a newly started process
     * @param err receives the process's stderr
     */
    ChildProcess(String name, Path dataDir, Process process, PrintStream err) {
        this.name = name;

        this.dataDir = dataDir;
        this.process = process;
        this.err = err;
        stderrReader = reader("stderr", process.getErrorStream(), this::onStderr);
        reader("stdout", process.getInputStream(), this::onStdout);
        process.onExit().thenRun(this::onExit);
    }

    private Thread reader(String stream, InputStream in, Consumer<String> onLine) {
        return Thread.ofPlatform()
                .name(name + '-' + stream)
                .daemon()
                .start(() -> readAll(in, onLine));
    }

    private static void readAll(InputStream in, Consumer<String> onLine) {
        try (var lines = new BufferedReader(new InputStreamReader(in, StandardCharsets.UTF_8))) {
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                onLine.accept(line);
            }
        } catch (IOException e) {
            onLine.accept("cannot read the output of the process: " + e.getMessage());
        }
    }

    private void onStdout(String line) {
        Matcher fields = READY.matcher(line);
        if (fields.matches()) {
            ready.complete(
                    new Ready(
                            fields.group(1),
                            fields.group(2),
                            fields.group(3),
                            fields.group(4),
                            fields.group(5)));
        }
    }

    private void onStderr(String line) {
        if (!ready.isDone() && line.startsWith(Diagnostics.PREFIX)) {
            startupError = line.substring(Diagnostics.PREFIX.length()); // reported by the parent
        } else {
            // A JSON line receives the name as a field, so that it stays valid.
            err.print(
                    line.startsWith("{\"")
                            ? "{\"node\":\"" + name + "\"," + line.substring(1) + '\n'
                            : name + ": " + line + '\n');
            err.flush();
        }
    }

    private void onExit() {
        if (!ready.isDone()) {
            try {
                stderrReader.join(); // wait for the error message
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
            String reason =
                    startupError == null ? describeExit() + " before it was ready" : startupError;
            ready.completeExceptionally(new CommandException(exitCode(), name + ": " + reason));
        } else if (!stopping) {
            Diagnostics.print(err, name + " (pid " + pid() + ") " + describeExit());
        }
    }

    /**
     * Maps the child's exit status to the parent's. Other statuses may come from the JVM, where
     * they have different meanings.
     */
    private ExitCode exitCode() {
        for (ExitCode exitCode : List.of(ExitCode.USAGE, ExitCode.UNAVAILABLE)) {
            if (exitCode.number() == process.exitValue()) {
                return exitCode;
            }
        }
        return ExitCode.FAILED;
    }

    private String describeExit() {
        int status = process.exitValue();
        return status > SIGNAL_BASE
                ? "was terminated by signal " + (status - SIGNAL_BASE)
                : "exited with code " + status;
    }

    /**
     * Returns a future that completes with the ready line, or with the reason why startup failed.
     */
    CompletableFuture<Ready> ready() {
        return ready;
    }

    /** Returns a future that completes when the process exits for any reason. */
    CompletableFuture<?> exited() {
        return process.onExit();
    }

    long pid() {
        return process.pid();
    }

    /** Sends SIGTERM without waiting for the exit. */
    void requestStop() {
        stopping = true; // the exit is no longer reported
        stopDeadlineNanos = System.nanoTime() + STOP_TIMEOUT.toNanos();
        process.toHandle().destroy(); // Process.destroy would close stderr too early
    }

    /**
     * Waits for the exit after {@link #requestStop}, and kills the process if the timeout expires.
     */
    void awaitStopped() {
        try {
            if (!process.waitFor(stopDeadlineNanos - System.nanoTime(), TimeUnit.NANOSECONDS)) {
                Diagnostics.print(
                        err, name + " (pid " + pid() + ") did not stop in time; killing it");
                process.toHandle().destroyForcibly();
                process.waitFor();
            }
            stderrReader.join();
        } catch (InterruptedException e) {
            process.toHandle().destroyForcibly();
            Thread.currentThread().interrupt();
        }
    }
}
