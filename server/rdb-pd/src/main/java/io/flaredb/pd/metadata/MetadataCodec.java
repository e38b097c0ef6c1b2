package io.flaredb.pd.metadata;

import static com.google.common.primitives.Bytes.concat;

import com.google.common.primitives.Longs;
import com.google.protobuf.InvalidProtocolBufferException;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.pd.ClusterConfig;
import io.flaredb.proto.pd.EventRecord;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.ListEventsResponse;
import io.flaredb.proto.pd.RegionRecovery;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.ScheduledStep;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.rpc.UuidBytes;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.engine.StorageEngine;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Encodes the placement driver's metadata as raw key-value entries. Integers are big-endian.
 *
 * <pre>
 * key                        value
 * -------------------------  ---------------------------------------------------------------
 * "cluster-version"          [u64 version]
 * "access-policy"            [u32 n] n x [u64 request id][authpb.AccessPolicy]
 * "events"                   [pdpb.ListEventsResponse]
 * "config"                   pdpb.ClusterConfig; if absent, replicas is derived from the regions
 * "last-backup"              [u64 milliseconds since 1970]: when the last backup was completed
 * "lost-stores"              [u64 highest version base] n x [u64 id of a banned store]
 * "members"                  [u64 next member id][pdpb.GetClusterInfoResponse: members only]
 * "next-peer-id"             [u64 id]; if absent, derived from the peers of all regions
 * "next-store-id"            [u64 id]
 * "recovery/" [u64 region]   pdpb.RegionRecovery that may not have finished
 * "region/" [u64 region id]  pdpb.RegionRoute: region, leader and term only
 * "split/" [u64 child id]    [u64 version of the parent][split key]
 * "step/" [u64 region id]    pdpb.ScheduledStep: the region's step in flight
 * "store/" [u64 store id]    [16 bytes uuid][pdpb.StoreStatus: store, last heartbeat, stats,
 *                            replaced_by, incarnation, labels, lifecycle, version,
 *                            registrations]
 * "tso-bound"                [u64 timestamp]: the high-water mark; all allocated timestamps
 *                            are below it
 * </pre>
 *
 * <p>Writing an empty value deletes the key. The cluster ID is stored in the data directory's
 * identity.
 */
public final class MetadataCodec {
    private static final Bytes TSO_HIGH_WATER_MARK = Bytes.utf8("tso-bound");
    private static final Bytes MEMBERS = Bytes.utf8("members");
    private static final Bytes CLUSTER_VERSION = Bytes.utf8("cluster-version");
    private static final Bytes ACCESS_POLICY = Bytes.utf8("access-policy");
    private static final Bytes CONFIG = Bytes.utf8("config");
    private static final Bytes EVENTS = Bytes.utf8("events");
    private static final Bytes LAST_BACKUP = Bytes.utf8("last-backup");
    private static final Bytes NEXT_PEER_ID = Bytes.utf8("next-peer-id");
    private static final Bytes NEXT_STORE_ID = Bytes.utf8("next-store-id");
    private static final Bytes LOST_STORES = Bytes.utf8("lost-stores");
    private static final Bytes RECOVERY = Bytes.utf8("recovery/");
    private static final Bytes REGION = Bytes.utf8("region/");
    private static final Bytes SPLIT = Bytes.utf8("split/");
    private static final Bytes STEP = Bytes.utf8("step/");
    private static final Bytes STORE = Bytes.utf8("store/");

    private static final int PAGE_ENTRIES = 1_000;
    private static final long PAGE_BYTES = 4L * 1024 * 1024;

    private MetadataCodec() {}

    public static RawEntry nextPeerId(long id) {
        return entry(NEXT_PEER_ID, Longs.toByteArray(id));
    }

    /** Returns the entry that keeps the routes' peer IDs allocated after the routes are deleted. */
    public static RawEntry nextPeerId(ClusterState state, List<RegionRoute> routes) {
        return nextPeerId(ClusterState.nextPeerIdAfter(state.nextPeerId(), routes));
    }

    public static RawEntry nextStoreId(long id) {
        return entry(NEXT_STORE_ID, Longs.toByteArray(id));
    }

    public static RawEntry members(MemberList members) {
        var list = GetClusterInfoResponse.newBuilder().addAllMembers(members.members());
        return entry(MEMBERS, Longs.toByteArray(members.nextId()), list.build().toByteArray());
    }

    public static RawEntry tsoHighWaterMark(long bound) {
        return entry(TSO_HIGH_WATER_MARK, Longs.toByteArray(bound));
    }

    public static RawEntry clusterVersion(int version) {
        return entry(CLUSTER_VERSION, Longs.toByteArray(version));
    }

    public static RawEntry accessPolicy(PolicyState state) {
        byte[] policy = state.policy().toByteArray();
        int count = state.requestIds().size();
        ByteBuffer value =
                ByteBuffer.allocate(Integer.BYTES + count * Long.BYTES + policy.length)
                        .putInt(count);
        state.requestIds().forEach(value::putLong);
        return entry(ACCESS_POLICY, value.put(policy).array());
    }

    public static RawEntry config(ClusterConfig config) {
        return entry(CONFIG, config.toByteArray());
    }

    static RawEntry events(List<EventRecord> events) {
        return entry(
                EVENTS, ListEventsResponse.newBuilder().addAllEvents(events).build().toByteArray());
    }

    public static RawEntry lastBackup(long millis) {
        return entry(LAST_BACKUP, Longs.toByteArray(millis));
    }

    public static RawEntry step(ScheduledStep step) {
        return entry(keyWithId(STEP, step.getRegionId()), step.toByteArray());
    }

    public static RawEntry admittedSplit(AdmittedSplit split) {
        byte[] version = Longs.toByteArray(split.parentVersion());
        return entry(keyWithId(SPLIT, split.childId()), version, split.key().unsafeArray());
    }

    public static RawEntry endedSplit(AdmittedSplit split) {
        return entry(keyWithId(SPLIT, split.childId()));
    }

    /** Returns the entry of a region whose step has ended: an entry with an empty value. */
    public static RawEntry endedStep(long regionId) {
        return entry(keyWithId(STEP, regionId));
    }

    /** Returns the entry for the version base and the banned stores. */
    public static RawEntry lostStores(RecoveryState state) {
        ByteBuffer value =
                ByteBuffer.allocate(Long.BYTES * (1 + state.lostStoreIds().size()))
                        .putLong(state.versionBase());
        state.lostStoreIds().forEach(value::putLong);
        return entry(LOST_STORES, value.array());
    }

    public static RawEntry recovery(RegionRecovery recovery) {
        return entry(keyWithId(RECOVERY, recovery.getRegion().getId()), recovery.toByteArray());
    }

    /** Returns the entry that deletes a region's recovery. */
    public static RawEntry finishedRecovery(long regionId) {
        return entry(keyWithId(RECOVERY, regionId));
    }

    public static RawEntry region(RegionRoute route) {
        return entry(keyWithId(REGION, route.getRegion().getId()), route.toByteArray());
    }

    /** Returns the entry that deletes a region. */
    public static RawEntry removedRegion(long id) {
        return entry(keyWithId(REGION, id));
    }

    public static RawEntry store(StoreRecord store) {
        byte[] uuid = UuidBytes.encode(store.uuid());
        return entry(keyWithId(STORE, store.id()), uuid, store.status().toByteArray());
    }

    /** Returns the entry that deletes a store. */
    public static RawEntry removedStore(long id) {
        return entry(keyWithId(STORE, id));
    }

    private static long readU64(Bytes key, Bytes value) {
        if (value.size() != Long.BYTES) {
            throw malformed(key, null);
        }
        return Longs.fromByteArray(value.unsafeArray());
    }

    /**
     * Reads all metadata.
     *
     * @throws IllegalStateException if an entry has an unknown key or a malformed value
     */
    public static StateBuilder load(StorageEngine engine) {
        StateBuilder builder = new StateBuilder();
        forEachPage(engine, page -> page.forEach(builder::add));
        return builder;
    }

    /** Passes all stored entries to {@code action}, in pages of at most a few MiB. */
    public static void forEachPage(StorageEngine engine, Consumer<List<RawEntry>> action) {
        KeyRange rest = KeyRange.ALL;
        for (; ; ) {
            ScanPage<RawEntry> page = engine.scan(rest, PAGE_ENTRIES, PAGE_BYTES);
            if (!page.entries().isEmpty()) {
                action.accept(page.entries());
            }
            Bytes resumeKey = page.resumeKey();
            if (resumeKey == null) {
                return;
            }
            rest = new KeyRange(resumeKey, Bytes.EMPTY);
        }
    }

    /**
     * Accumulates entries from a scan or from the Raft log. A later entry overwrites or deletes an
     * earlier one. Not thread-safe.
     */
    public static final class StateBuilder {
        private static final ClusterState EMPTY =
                new ClusterState(
                        1,
                        1,
                        new TreeMap<>(Long::compareUnsigned),
                        RouteTable.EMPTY,
                        ClusterConfig.getDefaultInstance(),
                        new TreeMap<>(Long::compareUnsigned),
                        MemberList.EMPTY,
                        RecoveryState.NONE,
                        0,
                        PolicyState.EMPTY,
                        0);

        private final CopyOnWrite<NavigableMap<Long, StoreRecord>> stores;
        private final CopyOnWrite<NavigableMap<Long, ScheduledStep>> steps;
        private final CopyOnWrite<Map<Long, RegionRecovery>> recoveries;
        private final Map<Long, AdmittedSplit> splits = new TreeMap<>();
        private RouteTable regions;
        private ClusterConfig config;
        private long nextStoreId;
        private long nextPeerId;
        private RecoveryState recovery; // its pending recoveries are ignored
        private long tsoHighWaterMark;
        private long lastBackupMillis;
        private int clusterVersion;
        private MemberList members;
        private PolicyState policy;
        private List<EventRecord> events = List.of();

        /** Starts without metadata. */
        public StateBuilder() {
            this(EMPTY);
        }

        /**
         * Starts from a state, without the parts that a state lacks: the splits, events and
         * timestamps.
         */
        StateBuilder(ClusterState base) {
            nextStoreId = base.nextStoreId();
            nextPeerId = base.nextPeerId();
            stores = new CopyOnWrite<>(base.stores(), TreeMap::new);
            regions = base.regions();
            config = base.config();
            steps = new CopyOnWrite<>(base.steps(), TreeMap::new);
            members = base.members();
            recovery = base.recovery();
            recoveries = new CopyOnWrite<>(recovery.pending(), HashMap::new);
            clusterVersion = base.clusterVersion();
            policy = base.policy();
            lastBackupMillis = base.lastBackupMillis();
        }

        /**
         * Adds an entry.
         *
         * @throws IllegalStateException if it has an unknown key or a malformed value
         */
        public void add(RawEntry record) {
            try {
                add(record.key(), record.value());
            } catch (InvalidProtocolBufferException | IllegalArgumentException e) {
                throw malformed(record.key(), e);
            }
        }

        List<AdmittedSplit> admittedSplits() {
            return List.copyOf(splits.values());
        }

        private void add(Bytes key, Bytes value) throws InvalidProtocolBufferException {
            if (key.equals(NEXT_STORE_ID)) {
                nextStoreId = readU64(key, value);
            } else if (key.equals(NEXT_PEER_ID)) {
                nextPeerId = readU64(key, value);
            } else if (key.equals(CLUSTER_VERSION)) {
                clusterVersion = readClusterVersion(value);
            } else if (key.equals(ACCESS_POLICY)) {
                policy = readPolicy(value);
            } else if (key.equals(EVENTS)) {
                events = ListEventsResponse.parseFrom(value.unsafeArray()).getEventsList();
            } else if (key.equals(LAST_BACKUP)) {
                lastBackupMillis = readU64(key, value);
            } else if (key.equals(CONFIG)) {
                config = ClusterConfig.parseFrom(value.unsafeArray());
            } else if (startsWith(key, STEP) && value.isEmpty()) {
                steps.edit().remove(idIn(key));
            } else if (startsWith(key, STEP)) {
                steps.edit().put(idIn(key), ScheduledStep.parseFrom(value.unsafeArray()));
            } else if (startsWith(key, SPLIT) && value.isEmpty()) {
                splits.remove(idIn(key));
            } else if (startsWith(key, SPLIT) && value.size() > Long.BYTES) {
                long version = Longs.fromByteArray(value.unsafeArray());
                splits.put(
                        idIn(key), new AdmittedSplit(idIn(key), version, value.slice(Long.BYTES)));
            } else if (key.equals(LOST_STORES)
                    && !value.isEmpty()
                    && value.size() % Long.BYTES == 0) {
                recovery = readLostStores(value);
            } else if (startsWith(key, RECOVERY) && value.isEmpty()) {
                recoveries.edit().remove(idIn(key));
            } else if (startsWith(key, RECOVERY)) {
                recoveries.edit().put(idIn(key), RegionRecovery.parseFrom(value.unsafeArray()));
            } else if (key.equals(TSO_HIGH_WATER_MARK)) {
                tsoHighWaterMark = readU64(key, value);
            } else if (key.equals(MEMBERS) && value.size() >= Long.BYTES) {
                ByteBuffer in = ByteBuffer.wrap(value.unsafeArray());
                long nextId = in.getLong();
                members =
                        new MemberList(
                                nextId, GetClusterInfoResponse.parseFrom(in).getMembersList());
            } else if (startsWith(key, REGION) && value.isEmpty()) {
                regions = regions.without(idIn(key));
            } else if (startsWith(key, REGION)) {
                RegionRoute route = RegionRoute.parseFrom(value.unsafeArray());
                regions = regions.with(route);
                nextPeerId = ClusterState.nextPeerIdAfter(nextPeerId, List.of(route));
            } else if (startsWith(key, STORE) && value.isEmpty()) {
                stores.edit().remove(idIn(key));
            } else if (startsWith(key, STORE) && value.size() >= UuidBytes.LENGTH) {
                StoreRecord store = readStore(value);
                stores.edit().put(store.id(), store);
            } else {
                throw malformed(key, null);
            }
        }

        List<EventRecord> events() {
            return events;
        }

        public long tsoHighWaterMark() {
            return tsoHighWaterMark;
        }

        /** Returns the state, which later entries do not change. */
        public ClusterState build() {
            return new ClusterState(
                    nextStoreId,
                    nextPeerId,
                    stores.share(),
                    regions,
                    config.getReplicas() == 0
                            ? config.toBuilder().setReplicas(usualReplicaCount()).build()
                            : config,
                    steps.share(),
                    members,
                    recovery.withPending(recoveries.share()),
                    clusterVersion,
                    policy,
                    lastBackupMillis);
        }

        /** Returns the median replica count, or 0 if there are no regions. */
        private int usualReplicaCount() {
            return regions.stream()
                    .mapToInt(route -> route.getRegion().getPeersCount())
                    .sorted()
                    .skip(regions.size() / 2)
                    .findFirst()
                    .orElse(0);
        }
    }

    /** A map that states share until an entry changes it. Most entries change none of the maps. */
    private static final class CopyOnWrite<M> {
        private final UnaryOperator<M> copy;
        private M map;
        private boolean isShared = true;

        CopyOnWrite(M map, UnaryOperator<M> copy) {
            this.map = map;
            this.copy = copy;
        }

        M edit() {
            if (isShared) {
                map = copy.apply(map);
                isShared = false;
            }
            return map;
        }

        M share() {
            isShared = true;
            return map;
        }
    }

    /**
     * A member that does not support the version neither opens the directory nor accepts the entry.
     */
    private static int readClusterVersion(Bytes value) {
        long version = readU64(CLUSTER_VERSION, value);
        if (Long.compareUnsigned(version, ClusterVersion.LATEST) > 0) {
            throw new IllegalStateException(
                    "the cluster version is %s, but this release supports only versions up to %d; run a newer release"
                            .formatted(Long.toUnsignedString(version), ClusterVersion.LATEST));
        }
        return (int) version;
    }

    private static PolicyState readPolicy(Bytes value) throws InvalidProtocolBufferException {
        ByteBuffer in = ByteBuffer.wrap(value.unsafeArray());
        int count = in.remaining() < Integer.BYTES ? -1 : in.getInt();
        if (count < 0 || count > in.remaining() / Long.BYTES) {
            throw malformed(ACCESS_POLICY, null);
        }
        List<Long> requestIds = new ArrayList<>();
        while (requestIds.size() < count) {
            requestIds.add(in.getLong());
        }
        return new PolicyState(AccessPolicy.parseFrom(in), requestIds);
    }

    private static RecoveryState readLostStores(Bytes value) {
        ByteBuffer in = ByteBuffer.wrap(value.unsafeArray());
        long versionBase = in.getLong();
        List<Long> ids = new ArrayList<>();
        while (in.hasRemaining()) {
            ids.add(in.getLong());
        }
        return new RecoveryState(versionBase, ids, Map.of());
    }

    private static StoreRecord readStore(Bytes value) throws InvalidProtocolBufferException {
        UUID uuid = UuidBytes.decode(Arrays.copyOf(value.unsafeArray(), UuidBytes.LENGTH));
        return new StoreRecord(
                uuid, StoreStatus.parseFrom(value.slice(UuidBytes.LENGTH).unsafeArray()));
    }

    /**
     * RocksDB's checksums passed, so another program wrote this entry. Fail instead of guessing.
     */
    private static IllegalStateException malformed(Bytes key, @Nullable Exception cause) {
        return new IllegalStateException(
                "the data directory contains an entry that is not placement driver"
                        + " metadata: key "
                        + key,
                cause);
    }

    private static Bytes keyWithId(Bytes prefix, long number) {
        return Bytes.wrap(concat(prefix.unsafeArray(), Longs.toByteArray(number)));
    }

    /** Returns an entry whose value consists of the parts. Without parts, it deletes the key. */
    private static RawEntry entry(Bytes key, byte[]... parts) {
        return new RawEntry(key, Bytes.wrap(concat(parts)));
    }

    private static long idIn(Bytes key) {
        return ByteBuffer.wrap(key.unsafeArray()).getLong(key.size() - Long.BYTES);
    }

    private static boolean startsWith(Bytes key, Bytes prefix) {
        return key.size() == prefix.size() + Long.BYTES && key.startsWith(prefix);
    }
}
