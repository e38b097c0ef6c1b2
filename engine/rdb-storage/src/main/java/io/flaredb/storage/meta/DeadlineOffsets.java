package io.flaredb.storage.meta;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.mutation.KeyRangeSet;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.ObjLongConsumer;
import java.util.function.Predicate;

/**
 * The difference between stored deadlines and region time, by key range. The clocks of two regions
 * are unrelated, so a merge records their difference instead of rewriting the source's deadlines.
 * The engine adds the offset when it stores a deadline and subtracts it when it reads one.
 * Immutable.
 *
 * <pre>
 * for each range: [start size u16 BE][start key][offset in ms, i64 BE]
 * </pre>
 *
 * @param byStartKey an offset applies up to the next start key; it is 0 before the first one
 */
public record DeadlineOffsets(NavigableMap<Bytes, Long> byStartKey) {
    public static final DeadlineOffsets NONE = new DeadlineOffsets(new TreeMap<>());

    /**
     * Pruning is rare, because its search steps over the tombstones of expired keys during the
     * merge.
     */
    private static final int MAX_UNPRUNED = 16;

    public DeadlineOffsets {
        NavigableMap<Bytes, Long> changes = new TreeMap<>();
        byStartKey.forEach((start, millis) -> {
            if (millis != offsetAt(changes, start)) {
                changes.put(start, millis);
            }
        });
        byStartKey = Collections.unmodifiableNavigableMap(changes);
    }

    /**
     * Returns the offsets after a merge, with which every deadline keeps the time that it had left.
     *
     * @param hasDeadlines a range without deadlines joins the one before it, so that offsets do not
     *     accumulate
     */
    public static DeadlineOffsets ofMerge(
            ApplyState target, ApplyState source, Predicate<KeyRange> hasDeadlines) {
        boolean prunes =
                target.deadlineOffsets().byStartKey().size()
                                + source.deadlineOffsets().byStartKey().size()
                        >= MAX_UNPRUNED;
        NavigableMap<Bytes, Long> merged = new TreeMap<>();
        for (ApplyState region : List.of(target, source)) {
            long aheadMillis = region.regionTimeMillis() - target.regionTimeMillis();
            region.deadlineOffsets()
                    .forEachIn(
                            region.bounds().range(),
                            (part, millis) -> {
                                if (!prunes || hasDeadlines.test(part)) {
                                    merged.put(part.startInclusive(), millis + aheadMillis);
                                }
                            });
        }
        return new DeadlineOffsets(merged);
    }

    /**
     * Combines the offsets of a store's regions. Where ranges overlap, the newer one has the keys.
     */
    static DeadlineOffsets ofStore(Collection<ApplyState> regions) {
        NavigableMap<Bytes, Long> all = new TreeMap<>();
        List<ApplyState> oldestFirst = new ArrayList<>(regions);
        oldestFirst.sort(Comparator.comparingLong(region -> region.bounds().version()));
        for (ApplyState region : oldestFirst) {
            KeyRange range = region.bounds().range();
            Bytes end = KeyRangeSet.endOf(range);
            all.put(end, offsetAt(all, end));
            all.subMap(range.startInclusive(), end).clear();
            region.deadlineOffsets()
                    .forEachIn(range, (part, millis) -> all.put(part.startInclusive(), millis));
        }
        return new DeadlineOffsets(all);
    }

    private void forEachIn(KeyRange range, ObjLongConsumer<KeyRange> each) {
        Bytes start = range.startInclusive();
        for (Bytes next :
                byStartKey.subMap(start, false, KeyRangeSet.endOf(range), false).keySet()) {
            each.accept(new KeyRange(start, next), millisAt(start));
            start = next;
        }
        each.accept(new KeyRange(start, range.endExclusive()), millisAt(start));
    }

    public boolean isEmpty() {
        return byStartKey.isEmpty();
    }

    /** Returns the offset of a key or a lease ID. */
    public long millisAt(Bytes key) {
        return offsetAt(byStartKey, key);
    }

    private static long offsetAt(NavigableMap<Bytes, Long> offsets, Bytes key) {
        Map.Entry<Bytes, Long> range = offsets.floorEntry(key);
        return range == null ? 0 : range.getValue();
    }

    public byte[] encode() {
        ByteBuffer out =
                ByteBuffer.allocate(
                        byStartKey.keySet().stream()
                                .mapToInt(start -> Short.BYTES + start.size() + Long.BYTES)
                                .sum());
        byStartKey.forEach((start, millis) ->
                out.putShort((short) start.size()).put(start.unsafeArray()).putLong(millis));
        return out.array();
    }

    /**
     * Decodes the rest of a buffer.
     *
     * @throws IllegalArgumentException if it is not a result of {@link #encode}
     */
    public static DeadlineOffsets decode(ByteBuffer in) {
        ByteBuffer encoded = in.duplicate();
        NavigableMap<Bytes, Long> offsets = new TreeMap<>();
        try {
            while (in.hasRemaining()) {
                byte[] start = new byte[Short.toUnsignedInt(in.getShort())];
                in.get(start);
                offsets.put(Bytes.wrap(start), in.getLong());
            }
        } catch (BufferUnderflowException e) {
            throw new IllegalArgumentException("the deadline offsets are truncated", e);
        }
        DeadlineOffsets decoded = new DeadlineOffsets(offsets);
        if (!ByteBuffer.wrap(decoded.encode()).equals(encoded)) {
            throw new IllegalArgumentException("the deadline offsets are unordered or redundant");
        }
        return decoded;
    }
}
