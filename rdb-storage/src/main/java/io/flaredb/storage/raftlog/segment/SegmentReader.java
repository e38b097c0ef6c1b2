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

/** A whole file of the {@link SegmentedLog} in memory, outside the heap. For one thread. */
final class SegmentReader implements AutoCloseable {
    private final int number;
    private final Path file;
    private final Arena arena = Arena.ofConfined();
    private final ByteBuffer bytes;

    SegmentReader(int number, Path file) throws IOException {
        this(number, file, Integer.MAX_VALUE);
    }

    /** The first {@code mostBytes} of it. */
    SegmentReader(int number, Path file, int mostBytes) throws IOException {
        this.number = number;
        this.file = file;
        try (UninterruptibleFile from = UninterruptibleFile.openReadOnly(file)) {
            this.bytes = arena.allocate(Math.min(Files.size(file), mostBytes)).asByteBuffer();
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

    /** The record at {@code at}; null: there is none that is whole. */
    @Nullable RecordHeader record(int at) {
        RecordHeader record = RecordHeader.decode(bytes, at, position(at));
        return record == null || !record.isWhole(bytes, at) ? null : record;
    }

    /** A view; not to be used once this is closed. */
    ByteBuffer upTo(int end) {
        return bytes.slice(0, end);
    }

    byte[] payload(RecordHeader record, int at) {
        return record.payload(bytes, at);
    }

    /**
     * The bytes of an entry that is at {@code at}.
     *
     * @throws DataCorruptionException if it is not
     */
    byte[] entry(RegionId region, long index, int at) {
        RecordHeader record = record(at);
        if (record == null || record.region() != region.value() || record.index() != index) {
            throw damagedAt(at);
        }
        return payload(record, at);
    }

    /** Whether a record, there or behind, tells that there was a durable one. */
    boolean wasSyncedBeyond(int at) {
        for (int i = at; i < bytes.limit(); i += RecordHeader.ALIGNMENT) {
            RecordHeader record = RecordHeader.decode(bytes, i, position(i));
            if (record != null && record.syncedTo() > at) {
                return true;
            }
        }
        return false;
    }

    /** Behind the last byte that is not 0. */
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

    DataCorruptionException damagedAt(int at) {
        return new DataCorruptionException(file + " is corrupt at " + at, null);
    }

    @Override
    public void close() {
        arena.close();
    }
}
