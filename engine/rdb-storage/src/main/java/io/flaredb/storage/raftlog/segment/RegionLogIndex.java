package io.flaredb.storage.raftlog.segment;

import io.flaredb.storage.RegionId;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.segment.OffsetIndex.RecordLocation;
import io.flaredb.storage.raftlog.segment.OffsetIndex.Visitor;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The in-memory state of one region's log in a {@link SegmentedLog}: the locations of its entries,
 * and its term and vote. The entries removed by the latest prefix truncation are retained and
 * remain readable.
 *
 * <p>Thread-safe. Changes are made under the log's lock, in record order.
 */
final class RegionLogIndex {
    private static final int INDEXES_BYTES = 3 * Long.BYTES;

    private final RegionId region;

    // Guarded by this.
    private OffsetIndex retained = new OffsetIndex(1);
    private OffsetIndex live = new OffsetIndex(1);
    private List<Long> configurations = List.of();
    private volatile HardState hardState = HardState.NONE; // read on every get

    RegionLogIndex(RegionId region) {
        this.region = region;
    }

    RegionId region() {
        return region;
    }

    synchronized long firstIndex() {
        return live.first();
    }

    synchronized long lastIndex() {
        return live.end() - 1;
    }

    /** Returns the indexes of the configuration change entries in ascending order. */
    synchronized List<Long> configurations() {
        return configurations;
    }

    HardState hardState() {
        return hardState;
    }

    synchronized void hardState(HardState next) {
        hardState = next;
    }

    /** Returns the location of a live or retained entry, or null if there is none. */
    synchronized @Nullable RecordLocation find(long index) {
        RecordLocation location = live.find(index);
        return location != null ? location : retained.find(index);
    }

    synchronized void append(long position, int sizeBytes, boolean configuration) {
        if (configuration) {
            addConfiguration(live.end());
        }
        live.add(position, sizeBytes);
    }

    /** Updates the position of a relocated entry and returns its previous location. */
    synchronized RecordLocation move(long index, long position) {
        return (live.contains(index) ? live : retained).move(index, position);
    }

    /**
     * Sets the location of an entry known only from {@link #restore}. Returns false if the index is
     * out of range.
     */
    synchronized boolean locate(long index, long position, int sizeBytes, boolean configuration) {
        if (live.locate(index, position, sizeBytes)) {
            if (configuration && !configurations.contains(index)) {
                addConfiguration(index);
            }
            return true;
        }
        return retained.locate(index, position, sizeBytes);
    }

    private void addConfiguration(long index) {
        List<Long> indexes = new ArrayList<>(configurations);
        indexes.add(index);
        indexes.sort(Long::compareUnsigned);
        configurations = List.copyOf(indexes);
    }

    /** Returns whether any truncated entries are still readable. */
    synchronized boolean hasRetainedEntries() {
        return retained.first() != retained.end();
    }

    /**
     * Removes the entries below {@code firstKept}, which must be above the first index, and retains
     * them. Returns the previously retained entries, which are now discarded.
     */
    synchronized OffsetIndex truncatePrefix(long firstKept) {
        OffsetIndex discarded = retained;
        if (Long.compareUnsigned(firstKept, live.end()) < 0) {
            retained = live.between(live.first(), firstKept);
            live = live.between(firstKept, live.end());
        } else {
            retained = live;
            live = new OffsetIndex(firstKept);
        }
        retainConfigurations(live.first(), live.end());
        return discarded;
    }

    /**
     * Removes and returns the entries above {@code lastKept}, which must be at least the first
     * index minus one.
     */
    synchronized OffsetIndex truncateSuffix(long lastKept) {
        OffsetIndex discarded = live.between(lastKept + 1, live.end());
        live = live.between(live.first(), lastKept + 1);
        retainConfigurations(live.first(), live.end());
        return discarded;
    }

    /** Removes and returns all entries, including the retained ones. */
    synchronized List<OffsetIndex> reset(long next) {
        List<OffsetIndex> discarded = List.of(retained, live);
        retained = new OffsetIndex(next);
        live = new OffsetIndex(next);
        configurations = List.of();
        return discarded;
    }

    private void retainConfigurations(long from, long to) {
        configurations =
                configurations.stream()
                        .filter(index -> Long.compareUnsigned(index - from, to - from) < 0)
                        .toList();
    }

    /**
     * Returns the indexes of the first entries stored in a segment, up to about {@code maxBytes}.
     */
    synchronized List<Long> indexesIn(int segment, long maxBytes) {
        List<Long> indexes = new ArrayList<>();
        long[] left = {maxBytes};
        forEach((index, position, sizeBytes) -> {
            if (RecordHeader.segment(position) == segment && left[0] > 0) {
                indexes.add(index);
                left[0] -= sizeBytes;
            }
        });
        return indexes;
    }

    synchronized void forEach(Visitor visitor) {
        retained.forEach(visitor);
        live.forEach(visitor);
    }

    /**
     * Encodes the payload of a {@link RecordHeader.Kind#STATE} record. End indexes are exclusive.
     *
     * <pre>
     *  0                8              16         24
     * +----------------+--------------+----------+------------+
     * | first retained | retained end | live end | hard state |
     * | u64            | u64          | u64      |            |
     * +----------------+--------------+----------+------------+
     * </pre>
     */
    synchronized byte[] state() {
        byte[] termAndVote = hardState.encode();
        return ByteBuffer.allocate(INDEXES_BYTES + termAndVote.length)
                .putLong(retained.first())
                .putLong(retained.end())
                .putLong(live.end())
                .put(termAndVote)
                .array();
    }

    /**
     * Restores the state encoded by {@link #state}. Later records supply the entry locations.
     *
     * @return false if the state is truncated or claims more than {@code maxEntries} entries
     */
    synchronized boolean restore(long firstIndex, byte[] state, int maxEntries) {
        if (state.length < INDEXES_BYTES) {
            return false;
        }
        ByteBuffer in = ByteBuffer.wrap(state);
        long from = in.getLong();
        long retainedCount = in.getLong() - from;
        long liveCount = in.getLong() - firstIndex;
        if (retainedCount < 0 || liveCount < 0 || liveCount > maxEntries - retainedCount) {
            return false;
        }
        retained = OffsetIndex.unknown(from, (int) retainedCount);
        live = OffsetIndex.unknown(firstIndex, (int) liveCount);
        hardState = HardState.decode(in);
        return true;
    }

    /** Returns whether the state equals that of a region that never had a log. */
    synchronized boolean isEmpty() {
        return live.end() == 1 && !hasRetainedEntries() && hardState.equals(HardState.NONE);
    }
}
