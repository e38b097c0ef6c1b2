package io.flaredb.server.checkpoint;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.UnknownFieldSet;
import com.google.protobuf.UnknownFieldSet.Field;
import io.flaredb.proto.pd.LogPosition;
import io.flaredb.proto.pd.PdCheckpoint;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.storage.StorageException;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the latest checkpoint of the placement driver's metadata in a store's data directory. The
 * file contains {@code [CRC-32C u32 BE][pdpb.PdCheckpoint]} and is replaced atomically.
 * Thread-safe.
 */
public final class CheckpointFile implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(CheckpointFile.class);

    static final String NAME = "PD_CHECKPOINT";

    /** About a minute of timestamps. A rebuild adds an hour, so the stored bound may lag. */
    private static final long MAX_BOUND_LAG = 60_000L << 18;

    private final TaskScheduler scheduler;
    private final ChecksummedFile file;
    private final AtomicReference<PdCheckpoint> latest;
    private final AtomicBoolean saving = new AtomicBoolean();
    private final LogRateLimiter failureLog = new LogRateLimiter();

    // These fields are written while holding this object's monitor.
    private volatile PdCheckpoint stored;
    private boolean closed;

    /**
     * Reads the file, if it exists. The caller must have locked the directory.
     *
     * @param checkDirectory throws a {@link StorageException} if the directory has been replaced
     * @throws StorageException if the file cannot be read or is corrupt
     */
    public CheckpointFile(TaskScheduler scheduler, Path dataDir, Runnable checkDirectory) {
        this.file = new ChecksummedFile(dataDir, NAME, checkDirectory);
        this.scheduler = scheduler;
        this.stored = file.read(CheckpointFile::parse, PdCheckpoint.getDefaultInstance());
        this.latest = new AtomicReference<>(stored);
    }

    /** Format 16 stores each log position as a number, which protobuf would skip as unknown. */
    private static PdCheckpoint parse(ByteString bytes) throws InvalidProtocolBufferException {
        PdCheckpoint.Builder checkpoint = PdCheckpoint.newBuilder().mergeFrom(bytes);
        Field positions =
                UnknownFieldSet.parseFrom(bytes).getField(PdCheckpoint.LOG_POSITIONS_FIELD_NUMBER);
        for (ByteString encoded : positions.getLengthDelimitedList()) {
            UnknownFieldSet entry = UnknownFieldSet.parseFrom(encoded);
            for (long position : entry.getField(2).getVarintList()) {
                checkpoint.putLogPositions(
                        entry.getField(1).getVarintList().getFirst(),
                        LogPosition.newBuilder().setPosition(position).build());
            }
        }
        return checkpoint.build();
    }

    /** Returns the latest checkpoint, which may not be durable yet. Empty if there is none. */
    public PdCheckpoint latest() {
        return latest.get();
    }

    /**
     * Accepts the checkpoint of a heartbeat response, unless its generation is lower. Never blocks,
     * because heartbeats must continue while the disk is stalled.
     */
    public void update(PdCheckpoint received) {
        if (needsSave(offer(received)) && saving.compareAndSet(false, true)) {
            scheduler.platformThreads("pd-checkpoint").execute(this::saveLatest);
        }
    }

    private PdCheckpoint offer(PdCheckpoint next) {
        return latest.updateAndGet(
                known -> next.getGeneration() < known.getGeneration() ? known : next);
    }

    boolean needsSave(PdCheckpoint next) {
        PdCheckpoint known = stored;
        PdCheckpoint.Builder compared =
                next.toBuilder().setTimestampBound(known.getTimestampBound());
        return next.getTimestampBound() - known.getTimestampBound() > MAX_BOUND_LAG
                || !compared.build().equals(known);
    }

    private synchronized void saveLatest() {
        try {
            if (!closed) {
                write(latest());
            }
        } catch (StorageException e) { // The next heartbeat retries.
            if (failureLog.isDue()) {
                LOG.warn("cannot save the placement driver's checkpoint: {}", e.getMessage());
            }
        } finally {
            saving.set(false);
        }
    }

    /** Returns whether the file is open and the generation is higher than the latest one. */
    synchronized boolean acceptsGeneration(long generation) {
        return !closed && generation > latest().getGeneration();
    }

    /**
     * Starts a new generation, durably on return.
     *
     * @return false if the file does not {@linkplain #acceptsGeneration accept} the generation
     * @throws StorageException if the file cannot be written
     */
    synchronized boolean startGeneration(PdCheckpoint first) {
        if (!acceptsGeneration(first.getGeneration())) {
            return false;
        }
        write(first);
        offer(first);
        return true;
    }

    private void write(PdCheckpoint checkpoint) {
        file.write(checkpoint);
        stored = checkpoint;
    }

    /**
     * Waits for a write in progress and prevents later ones. Call it before the directory is
     * unlocked.
     */
    @Override
    public synchronized void close() {
        closed = true;
    }
}
