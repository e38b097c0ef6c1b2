package io.flaredb.storage.raftlog.segment;

import io.flaredb.storage.RegionId;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.segment.OffsetIndex.Place;
import io.flaredb.storage.raftlog.segment.OffsetIndex.Visitor;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What the records of the {@link SegmentedLog} have come to for one region so far: where the
 * entries of its log are, those too that were cut off last; and term and vote.
 *
 * <p>Thread-safe. Changed by who holds the log's lock, in the order of the records.
 */
final class RegionLogIndex {
    private static final int INDEXES_BYTES = 3 * Long.BYTES;

    private final RegionId region;

    // Guarded by this.
    private OffsetIndex cutOff = new OffsetIndex(1);
    private OffsetIndex live = new OffsetIndex(1);
    private List<Long> configurations = List.of();
    private volatile HardState hardState = HardState.NONE; // read for each get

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

    /** Indexes of the entries that change the group's members, ascending. */
    synchronized List<Long> configurations() {
        return configurations;
    }

    HardState hardState() {
        return hardState;
    }

    synchronized void hardState(HardState next) {
        hardState = next;
    }

    /** Null: the log does not reach there. */
    synchronized @Nullable Place find(long index) {
        Place place = live.find(index);
        return place != null ? place : cutOff.find(index);
    }

    synchronized void append(long position, int sizeBytes, boolean configuration) {
        if (configuration) {
            mark(live.end());
        }
        live.add(position, sizeBytes);
    }

    /** An entry of the log is somewhere else from now on; returns where it was. */
    synchronized Place move(long index, long position) {
        return (live.contains(index) ? live : cutOff).move(index, position);
    }

    /** Says where an entry is of which only {@link #restore} has told. */
    synchronized boolean locate(long index, long position, int sizeBytes, boolean configuration) {
        if (live.locate(index, position, sizeBytes)) {
            if (configuration && !configurations.contains(index)) {
                mark(index);
            }
            return true;
        }
        return cutOff.locate(index, position, sizeBytes);
    }

    private void mark(long index) {
        List<Long> marks = new ArrayList<>(configurations);
        marks.add(index);
        marks.sort(Long::compareUnsigned);
        configurations = List.copyOf(marks);
    }

    /** Whether there are entries that were cut off and can be read still. */
    synchronized boolean hasCutOff() {
        return cutOff.first() != cutOff.end();
    }

    /** Drops the entries below an index, the first at least; returns what is forgotten. */
    synchronized OffsetIndex cutPrefix(long firstKept) {
        OffsetIndex forgotten = cutOff;
        if (Long.compareUnsigned(firstKept, live.end()) < 0) {
            cutOff = live.between(live.first(), firstKept);
            live = live.between(firstKept, live.end());
        } else {
            cutOff = live;
            live = new OffsetIndex(firstKept);
        }
        keepMarks(live.first(), live.end());
        return forgotten;
    }

    /**
     * Drops the entries above {@code lastKept}, which is no lower than the one before the first.
     */
    synchronized OffsetIndex cutSuffix(long lastKept) {
        OffsetIndex forgotten = live.between(lastKept + 1, live.end());
        live = live.between(live.first(), lastKept + 1);
        keepMarks(live.first(), live.end());
        return forgotten;
    }

    /** Drops all entries. */
    synchronized List<OffsetIndex> reset(long next) {
        List<OffsetIndex> forgotten = List.of(cutOff, live);
        cutOff = new OffsetIndex(next);
        live = new OffsetIndex(next);
        configurations = List.of();
        return forgotten;
    }

    private void keepMarks(long from, long to) {
        configurations =
                configurations.stream()
                        .filter(index -> Long.compareUnsigned(index - from, to - from) < 0)
                        .toList();
    }

    /** Indexes of the entries in a segment: the first ones, of about {@code mostBytes}. */
    synchronized List<Long> indexesIn(int segment, long mostBytes) {
        List<Long> indexes = new ArrayList<>();
        long[] left = {mostBytes};
        forEach((index, position, sizeBytes) -> {
            if (RecordHeader.segment(position) == segment && left[0] > 0) {
                indexes.add(index);
                left[0] -= sizeBytes;
            }
        });
        return indexes;
    }

    synchronized void forEach(Visitor visitor) {
        cutOff.forEach(visitor);
        live.forEach(visitor);
    }

    /**
     * What {@link RecordHeader.Kind#STATE} says beside the first index.
     *
     * <pre>
     *  0                     8                     16            24
     * +---------------------+---------------------+-------------+------------+
     * | first that was cut  | behind the last one | behind the  | hard state |
     * | off and can be read | of these u64        | last u64    |            |
     * +---------------------+---------------------+-------------+------------+
     * </pre>
     */
    synchronized byte[] state() {
        byte[] termAndVote = hardState.encode();
        return ByteBuffer.allocate(INDEXES_BYTES + termAndVote.length)
                .putLong(cutOff.first())
                .putLong(cutOff.end())
                .putLong(live.end())
                .put(termAndVote)
                .array();
    }

    /** Takes over what {@link #state} has said; where the entries are, later records say. */
    synchronized void restore(long firstIndex, byte[] state) {
        ByteBuffer in = ByteBuffer.wrap(state);
        long from = in.getLong();
        cutOff = OffsetIndex.unknown(from, (int) (in.getLong() - from));
        live = OffsetIndex.unknown(firstIndex, (int) (in.getLong() - firstIndex));
        hardState = HardState.decode(in);
    }

    /** Whether it is as that of a region that never had one. */
    synchronized boolean isEmpty() {
        return live.end() == 1 && !hasCutOff() && hardState.equals(HardState.NONE);
    }
}
