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
 * Looks for damage to RocksDB's logs, and to its manifest, which has their form, that RocksDB takes
 * for their end. Acknowledged records would be gone without a word. So before it may open the
 * store, we look whether what it would stop at is a whole record after all: its checksum tells.
 *
 * <ul>
 *   <li>A record that reaches beyond the end of the log passes for one that was never written
 *       completely, which is right after a power loss. But a flipped byte in a record's length
 *       looks the same (tried: 14 of the 1,576 bytes of a log of 12 records lost up to all of
 *       them). Records don't span blocks, so it can only hide in the last, unfinished one.
 *   <li>Types above 4 are those of logs that are used again, which ours never are: one in the first
 *       record passes for what is left of an older log. In a later one RocksDB looks for its end
 *       for ever.
 * </ul>
 *
 * <pre>
 * block:   32 KiB of fragments
 * fragment: [masked CRC32C of type and payload u32 LE][length u16 LE][type u8][payload]
 * </pre>
 */
final class WalVerifier {
    private static final int BLOCK_BYTES = 32 * 1024;
    private static final int TYPE_AT = 6;
    private static final int HEADER_BYTES = 7;
    private static final int CRC_MASK_DELTA = 0xa282ead8;

    /** A whole record, or the first, a middle or the last part of one. */
    private static final byte[] TYPES = {1, 2, 3, 4};

    /** What RocksDB looks for the end of for ever (facebook/rocksdb issue 13333). */
    private static final Set<Integer> RECYCLED_TYPES = Set.of(5, 6, 7, 8, 11, 131);

    private final Path log;

    private WalVerifier(Path log) {
        this.log = log;
    }

    /**
     * @throws DataCorruptionException if a record is damaged where RocksDB would not notice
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
            int type = Byte.toUnsignedInt(block.get(at + TYPE_AT));
            if (length == 0 && type == 0) {
                return; // padding
            }
            if (RECYCLED_TYPES.contains(type) && !(isFirst && at == 0)) {
                throw damaged("type"); // whatever else is: RocksDB would never come to an end
            }
            int end = at + HEADER_BYTES + length;
            if (end > block.limit()) {
                if (isLast && isCompleteAtAnotherLength(block, at)) {
                    throw damaged("length");
                }
                return;
            }
            if (type == 0 || type > TYPES.length) {
                if (isCompleteWithAnotherType(block, at, length)) {
                    throw damaged("type");
                }
                return;
            }
            at = end;
        }
    }

    private DataCorruptionException damaged(String what) {
        return new DataCorruptionException(
                log + " is damaged: a record's " + what + " is not what was written", null);
    }

    private static boolean isCompleteAtAnotherLength(ByteBuffer block, int at) {
        int expected = block.getInt(at);
        CRC32C crc = new CRC32C();
        for (int i = at + TYPE_AT; i < block.limit(); i++) {
            crc.update(block.get(i));
            if (i > at + TYPE_AT && masked((int) crc.getValue()) == expected) {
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

    /** RocksDB masks checksums so that one of bytes that hold a checksum stays useful. */
    private static int masked(int crc) {
        return Integer.rotateRight(crc, 15) + CRC_MASK_DELTA;
    }
}
