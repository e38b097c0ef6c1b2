package io.flaredb.storage.raftlog.segment;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.ReadFailedException;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.raftlog.segment.OffsetIndex.RecordLocation;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks the active segments of a {@link SegmentedLog} and reads entries from them. Any thread may
 * read; changes require the log's lock.
 */
final class LogSegments {
    private static final Logger LOG = LoggerFactory.getLogger(LogSegments.class);

    private final SegmentDirectory directory;
    private volatile List<LogSegment> all; // consecutive numbers, ascending, never empty

    LogSegments(SegmentDirectory directory, List<LogSegment> all) {
        this.directory = directory;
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

    /** Counts all entries of a region as live bytes of their segments. */
    void addLiveBytes(RegionLogIndex log) {
        log.forEach((index, position, sizeBytes) -> addLiveBytes(position, sizeBytes));
    }

    /**
     * Adds {@code bytes}, which may be negative, to the live bytes of the segment that contains
     * {@code position}.
     */
    void addLiveBytes(long position, int bytes) {
        LogSegment segment = of(position);
        if (segment != null) {
            segment.addLiveBytes(bytes);
        }
    }

    /**
     * Returns the number of the oldest segment with live bytes, or of the newest segment if there
     * is none.
     */
    int firstNeeded() {
        for (LogSegment segment : all) {
            if (segment.liveBytes() > 0) {
                return segment.number();
            }
        }
        return newest().number();
    }

    /**
     * Reads the payload of an entry.
     *
     * @return null if the log does not contain the index
     * @throws DataCorruptionException if the record is corrupt
     */
    byte @Nullable [] read(RegionLogIndex log, long index) {
        while (true) {
            RecordLocation location = log.find(index);
            if (location == null) {
                return null;
            }
            IOException failed = null;
            try {
                byte[] found = read(log, index, location);
                if (found != null) {
                    return found;
                }
            } catch (IOException e) {
                failed = e;
            }
            if (location.equals(log.find(index))) { // otherwise relocated or truncated: retry
                throw unreadable(log, index, location, failed);
            }
        }
    }

    private byte @Nullable [] read(RegionLogIndex log, long index, RecordLocation location)
            throws IOException {
        LogSegment segment = of(location.position());
        if (segment == null) {
            return null;
        }
        ByteBuffer record = ByteBuffer.allocate(location.sizeBytes());
        segment.file().read(record, RecordHeader.offset(location.position()));
        record.flip();
        RecordHeader header = RecordHeader.decode(record, 0, location.position());
        return header != null
                        && header.region() == log.region().value()
                        && header.index() == index
                        && header.isPayloadIntact(record, 0)
                ? header.payload(record, 0)
                : null;
    }

    private StorageException unreadable(
            RegionLogIndex log, long index, RecordLocation location, @Nullable IOException failed) {
        String entry =
                "entry %s of region %s at %d in %s"
                        .formatted(
                                Long.toUnsignedString(index),
                                log.region(),
                                RecordHeader.offset(location.position()),
                                directory.file(RecordHeader.segment(location.position())));
        return failed == null
                ? new DataCorruptionException(entry + " is corrupt", null)
                : new ReadFailedException(entry + " cannot be read: " + failed, failed);
    }

    /** Closes all segment files. A failure is only logged, because it loses no data. */
    void close() {
        for (LogSegment segment : all) {
            try {
                segment.file().close();
            } catch (IOException e) {
                LOG.warn(
                        "failed to close a segment file in {}: {}",
                        directory.path(),
                        e.getMessage());
            }
        }
    }
}
