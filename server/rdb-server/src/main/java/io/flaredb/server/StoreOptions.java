package io.flaredb.server;

import io.flaredb.proto.label.StoreLabels;
import io.flaredb.proto.limit.HeartbeatLimits;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.admission.ReadLimits;
import io.flaredb.server.watch.WatchLimits;
import io.flaredb.storage.StorageOptions;
import java.time.Duration;
import java.util.Map;
import java.util.function.Consumer;

/**
 * The configuration of a store. Start from {@link #defaults()}; each {@code with} method returns a
 * modified copy.
 */
public final class StoreOptions {
    private final Values values; // never changed after construction

    /** The settings and their defaults. */
    private static final class Values implements Cloneable {
        StorageOptions storage = StorageOptions.defaults();
        Duration sessionTtl = Duration.ofMinutes(10);
        InitialRegions initialRegions = InitialRegions.DEFAULT;
        boolean leaseReads;
        Duration electionTimeout = Duration.ofSeconds(1);
        long snapshotCount = 100_000;
        Duration heartbeatInterval = HeartbeatLimits.MAX_GAP;
        Duration consistencyCheckPeriod = Duration.ofDays(1);
        Duration joinTimeout = Duration.ofSeconds(30);
        boolean allowDataLoss;
        boolean allowReplacement = true;
        boolean pdCandidate;
        Map<String, String> labels = Map.of();
        ReadLimits readLimits = ReadLimits.DEFAULT;
        WatchLimits watchLimits = WatchLimits.DEFAULT;
        long leaseReleaseBytes = HeapBudget.LEASE_RELEASES.bytes() / 2;
        ServerEnvironment environment = ServerEnvironment.DEFAULT;

        @Override
        public Values clone() {
            try {
                return (Values) super.clone();
            } catch (CloneNotSupportedException e) {
                throw new AssertionError(e);
            }
        }
    }

    private StoreOptions(Values values) {
        this.values = values;
        checkRange("session-ttl", sessionTtl(), "1 s and 1 day", 1_000, 86_400_000);
        checkRange("election-timeout", electionTimeout(), "100 ms and 60 s", 100, 60_000);
        checkRange("heartbeat-interval", heartbeatInterval(), "100 ms and 1 min", 100, 60_000);
        checkRange(
                "consistency-check-period",
                consistencyCheckPeriod(),
                "1 s and 30 days",
                1_000,
                30 * 86_400_000L);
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
        return new StoreOptions(new Values());
    }

    /** Returns the storage engine options. */
    public StorageOptions storage() {
        return values.storage;
    }

    public StoreOptions withStorage(StorageOptions value) {
        return with(draft -> draft.storage = value);
    }

    /**
     * Returns how long a client session may be idle before its deduplication records expire;
     * between 1 s and 1 day.
     */
    public Duration sessionTtl() {
        return values.sessionTtl;
    }

    public StoreOptions withSessionTtl(Duration value) {
        return with(draft -> draft.sessionTtl = value);
    }

    /** Returns the regions to request if the cluster has not been bootstrapped. */
    public InitialRegions initialRegions() {
        return values.initialRegions;
    }

    public StoreOptions withInitialRegions(InitialRegions value) {
        return with(draft -> draft.initialRegions = value);
    }

    /**
     * Returns whether a leader serves reads under its lease instead of using ReadIndex. This is
     * faster, but linearizable only while clock drift is bounded.
     */
    public boolean leaseReads() {
        return values.leaseReads;
    }

    public StoreOptions withLeaseReads(boolean value) {
        return with(draft -> draft.leaseReads = value);
    }

    /**
     * Returns how long a follower waits for the leader before it starts an election; between 100 ms
     * and 60 s.
     */
    public Duration electionTimeout() {
        return values.electionTimeout;
    }

    public StoreOptions withElectionTimeout(Duration value) {
        return with(draft -> draft.electionTimeout = value);
    }

    /**
     * Returns the number of applied entries after which a region's log is compacted; at least 1.
     */
    public long snapshotCount() {
        return values.snapshotCount;
    }

    public StoreOptions withSnapshotCount(long value) {
        return with(draft -> draft.snapshotCount = value);
    }

    /**
     * Returns the interval between heartbeats to the placement driver, which also paces the checks
     * for reclaimable disk space; between 100 ms and 1 minute.
     */
    public Duration heartbeatInterval() {
        return values.heartbeatInterval;
    }

    public StoreOptions withHeartbeatInterval(Duration value) {
        return with(draft -> draft.heartbeatInterval = value);
    }

    /** Returns how often each replica is compared with its peers; between 1 s and 30 days. */
    public Duration consistencyCheckPeriod() {
        return values.consistencyCheckPeriod;
    }

    public StoreOptions withConsistencyCheckPeriod(Duration value) {
        return with(draft -> draft.consistencyCheckPeriod = value);
    }

    /** Returns how long a starting store waits for the placement driver. */
    public Duration joinTimeout() {
        return values.joinTimeout;
    }

    public StoreOptions withJoinTimeout(Duration value) {
        return with(draft -> draft.joinTimeout = value);
    }

    /**
     * Returns whether the store starts even though its data directory has been rolled back. It may
     * then have lost votes and acknowledged writes.
     */
    public boolean allowDataLoss() {
        return values.allowDataLoss;
    }

    public StoreOptions withAllowDataLoss(boolean value) {
        return with(draft -> draft.allowDataLoss = value);
    }

    /** Returns labels that describe where the store runs; see {@link StoreLabels}. */
    public Map<String, String> labels() {
        return values.labels;
    }

    public StoreOptions withLabels(Map<String, String> value) {
        return with(draft -> draft.labels = StoreLabels.copyOf(value));
    }

    /**
     * Returns whether a new store replaces a lost store that is registered at the same address.
     * Otherwise the placement driver rejects the new store.
     */
    public boolean allowReplacement() {
        return values.allowReplacement;
    }

    public StoreOptions withAllowReplacement(boolean value) {
        return with(draft -> draft.allowReplacement = value);
    }

    /** Returns whether the store's process can also run a member of the placement driver. */
    public boolean pdCandidate() {
        return values.pdCandidate;
    }

    public StoreOptions withPdCandidate(boolean value) {
        return with(draft -> draft.pdCandidate = value);
    }

    /** Returns the thread and memory limits for reads. */
    public ReadLimits readLimits() {
        return values.readLimits;
    }

    public StoreOptions withReadLimits(ReadLimits value) {
        return with(draft -> draft.readLimits = value);
    }

    /** Returns the limits for watches and their history. */
    public WatchLimits watchLimits() {
        return values.watchLimits;
    }

    public StoreOptions withWatchLimits(WatchLimits value) {
        return with(draft -> draft.watchLimits = value);
    }

    /** Returns the memory for the ended leases whose keys are being deleted. */
    public long leaseReleaseBytes() {
        return values.leaseReleaseBytes;
    }

    public StoreOptions withLeaseReleaseBytes(long value) {
        return with(draft -> draft.leaseReleaseBytes = value);
    }

    /** Returns the clock, metrics registry and credentials. */
    public ServerEnvironment environment() {
        return values.environment;
    }

    public StoreOptions withEnvironment(ServerEnvironment value) {
        return with(draft -> draft.environment = value);
    }

    private StoreOptions with(Consumer<Values> change) {
        Values draft = values.clone();
        change.accept(draft);
        return new StoreOptions(draft);
    }
}
