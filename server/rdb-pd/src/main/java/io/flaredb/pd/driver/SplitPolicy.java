package io.flaredb.pd.driver;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.PlacementDriverException.InvalidRequest;
import io.flaredb.pd.heartbeat.StoreMonitor;
import io.flaredb.pd.metadata.AdmittedSplit;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.schedule.SchedulerKind;
import io.flaredb.proto.limit.ClusterLimits;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.AllocateSplitRequest;
import io.flaredb.proto.pd.AllocateSplitResponse;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.RegionSettings;
import io.flaredb.proto.pd.SetRegionSettingRequest;
import io.flaredb.storage.RawEntry;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Keeps the settings for splits and merges, and admits each split. Thread-safe; changes block until
 * they are committed.
 */
public final class SplitPolicy {
    /** Each replica costs a thread. Beyond this number, regions grow instead. */
    private static final int MAX_REPLICAS_PER_STORE = 1_024;

    // Every store heartbeat returns the prefixes.
    private static final int MAX_PREFIXES = ClusterLimits.MAX_PROTECTED_PREFIXES;
    private static final int MAX_PREFIX_BYTES = ClusterLimits.MAX_PROTECTED_PREFIX_BYTES;

    private static final int MAX_ADMITTED = 1_024;
    private static final long SPLIT_TIMEOUT_NANOS = TimeUnit.MINUTES.toNanos(1);

    private final ClusterId clusterId;
    private final MetadataStore metadata;
    private final StoreMonitor stores;
    private final LongPredicate isUnchanging;
    private final PdOptions options;

    /**
     * The persisted splits, oldest first, and when this leader learned of each. Guarded by the
     * metadata's write lock.
     */
    private final Map<AdmittedSplit, Long> admitted = new LinkedHashMap<>();

    SplitPolicy(
            ClusterId clusterId,
            MetadataStore metadata,
            StoreMonitor stores,
            LongPredicate isUnchanging,
            PdOptions options) {
        this.clusterId = clusterId;
        this.isUnchanging = isUnchanging;
        this.metadata = metadata;
        this.stores = stores;
        this.options = options;
        metadata.inheritedSplits().forEach(split -> admitted.put(split, nanoTime()));
    }

    /** Returns the settings in effect. A maximum size of 0 disables automatic splits and merges. */
    RegionSettings settings() {
        RegionSettings.Builder settings =
                metadata.current().config().getRegionSettings().toBuilder();
        if (settings.getMaxSizeBytes() == 0 || options.regionMaxSizeBytes() == 0) {
            settings.setMaxSizeBytes(options.regionMaxSizeBytes());
        }
        if (settings.getMergeDelayMs() == 0) {
            settings.setMergeDelayMs(options.regionMergeDelay().toMillis());
        }
        return settings.build();
    }

    boolean splitsAutomatically() {
        return options.regionMaxSizeBytes() != 0
                && !metadata.current()
                        .config()
                        .getPausedSchedulersList()
                        .contains(SchedulerKind.SPLIT.label());
    }

    /** Changes one of the settings for splits and merges. */
    public void set(SetRegionSettingRequest request) {
        clusterId.require(request.getClusterId());
        metadata.changeConfig(state ->
                state.config().toBuilder().setRegionSettings(changedSettings(state, request)));
    }

    private RegionSettings changedSettings(ClusterState state, SetRegionSettingRequest request) {
        RegionSettings.Builder settings = state.config().getRegionSettings().toBuilder();
        Set<ByteString> prefixes = new TreeSet<>(ByteString.unsignedLexicographicalComparator());
        prefixes.addAll(settings.getProtectedPrefixesList());
        switch (request.getSettingCase()) {
            case MAX_SIZE_BYTES -> {
                checkRange(
                        "region-max-size",
                        request.getMaxSizeBytes(),
                        "bytes",
                        PdOptions.MIN_REGION_MAX_SIZE,
                        PdOptions.MAX_REGION_MAX_SIZE);
                settings.setMaxSizeBytes(request.getMaxSizeBytes());
            }
            case MERGE_DELAY_MS -> {
                checkRange(
                        "region-merge-delay",
                        request.getMergeDelayMs(),
                        "ms",
                        PdOptions.MIN_MERGE_DELAY.toMillis(),
                        PdOptions.MAX_MERGE_DELAY.toMillis());
                settings.setMergeDelayMs(request.getMergeDelayMs());
            }
            case PROTECT_PREFIX -> {
                checkCanProtect(state, bytes(request.getProtectPrefix()));
                prefixes.add(request.getProtectPrefix());
                RequestLimits.checkAtMost(
                        "the number of protected prefixes", prefixes.size(), MAX_PREFIXES);
            }
            case UNPROTECT_PREFIX -> prefixes.remove(request.getUnprotectPrefix());
            case SETTING_NOT_SET -> throw new InvalidRequest("the request contains no setting");
        }
        return settings.clearProtectedPrefixes().addAllProtectedPrefixes(prefixes).build();
    }

    private static void checkRange(String name, long value, String unit, long min, long max) {
        if (value < min || value > max) {
            throw new InvalidRequest(
                    "%s is %d %s; it must be between %d and %d"
                            .formatted(name, value, unit, min, max));
        }
    }

    private void checkCanProtect(ClusterState state, Bytes prefix) {
        checkRange("the prefix", prefix.size(), "bytes", 1, MAX_PREFIX_BYTES);
        if (!state.isBootstrapped()) {
            throw new PlacementDriverException.FailedPrecondition(
                    "the cluster has no regions yet; start its stores first");
        }
        List<RegionRoute> routes = state.regionsIn(KeyRange.startingWith(prefix)).limit(2).toList();
        if (routes.size() > 1) {
            throw new InvalidRequest(
                    "cannot protect prefix %s: %s starts inside it, at key %s; merge the prefix's regions first"
                            .formatted(
                                    prefix,
                                    RegionValidator.name(routes.getLast().getRegion()),
                                    ClusterState.startOf(routes.getLast())));
        }
        for (AdmittedSplit split : admitted.keySet()) {
            if (divides(split.key(), prefix) && mayBeRunning(split, state)) {
                throw new InvalidRequest(
                        "cannot protect prefix %s: a split at key %s is in progress"
                                .formatted(prefix, split.key()));
            }
        }
    }

    /**
     * A timeout alone proves nothing: the stores may have been unable to apply or report the split.
     */
    private boolean mayBeRunning(AdmittedSplit split, ClusterState state) {
        RegionRoute route = state.regionOf(split.key());
        return route != null
                && route.getRegion().getEpoch().getVersion() <= split.parentVersion()
                && (nanoTime() - Objects.requireNonNull(admitted.get(split)) < SPLIT_TIMEOUT_NANOS
                        || !isUnchanging.test(route.getRegion().getId()));
    }

    /** Returns the records that add a split and delete those that have ended. */
    private List<RawEntry> admit(AdmittedSplit split, ClusterState state) {
        List<RawEntry> records = new ArrayList<>();
        for (AdmittedSplit earlier : List.copyOf(admitted.keySet())) {
            if (admitted.size() >= MAX_ADMITTED || !mayBeRunning(earlier, state)) {
                admitted.remove(earlier);
                records.add(MetadataCodec.endedSplit(earlier));
            }
        }
        admitted.put(split, nanoTime());
        records.add(MetadataCodec.admittedSplit(split));
        return records;
    }

    /** Implements AllocateSplit of pdpb.proto. */
    public AllocateSplitResponse allocate(AllocateSplitRequest request) {
        clusterId.require(request.getClusterId());
        Region parent = request.getRegion();
        Bytes key = bytes(request.getSplitKey());
        AllocateSplitResponse.Builder child = AllocateSplitResponse.newBuilder();
        metadata.change(state -> {
            checkSplitKey(state, parent, key);
            child.setRegionId(state.nextPeerId());
            long nextId = state.nextPeerId() + 1;
            for (Peer peer : parent.getPeersList()) {
                checkHasRoom(state.stores().get(peer.getStoreId()));
                child.addPeers(peer.toBuilder().setId(nextId++));
            }
            long version = parent.getEpoch().getVersion();
            List<RawEntry> records =
                    admit(new AdmittedSplit(child.getRegionId(), version, key), state);
            records.add(MetadataCodec.nextPeerId(nextId));
            return records;
        });
        return child.build();
    }

    private static void checkSplitKey(ClusterState state, Region parent, Bytes key) {
        RequestLimits.checkDescriptor(parent);
        RegionValidator.check(parent, state);
        checkRange("the split key", key.size(), "bytes", 1, SizeLimits.MAX_KEY_BYTES);
        KeyRange range = ClusterState.rangeOf(parent);
        if (!range.contains(key) || range.startInclusive().equals(key)) {
            throw RegionValidator.invalid(parent, "split key " + key + " is not inside the region");
        }
        for (ByteString prefix : state.config().getRegionSettings().getProtectedPrefixesList()) {
            if (divides(key, bytes(prefix))) {
                throw new InvalidRequest(
                        "split key %s is inside protected prefix %s; choose a key outside it"
                                .formatted(key, bytes(prefix)));
            }
        }
    }

    private void checkHasRoom(@Nullable StoreRecord store) {
        if (store != null
                && stores.withLatestHeartbeat(store).stats().getRegionCount()
                        >= MAX_REPLICAS_PER_STORE) {
            throw new PlacementDriverException.FailedPrecondition(
                    "store %s has reached the limit of %d replicas; add stores or merge regions"
                            .formatted(Long.toUnsignedString(store.id()), MAX_REPLICAS_PER_STORE));
        }
    }

    private static boolean divides(Bytes key, Bytes prefix) {
        return key.size() > prefix.size() && key.startsWith(prefix);
    }

    private long nanoTime() {
        return options.environment().clock().nanoTime();
    }

    private static Bytes bytes(ByteString bytes) {
        return Bytes.wrap(bytes.toByteArray());
    }
}
