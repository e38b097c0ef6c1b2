package io.flaredb.compare.system;

import io.flaredb.bench.Workload;
import io.flaredb.compare.load.LoadArguments;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * A system under comparison. It starts its servers and supplies the command for its client process.
 */
public interface ComparedSystem {
    /**
     * The workloads that need watches, locks or transactions, which only some drivers implement.
     */
    Set<Workload> COORDINATION =
            Set.of(Workload.WATCH_LATENCY, Workload.WATCH_FANOUT, Workload.LOCK, Workload.TRANSFER);

    /** Returns the name used in reports and in {@code --systems}. */
    String name();

    /** Returns the reason why the system cannot run with this many nodes, or empty if it can. */
    Optional<String> skipReason(int nodes);

    /**
     * Returns the version that the program reports. Empty for systems that are dependencies of this
     * module, whose versions are fixed by the FlareDB version.
     */
    default Optional<String> version() {
        return Optional.empty();
    }

    /** Returns whether clients connect over the network, so that there can be several. */
    default boolean hasRemoteClients() {
        return true;
    }

    /** Returns whether the system supports the workload. */
    default boolean supports(Workload workload) {
        return switch (workload) {
            case PUT, GET, CAS -> true;
            case GET_STALE,
                    CAS_CONTENDED,
                    SCAN,
                    MIXED,
                    TSO,
                    WATCH_LATENCY,
                    WATCH_FANOUT,
                    LOCK,
                    TRANSFER ->
                    false;
        };
    }

    /**
     * Starts servers without data and waits until they listen. They may not accept requests yet.
     *
     * @param directory an empty directory for their data
     * @return the addresses to pass to the client
     * @throws IOException if a file cannot be written or a program cannot be started
     * @throws IllegalStateException if a server exits or does not listen in time
     */
    List<String> start(Path directory, int nodes, ProcessGroup processes) throws IOException;

    /** Returns the command line of the client process. */
    List<String> client(Path directory, LoadArguments load);
}
