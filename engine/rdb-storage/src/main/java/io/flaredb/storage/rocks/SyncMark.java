package io.flaredb.storage.rocks;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.zip.CRC32C;

/**
 * The content of the file {@value #FILE}: how much of an instance's WAL and MANIFEST is known to be
 * synced. It is written after the sync, so it may lag behind but is never ahead.
 *
 * <pre>
 * [run u64][position u64][MANIFEST number u64][MANIFEST bytes u64][CRC32C of all before, u32]
 * </pre>
 *
 * @param run a random number that changes whenever the instance is opened for writing
 * @param position the {@linkplain WalStamp position} of the last synced write
 */
record SyncMark(long run, long position, long manifestNumber, long manifestBytes) {
    static final String FILE = "SYNCED";

    /** Claims nothing. */
    static final SyncMark NONE = new SyncMark(0, 0, -1, 0);

    private static final int FIELD_BYTES = 4 * Long.BYTES;

    /** Returns the mark of a directory, or {@link #NONE} if it has no intact one. */
    static SyncMark read(Path directory) throws IOException {
        ByteBuffer bytes;
        try {
            bytes = ByteBuffer.wrap(Files.readAllBytes(directory.resolve(FILE)));
        } catch (NoSuchFileException _) {
            return NONE;
        }
        if (bytes.limit() < FIELD_BYTES + Integer.BYTES
                || bytes.getInt(FIELD_BYTES) != checksum(bytes)) {
            return NONE;
        }
        return new SyncMark(bytes.getLong(), bytes.getLong(), bytes.getLong(), bytes.getLong());
    }

    ByteBuffer encode() {
        ByteBuffer bytes = ByteBuffer.allocate(FIELD_BYTES + Integer.BYTES);
        bytes.putLong(run).putLong(position).putLong(manifestNumber).putLong(manifestBytes);
        return bytes.putInt(checksum(bytes)).flip();
    }

    private static int checksum(ByteBuffer bytes) {
        CRC32C crc = new CRC32C();
        crc.update(bytes.slice(0, FIELD_BYTES));
        return (int) crc.getValue();
    }
}
