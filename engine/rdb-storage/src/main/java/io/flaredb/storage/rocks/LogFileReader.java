package io.flaredb.storage.rocks;

import java.io.Closeable;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.function.Consumer;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Reads a WAL or MANIFEST file up to its first defect. RocksDB's own reader is not strict enough.
 * It skips the rest of a block after a zeroed header, takes a corrupt length for the end of the
 * file, and loops forever on some corrupt types (facebook/rocksdb issue 13333).
 *
 * <pre>
 * block:    32 KiB of fragments, padded if no header fits
 * fragment: [masked CRC32C of type and payload u32 LE][length u16 LE][type u8][payload]
 * record:   a full fragment, or a first one, any number of middle ones and a last one
 * </pre>
 */
final class LogFileReader implements Closeable {
    static final int HEADER_BYTES = 7;

    private static final int BLOCK_BYTES = 32 * 1024;
    private static final int SECTOR_BYTES = 512;
    private static final int TYPE_OFFSET = 6;
    private static final int CRC_MASK_DELTA = 0xa282ead8;
    private static final int EXCERPT_BYTES = 256;

    private static final byte FULL = 1;
    private static final byte FIRST = 2;
    private static final byte MIDDLE = 3;
    private static final byte LAST = 4;

    private final RandomAccessFile file;
    private final long size;
    private final ByteBuffer block =
            ByteBuffer.allocate(BLOCK_BYTES).order(ByteOrder.LITTLE_ENDIAN);
    private long blockOffset = -1;
    private long intactBytes;
    private long position; // of the next fragment

    /** An intact record, with up to {@value #EXCERPT_BYTES} bytes from each end of its payload. */
    record Excerpt(long offset, ByteBuffer head, ByteBuffer tail) {}

    /** What follows the last intact record. */
    enum Remainder {
        NONE,
        /** The start of a record. RocksDB ignores it. */
        SHORT_RECORD,
        /** Only zeros, which begin inside a sector that is otherwise intact. */
        ZEROS,
        /** One record, whose last sectors are zeros. */
        RECORD_ENDING_IN_ZEROS,
        OTHER
    }

    LogFileReader(Path path) throws IOException {
        this.file = new RandomAccessFile(path.toFile(), "r");
        this.size = file.length();
    }

    long size() {
        return size;
    }

    /** Returns the offset behind the last record that {@link #next} returned. */
    long intactBytes() {
        return intactBytes;
    }

    /** Returns the next record, or null at the end of the file or at a defect. */
    @Nullable Excerpt next() throws IOException {
        byte[] head = {};
        byte[] tail = {};
        for (boolean started = false; ; started = true) {
            int room = BLOCK_BYTES - (int) (position % BLOCK_BYTES);
            position += room < HEADER_BYTES ? room : 0;
            ByteBuffer payload = payloadAt(position);
            if (payload == null) {
                return null;
            }
            byte type = typeAt(position);
            if (started != (type == MIDDLE || type == LAST)) {
                return null;
            }
            int length = payload.remaining();
            position += HEADER_BYTES + length;
            head = append(head, payload, 0, Math.min(length, EXCERPT_BYTES - head.length));
            int last = Math.min(length, EXCERPT_BYTES);
            tail = append(last == EXCERPT_BYTES ? new byte[0] : tail, payload, length - last, last);
            if (type == FULL || type == LAST) {
                Excerpt record = new Excerpt(intactBytes, wrap(head), wrap(tail));
                intactBytes = position;
                return record;
            }
        }
    }

    /** Classifies the rest of the file after {@link #next} has returned null. */
    Remainder remainder() throws IOException {
        if (intactBytes == size) {
            return Remainder.NONE;
        }
        if (position + HEADER_BYTES > size) {
            return Remainder.SHORT_RECORD;
        }
        long zeros = trailingZerosOffset();
        if (zeros <= position && position % SECTOR_BYTES != 0) {
            return Remainder.ZEROS;
        }
        if (zeros <= position && position > intactBytes + HEADER_BYTES) {
            return Remainder.RECORD_ENDING_IN_ZEROS; // from the start of a block
        }
        int at = load(position);
        long end = position + HEADER_BYTES + lengthAt(at);
        byte type = typeAt(position);
        if (type < FULL || type > LAST || end > blockOffset + BLOCK_BYTES) {
            return Remainder.OTHER;
        }
        if (end > size && isIntactAtAnotherLength(at)) {
            return Remainder.OTHER;
        }
        boolean isLastRecord = end >= size || type == FIRST || type == MIDDLE;
        long zeroSector = Math.ceilDiv(zeros, SECTOR_BYTES) * SECTOR_BYTES;
        if (hasFragmentAfter(position) || !isLastRecord) {
            return Remainder.OTHER;
        }
        if (end > size) {
            return Remainder.SHORT_RECORD;
        }
        return zeroSector < end ? Remainder.RECORD_ENDING_IN_ZEROS : Remainder.OTHER;
    }

    /** Finds the intact fragments from an offset on, whatever lies between them. */
    void forEachFragment(long offset, Consumer<ByteBuffer> payloads) throws IOException {
        long at = offset;
        while (at < size) {
            ByteBuffer payload = payloadAt(at);
            if (payload == null) {
                at++;
            } else {
                at += HEADER_BYTES + payload.remaining();
                payloads.accept(payload);
            }
        }
    }

    private boolean hasFragmentAfter(long offset) throws IOException {
        for (long at = offset + 1; at < size; at++) {
            if (payloadAt(at) != null) {
                return true;
            }
        }
        return false;
    }

    /** Returns the payload of the fragment at an offset, or null if no intact one starts there. */
    private @Nullable ByteBuffer payloadAt(long offset) throws IOException {
        if (offset + HEADER_BYTES > size || offset % BLOCK_BYTES + HEADER_BYTES > BLOCK_BYTES) {
            return null;
        }
        int at = load(offset);
        int length = lengthAt(at);
        byte type = block.get(at + TYPE_OFFSET);
        if (type < FULL || type > LAST || at + HEADER_BYTES + length > block.limit()) {
            return null;
        }
        CRC32C crc = new CRC32C();
        crc.update(block.array(), at + TYPE_OFFSET, 1 + length);
        return masked(crc) == block.getInt(at) ? block.slice(at + HEADER_BYTES, length) : null;
    }

    private boolean isIntactAtAnotherLength(int at) {
        CRC32C crc = new CRC32C();
        for (int i = at + TYPE_OFFSET; i < block.limit(); i++) {
            crc.update(block.get(i));
            if (i > at + TYPE_OFFSET && masked(crc) == block.getInt(at)) {
                return true;
            }
        }
        return false;
    }

    private long trailingZerosOffset() throws IOException {
        long offset = size;
        while (offset > position && block.get(load(offset - 1)) == 0) {
            offset--;
        }
        return offset;
    }

    private byte typeAt(long offset) throws IOException {
        return block.get(load(offset) + TYPE_OFFSET);
    }

    private int lengthAt(int at) {
        return Short.toUnsignedInt(block.getShort(at + Integer.BYTES));
    }

    /** Loads the block that contains a file offset, and returns the offset within the block. */
    private int load(long offset) throws IOException {
        long start = offset - offset % BLOCK_BYTES;
        if (start != blockOffset) {
            block.limit((int) Math.min(BLOCK_BYTES, size - start));
            file.seek(start);
            file.readFully(block.array(), 0, block.limit());
            blockOffset = start;
        }
        return (int) (offset - start);
    }

    private static byte[] append(byte[] to, ByteBuffer from, int offset, int length) {
        byte[] joined = Arrays.copyOf(to, to.length + length);
        from.get(offset, joined, to.length, length);
        return joined;
    }

    private static ByteBuffer wrap(byte[] bytes) {
        return ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
    }

    /** RocksDB masks checksums, so that data with embedded checksums can be checksummed. */
    private static int masked(CRC32C crc) {
        return Integer.rotateRight((int) crc.getValue(), 15) + CRC_MASK_DELTA;
    }

    @Override
    public void close() throws IOException {
        file.close();
    }
}
