package io.flaredb.storage.rocks;

import io.flaredb.storage.DataCorruptionException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.Set;
import java.util.zip.CRC32C;

/**
 * Detects corruption in a WAL or MANIFEST file that RocksDB would mistake for the end of the file,
 * silently dropping acknowledged records. The check runs before RocksDB opens the directory. It
 * uses the checksum to test whether the record at which RocksDB would stop is in fact complete.
 *
 * <ul>
 *   <li>RocksDB treats a record that extends past the end of the file as a torn write, which is
 *       correct after a power loss. A flipped byte in the length field looks the same. Fragments do
 *       not span blocks, so this can only occur in the last, partial block.
 *   <li>Types above 4 belong to recycled WAL files, which FlareDB never uses. RocksDB treats such a
 *       type in the first record as a leftover of an older WAL. In a later record it causes an
 *       infinite loop.
 * </ul>
 *
 * <pre>
 * block:    32 KiB of fragments
 * fragment: [masked CRC32C of type and payload u32 LE][length u16 LE][type u8][payload]
 * </pre>
 */
record WalVerifier(Path log) {
    private static final int BLOCK_BYTES = 32 * 1024;
    private static final int TYPE_OFFSET = 6;
    private static final int HEADER_BYTES = 7;
    private static final int CRC_MASK_DELTA = 0xa282ead8;

    /** The fragment types full, first, middle and last. */
    private static final byte[] TYPES = {1, 2, 3, 4};

    /** The types on which RocksDB loops indefinitely (facebook/rocksdb issue 13333). */
    private static final Set<Integer> RECYCLED_TYPES = Set.of(5, 6, 7, 8, 11, 131);

    /**
     * Verifies one file.
     *
     * @throws DataCorruptionException if it has corruption that RocksDB would not report
     */
    static void check(Path log) throws IOException {
        WalVerifier check = new WalVerifier(log);
        ByteBuffer block = ByteBuffer.allocate(BLOCK_BYTES).order(ByteOrder.LITTLE_ENDIAN);
        try (FileChannel file = FileChannel.open(log)) {
            long size = file.size();
            for (long at = 0; at < size; at += BLOCK_BYTES) {
                block.clear();
                while (block.hasRemaining() && file.read(block, at + block.position()) > 0) {}
                check.checkBlock(block.flip(), at == 0, at + BLOCK_BYTES > size);
            }
        }
    }

    private void checkBlock(ByteBuffer block, boolean isFirst, boolean isLast) {
        int at = 0;
        while (at + HEADER_BYTES <= block.limit()) {
            int length = Short.toUnsignedInt(block.getShort(at + Integer.BYTES));
            int type = Byte.toUnsignedInt(block.get(at + TYPE_OFFSET));
            if (length == 0 && type == 0) {
                return; // padding
            }
            if (RECYCLED_TYPES.contains(type) && !(isFirst && at == 0)) {
                throw corrupt("type"); // regardless of the checksum, because RocksDB would hang
            }
            int end = at + HEADER_BYTES + length;
            if (end > block.limit()) {
                if (isLast && isCompleteAtAnotherLength(block, at)) {
                    throw corrupt("length");
                }
                return;
            }
            if (type == 0 || type > TYPES.length) {
                if (isCompleteWithAnotherType(block, at, length)) {
                    throw corrupt("type");
                }
                return;
            }
            at = end;
        }
    }

    private DataCorruptionException corrupt(String field) {
        return new DataCorruptionException(log + " is corrupt: a record has an invalid " + field);
    }

    private static boolean isCompleteAtAnotherLength(ByteBuffer block, int at) {
        int expected = block.getInt(at);
        CRC32C crc = new CRC32C();
        for (int i = at + TYPE_OFFSET; i < block.limit(); i++) {
            crc.update(block.get(i));
            if (i > at + TYPE_OFFSET && masked((int) crc.getValue()) == expected) {
                return true;
            }
        }
        return false;
    }

    private static boolean isCompleteWithAnotherType(ByteBuffer block, int at, int length) {
        for (byte type : TYPES) {
            CRC32C crc = new CRC32C();
            crc.update(type);
            crc.update(block.slice(at + HEADER_BYTES, length));
            if (masked((int) crc.getValue()) == block.getInt(at)) {
                return true;
            }
        }
        return false;
    }

    /**
     * Applies the mask that RocksDB uses so that data with embedded checksums can be checksummed.
     */
    private static int masked(int crc) {
        return Integer.rotateRight(crc, 15) + CRC_MASK_DELTA;
    }
}
