package io.flaredb.client.admin;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * The placement driver's metadata about a store.
 *
 * @param id unsigned, never 0
 * @param address the "host:port" at which the store serves clients. Empty if the store has only run
 *     embedded, or if another store now uses its address.
 * @param lastHeartbeat the time of the last heartbeat on the placement driver's clock, or empty if
 *     there has been none
 * @param stats the statistics from the last heartbeat, or empty if there has been none
 * @param replacedBy the ID of the store that replaced this one while it was unavailable and takes
 *     over its replicas, or empty
 * @param lifecycle whether the store is being decommissioned
 * @param labels the labels with which the store was started, ordered by key
 * @param version the release that the store runs, or ran last
 */
public record StoreInfo(
        long id,
        String address,
        State state,
        Optional<Instant> lastHeartbeat,
        Optional<Stats> stats,
        OptionalLong replacedBy,
        Lifecycle lifecycle,
        Map<String, String> labels,
        ServerVersion version) {

    /** The liveness of a store, derived from its heartbeats. */
    public enum State {
        /**
         * The store has sent a heartbeat in the last 10 seconds. That time is shorter if the
         * placement driver's {@code --max-store-down-time} is below 20 seconds.
         */
        UP,
        /** The store has sent no recent heartbeat. It keeps its replicas. */
        DISCONNECTED,
        /**
         * The store has sent no heartbeat for {@code --max-store-down-time}. Its replicas are
         * rebuilt on other stores.
         */
        DOWN,
        /** This version of the client does not recognize the state. */
        UNKNOWN
    }

    /** Whether a store is being taken out of the cluster. This is independent of its state. */
    public enum Lifecycle {
        /** The store may receive replicas. */
        ACTIVE,
        /** The store receives no new replicas, and its replicas are being moved to other stores. */
        DECOMMISSIONING,
        /** The store has no replicas and receives none. It can be stopped. */
        DECOMMISSIONED,
        /** This version of the client does not recognize the lifecycle. */
        UNKNOWN
    }

    /**
     * The statistics that a store reports in its heartbeats.
     *
     * @param capacityBytes the size of the disk that contains the data directory
     * @param availableBytes the free space on that disk
     * @param usedBytes the size of the data directory, as reported by RocksDB
     * @param regionCount the number of regions that have a replica on the store
     * @param writable false if the store rejects writes, for example because its disk is full
     * @param impairment why the store avoids leadership: other servers cannot connect to it, or its
     *     clock is wrong. Empty for a healthy store.
     * @param inconsistencies the unresolved findings that the store's data differs from that of
     *     other stores, as sentences for the operator; at most 64
     * @param rates the recent requests that the store has executed; zero if it has stopped
     *     reporting
     * @param process the resources that the store's process uses; empty for an embedded store
     */
    public record Stats(
            long capacityBytes,
            long availableBytes,
            long usedBytes,
            int regionCount,
            boolean writable,
            String impairment,
            List<String> inconsistencies,
            RequestRates rates,
            Optional<ProcessStats> process) {
        public Stats {
            inconsistencies = List.copyOf(inconsistencies);
        }
    }

    /**
     * The resources that a store's process uses.
     *
     * @param cpuUsedCores the CPU time per second since the previous heartbeat; 1 is one busy core
     * @param cpuCores the cores that the process may use
     * @param heapUsedBytes includes garbage that has not been collected yet
     * @param residentBytes the physical memory of the whole process; reported only on Linux
     */
    public record ProcessStats(
            Duration uptime,
            double cpuUsedCores,
            int cpuCores,
            long heapUsedBytes,
            long heapMaxBytes,
            OptionalLong residentBytes) {}
}
