package io.flaredb.rpc.auth;

import static io.flaredb.rpc.bytes.ByteStrings.toProto;
import static io.flaredb.rpc.bytes.ByteStrings.toRange;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.meta.Region;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;

/**
 * Hides the region boundaries that are keys of other users. Immutable.
 *
 * <p>A value is <i>visible</i> if it lies in one of the caller's readable prefixes or ends one, or
 * if it is empty. The caller learns how a boundary orders among the visible values, and nothing
 * else.
 *
 * <p>The routes on both sides of a hidden boundary shrink to their visible values. The <i>gap</i>
 * between them has a route without a region, so a store forwards its requests. For the prefixes
 * {@code app/} and {@code own/}:
 *
 * <pre>
 * regions   ... 7        | other/ada@example.com   8 | other/adele@example.com   9 ...
 * routes    ... 7 | app0\0                       gap                         | own/ 9 ...
 * </pre>
 *
 * <p>Routes that met at a rounded boundary would claim keys of other regions. Once the user may
 * read those keys, a scan on such a cached route would skip them.
 */
public final class BoundaryMask {
    /** Visible, so that every key can be rounded up. */
    private static final Bytes LAST_KEY = lastKey();

    private final PrefixSet prefixes;

    BoundaryMask(PrefixSet readable) {
        this.prefixes = readable;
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
        if (key.compareTo(LAST_KEY) >= 0 || (below != null && below.contains(key))) {
            return key;
        }
        return below == null ? Bytes.EMPTY : below.endExclusive();
    }

    /** Returns the least visible value that is not below a key. */
    public Bytes roundUp(Bytes key) {
        if (isVisible(key)) {
            return key;
        }
        KeyRange above = prefixes.higher(key);
        return above == null ? LAST_KEY : above.startInclusive();
    }

    /** Like {@link #roundUp}, but abbreviates the last key. The result is only for display. */
    public Bytes display(Bytes key) {
        Bytes rounded = roundUp(key);
        return rounded.equals(LAST_KEY) && !key.equals(LAST_KEY) ? rounded.slice(0, 2) : rounded;
    }

    /**
     * Returns the least range with visible bounds around a range, or an empty one for an empty one.
     */
    public KeyRange widen(KeyRange range) {
        Bytes start = range.startInclusive();
        Bytes end = range.endExclusive();
        if (!range.isEmpty()) {
            return new KeyRange(roundDown(start), roundUp(end));
        }
        return isVisible(start) && isVisible(end)
                ? range
                : new KeyRange(roundUp(start), Bytes.EMPTY.next());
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
        KeyRange range = shrink(toRange(region.getStartKey(), region.getEndKey()));
        return range.isEmpty()
                ? Optional.empty()
                : Optional.of(
                        region.toBuilder()
                                .setStartKey(toProto(range.startInclusive()))
                                .setEndKey(toProto(range.endExclusive()))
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
