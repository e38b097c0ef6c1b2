package io.flaredb.it.process;

import static org.awaitility.Awaitility.await;

import io.flaredb.client.FlareDbOptions;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * A child process of a test. It is killed when it is closed or when this JVM exits.
 *
 * <p>This class is thread-safe.
 */
public final class FlareProcess implements AutoCloseable {
    /**
     * The default timeout for waits. It is long enough that only a failing test reaches it, even on
     * a loaded machine.
     */
    public static final Duration DEADLINE = Duration.ofMinutes(3);

    /** The options of a client whose requests must succeed, however busy the machine is. */
    public static final FlareDbOptions CLIENT_OPTIONS =
            FlareDbOptions.defaults().withTimeout(DEADLINE);

    static final String JAVA_OPTIONS_PROPERTY = "flaredb.it.javaOptions";

    /** JVM options for every FlareDB process under test. Options set by a test override them. */
    static final String JAVA_OPTIONS = System.getProperty(JAVA_OPTIONS_PROPERTY, "");

    /** Variables that make the JVM print a notice to stderr. */
    private static final Set<String> JVM_OPTION_VARIABLES =
            Set.of("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS");

    private static final Pattern READY = Pattern.compile("flaredb \\w+ ready: .*");
    private static final Set<Process> RUNNING = ConcurrentHashMap.newKeySet();

    static {
        Runtime.getRuntime()
                .addShutdownHook(new Thread(() -> RUNNING.forEach(FlareProcess::killTree)));
    }

    private final List<String> command;
    private final Process process;
    private final OutputCollector stdout;
    private final OutputCollector stderr;

    private FlareProcess(List<String> command, Process process) {
        this.command = command;
        this.process = process;
        this.stdout = new OutputCollector("stdout-" + process.pid(), process.getInputStream());
        this.stderr = new OutputCollector("stderr-" + process.pid(), process.getErrorStream());
    }

    /** Starts a command with this process's environment plus {@code environment}. */
    public static FlareProcess start(List<String> command, Map<String, String> environment) {
        ProcessBuilder builder = new ProcessBuilder(command);
        builder.directory(Installation.root().toFile());
        // Keep the developer's settings from affecting the process under test.
        builder.environment()
                .keySet()
                .removeIf(
                        name -> name.startsWith("FLAREDB_") || JVM_OPTION_VARIABLES.contains(name));
        builder.environment().put("FLAREDB_JAVA_HOME", Installation.javaHome().toString());
        // An edit during a test run must not start a second build.
        builder.environment().put("FLAREDB_REBUILD", "no");
        builder.environment().putAll(environment);
        for (String variable : List.of(NodeSpec.JAVA_OPTS, "FLAREDB_CLI_JAVA_OPTS")) {
            builder.environment()
                    .merge(variable, JAVA_OPTIONS, (fromTest, common) -> common + " " + fromTest);
        }
        try {
            Process process = builder.start();
            RUNNING.add(process);
            process.getOutputStream().close();
            return new FlareProcess(command, process);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Starts {@code flaredb} with the given arguments. */
    public static FlareProcess flaredb(String... arguments) {
        return start(Installation.flaredb(arguments), Map.of());
    }

    /**
     * Waits for the ready line that {@code dev}, {@code pd} and {@code server} print after startup.
     *
     * @throws IllegalStateException if the process exits first
     */
    public ReadyLine awaitReady() {
        if (!awaitReadyOrExit()) {
            throw new IllegalStateException("exited before it was ready: " + this);
        }
        return readyLine().orElseThrow();
    }

    /** Returns whether the process has printed its ready line. */
    public boolean isReady() {
        return readyLine().isPresent();
    }

    /** Returns true once the process is ready, or false if it exits first. */
    public boolean awaitReadyOrExit() {
        await("ready line of " + this)
                .atMost(DEADLINE)
                .pollInterval(Duration.ofMillis(10))
                .until(() -> !process.isAlive() || readyLine().isPresent());
        return readyLine().isPresent();
    }

    /**
     * Waits until the process's standard error contains the given text.
     *
     * @throws IllegalStateException if the process exits without printing it
     */
    public void awaitStderr(String text) {
        await("\"" + text + "\" from " + this)
                .atMost(DEADLINE)
                .until(() -> stderr.text().contains(text) || !process.isAlive());
        if (!process.isAlive() && !awaitExit().stderr().contains(text)) {
            throw new IllegalStateException("exited without printing \"" + text + "\": " + this);
        }
    }

    private Optional<ReadyLine> readyLine() {
        return stdout.first(READY.asMatchPredicate()).map(ReadyLine::new);
    }

    /**
     * Waits for the process to exit on its own. A script of many steps may outlast the {@link
     * #DEADLINE} on a slow machine, so new standard output extends the wait.
     */
    public ProcessResult awaitExit() {
        try {
            for (int lines = stdoutLines(); !process.waitFor(DEADLINE); lines = stdoutLines()) {
                if (stdoutLines() == lines) {
                    throw new IllegalStateException("still running, without output: " + this);
                }
            }
            stdout.awaitEnd();
            stderr.awaitEnd();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while waiting for " + this, e);
        } finally {
            close();
        }
        return new ProcessResult(process.exitValue(), stdout.text(), stderr.text());
    }

    /** Kills the process with SIGKILL and waits for it to exit. */
    public void kill() {
        process.toHandle().destroyForcibly(); // not its children: they must detect the exit
        awaitExit();
    }

    /** Sends SIGTERM to the process and waits for it to exit. */
    public ProcessResult terminate() {
        process.toHandle().destroy();
        return awaitExit();
    }

    /**
     * Suspends the process with SIGSTOP until {@link #resume()} is called. Has no effect if the
     * process has exited. Works only on Linux.
     */
    public void pause() {
        signal("STOP");
        await("suspension of " + this)
                .atMost(DEADLINE)
                .pollInterval(Duration.ofMillis(1))
                .until(() -> !process.isAlive() || isPaused());
    }

    /** Returns whether all threads have stopped. Signal delivery is asynchronous. */
    private boolean isPaused() throws IOException {
        try (Stream<Path> threads =
                Files.list(Path.of("/proc", Long.toString(process.pid()), "task"))) {
            for (Path thread : threads.toList()) {
                String stat = Files.readString(thread.resolve("stat"));
                if (!stat.substring(stat.lastIndexOf(')')).startsWith(") T")) {
                    return false;
                }
            }
            return true;
        } catch (NoSuchFileException e) {
            return false; // a thread or the process just exited; the caller polls again
        }
    }

    /** Resumes a paused process. Has no effect if the process has exited. */
    public void resume() {
        signal("CONT");
    }

    /**
     * Simulates Ctrl-C by sending SIGINT to the process group. The process must be the group
     * leader.
     */
    public void interruptGroup() {
        signal("INT", "-" + process.pid());
    }

    private void signal(String name) {
        signal(name, Long.toString(process.pid()));
    }

    private void signal(String name, String target) {
        ProcessResult kill =
                start(List.of("bash", "-c", "kill -%s -- %s".formatted(name, target)), Map.of())
                        .awaitExit();
        if (kill.exitCode() != 0 && !exitsShortly()) {
            throw new IllegalStateException(
                    "cannot send SIG" + name + " to " + this + ": " + kill.stderr());
        }
    }

    /** Waits briefly for an exit that this JVM may not have observed yet. */
    private boolean exitsShortly() {
        try {
            return process.waitFor(1, TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    public ProcessHandle handle() {
        return process.toHandle();
    }

    public boolean isAlive() {
        return process.isAlive();
    }

    /** Returns the running Java child processes. */
    public List<ProcessHandle> children() {
        return process.children()
                .filter(child -> child.info().command().orElse("").endsWith("java"))
                .toList();
    }

    /** Returns the number of lines written to standard output so far. */
    public int stdoutLines() {
        return stdout.lines().size();
    }

    /** Returns the standard output written so far. */
    public String stdout() {
        return stdout.text();
    }

    /** Returns the standard error written so far. */
    public String stderr() {
        return stderr.text();
    }

    /**
     * Kills the process and all its descendants, because a killed script cannot clean up its
     * children.
     */
    @Override
    public void close() {
        killTree(process);
        RUNNING.remove(process);
    }

    /**
     * Uses process handles, because {@code Process.destroy} would discard output that is still
     * unread.
     */
    private static void killTree(Process process) {
        List<ProcessHandle> descendants = process.descendants().toList();
        process.toHandle().destroyForcibly();
        descendants.forEach(ProcessHandle::destroyForcibly);
    }

    @Override
    public String toString() {
        return "%s\nstdout: %s\nstderr: %s".formatted(command, stdout.text(), stderr.text());
    }

    /** The exit code and output of a process that has exited. */
    public record ProcessResult(int exitCode, String stdout, String stderr) {
        /**
         * Returns the final error message, which is the last line of standard error.
         *
         * @throws AssertionError if that line is not a FlareDB error or the output has a stack
         *     trace
         */
        public String errorLine() {
            String last = stderr.substring(stderr.lastIndexOf('\n') + 1);
            if (!last.startsWith("flaredb: ") || stderr.contains("\tat ")) {
                throw new AssertionError(
                        "expected a one-line error without a stack trace in: " + this);
            }
            return last;
        }
    }

    /** The line that a process prints when it is ready. It contains the listen addresses. */
    public record ReadyLine(String text) {
        /**
         * Returns the token that follows {@code word}, such as the address after {@code pd} or
         * {@code ready:}.
         */
        public String after(String word) {
            Matcher matcher = Pattern.compile(Pattern.quote(word) + " (\\S+)").matcher(text);
            if (!matcher.find()) {
                throw new IllegalStateException("no \"" + word + "\" in: " + text);
            }
            return matcher.group(1);
        }
    }
}
