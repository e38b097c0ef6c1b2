package io.flaredb.cli.lock;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;

/**
 * A command and its descendants, which do not outlive this process. Thread-safe.
 *
 * <p>A thread polls the process table. A separate process group would be simpler, but it would take
 * the terminal away from the command, and programs such as timeout(1) leave it.
 */
final class ProcessTree implements AutoCloseable {
    private static final long MIN_POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final long MAX_POLL_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** The pause after a poll, relative to its duration. Limits the cost on a large machine. */
    private static final int PAUSE_FACTOR = 50;

    private final boolean adoptsOrphans;
    private final KillWatchdog watchdog;

    /** The processes below this one that are older than the command, such as the watchdog. */
    private final List<ProcessHandle> unrelated;

    private final Process command;
    private final CompletableFuture<?> commandExit;
    private final CompletableFuture<Void> exit = new CompletableFuture<>();
    private final Thread poller =
            Thread.ofPlatform().name("process-tree").daemon().unstarted(this::pollUntilExit);

    @GuardedBy("this")
    private Set<ProcessHandle> members = Set.of();

    private volatile boolean killed;

    /**
     * Starts a command.
     *
     * @param ownsProcess whether every later child of this process belongs to the command
     */
    ProcessTree(ProcessBuilder builder, boolean ownsProcess) throws IOException {
        this.adoptsOrphans = ownsProcess && Subreaper.enable();
        this.watchdog = new KillWatchdog(builder);
        this.unrelated = ProcessHandle.current().descendants().toList();
        try {
            this.command = builder.start();
        } catch (IOException e) {
            watchdog.close();
            throw e;
        }
        this.commandExit = command.onExit();
        poller.start();
        commandExit.thenRun(() -> LockSupport.unpark(poller));
    }

    CompletableFuture<?> onCommandExit() {
        return commandExit;
    }

    /** Completes when the command and all its descendants have exited. */
    CompletableFuture<?> onExit() {
        return exit;
    }

    /** Returns the exit code of the command, or 128 plus the number of the signal that ended it. */
    int exitCode() {
        return command.exitValue();
    }

    /** Returns the IDs of the remaining processes. */
    List<Long> pids() {
        return poll().stream().map(ProcessHandle::pid).toList();
    }

    /** Sends SIGTERM to all processes. */
    void terminate() {
        poll().forEach(ProcessHandle::destroy);
    }

    /** Sends SIGKILL to all processes, and to any that appear later. */
    void kill() {
        killed = true;
        poll().forEach(ProcessHandle::destroyForcibly);
        LockSupport.unpark(poller);
    }

    private void pollUntilExit() {
        while (true) {
            long startNanos = System.nanoTime();
            // Before the poll, which can miss a process that the command starts meanwhile.
            boolean commandExited = commandExit.isDone();
            Set<ProcessHandle> remaining = poll();
            if (commandExited && remaining.isEmpty()) {
                exit.complete(null);
                return;
            }
            long pauseNanos = PAUSE_FACTOR * (System.nanoTime() - startNanos);
            if (killed) {
                remaining.forEach(ProcessHandle::destroyForcibly);
                pauseNanos = 0;
            }
            LockSupport.parkNanos(Math.clamp(pauseNanos, MIN_POLL_NANOS, MAX_POLL_NANOS));
        }
    }

    /** Returns the processes, with parents before their children. */
    private synchronized Set<ProcessHandle> poll() {
        Set<ProcessHandle> found = adoptsOrphans ? findBelowThisProcess() : findBelowMembers();
        if (!found.equals(members)) {
            members = found;
            watchdog.report(found);
        }
        return found;
    }

    /** Scans the process table once. A scan per orphan could take longer than the lock lasts. */
    private Set<ProcessHandle> findBelowThisProcess() {
        Set<ProcessHandle> found = new LinkedHashSet<>();
        Set<ProcessHandle> excluded = new HashSet<>(unrelated);
        for (ProcessHandle process : ProcessHandle.current().descendants().toList()) {
            if (excluded.contains(process)
                    || process.parent().filter(excluded::contains).isPresent()) {
                excluded.add(process);
                continue;
            }
            found.add(process);
            if (process.pid() != command.pid()) {
                // It counts until the next poll, which finds any children that it has left.
                Subreaper.reap(process);
            }
        }
        return found;
    }

    /** Finds an orphan only if an earlier poll has seen it. */
    @GuardedBy("this")
    private Set<ProcessHandle> findBelowMembers() {
        Set<ProcessHandle> found = new LinkedHashSet<>();
        for (ProcessHandle member :
                Stream.concat(Stream.of(command.toHandle()), members.stream()).toList()) {
            // A zombie is alive, but has no command.
            if (member.isAlive() && member.info().command().isPresent() && found.add(member)) {
                member.descendants().forEach(found::add);
            }
        }
        return found;
    }

    /** Kills the remaining processes, without waiting for them. */
    @Override
    public synchronized void close() {
        if (exit.isDone()) {
            watchdog.dismiss();
        }
        watchdog.close();
    }
}
