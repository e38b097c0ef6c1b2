package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.ReadFailedException;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.cache.RowCache;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.rocks.RocksStore;
import java.util.List;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Guards the lifetime of a {@link RocksStore}. Every use holds a shared lock, so closing and
 * reopening wait for operations in flight. Later operations fail instead of accessing freed memory.
 */
public final class RocksHandle implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RocksHandle.class);

    private final DataDirectory directory;
    private final StorageOptions options;
    private final RowCache cache;
    private final ReadWriteLock lock = new ReentrantReadWriteLock();
    private volatile @Nullable RocksStore database; // replaced under the write lock
    private boolean closed; // guarded by lock

    private RocksHandle(DataDirectory directory, StorageOptions options) {
        this.directory = directory;
        this.options = options;
        this.cache = new RowCache(options.rowCacheBytes());
        try {
            this.database = openWritable();
        } catch (RuntimeException | Error e) {
            cache.close();
            throw e;
        }
    }

    static RocksHandle open(DataDirectory directory, StorageOptions options) {
        return new RocksHandle(directory, options);
    }

    /** Returns the key's mutation in the write buffer, or null if there is none. Never blocks. */
    @Nullable Mutation buffered(ColumnFamily family, Bytes key) {
        RocksStore current = database;
        return current == null ? null : current.buffered(family, key);
    }

    /** See {@link RocksStore#prefetch}. Never blocks. */
    void prefetch(ColumnFamily family, List<Bytes> keys) {
        RocksStore current = database;
        if (current != null) {
            current.prefetch(family, keys);
        }
    }

    /**
     * Returns the row cache, which is empty after close. Look up a key only if it is not {@link
     * #buffered}.
     */
    RowCache cache() {
        return cache;
    }

    /**
     * Runs {@code use} on the open database. Thread-safe.
     *
     * @throws IllegalStateException if the engine is closed
     */
    public <T extends @Nullable Object> T use(Function<RocksStore, T> use) {
        lock.readLock().lock();
        try {
            if (closed) {
                throw new IllegalStateException(
                        "the storage engine of data directory " + directory.path() + " is closed");
            }
            if (database == null) {
                throw new ReadFailedException(
                        "data directory " + directory.path() + " could not be reopened", null);
            }
            return use.apply(database);
        } finally {
            lock.readLock().unlock();
        }
    }

    /** Returns the size of all memtables, which a flush writes to disk. */
    long memtableBytes() {
        return use(database -> database.property("rocksdb.cur-size-all-mem-tables"));
    }

    /**
     * Closes and reopens the database to recover from a failed write. If opening fails, the
     * database is opened read-only.
     *
     * <p>RocksDB's automatic recovery is not sufficient: it may keep a WAL writer that rejects all
     * further writes (facebook/rocksdb issues 11643 and 12998), and the Java API has no resume
     * call. Opening also flushes the WAL to new, synced SST files, so no data depends on pages
     * whose fsync failed.
     *
     * @throws StorageException if the database is still not writable
     */
    void reopen() {
        lock.writeLock().lock();
        try {
            if (closed) {
                return;
            }
            // the failed write may or may not be visible afterwards
            cache.clearAround(this::reopenDatabase);
        } finally {
            lock.writeLock().unlock();
        }
    }

    private void reopenDatabase() {
        directory.checkNotReplaced();
        if (database != null) {
            database.close();
            database = null;
        }
        try {
            database = openWritable();
        } catch (StorageException e) {
            database = RocksStore.openReadOnly(directory, options, cache);
            throw e;
        }
    }

    /** Runs an action unless {@code store} has been closed. */
    void runIfOpen(RocksStore store, Runnable action) {
        lock.readLock().lock();
        try {
            if (database == store) {
                action.run();
            }
        } finally {
            lock.readLock().unlock();
        }
    }

    /** Like {@link #use}, for an action without a result. */
    void run(Consumer<RocksStore> action) {
        use(open -> {
            action.accept(open);
            return true;
        });
    }

    /** Returns the latest committed value of a metadata key, or null if it is absent. */
    byte @Nullable [] get(StateKey key) {
        return this.<byte @Nullable []>use(open -> open.get(ColumnFamily.RAFT_STATE, key.encode()));
    }

    private RocksStore openWritable() {
        RocksStore opened = RocksStore.open(directory, options, cache);
        try {
            StoreFormat.establish(directory.path(), opened);
            return opened;
        } catch (RuntimeException | Error e) {
            opened.close();
            throw e;
        }
    }

    private void closeUnlessReplaced(RocksStore open) {
        try {
            directory.checkNotReplaced();
        } catch (DataCorruptionException e) {
            LOG.error("RocksDB stays open until the process exits: {}", e.getMessage());
            open.abandon();
            return;
        }
        open.close();
    }

    /** Waits for operations in flight and closes the database. Idempotent. */
    @Override
    public void close() {
        lock.writeLock().lock();
        try {
            closed = true;
            if (database != null) {
                closeUnlessReplaced(database);
            }
            cache.close(); // first, because the write buffer may be hiding stale cached entries
            database = null;
        } finally {
            lock.writeLock().unlock();
        }
    }
}
