package io.flaredb.client.internal.routing;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.epoch.RegionEpochs;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.meta.Region;

/**
 * A region and the store to which its requests are sent.
 *
 * @param range the region's key range at its epoch
 * @param context the context that every request to the region carries
 */
public record Route(
        Region region, KeyRange range, long storeId, HostAndPort address, RegionContext context)
        implements RegionRef {

    static Route of(long clusterId, Region region, long storeId, HostAndPort address) {
        RegionContext context =
                RegionContext.newBuilder()
                        .setClusterId(clusterId)
                        .setRegionId(region.getId())
                        .setRegionEpoch(region.getEpoch())
                        .build();
        return new Route(region, KvMessageMapper.toRange(region), storeId, address, context);
    }

    @Override
    public long regionId() {
        return region.getId();
    }

    /** Returns a route to the same region on another store. */
    Route at(long otherStoreId, HostAndPort otherAddress) {
        return new Route(region, range, otherStoreId, otherAddress, context);
    }

    /** Returns a copy that allows the store to serve a stale read from its replica. */
    public Route forStaleRead() {
        return new Route(
                region, range, storeId, address, context.toBuilder().setStaleRead(true).build());
    }

    public boolean isStaleRead() {
        return context.getStaleRead();
    }

    /** Returns whether this route's store has a peer of the given region. */
    boolean isPeer(Region of) {
        return of.getPeersList().stream().anyMatch(peer -> peer.getStoreId() == storeId);
    }

    boolean overlaps(Route other) {
        return !range.intersect(other.range).isEmpty();
    }

    /** Returns whether both routes have the same region and epoch. */
    boolean isSameAs(Route other) {
        return regionId() == other.regionId() && region.getEpoch().equals(other.region.getEpoch());
    }

    /** Returns whether this route has a newer epoch than {@code other}. */
    boolean isNewerThan(Route other) {
        int byRange = RegionEpochs.compareRanges(region, other.region);
        return byRange > 0
                || (byRange == 0
                        && regionId() == other.regionId()
                        && RegionEpochs.comparePeers(region, other.region) > 0);
    }

    /** Returns a description of the store for error messages. */
    public String store() {
        return "store " + Long.toUnsignedString(storeId) + " at " + address;
    }

    /** Returns whether the range has hidden boundaries, so that the store forwards its requests. */
    public boolean isGap() {
        return regionId() == 0;
    }
}
