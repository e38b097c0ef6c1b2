package io.flaredb.rpc.auth;

import com.google.common.collect.Comparators;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;

/**
 * Hides the region boundaries that are keys of other users. Immutable.
 *
 * <p>A value is <i>visible</i> if it lies in one of the caller's readable prefixes or ends one, or
 * if it is empty. In routes, so is any value that is no longer than the prefix of a lease ID, by
 * which every user must be able to route. The caller learns how a boundary orders among the visible
 * values, and nothing else.
 *
 * <p>The routes on both sides of a hidden boundary shrink to their visible values. The <i>gap</i>
 * between them has a route without a region, so a store forwards its requests:
 *
 * <pre>
 * regions   ... 7 | other/ada@example.com     8 | other/adele@example.com     9 ...
 * routes    ... 7 | other/ad\0               gap                  | other/ae  9 ...
 * </pre>
 *
 * <p>Routes that met at a rounded boundary would claim keys of other regions. Once the user may
 * read those keys, a scan on such a cached route would skip them.
 */
public final class BoundaryMask {
    /** The epoch of a gap. Version 0 lets every region replace the gap in a client's cache. */
    public static final RegionEpoch GAP_EPOCH = RegionEpoch.newBuilder().setConfVersion(-1).build();

    /** Visible, so that every key can be rounded up. */
    private static final Bytes LAST_KEY = lastKey();

    private final PrefixSet prefixes;
    private final int visibleBytes;

    private BoundaryMask(PrefixSet prefixes, int visibleBytes) {
        this.prefixes = prefixes;
        this.visibleBytes = visibleBytes;
    }

    static BoundaryMask ofRoutes(PrefixSet readable) {
        return new BoundaryMask(readable, ExpiryLimits.LEASE_ID_PREFIX_BYTES);
    }

    static BoundaryMask ofListings(PrefixSet readable) {
        return new BoundaryMask(readable, 0);
    }

    private static Bytes lastKey() {
        byte[] key = new byte[SizeLimits.MAX_KEY_BYTES];
        Arrays.fill(key, (byte) 0xff);
        return Bytes.wrap(key);
    }

    public boolean isVisible(Bytes key) {
        return roundDown(key).equals(key);
    }

    /** Returns the greatest visible value that is not above a key. */
    public Bytes roundDown(Bytes key) {
        KeyRange below = prefixes.floor(key);
        if (key.size() <= visibleBytes
                || key.compareTo(LAST_KEY) >= 0
                || (below != null && below.contains(key))) {
            return key;
        }
        Bytes truncated = key.slice(0, visibleBytes);
        return below == null ? truncated : Comparators.max(truncated, below.endExclusive());
    }

    /** Returns the least visible value that is not below a key. */
    public Bytes roundUp(Bytes key) {
        if (isVisible(key)) {
            return key;
        }
        Bytes next = KeyRange.startingWith(key.slice(0, visibleBytes)).endExclusive();
        Bytes rounded = next.isEmpty() ? LAST_KEY : next;
        KeyRange above = prefixes.higher(key);
        return above == null ? rounded : Comparators.min(rounded, above.startInclusive());
    }

    /** Like {@link #roundUp}, but abbreviates the last key. The result is only for display. */
    public Bytes display(Bytes key) {
        Bytes rounded = roundUp(key);
        return rounded.equals(LAST_KEY) && !key.equals(LAST_KEY) ? rounded.slice(0, 2) : rounded;
    }

    /** Returns the gap in which a hidden key lies if a boundary is near it. */
    public KeyRange gapAround(Bytes hidden) {
        return new KeyRange(roundDown(hidden).next(), roundUp(hidden));
    }

    /** Returns the part of a region's range that its route has. It may be empty. */
    public KeyRange shrink(KeyRange region) {
        Bytes end = region.endExclusive();
        return new KeyRange(
                roundUp(region.startInclusive()), isVisible(end) ? end : roundDown(end).next());
    }

    /** Returns a region with the range of its route, unless it lies within a gap. */
    public Optional<Region> shrink(Region region) {
        KeyRange range =
                shrink(
                        new KeyRange(
                                Bytes.wrap(region.getStartKey().toByteArray()),
                                Bytes.wrap(region.getEndKey().toByteArray())));
        return range.isEmpty()
                ? Optional.empty()
                : Optional.of(
                        region.toBuilder()
                                .setStartKey(
                                        ByteString.copyFrom(range.startInclusive().unsafeArray()))
                                .setEndKey(ByteString.copyFrom(range.endExclusive().unsafeArray()))
                                .build());
    }

    /** Shrinks the regions that an error describes. */
    public RegionError shrink(RegionError error) {
        RegionError.Builder masked = error.toBuilder();
        if (error.hasEpochNotMatch()) {
            masked.getEpochNotMatchBuilder()
                    .clearCurrentRegions()
                    .addAllCurrentRegions(
                            shrinkAll(error.getEpochNotMatch().getCurrentRegionsList()));
        } else if (error.hasRegionNotFound()) {
            masked.getRegionNotFoundBuilder()
                    .clearCurrentRegions()
                    .addAllCurrentRegions(
                            shrinkAll(error.getRegionNotFound().getCurrentRegionsList()));
        } else if (error.getKeyNotInRegion().hasRegion()) {
            var outside = masked.getKeyNotInRegionBuilder().clearRegion();
            shrink(error.getKeyNotInRegion().getRegion()).ifPresent(outside::setRegion);
        }
        return masked.build();
    }

    private List<Region> shrinkAll(List<Region> regions) {
        return regions.stream().map(this::shrink).flatMap(Optional::stream).toList();
    }
}
