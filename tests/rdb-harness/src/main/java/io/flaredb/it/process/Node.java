package io.flaredb.it.process;

import io.flaredb.it.process.FlareProcess.ProcessResult;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A PD, server or node that can be stopped and restarted with the same address and data directory.
 * The output of each process is appended to a log file.
 *
 * <p>This class is not thread-safe.
 */
public final class Node implements AutoCloseable {
    private final String name;
    private final NodeSpec spec;
    private final List<String> arguments;
    private final Path log;
    private Path release = Installation.root();
    private @Nullable FlareProcess process;
    private long storeId;

    /**
     * Creates a node without starting it.
     *
     * @param name the name used in messages
     * @param arguments the {@code flaredb} arguments, without the address and data directory
     * @param log the file to which the output of each process is appended when it exits
     */
    public Node(String name, NodeSpec spec, List<String> arguments, Path log) {
        this.name = name;
        this.spec = spec;
        this.arguments = List.copyOf(arguments);
        this.log = log;
    }

    /** Makes the next starts run the build in a source tree, such as that of another release. */
    public void install(Path tree) {
        release = tree;
    }

    /** Starts the process without waiting; see {@link #awaitReady}. */
    public void launch() {
        if (process != null) {
            throw new IllegalStateException(name + " is already running");
        }
        process = spec.start(release, arguments);
    }

    /**
     * Waits until the process is ready or has exited.
     *
     * @return empty if the process is ready; otherwise its result, and the node counts as stopped
     */
    public Optional<ProcessResult> awaitReady() {
        if (running().awaitReadyOrExit()) {
            if (!arguments.getFirst().equals("pd")) {
                storeId = Long.parseUnsignedLong(running().awaitReady().after("store"));
            }
            return Optional.empty();
        }
        return Optional.of(recordExit(running().awaitExit()));
    }

    /** Returns whether {@link #awaitReady} would return immediately. */
    public boolean isReadyOrExited() {
        return running().isReady() || !running().isAlive();
    }

    /** Kills the process with SIGKILL. The process may be paused or may already have exited. */
    public void kill() {
        FlareProcess killed = running();
        killed.kill();
        recordExit(killed.awaitExit());
    }

    /** Sends SIGTERM to the process and waits for it to exit. */
    public ProcessResult stop() {
        return recordExit(running().terminate());
    }

    /** If the process has exited on its own, marks the node as stopped and returns the result. */
    public Optional<ProcessResult> pollExit() {
        if (process == null || process.isAlive()) {
            return Optional.empty();
        }
        return Optional.of(recordExit(process.awaitExit()));
    }

    private ProcessResult recordExit(ProcessResult finished) {
        process = null;
        try {
            Files.writeString(
                    log,
                    finished.stdout()
                            + "\n"
                            + finished.stderr()
                            + "\nexit "
                            + finished.exitCode()
                            + "\n",
                    StandardOpenOption.CREATE,
                    StandardOpenOption.APPEND);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return finished;
    }

    /** Deletes the contents of the data directory. The node must be stopped. */
    public void wipe() {
        if (process != null) {
            throw new IllegalStateException(name + " is still running");
        }
        try (Stream<Path> files = Files.walk(spec.data())) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                if (!file.equals(spec.data())) { // the directory itself may be a mount point
                    Files.delete(file);
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Suspends the process with SIGSTOP. */
    public void pause() {
        running().pause();
    }

    /** Resumes the process. Has no effect if the node has been stopped. */
    public void resume() {
        if (process != null) {
            process.resume();
        }
    }

    /**
     * Returns whether the node was started and not yet marked as stopped. The process may have
     * exited.
     */
    public boolean isStarted() {
        return process != null;
    }

    /** Returns whether the process is alive. A paused process counts as alive. */
    public boolean isRunning() {
        return process != null && process.isAlive();
    }

    /**
     * Returns the standard error of the current process, or an empty string if the node is stopped.
     */
    public String stderr() {
        return process == null ? "" : process.stderr();
    }

    /** Returns the running process. */
    public ProcessHandle handle() {
        return running().handle();
    }

    private FlareProcess running() {
        FlareProcess running = process;
        if (running == null) {
            throw new IllegalStateException(name + " is not running");
        }
        return running;
    }

    public String name() {
        return name;
    }

    public NodeSpec spec() {
        return spec;
    }

    /** Returns the store ID from this server's most recent ready line, or 0 for a PD. */
    public long storeId() {
        return storeId;
    }

    @Override
    public void close() {
        if (process != null) {
            kill();
        }
    }

    @Override
    public String toString() {
        return name;
    }
}
