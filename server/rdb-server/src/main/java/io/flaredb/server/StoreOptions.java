package io.flaredb.server;

import io.flaredb.bytes.internal.HeapBudget;
import io.flaredb.bytes.internal.HeartbeatLimits;
import io.flaredb.proto.label.StoreLabels;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.server.admission.ReadLimits;
import io.flaredb.server.watch.WatchLimits;
import io.flaredb.storage.StorageOptions;
import java.time.Duration;
import java.util.Map;
import java.util.function.Consumer;

/**
 * The configuration of a store. Start from {@link #defaults()}; each {@code with} method returns a
 * modified copy.
 *
 * @param storage the storage engine options
 * @param sessionTtl how long a client session may be idle before its deduplication records expire;
 *     between 1 s and 1 day
 * @param initialRegions the regions to request if the cluster has not been bootstrapped
 * @param leaseReads whether a leader serves reads under its lease instead of using ReadIndex. This
 *     is faster, but linearizable only while clock drift is bounded.
 * @param electionTimeout how long a follower waits for the leader before it starts an election;
 *     between 100 ms and 60 s
 * @param snapshotCount the number of applied entries after which a region's log is compacted; at
 *     least 1
 * @param heartbeatInterval the interval between heartbeats to the placement driver, which also
 *     paces the checks for reclaimable disk space; between 100 ms and 1 minute
 * @param consistencyCheckPeriod how often each replica is compared with its peers; between 1 s and
 *     30 days
 * @param joinTimeout how long a starting store waits for the placement driver
 * @param allowDataLoss whether the store starts even though its data directory has been rolled
 *     back. It may then have lost votes and acknowledged writes.
 * @param labels describe where the store runs; see {@link StoreLabels}
 * @param allowReplacement whether a new store replaces a lost store that is registered at the same
 *     address. Otherwise the placement driver rejects the new store.
 * @param pdCandidate whether the store's process can also run a member of the placement driver
 * @param readLimits the thread and memory limits for reads
 * @param watchLimits the limits for watches and their history
 * @param attachmentIndexBytes the memory for the index from leases to their keys
 * @param environment the clock, metrics registry and credentials
 */
public record StoreOptions(
        StorageOptions storage,
        Duration sessionTtl,
        InitialRegions initialRegions,
        boolean leaseReads,
        Duration electionTimeout,
        long snapshotCount,
        Duration heartbeatInterval,
        Duration consistencyCheckPeriod,
        Duration joinTimeout,
        boolean allowDataLoss,
        boolean allowReplacement,
        boolean pdCandidate,
        Map<String, String> labels,
        ReadLimits readLimits,
        WatchLimits watchLimits,
        int attachmentIndexBytes,
        ServerEnvironment environment) {

    public StoreOptions {
        checkRange("session-ttl", sessionTtl, "1 s and 1 day", 1_000, 86_400_000);
        checkRange("election-timeout", electionTimeout, "100 ms and 60 s", 100, 60_000);
        checkRange("heartbeat-interval", heartbeatInterval, "100 ms and 1 min", 100, 60_000);
        checkRange(
                "consistency-check-period",
                consistencyCheckPeriod,
                "1 s and 30 days",
                1_000,
                30 * 86_400_000L);
        labels = StoreLabels.copyOf(labels);
    }

    private static void checkRange(
            String name, Duration value, String bounds, long minMillis, long maxMillis) {
        long millis = value.toMillis();
        if (millis < minMillis || millis > maxMillis) {
            throw new IllegalArgumentException(
                    name + " is " + value + "; it must be between " + bounds);
        }
    }

    public static StoreOptions defaults() {
        return new StoreOptions(
                StorageOptions.defaults(),
                Duration.ofMinutes(10),
                InitialRegions.DEFAULT,
                false,
                Duration.ofSeconds(1),
                100_000,
                HeartbeatLimits.MAX_GAP,
                Duration.ofDays(1),
                Duration.ofSeconds(30),
                false,
                true,
                false,
                Map.of(),
                ReadLimits.DEFAULT,
                WatchLimits.DEFAULT,
                (int) HeapBudget.ATTACHED_KEYS.bytes(),
                ServerEnvironment.DEFAULT);
    }

    public StoreOptions withStorage(StorageOptions value) {
        return with(draft -> draft.storage = value);
    }

    public StoreOptions withSessionTtl(Duration value) {
        return with(draft -> draft.sessionTtl = value);
    }

    public StoreOptions withInitialRegions(InitialRegions value) {
        return with(draft -> draft.initialRegions = value);
    }

    public StoreOptions withLeaseReads(boolean value) {
        return with(draft -> draft.leaseReads = value);
    }

    public StoreOptions withElectionTimeout(Duration value) {
        return with(draft -> draft.electionTimeout = value);
    }

    public StoreOptions withSnapshotCount(long value) {
        return with(draft -> draft.snapshotCount = value);
    }

    public StoreOptions withHeartbeatInterval(Duration value) {
        return with(draft -> draft.heartbeatInterval = value);
    }

    public StoreOptions withConsistencyCheckPeriod(Duration value) {
        return with(draft -> draft.consistencyCheckPeriod = value);
    }

    public StoreOptions withJoinTimeout(Duration value) {
        return with(draft -> draft.joinTimeout = value);
    }

    public StoreOptions withAllowDataLoss(boolean value) {
        return with(draft -> draft.allowDataLoss = value);
    }

    public StoreOptions withLabels(Map<String, String> value) {
        return with(draft -> draft.labels = value);
    }

    public StoreOptions withAllowReplacement(boolean value) {
        return with(draft -> draft.allowReplacement = value);
    }

    public StoreOptions withPdCandidate(boolean value) {
        return with(draft -> draft.pdCandidate = value);
    }

    public StoreOptions withReadLimits(ReadLimits value) {
        return with(draft -> draft.readLimits = value);
    }

    public StoreOptions withWatchLimits(WatchLimits value) {
        return with(draft -> draft.watchLimits = value);
    }

    public StoreOptions withAttachmentIndexBytes(int value) {
        return with(draft -> draft.attachmentIndexBytes = value);
    }

    public StoreOptions withEnvironment(ServerEnvironment value) {
        return with(draft -> draft.environment = value);
    }

    private StoreOptions with(Consumer<Draft> change) {
        Draft draft = new Draft(this);
        change.accept(draft);
        return draft.build();
    }

    /** A mutable copy of the options. */
    private static final class Draft {
        private StorageOptions storage;
        private Duration sessionTtl;
        private InitialRegions initialRegions;
        private boolean leaseReads;
        private Duration electionTimeout;
        private long snapshotCount;
        private Duration heartbeatInterval;
        private Duration consistencyCheckPeriod;
        private Duration joinTimeout;
        private boolean allowDataLoss;
        private boolean allowReplacement;
        private boolean pdCandidate;
        private Map<String, String> labels;
        private ReadLimits readLimits;
        private WatchLimits watchLimits;
        private int attachmentIndexBytes;
        private ServerEnvironment environment;

        Draft(StoreOptions from) {
            storage = from.storage;
            sessionTtl = from.sessionTtl;
            initialRegions = from.initialRegions;
            leaseReads = from.leaseReads;
            electionTimeout = from.electionTimeout;
            snapshotCount = from.snapshotCount;
            heartbeatInterval = from.heartbeatInterval;
            consistencyCheckPeriod = from.consistencyCheckPeriod;
            joinTimeout = from.joinTimeout;
            allowDataLoss = from.allowDataLoss;
            allowReplacement = from.allowReplacement;
            pdCandidate = from.pdCandidate;
            labels = from.labels;
            readLimits = from.readLimits;
            watchLimits = from.watchLimits;
            attachmentIndexBytes = from.attachmentIndexBytes;
            environment = from.environment;
        }

        StoreOptions build() {
            return new StoreOptions(
                    storage,
                    sessionTtl,
                    initialRegions,
                    leaseReads,
                    electionTimeout,
                    snapshotCount,
                    heartbeatInterval,
                    consistencyCheckPeriod,
                    joinTimeout,
                    allowDataLoss,
                    allowReplacement,
                    pdCandidate,
                    labels,
                    readLimits,
                    watchLimits,
                    attachmentIndexBytes,
                    environment);
        }
    }
}
