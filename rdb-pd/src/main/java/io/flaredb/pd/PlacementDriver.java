package io.flaredb.pd;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.MetadataStore.Change;
import io.flaredb.pd.tso.TimestampOracle;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.pd.BootstrapRequest;
import io.flaredb.proto.pd.BootstrapResponse;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionHeartbeatResponse;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.RegisterStoreResponse;
import io.flaredb.proto.pd.ReplacePeer;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreHeartbeatResponse;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.proto.pd.StoreStats;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.StoreIdentity;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;

/**
 * Gives out timestamps, knows the stores, and knows which region holds a key.
 *
 * <p>Thread-safe. Timestamps and look-ups never wait for the disk. The methods that change
 * something ({@link #registerStore}, {@link #bootstrap}, {@link #allocatePeerId}, the heartbeats)
 * take turns and block until their change is durable; each may be repeated. What is asked for and
 * answered are the messages of pdpb.proto, so that a call means the same with and without a
 * network.
 *
 * <p>Refusals are {@link PlacementDriverException}s.
 */
public final class PlacementDriver implements AutoCloseable {
    /** Most regions one look-up returns. */
    public static final int MAX_SCAN_REGIONS = 10_000;

    /** Little: what is in the data folder is kept as {@link ClusterState} as well. */
    static final StorageOptions STORAGE = new StorageOptions(8 << 20, 0, 4 << 20);

    /** How far the durable bound runs ahead of the timestamps given out. */
    private static final Duration TSO_AHEAD = Duration.ofSeconds(3);

    /** A store heard of within this time counts as up. */
    private static final Duration UP_FOR = Duration.ofSeconds(10);

    /**
     * A store that waits for the cluster's first regions asks five times a second. One that has
     * been silent for longer may be gone for good, and regions without a majority are no cluster.
     */
    private static final Duration WAITS = Duration.ofSeconds(2);

    private static final String COPIED =
            "both must not run, since one has a copy of the other's data folder";

    private final PlacementDriverOptions options;
    private final StorageEngine engine;
    private final long clusterId;
    private final MetadataStore state;
    private final HeartbeatTracker liveness;
    private final HeartbeatTracker waiting; // for the first regions
    private final RegionStatsCache news;
    private final ClusterBootstrap firstRegions;
    private final StoreReplacement replacement;
    private final TimestampOracle oracle;

    private PlacementDriver(
            PlacementDriverOptions options,
            StorageEngine engine,
            long clusterId,
            MetadataStore state,
            TimestampOracle oracle) {
        this.options = options;
        this.engine = engine;
        this.clusterId = clusterId;
        this.state = state;
        this.liveness = new HeartbeatTracker(options.nanoClock(), UP_FOR);
        this.waiting = new HeartbeatTracker(options.nanoClock(), WAITS);
        this.news = new RegionStatsCache(options.nanoClock(), UP_FOR);
        this.firstRegions = new ClusterBootstrap(waiting::isUp);
        this.replacement = new StoreReplacement(liveness::isUp);
        this.oracle = oracle;
    }

    /**
     * Opens a placement driver's data folder, or makes a new cluster in it if it is absent or
     * empty.
     *
     * @param onFatal called from any thread, perhaps several times, with what the placement driver
     *     must not go on after: corruption; the callee ends it. Must not block
     * @throws io.flaredb.storage.StorageException if the folder is in use, is not a placement
     *     driver's, or cannot be read or written
     * @throws IllegalStateException if the folder holds a record that no placement driver wrote
     */
    public static PlacementDriver open(
            Path dataDir, PlacementDriverOptions options, Consumer<Throwable> onFatal) {
        StorageEngine engine = StorageEngine.open(dataDir, STORAGE, ProcessRole.PLACEMENT_DRIVER);
        try {
            StoreIdentity identity = engine.identity().orElseGet(() -> createCluster(engine));
            MetadataStore state = new MetadataStore(engine, onFatal);
            TimestampOracle oracle = TimestampOracle.start(state, options.wallClock(), TSO_AHEAD);
            return new PlacementDriver(options, engine, identity.clusterId(), state, oracle);
        } catch (RuntimeException | Error e) {
            engine.close();
            throw e;
        }
    }

    /** Unsigned, but drawn from the positive longs; never 0. */
    public long clusterId() {
        return clusterId;
    }

    /** Whether the cluster has its first regions. */
    public boolean isBootstrapped() {
        return state.current().isBootstrapped();
    }

    /**
     * Gives out {@code count} timestamps in a row, each greater than all before.
     *
     * @param count 1 to 262,144
     * @return the first of them
     * @throws IllegalArgumentException if {@code count} is out of range
     * @throws io.flaredb.pd.tso.TimestampsUnavailableException while the disk stalls or fails
     */
    public long allocateTimestamps(int count) {
        return oracle.allocate(count);
    }

    /**
     * Makes a store known, or known again; the same data folder gets the same id. An empty address
     * stands for a store that serves in its own process only; one known by another address keeps
     * that.
     *
     * <p>A new store at the address of one that is silent takes its place: leaders are told to
     * replace the peers there, see {@link #regionHeartbeat}. A replaced store that registers again
     * keeps those of its peers that are still members.
     */
    public RegisterStoreResponse registerStore(RegisterStoreRequest request) {
        StoreRegistration registration = StoreRegistration.of(request);
        StoreRecord store =
                state.change(current ->
                                registration.decide(
                                        current,
                                        clusterId,
                                        options.wallClock().millis(),
                                        liveness::isSilent,
                                        UP_FOR))
                        .storeOf(registration.uuid());
        if (store == null) {
            throw new AssertionError("registered and not there");
        }
        liveness.heardOf(store.id());
        return RegisterStoreResponse.newBuilder()
                .setClusterId(clusterId)
                .setStoreId(store.id())
                .build();
    }

    /**
     * Gives the cluster its first regions once as many stores as a region has replicas have asked
     * for the same ones, and says which of the regions are on the store that asks. To be called
     * again until it is done; whoever asks counts as up, and waits until it is not.
     */
    public BootstrapResponse bootstrap(BootstrapRequest request) {
        requireCluster(request.getClusterId());
        BootstrapSpec layout = ClusterBootstrap.layoutOf(request);
        long storeId = request.getStoreId();
        requireStore(state.current(), storeId);
        liveness.heardOf(storeId);
        waiting.heardOf(storeId);
        BootstrapResponse.Builder response = BootstrapResponse.newBuilder();
        ClusterState after =
                state.change(current -> {
                    Change change = firstRegions.decide(current, storeId, layout);
                    response.setMissingStores(
                            change.next().isBootstrapped() ? 0 : firstRegions.missing(layout));
                    return change;
                });
        return response.setBootstrapped(after.isBootstrapped())
                .addAllRegions(after.regionsOn(storeId).toList())
                .build();
    }

    /** An id for a new peer: never 0, never given before, nor again after a restart. */
    public long allocatePeerId() {
        ClusterState after =
                state.change(current -> {
                    ClusterState next = current.withPeerIdGiven();
                    return new Change(next, List.of(MetadataCodec.nextPeerId(next.nextPeerId())));
                });
        return after.nextPeerId() - 1;
    }

    /**
     * A store is alive, and how it is.
     *
     * <p>A store whose address and place another one took while it was silent is refused, and does
     * not count as heard of: nobody can reach it, so its peers are to be replaced as if it were
     * gone. It must register again. So is one that another process has registered since: that one
     * has a copy of its data, and both would take writes.
     *
     * @return how far it has said that its log is durable
     */
    public StoreHeartbeatResponse storeHeartbeat(StoreHeartbeatRequest request) {
        hear(request);
        ClusterState after =
                state.change(current -> {
                    StoreRecord heard =
                            requireInPlace(current, request.getStoreId())
                                    .heard(request.getStats(), options.wallClock().millis());
                    return new Change(
                            current.withStore(heard), List.of(MetadataCodec.store(heard)));
                });
        StoreStats stats = requireStore(after, request.getStoreId()).stats();
        return StoreHeartbeatResponse.newBuilder().setLogPosition(stats.getLogPosition()).build();
    }

    /**
     * The part of {@link #storeHeartbeat} that waits for nothing: the store is alive, even if that
     * cannot be written down, or not soon. Refuses what that refuses.
     */
    public void hear(StoreHeartbeatRequest request) {
        requireCluster(request.getClusterId());
        StoreRecord store = requireInPlace(state.current(), request.getStoreId());
        requireAt(store, StoreRegistration.canonical(request.getAddress()));
        requireRun(store, request.getIncarnation());
        liveness.heardOf(request.getStoreId());
    }

    /**
     * How a region is, from its leader; an old leader's is ignored.
     *
     * @return a peer to replace, if there is one on a store whose place another has taken. Said
     *     again with each heartbeat, each time with another peer id to add, until it is done
     */
    public RegionHeartbeatResponse regionHeartbeat(RegionHeartbeatRequest request) {
        requireCluster(request.getClusterId());
        RegionHeartbeatHandler report = new RegionHeartbeatHandler(request);
        ClusterState after = state.change(report::decide);
        RegionRoute route = after.known(request.getRegion());
        if (route == null) {
            throw new AssertionError("reported and not there");
        }
        if (report.isOfLeader(route)) {
            news.heard(request);
        }
        if (!report.isCurrent(route)) {
            return RegionHeartbeatResponse.getDefaultInstance();
        }
        return replacement
                .advise(after, route)
                .map(this::replace)
                .orElseGet(RegionHeartbeatResponse::getDefaultInstance);
    }

    private RegionHeartbeatResponse replace(StoreReplacement.Advice advice) {
        ReplacePeer.Builder replace = ReplacePeer.newBuilder().setRemove(advice.remove());
        Long addOn = advice.addOn();
        if (addOn != null) {
            replace.setAdd(Peer.newBuilder().setId(allocatePeerId()).setStoreId(addOn));
        }
        return RegionHeartbeatResponse.newBuilder().setReplace(replace).build();
    }

    /** The region that holds a key and its peers' stores; empty: there is none yet. */
    public Optional<RegionRoute> route(Bytes key) {
        ClusterState current = state.current();
        return Optional.ofNullable(current.regionOf(key)).map(found -> full(current, found));
    }

    /**
     * The regions that share keys with a range, in key order, at one moment.
     *
     * @param limit most to return, 1 to {@link #MAX_SCAN_REGIONS}
     */
    public List<RegionRoute> scanRegions(KeyRange range, int limit) {
        if (limit < 1 || limit > MAX_SCAN_REGIONS) {
            throw new PlacementDriverException.InvalidRequest(
                    "limit is %s: allowed are 1 to %d"
                            .formatted(Integer.toUnsignedString(limit), MAX_SCAN_REGIONS));
        }
        ClusterState current = state.current();
        return current.regionsIn(range).limit(limit).map(found -> full(current, found)).toList();
    }

    /**
     * Forgets a store that is gone for good. Repeating it changes nothing.
     *
     * <p>Refused with {@link PlacementDriverException.StoreInUse} if it was heard of within ten
     * seconds, holds a replica, or is to be given those of another, and while a region has no
     * leader though one of its stores is up; with {@link PlacementDriverException.NotFound} if
     * there never was one.
     */
    public void removeStore(long storeId) {
        state.change(current -> {
            if (current.wasRemoved(storeId)) {
                return new Change(current, List.of());
            }
            requireStore(current, storeId);
            StoreRemoval.requireUnused(
                    current, storeId, liveness::isSilent, liveness::isUp, news::isLed);
            return new Change(
                    current.withoutStore(storeId), List.of(MetadataCodec.removedStore(storeId)));
        });
    }

    /** One store; refused with {@link PlacementDriverException.NotFound} if there is none. */
    public StoreStatus store(long storeId) {
        return status(requireStore(state.current(), storeId));
    }

    /** All stores in the order of their ids. */
    public List<StoreStatus> stores() {
        return state.current().stores().values().stream().map(this::status).toList();
    }

    /** Refuses a request that is for another cluster. */
    public void requireCluster(long named) {
        if (named != clusterId) {
            throw new PlacementDriverException.WrongCluster(
                    "the request is for cluster %s, this placement driver serves cluster %s"
                            .formatted(
                                    Long.toUnsignedString(named),
                                    Long.toUnsignedString(clusterId)));
        }
    }

    /**
     * Gives out nothing more, waits for changes under way, and closes the data folder. A second
     * time does nothing.
     */
    @Override
    public void close() {
        oracle.close();
        engine.close();
    }

    private static StoreIdentity createCluster(StorageEngine engine) {
        SecureRandom random = new SecureRandom();
        StoreIdentity identity =
                new StoreIdentity(
                        ProcessRole.PLACEMENT_DRIVER,
                        UUID.randomUUID(),
                        random.nextLong(1, Long.MAX_VALUE),
                        0);
        engine.writeIdentity(identity);
        return identity;
    }

    private static StoreRecord requireStore(ClusterState state, long id) {
        StoreRecord store = state.stores().get(id);
        if (store == null) {
            throw new PlacementDriverException.NotFound(
                    "no store %s is registered".formatted(Long.toUnsignedString(id)));
        }
        return store;
    }

    private static StoreRecord requireInPlace(ClusterState state, long id) {
        if (state.wasRemoved(id)) {
            throw new PlacementDriverException.AddressTaken(
                    "store %s was removed: its data folder can be used no more"
                            .formatted(Long.toUnsignedString(id)));
        }
        StoreRecord store = requireStore(state, id);
        StoreRecord by = state.stores().get(store.replacedBy());
        if (by != null) {
            throw new PlacementDriverException.AddressTaken(
                    "store %s was silent, and store %s has taken its address%s and its place: start"
                                    .formatted(
                                            Long.toUnsignedString(id),
                                            Long.toUnsignedString(by.id()),
                                            by.address().isEmpty() ? "" : " " + by.address())
                            + " it again at another address, or not at all");
        }
        return store;
    }

    private static void requireAt(StoreRecord store, String address) {
        if (address.isEmpty() || address.equals(store.address())) {
            return;
        }
        throw new PlacementDriverException.AddressTaken(
                "store %s is known at %s, not at %s any more: %s"
                        .formatted(
                                Long.toUnsignedString(store.id()),
                                store.address().isEmpty() ? "no address" : store.address(),
                                address,
                                store.address().isEmpty()
                                        ? "another store has taken that while this one was silent,"
                                                + " so start it again at another"
                                        : COPIED));
    }

    private static void requireRun(StoreRecord store, long run) {
        if (store.run() != 0 && run != 0 && store.run() != run) {
            throw new PlacementDriverException.AddressTaken(
                    "store %s runs in another process too: %s"
                            .formatted(Long.toUnsignedString(store.id()), COPIED));
        }
    }

    private StoreStatus status(StoreRecord store) {
        StoreStatus.Builder status =
                StoreStatus.newBuilder()
                        .setStore(store.descriptor())
                        .setState(
                                liveness.isUp(store.id())
                                        ? StoreState.STORE_STATE_UP
                                        : StoreState.STORE_STATE_DISCONNECTED)
                        .setLastHeartbeatMs(store.lastHeardMillis())
                        .setReplacedBy(store.replacedBy())
                        .setIncarnation(store.run());
        if (store.hasToldStats()) {
            status.setStats(store.stats());
        }
        return status.build();
    }

    /** As clients are told of it. */
    private RegionRoute full(ClusterState state, RegionRoute route) {
        RegionRoute.Builder full = route.toBuilder();
        news.addTo(full);
        for (Peer peer : route.getRegion().getPeersList()) {
            StoreRecord store = state.stores().get(peer.getStoreId());
            if (store != null) {
                full.addStores(store.descriptor());
            }
        }
        return full.build();
    }
}
