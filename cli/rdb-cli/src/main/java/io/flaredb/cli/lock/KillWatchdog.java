package io.flaredb.cli.lock;

import java.io.IOException;
import java.io.OutputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.util.Collection;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * A helper process that kills a command's processes if this process dies, for example by SIGKILL.
 * It finds them by their reported PIDs, by an environment variable, and as children of either.
 */
final class KillWatchdog implements AutoCloseable {
    /** Leaves the process group, which the same SIGKILL may be sent to. */
    private static final String DETACH =
            """
            trap '' HUP INT QUIT TERM
            command -v setsid && exec setsid /bin/sh -c "$@"
            exec /bin/sh -c "$@"
            """;

    /** Each line of input replaces the PIDs. The later rounds find processes that were starting. */
    private static final String SCRIPT =
            """
            kill_tree() {
                kill -STOP "$1"
                for child in $(cat /proc/"$1"/task/*/children || pgrep -P "$1"); do
                    kill_tree "$child"
                done
                kill -KILL "$1"
            }
            pids=
            while read -r line; do
                [ "$line" = done ] && exit
                pids=$line
            done
            for round in 1 2 3 4; do
                for pid in $pids; do kill_tree "$pid"; done
                pids=$(grep -lF "$1=" /proc/[0-9]*/environ | cut -d/ -f3)
            done
            """;

    private final OutputStream input;

    /** Starts the helper, and marks the environment of a command that has yet to start. */
    KillWatchdog(ProcessBuilder command) throws IOException {
        // The name is unique, so that a nested lock does not replace the variable.
        String marker = "_FLAREDB_LOCK_" + UUID.randomUUID().toString().replace("-", "");
        command.environment().put(marker, "1");
        this.input =
                new ProcessBuilder(
                                "/bin/sh",
                                "-c",
                                DETACH,
                                "sh",
                                SCRIPT,
                                "flaredb-lock-watchdog",
                                marker)
                        .redirectOutput(Redirect.DISCARD)
                        .redirectError(Redirect.DISCARD)
                        .start()
                        .getOutputStream();
    }

    /** Replaces the known processes. */
    void report(Collection<ProcessHandle> processes) {
        send(
                processes.stream()
                        .map(process -> Long.toString(process.pid()))
                        .collect(Collectors.joining(" ")));
    }

    /** Makes the helper exit without killing any process. */
    void dismiss() {
        send("done");
    }

    private void send(String line) {
        try {
            input.write((line + '\n').getBytes(StandardCharsets.US_ASCII));
            input.flush();
        } catch (IOException e) {
            // The helper was killed. This process still supervises the command.
        }
    }

    /** Makes the helper kill the processes, unless it was dismissed. */
    @Override
    public void close() {
        try {
            input.close();
        } catch (IOException e) {
            // The helper has already exited.
        }
    }
}
