package io.flaredb.server;

import io.flaredb.storage.StorageOptions;
import java.time.Duration;
import java.util.function.Consumer;

/**
 * How a store works. Start from {@link #defaults()}.
 *
 * @param sessionTtl how long a client may be idle before the outcomes of its writes are forgotten;
 *     a repeat that comes later is refused; 1 s to 1 day
 * @param initialRegions what the store asks for if the cluster has no regions yet
 * @param leaseReads whether a leader trusts its lease instead of asking a majority before a read;
 *     faster, and linearizable only as long as no clock runs away
 * @param electionTimeout silence after which a follower looks for a new leader; 100 ms to 60 s
 * @param snapshotCount applied entries after which a region's log is cut; 1 or more
 * @param heartbeatInterval how often it tells the placement driver that it is alive; 100 ms to 1
 *     minute
 * @param joinTimeout how long it waits at its start for the placement driver to answer
 * @param allowDataLoss whether it starts although the placement driver knows that its data folder
 *     had more once: it may have voted, and answered writes, that it knows nothing of
 */
public record StoreOptions(
        StorageOptions storage,
        Duration sessionTtl,
        InitialRegions initialRegions,
        boolean leaseReads,
        Duration electionTimeout,
        long snapshotCount,
        Duration heartbeatInterval,
        Duration joinTimeout,
        boolean allowDataLoss) {

    /** What holds where nothing else is said. */
    public static StoreOptions defaults() {
        return new StoreOptions(
                StorageOptions.defaults(),
                Duration.ofMinutes(10),
                InitialRegions.DEFAULT,
                false,
                Duration.ofSeconds(1),
                100_000,
                Duration.ofSeconds(2),
                Duration.ofSeconds(30),
                false);
    }

    /** The same with other storage options. */
    public StoreOptions withStorage(StorageOptions other) {
        return with(draft -> draft.storage = other);
    }

    /** The same, remembering the outcomes of writes for another time. */
    public StoreOptions withSessionTtl(Duration other) {
        return with(draft -> draft.rememberFor = other);
    }

    /** The same with other regions to ask for. */
    public StoreOptions withInitialRegions(InitialRegions other) {
        return with(draft -> draft.initialRegions = other);
    }

    /** The same, trusting leases for reads or not. */
    public StoreOptions withLeaseReads(boolean other) {
        return with(draft -> draft.leaseReads = other);
    }

    /** The same with another election timeout. */
    public StoreOptions withElectionTimeout(Duration other) {
        return with(draft -> draft.electionTimeout = other);
    }

    /** The same with another length of the log at which it is cut. */
    public StoreOptions withSnapshotCount(long other) {
        return with(draft -> draft.snapshotAfterEntries = other);
    }

    /** The same with another interval between heartbeats. */
    public StoreOptions withHeartbeatInterval(Duration other) {
        return with(draft -> draft.heartbeatInterval = other);
    }

    /** The same with another wait for the placement driver. */
    public StoreOptions withJoinTimeout(Duration other) {
        return with(draft -> draft.joinTimeout = other);
    }

    /** The same, starting or not with a data folder that has lost what it had confirmed. */
    public StoreOptions withAllowDataLoss(boolean other) {
        return with(draft -> draft.acceptsLoss = other);
    }

    private StoreOptions with(Consumer<Draft> change) {
        Draft draft = new Draft(this);
        change.accept(draft);
        return draft.finished();
    }

    /** A copy that may still be changed. */
    private static final class Draft {
        private StorageOptions storage;
        private Duration rememberFor;
        private InitialRegions initialRegions;
        private boolean leaseReads;
        private Duration electionTimeout;
        private long snapshotAfterEntries;
        private Duration heartbeatInterval;
        private Duration joinTimeout;
        private boolean acceptsLoss;

        Draft(StoreOptions from) {
            storage = from.storage;
            rememberFor = from.sessionTtl;
            initialRegions = from.initialRegions;
            leaseReads = from.leaseReads;
            electionTimeout = from.electionTimeout;
            snapshotAfterEntries = from.snapshotCount;
            heartbeatInterval = from.heartbeatInterval;
            joinTimeout = from.joinTimeout;
            acceptsLoss = from.allowDataLoss;
        }

        StoreOptions finished() {
            return new StoreOptions(
                    storage,
                    rememberFor,
                    initialRegions,
                    leaseReads,
                    electionTimeout,
                    snapshotAfterEntries,
                    heartbeatInterval,
                    joinTimeout,
                    acceptsLoss);
        }
    }

    public StoreOptions {
        check("remember-writes", sessionTtl, "1 s to 1 day", 1_000, 86_400_000);
        check("election-timeout", electionTimeout, "100 ms to 60 s", 100, 60_000);
        check("heartbeat-interval", heartbeatInterval, "100 ms to 1 min", 100, 60_000);
    }

    private static void check(
            String name, Duration value, String allowed, long minMillis, long maxMillis) {
        long millis = value.toMillis();
        if (millis < minMillis || millis > maxMillis) {
            throw new IllegalArgumentException(name + " is " + value + ": allowed are " + allowed);
        }
    }
}
