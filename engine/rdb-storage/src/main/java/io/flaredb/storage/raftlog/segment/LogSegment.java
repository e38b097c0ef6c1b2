package io.flaredb.storage.raftlog.segment;

import io.flaredb.storage.datadir.UninterruptibleFile;
import java.io.IOException;
import java.nio.ByteBuffer;

/**
 * One file of the {@link SegmentedLog}. The file is preallocated with zeros, so almost all records
 * overwrite existing blocks and a sync does not have to write file metadata.
 *
 * <p>Any thread may read. {@link #sync} is called by one thread at a time. All other changes
 * require the log's lock.
 */
final class LogSegment {
    static final int STEP_BYTES = 1 << 20;
    private static final ByteBuffer ZEROS =
            ByteBuffer.allocateDirect(STEP_BYTES / 8).asReadOnlyBuffer();

    private final int number;
    private final UninterruptibleFile file;
    private final int targetBytes;
    private long fileBytes;
    private volatile int end;
    private volatile int syncedTo;

    /** Total size of the records in this segment that hold live or retained entries. */
    private long liveBytes;

    /**
     * Creates a segment for an open file.
     *
     * @param targetBytes the size to which the file grows, unless an append needs more
     * @param fileBytes the current size of the file
     * @param end the offset after the last record
     */
    LogSegment(int number, UninterruptibleFile file, int targetBytes, long fileBytes, int end) {
        this.number = number;
        this.file = file;
        this.targetBytes = targetBytes;
        this.fileBytes = fileBytes;
        this.end = end;
    }

    int number() {
        return number;
    }

    UninterruptibleFile file() {
        return file;
    }

    /** Returns the offset of the next record. */
    int end() {
        return end;
    }

    /** Returns the offset up to which the file is known to be durable. */
    int syncedTo() {
        return syncedTo;
    }

    long liveBytes() {
        return liveBytes;
    }

    void addLiveBytes(long bytes) {
        liveBytes += bytes;
    }

    /** Publishes the records written up to offset {@code next}. */
    void moveEnd(int next) {
        end = next;
    }

    /**
     * Preallocates space for records up to {@code offset} and a {@link RecordHeader.Kind#SYNCED}
     * marker after them.
     */
    void preallocate(long offset) throws IOException {
        long required = offset + RecordHeader.HEADER_BYTES;
        if (required > fileBytes) {
            long steps = (required + STEP_BYTES - 1) / STEP_BYTES * STEP_BYTES;
            long next = Math.max(required, Math.min(steps, targetBytes));
            zero(fileBytes, next);
            fileBytes = next;
        }
    }

    void zero(long from, long to) throws IOException {
        for (long at = from; at < to; at += ZEROS.capacity()) {
            file.write(ZEROS.slice(0, (int) Math.min(ZEROS.capacity(), to - at)), at);
        }
    }

    /**
     * Makes all records written before this call durable.
     *
     * @return false if they were already durable
     */
    boolean sync() throws IOException {
        int written = end;
        if (syncedTo >= written) {
            return false;
        }
        file.sync();
        syncedTo = written;
        return true;
    }
}
