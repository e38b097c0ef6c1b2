package io.flaredb.storage.raftlog.segment;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.zip.CRC32C;

/** Appends records to a segment through a write buffer. Callers must hold the log's lock. */
final class SegmentWriter {
    private static final int BUFFER_BYTES = 256 * 1024;

    /** The file system block size, or a multiple of it. */
    private static final int BLOCK_BYTES = 4 * 1024;

    private static final byte[] EMPTY_PAYLOAD = {};
    private static final byte[] ZEROS = new byte[BLOCK_BYTES];

    private final ByteBuffer buffer = ByteBuffer.allocateDirect(BUFFER_BYTES + BLOCK_BYTES);
    private final ByteBuffer header = ByteBuffer.allocate(RecordHeader.HEADER_BYTES);
    private final CRC32C crc = new CRC32C();
    private LogSegment segment;
    private int writtenTo;

    SegmentWriter(LogSegment segment) {
        this.segment = segment;
    }

    /** Starts a write at the end of {@code next}. */
    void begin(LogSegment next) {
        segment = next;
        writtenTo = next.end();
        clearBuffer();
    }

    private void clearBuffer() {
        buffer.clear().limit(BUFFER_BYTES);
    }

    void add(RecordHeader.Kind kind, long region, long index) throws IOException {
        add(kind, region, index, EMPTY_PAYLOAD);
    }

    /** Adds a record and returns its position. */
    long add(RecordHeader.Kind kind, long region, long index, byte[] payload) throws IOException {
        long position = RecordHeader.position(segment.number(), writtenTo + buffer.position());
        new RecordHeader(kind, payload.length, segment.syncedTo(), region, index)
                .encode(position, payload, header, crc);
        put(header.array());
        put(payload);
        while (buffer.position() % RecordHeader.ALIGNMENT != 0) {
            buffer.put((byte) 0);
        }
        return position;
    }

    private void put(byte[] bytes) throws IOException {
        int done = 0;
        while (done < bytes.length) {
            if (!buffer.hasRemaining()) {
                write();
            }
            int length = Math.min(buffer.remaining(), bytes.length - done);
            buffer.put(bytes, done, length);
            done += length;
        }
    }

    /** Writes the buffered records and advances the end of the segment past them. */
    void end() throws IOException {
        write();
        segment.moveEnd(writtenTo);
    }

    /** Writes a SYNCED marker after the last record without advancing the end of the segment. */
    void markSynced(LogSegment synced) throws IOException {
        begin(synced);
        add(RecordHeader.Kind.SYNCED, 0, 0);
        padBlock();
        buffer.flip();
        synced.file().write(buffer, writtenTo); // the space is preallocated
    }

    private void write() throws IOException {
        int next = Math.addExact(writtenTo, buffer.position());
        segment.preallocate(next);
        padBlock();
        buffer.flip();
        segment.file().write(buffer, writtenTo);
        writtenTo = next;
        clearBuffer();
    }

    /**
     * Pads the buffer with zeros to the end of the last block, if this write starts that block. A
     * partial write of an uncached block makes the kernel read the block first, which would add a
     * second disk wait.
     */
    private void padBlock() {
        int end = writtenTo + buffer.position();
        int lastBlock = end & -BLOCK_BYTES;
        if (lastBlock >= writtenTo && lastBlock < end) {
            buffer.limit(buffer.capacity()).put(ZEROS, 0, lastBlock + BLOCK_BYTES - end);
        }
    }
}
