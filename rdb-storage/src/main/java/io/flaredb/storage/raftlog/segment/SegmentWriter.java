package io.flaredb.storage.raftlog.segment;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.zip.CRC32C;

/**
 * Writes records behind those of a segment, as many as fit into a buffer at once. Belongs to who
 * holds the log's lock.
 */
final class SegmentWriter {
    private static final int BUFFER_BYTES = 256 * 1024;

    /** What file systems write at once, or a multiple of it. */
    private static final int BLOCK_BYTES = 4 * 1024;

    private static final byte[] NOTHING = {};
    private static final byte[] ZEROS = new byte[BLOCK_BYTES];

    private final ByteBuffer buffer = ByteBuffer.allocateDirect(BUFFER_BYTES + BLOCK_BYTES);
    private final ByteBuffer head = ByteBuffer.allocate(RecordHeader.HEAD_BYTES);
    private final CRC32C crc = new CRC32C();
    private LogSegment segment;
    private int writtenTo;

    SegmentWriter(LogSegment segment) {
        this.segment = segment;
    }

    /** The next record goes behind the last one of {@code next}. */
    void begin(LogSegment next) {
        segment = next;
        writtenTo = next.end();
        empty();
    }

    private void empty() {
        buffer.clear().limit(BUFFER_BYTES);
    }

    void add(RecordHeader.Kind kind, long region, long index) throws IOException {
        add(kind, region, index, NOTHING);
    }

    /** Returns the record's position. */
    long add(RecordHeader.Kind kind, long region, long index, byte[] payload) throws IOException {
        long position = RecordHeader.position(segment.number(), writtenTo + buffer.position());
        new RecordHeader(kind, payload.length, segment.syncedTo(), region, index)
                .encode(position, payload, head, crc);
        put(head.array());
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
            int fitting = Math.min(buffer.remaining(), bytes.length - done);
            buffer.put(bytes, done, fitting);
            done += fitting;
        }
    }

    /** Returns when all records are written. Only now do they belong to the segment. */
    void end() throws IOException {
        write();
        segment.moveEnd(writtenTo);
    }

    /** Notes behind the last record that all is durable up to there. */
    void markSynced(LogSegment synced) throws IOException {
        begin(synced);
        add(RecordHeader.Kind.SYNCED, 0, 0);
        endBlock();
        buffer.flip();
        synced.file().write(buffer, writtenTo); // there is room for it
    }

    private void write() throws IOException {
        int next = Math.addExact(writtenTo, buffer.position());
        segment.makeRoom(next);
        endBlock();
        buffer.flip();
        segment.file().write(buffer, writtenTo);
        writtenTo = next;
        empty();
    }

    /**
     * Adds zeros up to the end of a block that is begun here. What the file has there is of no use;
     * but of a block that is written in part the system reads the rest first, unless it has it in
     * memory, and the disk would be waited for twice.
     */
    private void endBlock() {
        int end = writtenTo + buffer.position();
        int lastBlock = end & -BLOCK_BYTES;
        if (lastBlock >= writtenTo && lastBlock < end) {
            buffer.limit(buffer.capacity()).put(ZEROS, 0, lastBlock + BLOCK_BYTES - end);
        }
    }
}
