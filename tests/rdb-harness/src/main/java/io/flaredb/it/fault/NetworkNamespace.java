package io.flaredb.it.fault;

import static org.awaitility.Awaitility.await;

import io.flaredb.it.process.FlareProcess;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * An anonymous network namespace, kept alive by a holder process. The holder waits for EOF on its
 * standard input, so it exits when this JVM exits for any reason and the namespace cannot leak.
 */
final class NetworkNamespace implements AutoCloseable {
    /** The environment variable in which the launcher passes the host's network namespace. */
    static final String HOST_NAMESPACE_VARIABLE = "FLAREDB_OUTER_NETWORK";

    private final Process holder;

    private NetworkNamespace(Process holder) {
        this.holder = holder;
    }

    static NetworkNamespace create() {
        try {
            NetworkNamespace created =
                    new NetworkNamespace(
                            new ProcessBuilder("unshare", "--net", "--", "cat")
                                    .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                                    .redirectError(ProcessBuilder.Redirect.INHERIT)
                                    .start());
            created.awaitUnshared();
            return created;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns whether this JVM runs in a different network namespace than its launcher. */
    static boolean isThisProcessIsolated() {
        String outer = System.getenv(HOST_NAMESPACE_VARIABLE);
        return outer != null && !outer.equals(current());
    }

    /** Returns the identifier of this JVM's network namespace. */
    static String current() {
        try {
            return of("self").toString();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Waits until the holder process has left this JVM's namespace. */
    private void awaitUnshared() {
        await("a network namespace")
                .atMost(FlareProcess.DEADLINE)
                .until(() -> {
                    if (!holder.isAlive()) {
                        throw new IllegalStateException(
                                "unshare failed to create a network namespace");
                    }
                    return !of("self").equals(of(Long.toString(holder.pid())));
                });
    }

    private static Path of(String process) throws IOException {
        return Files.readSymbolicLink(Path.of("/proc", process, "ns/net"));
    }

    /** Returns the holder's PID, by which {@code ip} refers to the namespace. */
    String pid() {
        return Long.toString(holder.pid());
    }

    /** Returns the prefix that runs a command in this namespace. The command keeps the same PID. */
    List<String> prefix() {
        return List.of("nsenter", "--net=/proc/" + pid() + "/ns/net", "--");
    }

    @Override
    public void close() {
        holder.destroyForcibly();
    }
}
