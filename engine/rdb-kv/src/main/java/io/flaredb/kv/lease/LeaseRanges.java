package io.flaredb.kv.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.mutation.KeyRangeSet;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;

/**
 * The key ranges outside which a lease has no keys. The first few keys in a region are listed one
 * by one, and further ones by their common prefix. The state machine applies these rules, so
 * changing them needs a new format.
 *
 * <pre>
 * n x [u16 size][start][u16 size][end]    the end of a single key has the size 0xffff and no bytes
 * </pre>
 *
 * @param encoded disjoint ranges in key order. Renewals copy them without decoding.
 */
public record LeaseRanges(Bytes encoded) {
    public static final LeaseRanges NONE = new LeaseRanges(Bytes.EMPTY);
    public static final LeaseRanges ALL = encode(List.of(KeyRange.ALL));

    /** Each renewal rewrites the ranges. Above this size or number, the closest ones are joined. */
    private static final int MAX_BYTES = 1_024;

    private static final int MAX_RANGES = 64;

    private static final int MAX_BOUND_BYTES = 256;
    private static final int MIN_ABBREVIATED_BOUND_BYTES = 32;
    private static final int MAX_SINGLE_KEYS_PER_REGION = 4;
    private static final short SINGLE_KEY = -1;

    public boolean isEmpty() {
        return encoded.isEmpty();
    }

    /** Returns the ranges in key order. */
    public List<KeyRange> list() {
        List<KeyRange> ranges = new ArrayList<>();
        ByteBuffer in = ByteBuffer.wrap(encoded.unsafeArray());
        try {
            while (in.hasRemaining()) {
                Bytes start = getBound(in, in.getShort());
                short size = in.getShort();
                ranges.add(
                        new KeyRange(
                                start, size == SINGLE_KEY ? start.next() : getBound(in, size)));
            }
        } catch (BufferUnderflowException _) {
            throw new DataCorruptionException("the key ranges of a lease are corrupt");
        }
        return ranges;
    }

    /**
     * Returns the ranges that a lease must add before keys are attached to it.
     *
     * @param listed the ranges that it has, in key order
     * @param region contains the keys
     */
    public static List<KeyRange> missing(List<KeyRange> listed, List<Bytes> keys, KeyRange region) {
        List<KeyRange> nearby =
                listed.stream().map(region::intersect).filter(range -> !range.isEmpty()).toList();
        List<Bytes> outside =
                keys.stream()
                        .filter(key -> nearby.stream().noneMatch(range -> range.contains(key)))
                        .toList();
        if (outside.isEmpty()
                || (nearby.size() + outside.size() <= MAX_SINGLE_KEYS_PER_REGION
                        && nearby.stream().allMatch(LeaseRanges::isSingleKey))) {
            return outside.stream().map(key -> shortened(new KeyRange(key, key.next()))).toList();
        }
        List<Bytes> all = new ArrayList<>(outside);
        nearby.forEach(range -> all.add(range.startInclusive()));
        Bytes first = Collections.min(all);
        Bytes prefix = first.slice(0, commonPrefixSize(first, Collections.max(all)));
        return List.of(shortened(KeyRange.startingWith(prefix).intersect(region)));
    }

    /**
     * Shortens the bounds of added ranges if the lease would soon join them with those of other
     * regions, and then cover all regions between them. A short list stays exact, because later
     * splits spread a prefix over several regions.
     */
    public static List<KeyRange> abbreviated(
            List<KeyRange> listed, List<KeyRange> added, KeyRange region) {
        return sizeOf(listed) + sizeOf(added) <= MAX_BYTES / 4
                ? added
                : added.stream().map(range -> abbreviated(range, region)).toList();
    }

    /** Shortens the bounds of a range as far as it stays inside its region. */
    private static KeyRange abbreviated(KeyRange range, KeyRange region) {
        for (int size = MIN_ABBREVIATED_BOUND_BYTES; size < MAX_BOUND_BYTES; size *= 2) {
            KeyRange wider = KeyRangeSet.widen(range, size);
            if (region.intersect(wider).equals(wider)) {
                return sizeOf(List.of(wider)) < sizeOf(List.of(range)) ? wider : range;
            }
        }
        return range;
    }

    /** Returns ranges that contain these and the added ones. */
    LeaseRanges with(List<KeyRange> added) {
        KeyRangeSet union = new KeyRangeSet();
        list().forEach(union::add);
        added.forEach(range -> union.add(shortened(range)));
        List<KeyRange> ranges = new ArrayList<>();
        union.ranges().forEach(range -> ranges.add(shortened(range)));
        while (ranges.size() > MAX_RANGES || sizeOf(ranges) > MAX_BYTES) {
            joinClosest(ranges);
        }
        return encode(ranges);
    }

    private static void joinClosest(List<KeyRange> ranges) {
        int closest = 0;
        int longestPrefix = -1;
        for (int i = 0; i + 1 < ranges.size(); i++) {
            int prefix =
                    commonPrefixSize(
                            ranges.get(i).startInclusive(), ranges.get(i + 1).startInclusive());
            if (prefix > longestPrefix) {
                longestPrefix = prefix;
                closest = i;
            }
        }
        Bytes end = ranges.remove(closest + 1).endExclusive();
        ranges.set(closest, new KeyRange(ranges.get(closest).startInclusive(), end));
    }

    static boolean isSingleKey(KeyRange range) {
        return !range.startInclusive().isEmpty()
                && range.endExclusive().equals(range.startInclusive().next());
    }

    private static KeyRange shortened(KeyRange range) {
        return KeyRangeSet.widen(range, MAX_BOUND_BYTES);
    }

    private static int commonPrefixSize(Bytes a, Bytes b) {
        int mismatch = Arrays.mismatch(a.unsafeArray(), b.unsafeArray());
        return mismatch < 0 ? a.size() : mismatch;
    }

    private static int sizeOf(List<KeyRange> ranges) {
        int size = 0;
        for (KeyRange range : ranges) {
            size += 2 * Short.BYTES + range.startInclusive().size();
            size += isSingleKey(range) ? 0 : range.endExclusive().size();
        }
        return size;
    }

    /** Encodes disjoint ranges in key order, whose size is within the limits. */
    static LeaseRanges encode(List<KeyRange> ranges) {
        ByteBuffer out = ByteBuffer.allocate(sizeOf(ranges));
        for (KeyRange range : ranges) {
            putBound(out, range.startInclusive());
            if (isSingleKey(range)) {
                out.putShort(SINGLE_KEY);
            } else {
                putBound(out, range.endExclusive());
            }
        }
        return new LeaseRanges(Bytes.wrap(out.array()));
    }

    private static void putBound(ByteBuffer out, Bytes bound) {
        out.putShort((short) bound.size()).put(bound.unsafeArray());
    }

    private static Bytes getBound(ByteBuffer in, short size) {
        byte[] bound = new byte[Short.toUnsignedInt(size)];
        in.get(bound);
        return Bytes.wrap(bound);
    }
}
