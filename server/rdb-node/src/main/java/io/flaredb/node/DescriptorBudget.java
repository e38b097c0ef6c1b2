package io.flaredb.node;

import com.sun.management.UnixOperatingSystemMXBean;
import io.flaredb.rpc.connection.ConnectionLimits;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.storage.datadir.OpenFileLimits;
import java.lang.management.ManagementFactory;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Derives the connection limits of a process's servers from its file descriptor limit. Incoming
 * connections get the descriptors that the JVM, storage and outgoing connections do not need, as
 * far as the heap can hold them.
 *
 * @param files the descriptor limit and the storage engine's shares of it
 * @param openAtStart the number of descriptors that are open before any server starts
 * @param cores the number of CPU cores, which determines the number of event loops
 * @param messageBytes the size of {@link HeapBudget#CLIENT_MESSAGES}
 */
public record DescriptorBudget(
        OpenFileLimits files, int openAtStart, int cores, long messageBytes, Servers servers) {
    /** Below this limit, a store with much data or many clients is slowed down or rejects some. */
    static final int RECOMMENDED_LIMIT = 4_096;

    /** The PD's metadata is so small that its RocksDB instances never use their shares. */
    private static final int PD_STORAGE_FILES = 24;

    /** Per core, a server has at most two event loops with two descriptors each. */
    private static final int SERVER_FILES_PER_CORE = 4;

    /** The event loops of a store's outgoing connections. */
    private static final int CHANNEL_FILES_PER_CORE = 7;

    /** Corresponds to 128 KiB of heap, of which a connection with a few streams uses a sixth. */
    private static final int MESSAGE_BYTES_PER_CLIENT = 8 << 10;

    private static final int MIN_SPARE_FILES = 32;
    private static final int MIN_CLIENTS = 4;
    private static final int MIN_RESERVED = 16;
    private static final int MAX_RESERVED = 1_024;

    /** The servers that run in a process. */
    public enum Servers {
        PD,
        STORE,
        /** A PD member and a store on one port. */
        NODE
    }

    /** Returns the budget of the running process. Call it before the servers start. */
    public static DescriptorBudget ofThisProcess(Servers servers) {
        long open =
                ManagementFactory.getOperatingSystemMXBean()
                                instanceof UnixOperatingSystemMXBean unix
                        ? unix.getOpenFileDescriptorCount()
                        : 0;
        return new DescriptorBudget(
                OpenFileLimits.ofThisProcess(),
                (int) Math.max(0, open),
                Runtime.getRuntime().availableProcessors(),
                HeapBudget.CLIENT_MESSAGES.bytes(),
                servers);
    }

    /**
     * Returns the limits of the server.
     *
     * @param maxConnections the value of {@code --max-connections}, or null to derive it
     */
    public ConnectionLimits limits(@Nullable Integer maxConnections) {
        int reserved = Math.clamp(connections() / 4, MIN_RESERVED, MAX_RESERVED);
        return new ConnectionLimits(
                maxConnections != null
                        ? maxConnections
                        : (int)
                                Math.max(
                                        MIN_CLIENTS,
                                        Math.min(
                                                connections() - reserved,
                                                messageBytes / MESSAGE_BYTES_PER_CLIENT)),
                reserved);
    }

    /** Returns a warning if the descriptor limit is low, or too low for the given limits. */
    public Optional<String> warning(ConnectionLimits limits) {
        if (limits.total() > connections()) {
            return Optional.of(
                    ("the file descriptor limit is %d, which is too low for %d client connections:"
                                    + " storage may run out of descriptors; raise ulimit -n or lower"
                                    + " --max-connections")
                            .formatted(files.process(), limits.clients()));
        }
        if (files.process() < RECOMMENDED_LIMIT) {
            return Optional.of(
                    ("the file descriptor limit is only %d, and client connections are limited to"
                                    + " %d; raise ulimit -n to at least %d")
                            .formatted(files.process(), limits.clients(), RECOMMENDED_LIMIT));
        }
        return Optional.empty();
    }

    /** Returns the number of descriptors for the incoming connections. */
    private int connections() {
        int pd = PD_STORAGE_FILES + SERVER_FILES_PER_CORE * cores;
        int store =
                files.data()
                        + files.raftLog()
                        + (SERVER_FILES_PER_CORE + CHANNEL_FILES_PER_CORE) * cores;
        int needed =
                switch (servers) {
                    case PD -> pd;
                    case STORE -> store;
                    case NODE -> pd + store;
                };
        // For outgoing connections, snapshot files, and the files of flushes and compactions.
        int spare = Math.max(MIN_SPARE_FILES, files.process() / 8);
        return files.process() - openAtStart - needed - spare;
    }
}
