package io.flaredb.storage.raftlog.segment;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.datadir.UninterruptibleFile;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * Reads records from an off-heap copy of one {@link SegmentedLog} file. Confined to the thread that
 * created it.
 */
final class SegmentReader implements AutoCloseable {
    private final int number;
    private final Path file;
    private final Arena arena = Arena.ofConfined();
    private final ByteBuffer bytes;

    SegmentReader(int number, Path file) throws IOException {
        this(number, file, Integer.MAX_VALUE);
    }

    /** Loads at most the first {@code maxBytes} of the file. */
    SegmentReader(int number, Path file, int maxBytes) throws IOException {
        this.number = number;
        this.file = file;
        try (UninterruptibleFile from = UninterruptibleFile.openReadOnly(file)) {
            this.bytes = arena.allocate(Math.min(Files.size(file), maxBytes)).asByteBuffer();
            from.read(bytes, 0);
            bytes.flip();
        } catch (IOException | RuntimeException | Error e) {
            arena.close();
            throw e;
        }
    }

    long position(int at) {
        return RecordHeader.position(number, at);
    }

    /** Returns the record at offset {@code at}, or null if there is no intact record. */
    @Nullable RecordHeader record(int at) {
        RecordHeader record = RecordHeader.decode(bytes, at, position(at));
        boolean intact =
                record != null
                        && record.isPayloadIntact(bytes, at)
                        && record.sizeBytes() <= bytes.limit() - at;
        return intact ? record : null;
    }

    /** Returns a view of the bytes below {@code end}. The view is invalid after {@link #close}. */
    ByteBuffer upTo(int end) {
        return bytes.slice(0, end);
    }

    byte[] payload(RecordHeader record, int at) {
        return record.payload(bytes, at);
    }

    /**
     * Returns the payload of the entry at offset {@code at}.
     *
     * @throws DataCorruptionException if the record is corrupt or holds a different entry
     */
    byte[] entry(RegionId region, long index, int at) {
        RecordHeader record = record(at);
        if (record == null || record.region() != region.value() || record.index() != index) {
            throw corruptionAt(at);
        }
        return payload(record, at);
    }

    /**
     * Returns whether a record at or after {@code at} shows that the file was durable beyond that
     * offset.
     */
    boolean wasSyncedBeyond(int at) {
        for (int i = at; i < bytes.limit(); i += RecordHeader.ALIGNMENT) {
            RecordHeader record = RecordHeader.decode(bytes, i, position(i));
            if (record != null && record.syncedTo() > at) {
                return true;
            }
        }
        return false;
    }

    /** Returns the offset after the last non-zero byte. */
    int endOfData() {
        int end = bytes.limit();
        while (end >= Long.BYTES && bytes.getLong(end - Long.BYTES) == 0) {
            end -= Long.BYTES;
        }
        while (end > 0 && bytes.get(end - 1) == 0) {
            end--;
        }
        return end;
    }

    int size() {
        return bytes.limit();
    }

    DataCorruptionException corruptionAt(int at) {
        return new DataCorruptionException(file + " is corrupt at " + at, null);
    }

    @Override
    public void close() {
        arena.close();
    }
}
