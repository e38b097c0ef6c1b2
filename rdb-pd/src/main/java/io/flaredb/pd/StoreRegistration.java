package io.flaredb.pd;

import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.MetadataStore.Change;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.rpc.HostAndPort;
import io.flaredb.rpc.UuidBytes;
import io.flaredb.storage.RawEntry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A store that makes itself known, checked and decided on. The same data folder gets the same store
 * id however often it asks; an id is durable before it is told, so none is given twice.
 *
 * <p>An address belongs to one store. From one that is silent another may take it:
 *
 * <ul>
 *   <li>A store that is new takes the place of the old one too: its server was started with an
 *       empty data folder. The regions' peers on the old store are to be replaced, see {@link
 *       StoreReplacement}; it is refused where a region cannot do without the old one.
 *   <li>A store that is known has moved there. It takes the address only: both have data, and the
 *       old one may come back elsewhere. Unless that one had taken its place: the server was
 *       started with an empty folder for a moment only, and the peers are to come back.
 * </ul>
 *
 * <p>A replaced store that registers again, under whatever address, is replaced no more: its data
 * folder is back, and with it the votes of its peers, so those that are still members of their
 * regions are as good as any. Peers that were replaced by then stay so; where the new peer is there
 * and the old one not gone yet, the region keeps both.
 *
 * @param clusterId what the store's data folder says, 0: nothing yet
 * @param storeId likewise
 * @param address canonical; empty: serves in its own process only
 * @param logPosition how far the store's log goes, 0: not told
 * @param acceptsLoss whether to register it although it went further once
 * @param run the process that runs it, 0: not told
 */
record StoreRegistration(
        UUID uuid,
        long clusterId,
        long storeId,
        String address,
        long logPosition,
        boolean acceptsLoss,
        long run) {
    private static final Logger LOG = LoggerFactory.getLogger(StoreRegistration.class);

    /** Reads a request that may hold anything. */
    static StoreRegistration of(RegisterStoreRequest request) {
        if (request.getStoreUuid().size() != UuidBytes.LENGTH) {
            throw new PlacementDriverException.InvalidRequest(
                    "store_uuid has %d bytes: it must have 16"
                            .formatted(request.getStoreUuid().size()));
        }
        return new StoreRegistration(
                UuidBytes.decode(request.getStoreUuid().toByteArray()),
                request.getClusterId(),
                request.getStoreId(),
                canonical(request.getAddress()),
                request.getLogPosition(),
                request.getAllowDataLoss(),
                request.getIncarnation());
    }

    /**
     * @param isSilent whether a store was not heard of for {@code silence}
     */
    Change decide(
            ClusterState state,
            long ourClusterId,
            long nowMillis,
            LongPredicate isSilent,
            Duration silence) {
        StoreRecord known = state.storeOf(uuid);
        checkBelongs(known, ourClusterId);
        boolean hasLost = known != null && hasLost(known);
        StoreRecord owner = otherOwner(state);
        if (owner != null && !isSilent.test(owner.id())) {
            throw addressTaken(owner, nowMillis, silence);
        }
        if (owner != null && known == null) {
            checkReplaceable(owner, state);
        }
        ClusterState next = state;
        List<RawEntry> records = new ArrayList<>();
        StoreRecord before =
                known == null
                        ? new StoreRecord(state.nextStoreId(), uuid, address, nowMillis)
                        : known;
        // Without a network it keeps the address that it will serve at again.
        StoreRecord store =
                before.registered(
                        address.isEmpty() ? before.address() : address,
                        nowMillis,
                        run,
                        logPosition);
        if (owner != null) {
            StoreRecord displaced =
                    owner.displaced(
                            takesPlace(known, owner, state) ? store.id() : owner.replacedBy());
            next = next.withStore(displaced);
            records.add(MetadataCodec.store(displaced));
        }
        next = next.withStore(store);
        records.add(MetadataCodec.store(store));
        if (known == null) {
            records.add(MetadataCodec.nextStoreId(next.nextStoreId()));
        }
        if (hasLost) { // the terms that its regions had reached may be gone too
            for (Region region : state.regionsOn(store.id()).toList()) {
                RegionRoute anyLeader = RegionRoute.newBuilder().setRegion(region).build();
                next = next.withRegion(anyLeader);
                records.add(MetadataCodec.region(anyLeader));
            }
        }
        return new Change(next, records);
    }

    /** Whether the store is new, or comes back to the one that was given its peers. */
    private static boolean takesPlace(
            @Nullable StoreRecord known, StoreRecord owner, ClusterState state) {
        return known == null || owner.equals(StoreReplacement.replacing(state, known.id()));
    }

    private void checkBelongs(@Nullable StoreRecord known, long ourClusterId) {
        if (clusterId != 0 && clusterId != ourClusterId) {
            throw new PlacementDriverException.WrongCluster(
                    "data folder belongs to cluster %s, this placement driver serves cluster %s"
                            .formatted(
                                    Long.toUnsignedString(clusterId),
                                    Long.toUnsignedString(ourClusterId)));
        }
        if (known == null && (clusterId != 0 || storeId != 0)) {
            throw new PlacementDriverException.WrongCluster(
                    "data folder says it is store %s of cluster %s, but this placement driver does"
                                    .formatted(
                                            Long.toUnsignedString(storeId),
                                            Long.toUnsignedString(ourClusterId))
                            + " not know it: one of the two data folders was replaced, or the store"
                            + " removed");
        }
        if (known != null && storeId != 0 && storeId != known.id()) {
            throw new PlacementDriverException.WrongCluster(
                    "data folder says it is store %s, this placement driver knows it as store %s"
                            .formatted(
                                    Long.toUnsignedString(storeId),
                                    Long.toUnsignedString(known.id())));
        }
    }

    /**
     * What a store has told of its log was durable. If it is not there any more, gone with it are
     * votes and answered writes, which the store would make, or let others make, once more.
     *
     * @return whether that is so, and accepted
     */
    private boolean hasLost(StoreRecord known) {
        if (logPosition == 0
                || Long.compareUnsigned(logPosition, known.stats().getLogPosition()) >= 0) {
            return false;
        }
        String lost =
                "data folder of store %s lacks what the store has confirmed: it was restored from an"
                                .formatted(Long.toUnsignedString(known.id()))
                        + " older copy, or its disk has lost what it had synced";
        if (!acceptsLoss) {
            throw new PlacementDriverException.WrongCluster(
                    lost
                            + ". Start with an empty folder, and the store gets what other stores"
                            + " have; or, if none has, with --unsafe-allow-data-loss");
        }
        LOG.warn("{}; it is accepted all the same", lost);
        return true;
    }

    private @Nullable StoreRecord otherOwner(ClusterState state) {
        StoreRecord owner = address.isEmpty() ? null : state.storeAt(address);
        return owner == null || owner.uuid().equals(uuid) ? null : owner;
    }

    /** A region without a majority has no leader, which alone could give the new store anything. */
    private void checkReplaceable(StoreRecord owner, ClusterState state) {
        state.regionsIn(KeyRange.ALL)
                .map(RegionRoute::getRegion)
                .filter(region -> needs(region, owner, state))
                .findFirst()
                .ifPresent(region -> {
                    throw new PlacementDriverException.WrongCluster(
                            ("address %s is that of store %s, without which region %s has no"
                                            + " majority: start with that store's data folder. If it"
                                            + " is lost, serve at another address, for the sake of"
                                            + " the other regions; what is left of this one can be"
                                            + " read with --stale")
                                    .formatted(
                                            address,
                                            Long.toUnsignedString(owner.id()),
                                            Long.toUnsignedString(region.getId())));
                });
    }

    private static boolean needs(Region region, StoreRecord owner, ClusterState state) {
        List<Long> stores = region.getPeersList().stream().map(Peer::getStoreId).toList();
        long others =
                stores.stream()
                        .filter(id -> id != owner.id())
                        .filter(id -> !isReplaced(state.stores().get(id)))
                        .count();
        return stores.contains(owner.id()) && others <= stores.size() / 2;
    }

    private static boolean isReplaced(@Nullable StoreRecord store) {
        return store != null && store.replacedBy() != 0;
    }

    private PlacementDriverException addressTaken(
            StoreRecord owner, long nowMillis, Duration silence) {
        return new PlacementDriverException.AddressTaken(
                ("address %s is registered to store %s, which has other data and was heard of %.1f"
                                + " s ago: start with that store's data folder, or serve at another"
                                + " address, or, if its data is lost, try again once it has not"
                                + " been heard of for %d s")
                        .formatted(
                                address,
                                Long.toUnsignedString(owner.id()),
                                Math.max(0, nowMillis - owner.lastHeardMillis()) / 1e3,
                                silence.toSeconds()));
    }

    /** The one way to write an address. */
    static String canonical(String address) {
        if (address.isEmpty()) {
            return address;
        }
        HostAndPort parsed;
        try {
            parsed = HostAndPort.parse(address);
        } catch (IllegalArgumentException e) {
            throw new PlacementDriverException.InvalidRequest(String.valueOf(e.getMessage()));
        }
        if (parsed.port() == 0) {
            throw new PlacementDriverException.InvalidRequest(
                    "address \"" + address + "\" has port 0: a store registers its real port");
        }
        return parsed.toString();
    }
}
