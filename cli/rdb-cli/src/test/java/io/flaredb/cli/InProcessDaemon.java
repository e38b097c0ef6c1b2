package io.flaredb.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.awaitility.Awaitility.await;

import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.StdoutWriter;
import io.flaredb.client.FlareDbOptions;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Runs {@code dev}, {@code pd} or {@code server} on a thread of this JVM until it is closed. */
public final class InProcessDaemon implements AutoCloseable {
    public static final Duration DEADLINE = Duration.ofSeconds(60);
    public static final FlareDbOptions CLIENT_OPTIONS =
            FlareDbOptions.defaults().withTimeout(DEADLINE);

    private final ByteArrayOutputStream out = new ByteArrayOutputStream();
    private final ByteArrayOutputStream err = new ByteArrayOutputStream();
    private final CompletableFuture<Integer> exitCode = new CompletableFuture<>();
    private final Thread thread;

    private InProcessDaemon(PrintStream log, String... args) {
        CliEnvironment environment =
                new CliEnvironment(
                        InputStream.nullInputStream(),
                        new StdoutWriter(out),
                        new PrintStream(err, true, UTF_8),
                        log,
                        Map.of(),
                        CliRun.STANDARD_TIMEOUT,
                        /* ownsProcess= */ false);
        thread =
                Thread.ofPlatform()
                        .name("flaredb " + args[0])
                        .start(() -> exitCode.complete(Main.run(environment, args)));
    }

    /** Returns when the command is ready or has exited. */
    public static InProcessDaemon start(String... args) {
        InProcessDaemon process = launch(args);
        process.awaitReady();
        return process;
    }

    /** Starts the command without waiting for it. */
    public static InProcessDaemon launch(String... args) {
        // The log would contain the events of concurrent tests.
        return new InProcessDaemon(
                new PrintStream(OutputStream.nullOutputStream(), true, UTF_8), args);
    }

    /** Like {@link #start}, for an isolated test that reads the log of the whole process. */
    public static InProcessDaemon startLoggingTo(PrintStream log, String... args) {
        InProcessDaemon process = new InProcessDaemon(log, args);
        process.awaitReady();
        return process;
    }

    /** Returns when the command is ready or has exited. */
    public void awaitReady() {
        await().atMost(DEADLINE)
                .pollInterval(Duration.ofMillis(10))
                .until(() -> out().contains("ready") || exitCode.isDone());
    }

    public String out() {
        return out.toString(UTF_8);
    }

    public String err() {
        return err.toString(UTF_8);
    }

    /** Returns the word that follows {@code label} in the ready line. */
    public String ready(String label) {
        Matcher matcher = Pattern.compile(Pattern.quote(label) + " (\\S+)").matcher(out());
        if (!matcher.find()) {
            throw new AssertionError("no " + label + " in: " + out() + err());
        }
        return matcher.group(1);
    }

    /** Requests a shutdown and returns the exit code. */
    public int stop() throws Exception {
        thread.interrupt();
        return exitCode.get(DEADLINE.toSeconds(), TimeUnit.SECONDS);
    }

    @Override
    public void close() throws Exception {
        stop();
    }
}
