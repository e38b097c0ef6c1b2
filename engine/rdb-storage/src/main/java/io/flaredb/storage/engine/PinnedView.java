package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.cas.CasRecord;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.DeadlineConverter;
import io.flaredb.storage.rocks.EntryCursor;
import io.flaredb.storage.rocks.EntrySnapshot;
import io.flaredb.storage.rocks.LargeValueLimiter;
import io.flaredb.storage.rocks.RangeCursor;
import io.flaredb.storage.rocks.RocksStore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ReadOptions;
import org.rocksdb.Snapshot;

/**
 * The data of a store at one point in time, backed by a RocksDB snapshot. Later writes, range
 * deletions and ingested files do not change it. Scans do not fill the block cache.
 *
 * <p>Thread-safe. A read that starts after {@link #close} may throw {@link ReleasedException}.
 */
public final class PinnedView extends AbstractKvView implements AutoCloseable {
    /** The view was closed, or RocksDB was reopened. */
    public static final class ReleasedException extends RuntimeException {

        private ReleasedException() {
            super("the pinned view was released");
        }
    }

    private final RocksHandle handle;
    private final RocksStore store;
    private final Snapshot snapshot;
    private final DeadlineConverter toRegionTime;
    private final AtomicBoolean closed = new AtomicBoolean();
    private final AtomicInteger references; // each owner and each read

    PinnedView(RocksHandle handle, RocksStore store, DeadlineConverter toRegionTime) {
        this.handle = handle;
        this.store = store;
        this.toRegionTime = toRegionTime;
        this.snapshot = store.snapshot();
        this.references = new AtomicInteger(1);
    }

    /** Shares the data of an open view. Both must be closed. */
    PinnedView(PinnedView shared) {
        this.handle = shared.handle;
        this.store = shared.store;
        this.toRegionTime = shared.toRegionTime;
        this.snapshot = shared.snapshot;
        this.references = shared.references;
        references.incrementAndGet();
    }

    @Override
    public @Nullable Bytes get(Bytes key) {
        byte[] stored = stored(ColumnFamily.RAW, key);
        return stored == null ? null : Bytes.wrap(stored);
    }

    @Override
    public @Nullable CasValue getVersioned(Bytes key) {
        byte[] stored = stored(ColumnFamily.CAS, key);
        return stored == null ? null : toRegionTime.value(key, CasRecord.decode(key, stored));
    }

    @Override
    public @Nullable Bytes getLease(Bytes leaseId) {
        byte[] stored = stored(ColumnFamily.LEASES, leaseId);
        return stored == null ? null : toRegionTime.lease(leaseId, Bytes.wrap(stored));
    }

    /** Returns a reader of the extensions' entries in this view. */
    public ExtensionReader extensions() {
        return new ExtensionReader() {
            @Override
            public byte @Nullable [] get(Bytes key) {
                return stored(ColumnFamily.EXTENSIONS, key);
            }

            @Override
            public void scan(KeyRange range, Visitor visitor) {
                if (!range.isEmpty()) {
                    atSnapshot(view -> ExtensionStorage.visit(view, range, false, visitor));
                }
            }
        };
    }

    private byte @Nullable [] stored(ColumnFamily family, Bytes key) {
        return this.<byte @Nullable []>atSnapshot(view -> KvReader.getRecord(view, family, key));
    }

    private record Reader(RocksStore store, ReadOptions options) implements EntrySnapshot {
        @Override
        public byte @Nullable [] get(ColumnFamily family, Bytes key) {
            return store.get(family, options, key.unsafeArray());
        }

        @Override
        public LargeValueLimiter.Reservation reserveScan(ColumnFamily family) {
            return store.largeValues().reserveScan(family);
        }

        @Override
        public EntryCursor cursor(ColumnFamily family, KeyRange range, boolean reverse) {
            return new RangeCursor(store, family, range, options.setFillCache(false), reverse);
        }
    }

    @Override
    DeadlineConverter toRegionTime() {
        return toRegionTime;
    }

    @Override
    <T extends @Nullable Object> T atSnapshot(Function<EntrySnapshot, T> query) {
        return handle.<T>use(current -> {
            if (current != store
                    || references.getAndUpdate(count -> count == 0 ? 0 : count + 1) == 0) {
                throw new ReleasedException();
            }
            try (ReadOptions options = new ReadOptions().setSnapshot(snapshot)) {
                return query.apply(new Reader(store, options));
            } finally {
                dropReference();
            }
        });
    }

    private void dropReference() {
        if (references.decrementAndGet() == 0) {
            handle.runIfOpen(store, () -> store.release(snapshot));
        }
    }

    /** Releases the data after the reads in flight, without waiting for them. Idempotent. */
    @Override
    public void close() {
        if (closed.compareAndSet(false, true)) {
            dropReference();
        }
    }
}
