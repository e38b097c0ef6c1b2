package io.flaredb.server.region;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.storage.meta.RegionBounds;

/** A replica's descriptor and range at one epoch, against which a request is checked. */
public record ReplicaView(Region descriptor, RegionBounds bounds) {
    /**
     * Checks that a request has the region's current epoch.
     *
     * @throws RegionException EpochNotMatch
     */
    public void checkEpoch(RegionEpoch epoch) {
        if (!descriptor.getEpoch().equals(epoch)) {
            throw RegionErrors.epochNotMatch(descriptor);
        }
    }

    /**
     * Checks that the region contains a key.
     *
     * @throws RegionException KeyNotInRegion
     */
    public void checkContains(Bytes key) {
        if (!bounds.range().contains(key)) {
            throw RegionErrors.keyNotInRegion(key, descriptor);
        }
    }

    /**
     * Checks that a range with this exclusive end key ends in this region.
     *
     * @param endExclusive empty for the end of the key space
     * @throws RegionException KeyNotInRegion
     */
    public void checkContainsEnd(Bytes endExclusive) {
        KeyRange range = bounds.range();
        boolean inRegion =
                endExclusive.equals(range.endExclusive())
                        || (endExclusive.compareTo(range.startInclusive()) > 0
                                && range.contains(endExclusive));
        if (!inRegion) {
            throw RegionErrors.keyNotInRegion(endExclusive, descriptor());
        }
    }
}
