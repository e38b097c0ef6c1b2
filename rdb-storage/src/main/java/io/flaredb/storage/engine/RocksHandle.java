package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.NoMemoryException;
import io.flaredb.storage.ReadFailedException;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.cache.RowCache;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.rocks.RocksStore;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The database while it is open: whoever uses it holds a shared lock, so that closing and reopening
 * wait for what is running, and what comes later finds it closed instead of freed memory.
 */
public final class RocksHandle implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RocksHandle.class);
    private static final long MIB = 1 << 20;

    private final DataDirectory folder;
    private final StorageOptions options;
    private final RowCache cache;
    private final ReadWriteLock lock = new ReentrantReadWriteLock();
    private volatile @Nullable RocksStore database; // changed and used under the lock
    private boolean closed; // guarded by lock

    private RocksHandle(DataDirectory folder, StorageOptions options) {
        this.folder = folder;
        this.options = options;
        this.cache = recordCache(folder.path(), options.recordCacheBytes());
        try {
            this.database = openWritable();
        } catch (RuntimeException | Error e) {
            cache.close();
            throw e;
        }
    }

    /**
     * @throws NoMemoryException if the machine has not so much
     */
    public static RowCache recordCache(Path folder, long bytes) {
        try {
            return new RowCache(bytes);
        } catch (OutOfMemoryError e) { // of the machine: the heap may be as good as empty
            throw new NoMemoryException(
                    "data directory "
                            + folder
                            + ": there is no memory for a record cache of "
                            + bytes / MIB
                            + " MiB: make it smaller, or 0 for none",
                    e);
        }
    }

    static RocksHandle open(DataDirectory folder, StorageOptions options) {
        return new RocksHandle(folder, options);
    }

    /** What was written last of a record, if it waits to go to RocksDB. Waits for nobody. */
    @Nullable Mutation pending(ColumnFamily family, Bytes key) {
        RocksStore now = database;
        return now == null ? null : now.pending(family, key);
    }

    /** As {@link RocksStore#prefetch}. Waits for nobody. */
    void prefetch(ColumnFamily family, List<Bytes> keys) {
        RocksStore now = database;
        if (now != null) {
            now.prefetch(family, keys);
        }
    }

    /**
     * What of the database need not be read again; keeps nothing once the database is closed. To be
     * asked for what is not {@link #pending} only.
     */
    RowCache cache() {
        return cache;
    }

    /**
     * Runs {@code use} on the open database. Safe from any thread.
     *
     * @throws IllegalStateException if the engine is closed
     */
    public <T extends @Nullable Object> T use(Function<RocksStore, T> use) {
        lock.readLock().lock();
        try {
            if (closed) {
                throw new IllegalStateException(
                        "the storage engine of data directory " + folder.path() + " is closed");
            }
            if (database == null) {
                throw new ReadFailedException(
                        "data directory " + folder.path() + " could not be reopened", null);
            }
            return use.apply(database);
        } finally {
            lock.readLock().unlock();
        }
    }

    /**
     * Closes the database and opens it again, which is how it gets over a failed write. RocksDB's
     * own recovery is not enough: it may keep a log writer that refuses every further record
     * (facebook/rocksdb issues 11643 and 12998), and the Java API has no call to resume. Opening
     * also flushes what is in the log into new, synced tables, so that nothing stays in pages whose
     * sync has failed. If opening fails, the database is opened for reading only.
     *
     * @throws StorageException if it cannot be written to yet
     */
    void reopen() {
        lock.writeLock().lock();
        try {
            if (closed) {
                return;
            }
            cache.emptyAround(this::openAgain); // a write whose fate was unknown may show, or not
        } finally {
            lock.writeLock().unlock();
        }
    }

    private void openAgain() {
        folder.checkNotReplaced();
        if (database != null) {
            database.close();
            database = null;
        }
        try {
            database = openWritable();
        } catch (StorageException e) {
            database = RocksStore.openReadOnly(folder, options, cache);
            throw e;
        }
    }

    private RocksStore openWritable() {
        RocksStore opened = RocksStore.open(folder, options, cache);
        try {
            StoreFormat.establish(folder.path(), opened);
            return opened;
        } catch (RuntimeException | Error e) {
            opened.close();
            throw e;
        }
    }

    private void closeIfHere(RocksStore open) {
        try {
            folder.checkNotReplaced();
        } catch (DataCorruptionException e) {
            LOG.error("not closed until this process ends: {}", e.getMessage());
            open.abandon();
            return;
        }
        open.close();
    }

    /** Waits for what is running. Closing again does nothing. */
    @Override
    public void close() {
        lock.writeLock().lock();
        try {
            closed = true;
            if (database != null) {
                closeIfHere(database);
            }
            cache.close(); // first: it may have what was written over since
            database = null;
        } finally {
            lock.writeLock().unlock();
        }
    }
}
