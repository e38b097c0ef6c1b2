package io.flaredb.storage.rocks;

import io.flaredb.storage.datadir.UninterruptibleFile;
import io.flaredb.storage.rocks.WriteStallRetry.Attempt;
import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;
import org.rocksdb.WriteOptions;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes and syncs the WAL of a RocksDB instance, and records what has been synced for {@link
 * WalVerifier}. Every write that uses the WAL must go through this class.
 *
 * <p>There are two records, and neither costs a write an fsync. The {@link SyncMark} is updated
 * before a sync returns. It is exact after a kill and survives the loss of the whole WAL, but a
 * power loss can set it back. The {@link WalStamp} of a write is as durable as that write, but
 * covers only earlier ones.
 *
 * <p>Thread-safe.
 */
public final class WalWriter implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(WalWriter.class);

    private final Path directory;
    private final RocksDB rocks;
    private final long run = ThreadLocalRandom.current().nextLong();
    private final ReentrantLock writeLock = new ReentrantLock();

    private volatile long written; // a position; written under writeLock
    private final AtomicLong flushed = new AtomicLong(); // a position
    private volatile SyncMark mark = SyncMark.NONE; // written under this
    private @Nullable UninterruptibleFile markFile; // guarded by this
    private @Nullable File manifest; // guarded by this
    private boolean warned; // guarded by this

    public WalWriter(Path directory, RocksDB rocks) {
        this.directory = directory;
        this.rocks = rocks;
    }

    /**
     * Durably starts a new run. Call it before the first write, unless the database is read-only.
     */
    public synchronized void start() {
        try {
            SyncMark earlier = SyncMark.read(directory);
            written = Math.min(earlier.position(), rocks.getLatestSequenceNumber());
            UninterruptibleFile file = UninterruptibleFile.open(directory.resolve(SyncMark.FILE));
            markFile = file;
            advance(written);
            file.sync();
            if (earlier.equals(SyncMark.NONE)) {
                UninterruptibleFile.syncDirectory(directory);
            }
        } catch (IOException e) {
            warn(e);
        }
    }

    /** Stamps and writes a batch. After a failure, the batch is unchanged and can be retried. */
    public void write(WriteOptions options, WriteBatch batch) throws RocksDBException {
        writeLock.lock();
        try {
            long before = rocks.getLatestSequenceNumber();
            batch.setSavePoint();
            batch.putLogData(new WalStamp(run, written, mark.position()).encode());
            try {
                rocks.write(options, batch);
            } catch (RocksDBException e) {
                batch.rollbackToSavePoint();
                throw e;
            }
            if (batch.count() > 0 && rocks.getLatestSequenceNumber() > before) {
                written = before + 1;
            }
            if (options.sync()) {
                advance(written);
            }
        } finally {
            writeLock.unlock();
        }
    }

    /** Makes all previous writes durable. */
    public void sync() throws RocksDBException {
        long position = written;
        rocks.syncWal();
        advance(position);
    }

    /** Runs a flush of all column families, and records that it covers the previous writes. */
    void flush(Attempt flushAll) throws RocksDBException {
        long position = written;
        flushAll.run();
        flushed.accumulateAndGet(position, Math::max);
        markManifest();
    }

    /**
     * Runs an ingestion while no write depends on the WAL. An ingested file takes the next sequence
     * number, and {@link WalVerifier} assumes that all writes below an SST file's are flushed.
     */
    void ingest(Attempt flushAll, Attempt ingestion) throws RocksDBException {
        flushIfWritten(flushAll); // most of the work, while writes continue
        writeLock.lock();
        try {
            flushIfWritten(flushAll);
            ingestion.run();
        } finally {
            writeLock.unlock();
        }
    }

    private void flushIfWritten(Attempt flushAll) throws RocksDBException {
        if (written > flushed.get()) {
            flush(flushAll);
        }
    }

    /** Records the synced size of the MANIFEST, before the caller relies on a flush. */
    void markManifest() {
        advance(0);
    }

    private synchronized void advance(long position) {
        if (markFile == null) {
            return;
        }
        try {
            long number = mark.manifestNumber();
            long bytes = mark.manifestBytes();
            if (manifest == null || manifest.length() != bytes) {
                // The file's length may include an unsynced record, but RocksDB's figure does not.
                RocksDB.LiveFiles live = rocks.getLiveFiles(false);
                for (String name : live.files) {
                    if (name.contains(ManifestSummary.PREFIX)) {
                        manifest = new File(directory.toFile(), name);
                        number = RocksDirectory.fileNumber(manifest.toPath());
                        bytes = live.manifestFileSize;
                    }
                }
            }
            SyncMark next = new SyncMark(run, Math.max(position, mark.position()), number, bytes);
            if (!next.equals(mark)) {
                mark = next;
                markFile.write(next.encode(), 0);
            }
        } catch (IOException | RocksDBException e) {
            warn(e);
        }
    }

    /** An outdated mark loses no data, and a store must open on a full disk. */
    private void warn(Exception e) {
        if (!warned) {
            warned = true;
            LOG.warn("could not update {}: {}", directory.resolve(SyncMark.FILE), e.toString());
        }
    }

    /** Call it before the database is closed. */
    @Override
    public synchronized void close() {
        markManifest();
        try {
            if (markFile != null) {
                markFile.close();
            }
        } catch (IOException e) {
            warn(e);
        }
        markFile = null;
    }
}
