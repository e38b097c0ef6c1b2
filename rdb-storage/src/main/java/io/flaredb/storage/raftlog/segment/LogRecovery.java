package io.flaredb.storage.raftlog.segment;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.segment.RecordHeader.Kind;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * What the files of a {@link SegmentedLog} come to, read from the first record to the last.
 *
 * <p>A power loss may leave any part of what was being written; the log then ends before the first
 * record that is not whole, and what is left behind it is wiped, lest a later record makes it count
 * again. It was never acknowledged. Anything else that does not check out is damage and stops the
 * store: if a later record knows that this one was durable, if it is not in the newest file, or if
 * entries are missing. What cannot be told from a torn write is damage to the records of the last
 * sync before a power loss.
 */
final class LogRecovery {
    private final SegmentDirectory folder;
    private final Map<RegionId, RegionLogIndex> regions = new ConcurrentHashMap<>();
    private final List<LogSegment> segments = new ArrayList<>();
    private boolean markedSynced;

    private LogRecovery(SegmentDirectory folder) {
        this.folder = folder;
    }

    /**
     * Reads all files.
     *
     * @throws DataCorruptionException if they are damaged
     */
    static LogRecovery of(SegmentDirectory folder) throws IOException {
        LogRecovery recovery = new LogRecovery(folder);
        List<Integer> numbers = folder.numbers();
        List<Integer> leftovers = recovery.removeLeftovers(numbers);
        for (int i = 0; i < numbers.size() - 1; i++) {
            recovery.readOld(numbers.get(i));
        }
        recovery.readNewest(numbers.getLast());
        for (int leftover : leftovers) {
            Files.delete(folder.file(leftover)); // not to be used again by the same number
        }
        return recovery;
    }

    Map<RegionId, RegionLogIndex> regions() {
        return regions;
    }

    List<LogSegment> segments() {
        return List.copyOf(segments);
    }

    /** Whether the newest segment ends in {@link Kind#SYNCED}. */
    boolean isMarkedSynced() {
        return markedSynced;
    }

    /**
     * Finds what a crash left: a newest segment that was not begun yet, and old ones whose
     * successor is gone already.
     */
    private List<Integer> removeLeftovers(List<Integer> numbers) throws IOException {
        List<Integer> leftovers = new ArrayList<>();
        if (!numbers.isEmpty() && !isBegun(numbers.getLast())) {
            leftovers.add(numbers.removeLast());
        }
        if (numbers.isEmpty()) {
            throw new DataCorruptionException(
                    folder.path() + " is corrupt: it has no log files", null);
        }
        int first = numbers.size() - 1;
        while (first > 0 && numbers.get(first - 1) == numbers.get(first) - 1) {
            first--;
        }
        List<Integer> old = numbers.subList(0, first);
        leftovers.addAll(old);
        old.clear();
        return leftovers;
    }

    /** Whether the records are there that a segment begins with. */
    private boolean isBegun(int number) throws IOException {
        try (SegmentReader bytes = new SegmentReader(number, folder.file(number))) {
            RecordHeader start = bytes.record(0);
            int at = RecordHeader.HEAD_BYTES;
            for (long i = 0; start != null && i < start.region(); i++) {
                RecordHeader state = bytes.record(at);
                if (state == null) {
                    start = null;
                } else {
                    at += state.sizeBytes();
                }
            }
            if (start == null && bytes.wasSyncedBeyond(0)) {
                throw bytes.damagedAt(0);
            }
            return start != null;
        }
    }

    private void readOld(int number) throws IOException {
        int end;
        try (SegmentReader next =
                new SegmentReader(number + 1, folder.file(number + 1), RecordHeader.HEAD_BYTES)) {
            RecordHeader start = next.record(0);
            if (start == null) {
                throw next.damagedAt(0);
            }
            end = (int) start.index();
        }
        try (SegmentReader bytes = new SegmentReader(number, folder.file(number))) {
            int found = readRecords(bytes, end);
            if (found != end) {
                throw bytes.damagedAt(found);
            }
        }
        segments.add(folder.open(number, end));
    }

    private void readNewest(int number) throws IOException {
        try (SegmentReader bytes = new SegmentReader(number, folder.file(number))) {
            int end = readRecords(bytes, Integer.MAX_VALUE);
            if (bytes.wasSyncedBeyond(end)) {
                throw bytes.damagedAt(end);
            }
            checkComplete(); // before anything is changed
            LogSegment newest = folder.open(number, end);
            segments.add(newest);
            markedSynced =
                    bytes.record(end) != null && bytes.endOfData() <= end + RecordHeader.HEAD_BYTES;
            if (!markedSynced) {
                // All of it, not only what seems to be there: of what it could not write the
                // kernel may keep a copy that it takes for written.
                newest.zero(end, bytes.size());
                newest.makeRoom(end);
                newest.file().write(bytes.upTo(end), 0);
            }
        }
    }

    /** Returns where the records end, at {@code mostEnd} at the latest. */
    private int readRecords(SegmentReader bytes, int mostEnd) {
        int at = 0;
        while (at < mostEnd) {
            RecordHeader record = bytes.record(at);
            if (record == null || record.kind() == Kind.SYNCED) {
                break;
            }
            if (!follow(record, at, bytes)) {
                throw bytes.damagedAt(at);
            }
            at += record.sizeBytes();
        }
        return at;
    }

    /** Returns false if the record does not fit those before it. */
    private boolean follow(RecordHeader record, int at, SegmentReader bytes) {
        long index = record.index();
        long position = bytes.position(at);
        return switch (record.kind()) {
            case START, SYNCED -> true;
            case STATE -> restoreOrCompare(log(record), index, bytes.payload(record, at));
            case ENTRY, CONFIGURATION -> {
                RegionLogIndex log = log(record);
                boolean fits = index == log.lastIndex() + 1;
                log.append(position, record.sizeBytes(), record.kind() == Kind.CONFIGURATION);
                yield fits;
            }
            case MOVED_ENTRY, MOVED_CONFIGURATION ->
                    log(record)
                            .locate(
                                    index,
                                    position,
                                    record.sizeBytes(),
                                    record.kind() == Kind.MOVED_CONFIGURATION);
            case PREFIX_CUT -> {
                log(record).cutPrefix(index);
                yield true;
            }
            case SUFFIX_CUT -> {
                log(record).cutSuffix(index);
                yield true;
            }
            case RESET -> {
                log(record).reset(index);
                yield true;
            }
            case HARD_STATE -> {
                log(record).hardState(HardState.decode(ByteBuffer.wrap(bytes.payload(record, at))));
                yield true;
            }
        };
    }

    private RegionLogIndex log(RecordHeader record) {
        return regions.computeIfAbsent(new RegionId(record.region()), RegionLogIndex::new);
    }

    /** Only of what is in the oldest segment nothing is known when its states are read. */
    private boolean restoreOrCompare(RegionLogIndex log, long firstIndex, byte[] state) {
        if (segments.isEmpty()) {
            log.restore(firstIndex, state);
            return true;
        }
        return log.firstIndex() == firstIndex && Arrays.equals(log.state(), state);
    }

    /** What was in segments before the oldest must have been moved. */
    private void checkComplete() {
        for (RegionLogIndex log : regions.values()) {
            log.forEach((index, position, sizeBytes) -> {
                if (position == 0) {
                    throw new DataCorruptionException(
                            "%s is corrupt: entry %s of region %s is missing"
                                    .formatted(
                                            folder.path(),
                                            Long.toUnsignedString(index),
                                            log.region()),
                            null);
                }
            });
        }
    }
}
