package io.flaredb.storage.raftlog.segment;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.ReadFailedException;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.raftlog.segment.OffsetIndex.Place;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The segments of a {@link SegmentedLog} that are in use, and reading from them. Any thread reads;
 * all else belongs to who holds the log's lock.
 */
final class LogSegments {
    private static final Logger LOG = LoggerFactory.getLogger(LogSegments.class);

    private final SegmentDirectory folder;
    private volatile List<LogSegment> all; // ascending without gaps, never empty

    LogSegments(SegmentDirectory folder, List<LogSegment> all) {
        this.folder = folder;
        this.all = all;
    }

    List<LogSegment> all() {
        return all;
    }

    LogSegment oldest() {
        return all.getFirst();
    }

    LogSegment newest() {
        return all.getLast();
    }

    void add(LogSegment newest) {
        List<LogSegment> more = new ArrayList<>(all);
        more.add(newest);
        all = List.copyOf(more);
    }

    LogSegment removeOldest() {
        LogSegment removed = all.getFirst();
        all = List.copyOf(all.subList(1, all.size()));
        return removed;
    }

    private @Nullable LogSegment of(long position) {
        List<LogSegment> used = all;
        int at = RecordHeader.segment(position) - used.getFirst().number();
        return at < 0 || at >= used.size() ? null : used.get(at);
    }

    /** All entries of a log are needed. */
    void need(RegionLogIndex log) {
        log.forEach((index, position, sizeBytes) -> need(position, sizeBytes));
    }

    /** Of the segment with {@code position} so many bytes more are needed, or fewer. */
    void need(long position, int bytes) {
        LogSegment segment = of(position);
        if (segment != null) {
            segment.addNeededBytes(bytes);
        }
    }

    /** Number of the oldest one that holds an entry of a log; else of the newest. */
    int firstNeeded() {
        for (LogSegment segment : all) {
            if (segment.neededBytes() > 0) {
                return segment.number();
            }
        }
        return newest().number();
    }

    /**
     * The bytes of an entry.
     *
     * @return null: the log does not reach there
     * @throws DataCorruptionException if they are not what was written
     */
    byte @Nullable [] read(RegionLogIndex log, long index) {
        while (true) {
            Place place = log.find(index);
            if (place == null) {
                return null;
            }
            IOException failed = null;
            try {
                byte[] found = read(log, index, place);
                if (found != null) {
                    return found;
                }
            } catch (IOException e) {
                failed = e;
            }
            if (place.equals(log.find(index))) { // else it was moved or cut off meanwhile
                throw unreadable(log, index, place, failed);
            }
        }
    }

    private byte @Nullable [] read(RegionLogIndex log, long index, Place place) throws IOException {
        LogSegment segment = of(place.position());
        if (segment == null) {
            return null;
        }
        ByteBuffer record = ByteBuffer.allocate(place.sizeBytes());
        segment.file().read(record, RecordHeader.offset(place.position()));
        record.flip();
        RecordHeader head = RecordHeader.decode(record, 0, place.position());
        return head != null
                        && head.region() == log.region().value()
                        && head.index() == index
                        && head.isWhole(record, 0)
                ? head.payload(record, 0)
                : null;
    }

    private StorageException unreadable(
            RegionLogIndex log, long index, Place place, @Nullable IOException failed) {
        String entry =
                "entry %s of region %s at %d in %s"
                        .formatted(
                                Long.toUnsignedString(index),
                                log.region(),
                                RecordHeader.offset(place.position()),
                                folder.file(RecordHeader.segment(place.position())));
        return failed == null
                ? new DataCorruptionException(entry + " is corrupt", null)
                : new ReadFailedException(entry + " cannot be read: " + failed, failed);
    }

    /** Closes all files; what is written to them is not lost by that. */
    void close() {
        for (LogSegment segment : all) {
            try {
                segment.file().close();
            } catch (IOException e) {
                LOG.warn("a file in {} was not closed: {}", folder.path(), e.getMessage());
            }
        }
    }
}
