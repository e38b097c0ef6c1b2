package io.flaredb.client.internal.spi;

import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.kv.RegionContext;

/** A backend's current view of a region. It may be outdated; the store then rejects the request. */
public interface RegionRef {
    long regionId();

    /** Returns the region's key range at the epoch in {@link #context()}. */
    KeyRange range();

    /** Returns the context that a request to this region must carry. */
    RegionContext context();
}
