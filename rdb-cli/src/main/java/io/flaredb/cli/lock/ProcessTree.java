package io.flaredb.cli.lock;

import java.io.IOException;
import java.io.OutputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/** A command and its descendants, which do not outlive this process. Not thread-safe. */
final class ProcessTree implements AutoCloseable {
    /**
     * Kills the command's tree if this process dies without closing the object, for example by
     * SIGKILL. The script reads the command's PID, and then a line that dismisses it.
     */
    private static final String WATCHDOG =
            """
            trap '' HUP INT QUIT TERM
            kill_tree() {
                kill -STOP "$1"
                for child in $(cat /proc/"$1"/task/*/children || pgrep -P "$1"); do
                    kill_tree "$child"
                done
                kill -KILL "$1"
            }
            read -r pid && { read -r _ || kill_tree "$pid"; }
            """;

    private final Process command;
    private final CompletableFuture<?> commandExit;
    private final OutputStream watchdog;

    /** Retains descendants, because they cannot be found after their parent has exited. */
    private final Set<ProcessHandle> members = new LinkedHashSet<>();

    private ProcessTree(Process command, OutputStream watchdog) {
        this.command = command;
        this.commandExit = command.onExit();
        this.watchdog = watchdog;
        members.add(command.toHandle());
    }

    static ProcessTree start(ProcessBuilder builder) throws IOException {
        OutputStream watchdog =
                new ProcessBuilder("/bin/sh", "-c", WATCHDOG, "flaredb-lock-watchdog")
                        .redirectOutput(Redirect.DISCARD)
                        .redirectError(Redirect.DISCARD)
                        .start()
                        .getOutputStream();
        try {
            ProcessTree tree = new ProcessTree(builder.start(), watchdog);
            tree.sendToWatchdog(Long.toString(tree.command.pid()));
            return tree;
        } catch (IOException e) {
            watchdog.close();
            throw e;
        }
    }

    CompletableFuture<?> onCommandExit() {
        return commandExit;
    }

    /** Returns the exit code of the command, or 128 plus the number of the signal that ended it. */
    int exitCode() {
        return command.exitValue();
    }

    /** Sends SIGTERM to all processes. The future completes when they have exited. */
    CompletableFuture<?> terminate() {
        findDescendants();
        members.forEach(ProcessHandle::destroy);
        return CompletableFuture.allOf(
                members.stream().map(ProcessHandle::onExit).toArray(CompletableFuture<?>[]::new));
    }

    /** Sends SIGKILL to all processes. */
    void kill() {
        findDescendants();
        members.forEach(ProcessHandle::destroyForcibly);
    }

    private void findDescendants() {
        Set<ProcessHandle> found = new LinkedHashSet<>();
        for (ProcessHandle member : List.copyOf(members)) {
            if (!found.contains(member) && member.isAlive()) {
                member.descendants().forEach(found::add);
            }
        }
        members.addAll(found);
    }

    private void sendToWatchdog(String line) {
        try {
            watchdog.write((line + '\n').getBytes(StandardCharsets.US_ASCII));
            watchdog.flush();
        } catch (IOException e) {
            // The watchdog was killed. This process still supervises the command.
        }
    }

    /** Dismisses the watchdog, unless the command is still running. */
    @Override
    public void close() {
        if (!command.isAlive()) {
            sendToWatchdog("done");
        }
        try {
            watchdog.close();
        } catch (IOException e) {
            // The watchdog has already exited.
        }
    }
}
