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
 * Rebuilds the in-memory state of a {@link SegmentedLog} by replaying all its records.
 *
 * <p>A power loss can persist any part of an unsynced write. The log then ends before the first
 * incomplete record. The remaining bytes were never acknowledged; they are zeroed so that a later
 * append cannot make them valid again.
 *
 * <p>An invalid record is corruption, and stops the store, if a later record shows that it was
 * durable or if it is not in the newest segment. Missing entries are corruption too. Corruption in
 * the records of the last sync before a power loss cannot be distinguished from a torn write.
 */
final class LogRecovery {
    /**
     * A record takes at least a header. A larger segment holds only one append of large entries.
     */
    private static final long MAX_ENTRIES_PER_SEGMENT =
            SegmentedLog.SEGMENT_BYTES / RecordHeader.HEADER_BYTES;

    private final SegmentDirectory directory;
    private final Map<RegionId, RegionLogIndex> regions = new ConcurrentHashMap<>();
    private final List<LogSegment> segments = new ArrayList<>();
    private boolean markedSynced;

    private LogRecovery(SegmentDirectory directory) {
        this.directory = directory;
    }

    /**
     * Replays all segment files.
     *
     * @throws DataCorruptionException if a file is corrupt
     */
    static LogRecovery of(SegmentDirectory directory) throws IOException {
        LogRecovery recovery = new LogRecovery(directory);
        List<Integer> numbers = directory.numbers();
        List<Integer> leftovers = recovery.removeLeftovers(numbers);
        for (int i = 0; i < numbers.size() - 1; i++) {
            recovery.readOld(numbers.get(i));
        }
        recovery.readNewest(numbers.getLast());
        for (int leftover : leftovers) {
            Files.delete(
                    directory.file(leftover)); // its number may be reused, so do not recycle it
        }
        return recovery;
    }

    Map<RegionId, RegionLogIndex> regions() {
        return regions;
    }

    List<LogSegment> segments() {
        return List.copyOf(segments);
    }

    /** Returns whether the newest segment ends with a {@link Kind#SYNCED} marker. */
    boolean isMarkedSynced() {
        return markedSynced;
    }

    /**
     * Removes the segments that a crash left behind from {@code numbers} and returns them: an
     * uninitialized newest segment, and old segments whose successor is already retired.
     */
    private List<Integer> removeLeftovers(List<Integer> numbers) throws IOException {
        List<Integer> leftovers = new ArrayList<>();
        if (!numbers.isEmpty() && !isInitialized(numbers.getLast())) {
            leftovers.add(numbers.removeLast());
            // A segment is durable before its successor is created.
            if (!numbers.isEmpty() && !isInitialized(numbers.getLast())) {
                throw new DataCorruptionException(
                        directory.file(numbers.getLast()) + " is corrupt at 0", null);
            }
        }
        if (numbers.isEmpty()) {
            throw new DataCorruptionException(
                    directory.path() + " is corrupt: it has no log files", null);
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

    /** Returns whether the segment's START and STATE records are complete. */
    private boolean isInitialized(int number) throws IOException {
        try (SegmentReader bytes = new SegmentReader(number, directory.file(number))) {
            RecordHeader start = bytes.record(0);
            if (start != null && start.kind() != Kind.START) {
                throw bytes.corruptionAt(0);
            }
            int at = RecordHeader.HEADER_BYTES;
            for (long i = 0; start != null && i < start.region(); i++) {
                RecordHeader state = bytes.record(at);
                if (state == null) {
                    start = null;
                } else if (state.kind() != Kind.STATE) {
                    throw bytes.corruptionAt(at);
                } else {
                    at += state.sizeBytes();
                }
            }
            if (start == null && bytes.wasSyncedBeyond(0)) {
                throw bytes.corruptionAt(0);
            }
            return start != null;
        }
    }

    private void readOld(int number) throws IOException {
        int end;
        try (SegmentReader next =
                new SegmentReader(
                        number + 1, directory.file(number + 1), RecordHeader.HEADER_BYTES)) {
            RecordHeader start = next.record(0);
            if (start == null) {
                throw next.corruptionAt(0);
            }
            end = (int) start.index();
        }
        try (SegmentReader bytes = new SegmentReader(number, directory.file(number))) {
            int found = readRecords(bytes, end);
            if (found != end) {
                throw bytes.corruptionAt(found);
            }
        }
        segments.add(directory.open(number, end));
    }

    private void readNewest(int number) throws IOException {
        try (SegmentReader bytes = new SegmentReader(number, directory.file(number))) {
            int end = readRecords(bytes, Integer.MAX_VALUE);
            if (bytes.wasSyncedBeyond(end)) {
                throw bytes.corruptionAt(end);
            }
            checkComplete(); // before any file is modified
            LogSegment newest = directory.open(number, end);
            segments.add(newest);
            markedSynced =
                    bytes.record(end) != null
                            && bytes.endOfData() <= end + RecordHeader.HEADER_BYTES;
            if (!markedSynced) {
                // Rewrite the entire file. After a failed write, the kernel may keep pages that it
                // considers clean although they never reached the disk.
                newest.zero(end, bytes.size());
                newest.preallocate(end);
                newest.file().write(bytes.upTo(end), 0);
            }
        }
    }

    /** Replays the records below {@code maxEnd} and returns the offset at which they end. */
    private int readRecords(SegmentReader bytes, int maxEnd) {
        int at = 0;
        while (at < maxEnd) {
            RecordHeader record = bytes.record(at);
            if (record == null || record.kind() == Kind.SYNCED) {
                break;
            }
            if (!replay(record, at, bytes)) {
                throw bytes.corruptionAt(at);
            }
            at += record.sizeBytes();
        }
        return at;
    }

    /** Applies one record. Returns false if it is inconsistent with the preceding records. */
    private boolean replay(RecordHeader record, int at, SegmentReader bytes) {
        long index = record.index();
        long position = bytes.position(at);
        return switch (record.kind()) {
            case START, SYNCED -> true;
            case STATE -> restoreOrCompare(log(record), index, bytes.payload(record, at), position);
            case ENTRY, CONFIGURATION -> {
                RegionLogIndex log = log(record);
                boolean consecutive = index == log.lastIndex() + 1;
                log.append(position, record.sizeBytes(), record.kind() == Kind.CONFIGURATION);
                yield consecutive;
            }
            case MOVED_ENTRY, MOVED_CONFIGURATION ->
                    log(record)
                            .locate(
                                    index,
                                    position,
                                    record.sizeBytes(),
                                    record.kind() == Kind.MOVED_CONFIGURATION);
            case TRUNCATE_PREFIX -> {
                RegionLogIndex log = log(record);
                boolean inRange = Long.compareUnsigned(index, log.firstIndex()) >= 0;
                if (inRange) {
                    log.truncatePrefix(index);
                }
                yield inRange;
            }
            case TRUNCATE_SUFFIX -> {
                RegionLogIndex log = log(record);
                long kept = index + 1 - log.firstIndex();
                boolean inRange = kept >= 0 && kept <= log.lastIndex() + 1 - log.firstIndex();
                if (inRange) {
                    log.truncateSuffix(index);
                }
                yield inRange;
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

    /**
     * Restores a region's state from the oldest segment. In later segments, verifies that the
     * recorded state matches the replayed state.
     */
    private boolean restoreOrCompare(
            RegionLogIndex log, long firstIndex, byte[] state, long position) {
        if (segments.isEmpty()) {
            // The retired segments held these entries, which limits the size of the index.
            long maxEntries = (RecordHeader.segment(position) - 1) * MAX_ENTRIES_PER_SEGMENT;
            return log.restore(firstIndex, state, Math.clamp(maxEntries, 0, Integer.MAX_VALUE));
        }
        return log.firstIndex() == firstIndex && Arrays.equals(log.state(), state);
    }

    /** Verifies that all live entries of retired segments were relocated. */
    private void checkComplete() {
        for (RegionLogIndex log : regions.values()) {
            log.forEach((index, position, sizeBytes) -> {
                if (position == 0) {
                    throw new DataCorruptionException(
                            "%s is corrupt: entry %s of region %s is missing"
                                    .formatted(
                                            directory.path(),
                                            Long.toUnsignedString(index),
                                            log.region()),
                            null);
                }
            });
        }
    }
}
