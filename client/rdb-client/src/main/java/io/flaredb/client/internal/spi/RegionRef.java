package io.flaredb.client.internal.spi;

import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.meta.Region;

/** A backend's current view of a region. It may be outdated; the store then rejects the request. */
public interface RegionRef {
    long regionId();

    /** Returns the region's key range at the epoch in {@link #context()}. */
    KeyRange range();

    /** Returns the context that a request to this region must carry. */
    RegionContext context();

    /** Returns this view with further fields in its context. */
    default RegionRef withFields(RegionContext fields) {
        return new Plain(regionId(), range(), context().toBuilder().mergeFrom(fields).build());
    }

    /** A view that consists of nothing but these values. */
    record Plain(long regionId, KeyRange range, RegionContext context) implements RegionRef {}

    static RegionRef of(Region region) {
        return new Plain(
                region.getId(),
                KvMessageMapper.toRange(region),
                RegionContext.newBuilder()
                        .setRegionId(region.getId())
                        .setRegionEpoch(region.getEpoch())
                        .build());
    }
}
