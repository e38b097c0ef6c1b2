package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.CountPage;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasRecord;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.DeadlineConverter;
import io.flaredb.storage.rocks.RangeCursor;
import io.flaredb.storage.rocks.RocksStore;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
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
public final class PinnedView implements KvView, AutoCloseable {
    /** The view was closed, or RocksDB was reopened. */
    public static final class ReleasedException extends RuntimeException {
        private static final long serialVersionUID = 1;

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
    public BatchPage<RawEntry> getAll(List<Bytes> keys, long maxBytes) {
        return read(options ->
                KvReader.getAll(
                        source(options), ColumnFamily.RAW, keys, maxBytes, KvReader::rawEntry));
    }

    @Override
    public ScanPage<RawEntry> scan(RangeScan scan) {
        return scanFamily(ColumnFamily.RAW, scan, KvReader::rawEntry);
    }

    @Override
    public CountPage count(KeyRange range, int limit) {
        return read(
                options -> KvReader.count(cursor(options, ColumnFamily.RAW, range, false), limit));
    }

    @Override
    public BatchPage<CasEntry> getAllVersioned(List<Bytes> keys, long maxBytes) {
        return read(options ->
                toRegionTime.page(
                        KvReader.getAll(
                                source(options),
                                ColumnFamily.CAS,
                                keys,
                                maxBytes,
                                KvReader::casEntry)));
    }

    @Override
    public ScanPage<CasEntry> scanVersioned(RangeScan scan) {
        return toRegionTime.page(scanFamily(ColumnFamily.CAS, scan, KvReader::casEntry));
    }

    @Override
    public CountPage countVersioned(KeyRange range, int limit) {
        return read(
                options -> KvReader.count(cursor(options, ColumnFamily.CAS, range, false), limit));
    }

    @Override
    public ScanPage<RawEntry> scanExtensions(RangeScan scan) {
        return scanFamily(ColumnFamily.EXTENSIONS, scan, KvReader::rawEntry);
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
                var unused =
                        range.isEmpty()
                                || read(options -> {
                                    try (RangeCursor cursor =
                                            cursor(
                                                    options,
                                                    ColumnFamily.EXTENSIONS,
                                                    range,
                                                    false)) {
                                        boolean wanted = true;
                                        while (wanted && cursor.next()) {
                                            wanted =
                                                    visitor.visit(
                                                            Bytes.wrap(cursor.key()),
                                                            cursor.value());
                                        }
                                        return wanted;
                                    }
                                });
            }
        };
    }

    private byte @Nullable [] stored(ColumnFamily family, Bytes key) {
        return this.<byte @Nullable []>read(
                options -> KvReader.getRecord(source(options), family, key));
    }

    private KvReader.PointRead source(ReadOptions options) {
        return (family, key) -> store.get(family, options, key.unsafeArray());
    }

    private <E> ScanPage<E> scanFamily(
            ColumnFamily family, RangeScan scan, BiFunction<Bytes, byte[], E> decode) {
        return read(options ->
                KvReader.scan(
                        cursor(options, family, scan.range(), scan.reverse()),
                        source(options),
                        family,
                        scan,
                        decode));
    }

    private RangeCursor cursor(
            ReadOptions options, ColumnFamily family, KeyRange range, boolean reverse) {
        return new RangeCursor(store, family, range, options.setFillCache(false), reverse);
    }

    private <T extends @Nullable Object> T read(Function<ReadOptions, T> reader) {
        return handle.<T>use(current -> {
            if (current != store
                    || references.getAndUpdate(count -> count == 0 ? 0 : count + 1) == 0) {
                throw new ReleasedException();
            }
            try (ReadOptions options = new ReadOptions().setSnapshot(snapshot)) {
                return reader.apply(options);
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
