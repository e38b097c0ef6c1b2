package io.flaredb.storage.rocks;

import io.flaredb.storage.rocks.LogFileReader.Excerpt;
import java.io.IOException;
import java.nio.ByteBuffer;

/**
 * What the intact records of a MANIFEST say about the WAL.
 *
 * @param flushedSequence the greatest sequence number in SST files. No earlier write depends on the
 *     WAL, because flushes are atomic and {@link WalWriter#ingest} flushes first
 * @param firstLiveWal RocksDB ignores WAL files with a lower number
 */
record ManifestSummary(long flushedSequence, long firstLiveWal) {
    static final String PREFIX = "MANIFEST-";

    /** For a MANIFEST that RocksDB will reject. It lets no write appear to be missing. */
    static final ManifestSummary UNKNOWN = new ManifestSummary(Long.MAX_VALUE, 0);

    // The tags of the numeric and string fields with which RocksDB begins a version edit.
    private static final int COMPARATOR = 1;
    private static final int LOG_NUMBER = 2;
    private static final int NEXT_FILE_NUMBER = 3;
    private static final int LAST_SEQUENCE = 4;
    private static final int PREVIOUS_LOG_NUMBER = 9;
    private static final int MIN_LOG_NUMBER_TO_KEEP = 10;
    private static final int MAX_COLUMN_FAMILY = 203;
    private static final int DB_ID = 8193;

    /** The tag 300, as a little-endian varint. The number of edits left in the group follows. */
    private static final short IN_ATOMIC_GROUP = 0x02ac;

    /** Reads all intact records. Like RocksDB, it ignores an atomic group with a defect. */
    static ManifestSummary read(LogFileReader manifest) throws IOException {
        ManifestSummary pending = new ManifestSummary(-1, 0);
        ManifestSummary committed = pending;
        for (Excerpt edit = manifest.next(); edit != null; edit = manifest.next()) {
            pending = pending.with(edit.head());
            if (!continuesGroup(edit.tail())) {
                committed = pending;
            }
        }
        ManifestSummary summary = manifest.intactBytes() == manifest.size() ? pending : committed;
        return summary.flushedSequence < 0 ? UNKNOWN : summary;
    }

    private static boolean continuesGroup(ByteBuffer tail) {
        int end = tail.limit();
        return end >= 3 && tail.getShort(end - 3) == IN_ATOMIC_GROUP && tail.get(end - 1) > 0;
    }

    private ManifestSummary with(ByteBuffer edit) {
        long sequence = flushedSequence;
        long wal = firstLiveWal;
        while (true) {
            switch ((int) varint(edit)) {
                case COMPARATOR, DB_ID -> {
                    long length = varint(edit);
                    edit.position(edit.position() + Math.clamp(length, 0, edit.remaining()));
                }
                case LOG_NUMBER, NEXT_FILE_NUMBER, PREVIOUS_LOG_NUMBER, MAX_COLUMN_FAMILY ->
                        varint(edit);
                case MIN_LOG_NUMBER_TO_KEEP -> wal = Math.max(wal, varint(edit));
                case LAST_SEQUENCE -> sequence = Math.max(sequence, varint(edit));
                default -> {
                    return new ManifestSummary(sequence, wal);
                }
            }
        }
    }

    /** Returns 0 at the end of the buffer. */
    private static long varint(ByteBuffer bytes) {
        long value = 0;
        for (int shift = 0; bytes.hasRemaining(); shift += 7) {
            byte next = bytes.get();
            value |= (next & 0x7fL) << shift;
            if (next >= 0) {
                break;
            }
        }
        return value;
    }
}
