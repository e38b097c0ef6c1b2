package io.flaredb.proto.epoch;

import io.flaredb.proto.meta.Region;

/**
 * Orders region descriptors by their epochs.
 *
 * <p>The two counters of an epoch are independent, so there is no total order. A replica that is
 * replaying its log has its newest peers with an older range. A newer range is therefore no
 * evidence that a peer was removed.
 */
public final class RegionEpochs {
    private RegionEpochs() {}

    /** Returns a positive number if {@code one} has the newer range, and 0 for the same version. */
    public static int compareRanges(Region one, Region other) {
        return Long.compareUnsigned(one.getEpoch().getVersion(), other.getEpoch().getVersion());
    }

    /** Returns a positive number if {@code one} has the newer peers, and 0 for the same version. */
    public static int comparePeers(Region one, Region other) {
        return Long.compareUnsigned(
                one.getEpoch().getConfVersion(), other.getEpoch().getConfVersion());
    }

    /** Returns whether {@code known} has a newer range or newer peers. */
    public static boolean isStale(Region region, Region known) {
        return compareRanges(region, known) < 0 || comparePeers(region, known) < 0;
    }

    /** Combines the newer range and the newer peers of two descriptors of one region. */
    public static Region newest(Region one, Region other) {
        Region peers = comparePeers(one, other) >= 0 ? one : other;
        Region.Builder newest = (compareRanges(one, other) >= 0 ? one : other).toBuilder();
        newest.getEpochBuilder().setConfVersion(peers.getEpoch().getConfVersion());
        return newest.clearPeers().addAllPeers(peers.getPeersList()).build();
    }
}
