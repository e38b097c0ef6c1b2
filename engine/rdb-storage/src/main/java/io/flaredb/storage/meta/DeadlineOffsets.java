package io.flaredb.storage.meta;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.mutation.KeyRangeSet;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.Predicate;

/**
 * The difference between stored deadlines and region time, by key range. The clocks of two regions
 * are unrelated, so a merge records their difference instead of rewriting the source's deadlines. A
 * downtime likewise adds to the offsets of keys, but not to those of leases. The engine adds the
 * offset when it stores a deadline and subtracts it when it reads one. Immutable.
 *
 * <pre>
 * for each range: [start size u16 BE][start key][offset in ms, i64 BE]
 * </pre>
 *
 * <p>If the two offsets of a range differ, the size has its highest bit set, and the offset of the
 * keys follows that of the leases.
 *
 * @param byStartKey an offset applies up to the next start key; it is 0 before the first one
 */
public record DeadlineOffsets(NavigableMap<Bytes, Offset> byStartKey) {
    /** The offsets of the leases and of the keys in one range. */
    public record Offset(long leaseMillis, long keyMillis) {
        static final Offset ZERO = new Offset(0, 0);

        Offset plus(long forLeases, long forKeys) {
            return new Offset(leaseMillis + forLeases, keyMillis + forKeys);
        }

        /** Returns whether keys and leases have the same offset. */
        public boolean isUniform() {
            return leaseMillis == keyMillis;
        }
    }

    private static final int TWO_OFFSETS = 0x8000;

    public static final DeadlineOffsets NONE = new DeadlineOffsets(new TreeMap<>());

    /**
     * Pruning is rare, because its search steps over the tombstones of expired keys during the
     * merge.
     */
    private static final int MAX_UNPRUNED = 16;

    public DeadlineOffsets {
        NavigableMap<Bytes, Offset> changes = new TreeMap<>();
        byStartKey.forEach((start, offset) -> {
            if (!offset.equals(offsetAt(changes, start))) {
                changes.put(start, offset);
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
        NavigableMap<Bytes, Offset> merged = new TreeMap<>();
        for (ApplyState region : List.of(target, source)) {
            long aheadMillis = region.regionTimeMillis() - target.regionTimeMillis();
            region.deadlineOffsets()
                    .forEachIn(
                            region.bounds().range(),
                            (part, offset) -> {
                                if (!prunes || hasDeadlines.test(part)) {
                                    merged.put(
                                            part.startInclusive(),
                                            offset.plus(aheadMillis, aheadMillis));
                                }
                            });
        }
        return new DeadlineOffsets(merged);
    }

    /**
     * Combines the offsets of a store's regions. Where ranges overlap, the newer one has the keys.
     */
    static DeadlineOffsets ofStore(Collection<ApplyState> regions) {
        NavigableMap<Bytes, Offset> all = new TreeMap<>();
        List<ApplyState> oldestFirst = new ArrayList<>(regions);
        oldestFirst.sort(Comparator.comparingLong(region -> region.bounds().version()));
        for (ApplyState region : oldestFirst) {
            KeyRange range = region.bounds().range();
            Bytes end = KeyRangeSet.endOf(range);
            all.put(end, offsetAt(all, end));
            all.subMap(range.startInclusive(), end).clear();
            region.deadlineOffsets()
                    .forEachIn(range, (part, offset) -> all.put(part.startInclusive(), offset));
        }
        return new DeadlineOffsets(all);
    }

    /** Returns the offsets with which every key of a region expires earlier by a downtime. */
    public DeadlineOffsets afterDowntime(KeyRange region, long millis) {
        NavigableMap<Bytes, Offset> moved = new TreeMap<>();
        forEachIn(
                region, (part, offset) -> moved.put(part.startInclusive(), offset.plus(0, millis)));
        return new DeadlineOffsets(moved);
    }

    private void forEachIn(KeyRange range, BiConsumer<KeyRange, Offset> each) {
        Bytes start = range.startInclusive();
        for (Bytes next :
                byStartKey.subMap(start, false, KeyRangeSet.endOf(range), false).keySet()) {
            each.accept(new KeyRange(start, next), at(start));
            start = next;
        }
        each.accept(new KeyRange(start, range.endExclusive()), at(start));
    }

    public boolean isEmpty() {
        return byStartKey.isEmpty();
    }

    /** Returns the offset of a key or a lease ID. */
    public Offset at(Bytes key) {
        return offsetAt(byStartKey, key);
    }

    private static Offset offsetAt(NavigableMap<Bytes, Offset> offsets, Bytes key) {
        Map.Entry<Bytes, Offset> range = offsets.floorEntry(key);
        return range == null ? Offset.ZERO : range.getValue();
    }

    public byte[] encode() {
        int maxBytes =
                byStartKey.keySet().stream()
                        .mapToInt(start -> Short.BYTES + start.size() + 2 * Long.BYTES)
                        .sum();
        ByteBuffer out = ByteBuffer.allocate(maxBytes);
        byStartKey.forEach((start, offset) -> {
            out.putShort((short) (start.size() | (offset.isUniform() ? 0 : TWO_OFFSETS)))
                    .put(start.unsafeArray())
                    .putLong(offset.leaseMillis());
            if (!offset.isUniform()) {
                out.putLong(offset.keyMillis());
            }
        });
        return Arrays.copyOf(out.array(), out.position());
    }

    /**
     * Decodes the rest of a buffer.
     *
     * @throws IllegalArgumentException if it is not a result of {@link #encode}
     */
    public static DeadlineOffsets decode(ByteBuffer in) {
        ByteBuffer encoded = in.duplicate();
        NavigableMap<Bytes, Offset> offsets = new TreeMap<>();
        try {
            while (in.hasRemaining()) {
                int header = Short.toUnsignedInt(in.getShort());
                byte[] start = new byte[header & ~TWO_OFFSETS];
                in.get(start);
                long leaseMillis = in.getLong();
                long keyMillis = (header & TWO_OFFSETS) == 0 ? leaseMillis : in.getLong();
                offsets.put(Bytes.wrap(start), new Offset(leaseMillis, keyMillis));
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
