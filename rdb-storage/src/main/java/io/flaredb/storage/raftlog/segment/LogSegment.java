package io.flaredb.storage.raftlog.segment;

import io.flaredb.storage.datadir.UninterruptibleFile;
import java.io.IOException;
import java.nio.ByteBuffer;

/**
 * One file of the {@link SegmentedLog}. Zeros are written ahead of the records, so that nearly all
 * of these overwrite blocks that exist: a sync then has nothing to write but them.
 *
 * <p>Any thread reads. All else belongs to who holds the log's lock, except {@link #sync}, which is
 * run by one thread at a time.
 */
final class LogSegment {
    static final int STEP_BYTES = 1 << 20;
    private static final ByteBuffer ZEROS =
            ByteBuffer.allocateDirect(STEP_BYTES / 8).asReadOnlyBuffer();

    private final int number;
    private final UninterruptibleFile file;
    private final int usualBytes;
    private long fileBytes;
    private volatile int end;
    private volatile int syncedTo;

    /** Size of its records that are entries of a log still. */
    private long neededBytes;

    /**
     * @param usualBytes what the file becomes if no record needs more
     * @param fileBytes what it is long now
     * @param end where its records end
     */
    LogSegment(int number, UninterruptibleFile file, int usualBytes, long fileBytes, int end) {
        this.number = number;
        this.file = file;
        this.usualBytes = usualBytes;
        this.fileBytes = fileBytes;
        this.end = end;
    }

    int number() {
        return number;
    }

    UninterruptibleFile file() {
        return file;
    }

    /** Where the next record goes. */
    int end() {
        return end;
    }

    /** Up to where all is surely durable. */
    int syncedTo() {
        return syncedTo;
    }

    long neededBytes() {
        return neededBytes;
    }

    void addNeededBytes(long bytes) {
        neededBytes += bytes;
    }

    /** Records up to {@code next} are written. */
    void moveEnd(int next) {
        end = next;
    }

    /** For records up to {@code offset}, and {@link RecordHeader.Kind#SYNCED} behind them. */
    void makeRoom(long offset) throws IOException {
        long enough = offset + RecordHeader.HEAD_BYTES;
        if (enough > fileBytes) {
            long steps = (enough + STEP_BYTES - 1) / STEP_BYTES * STEP_BYTES;
            long next = Math.max(enough, Math.min(steps, usualBytes));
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
     * Makes durable all records that are written when it is called.
     *
     * @return false: they were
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
