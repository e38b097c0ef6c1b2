package io.flaredb.storage;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.cas.CasOutcome;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.rocks.RocksStore;
import io.flaredb.storage.snapshot.SnapshotFiles;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.DBOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

/** Base class for tests that need a storage engine in a fresh data directory. */
public abstract class EngineFixture {
    public static final RegionId REGION = new RegionId(7);
    public static final StorageOptions SMALL = new StorageOptions(8 << 20, 1 << 20, 1 << 20);

    @TempDir public Path dir;
    public StorageEngine engine;

    @BeforeEach
    void openEngine() {
        engine = StorageEngine.open(dir, options());
    }

    /** Returns the options with which the data directory is created. */
    protected StorageOptions options() {
        return SMALL;
    }

    @AfterEach
    void closeEngine() {
        engine.close();
    }

    public void reopen() {
        engine.close();
        engine = StorageEngine.open(dir, SMALL);
    }

    /** Compacts a closed store below level 0, where SST indexes are loaded only on demand. */
    public static void compact(Path dir) throws RocksDBException {
        withRocks(dir, RocksDB::compactRange);
    }

    /** Returns the number of SST files below level 0 in a closed store. */
    public static long sstFilesBelowLevel0(Path dir) throws RocksDBException {
        AtomicLong count = new AtomicLong();
        withRocks(
                dir,
                (rocks, family) -> {
                    for (int level = 1; level < 7; level++) {
                        String files =
                                rocks.getProperty(family, "rocksdb.num-files-at-level" + level);
                        count.addAndGet(Long.parseLong(files));
                    }
                });
        return count.get();
    }

    private interface FamilyAction {
        void of(RocksDB rocks, ColumnFamilyHandle family) throws RocksDBException;
    }

    private static void withRocks(Path dir, FamilyAction use) throws RocksDBException {
        List<ColumnFamilyDescriptor> families = new ArrayList<>();
        for (ColumnFamily family : RocksStore.storedFamilies(dir)) {
            families.add(new ColumnFamilyDescriptor(family.nameBytes()));
        }
        List<ColumnFamilyHandle> handles = new ArrayList<>();
        try (DBOptions options = new DBOptions();
                RocksDB rocks = RocksDB.open(options, dir.toString(), families, handles)) {
            for (ColumnFamilyHandle handle : handles) {
                use.of(rocks, handle);
                handle.close();
            }
        }
    }

    /** Commits a durable batch as the next log entry of {@link #REGION}. */
    public static void write(StorageEngine engine, Consumer<StorageBatch> writes) {
        try (StorageBatch batch = engine.newBatch(REGION)) {
            writes.accept(at(batch, engine.appliedIndex(REGION) + 1));
            batch.commit();
        }
    }

    public void write(Consumer<StorageBatch> writes) {
        write(engine, writes);
    }

    /** Like {@link #write(Consumer)}, and returns the result of {@code writes}. */
    public <T> T evaluate(Function<StorageBatch, T> writes) {
        List<T> result = new ArrayList<>();
        write(batch -> result.add(writes.apply(batch)));
        return result.getFirst();
    }

    /** Advances the batch to a log index and returns it. */
    public static StorageBatch at(StorageBatch batch, long index) {
        batch.advanceTo(index);
        return batch;
    }

    public void put(String key, String value) {
        write(batch -> batch.put(Bytes.utf8(key), Bytes.utf8(value)));
    }

    public CasOutcome swap(String key, long expectedVersion, String value) {
        return evaluate(
                batch -> batch.compareAndSwap(Bytes.utf8(key), expectedVersion, Bytes.utf8(value)));
    }

    public CasOutcome compareAndDelete(String key, long expectedVersion) {
        return evaluate(batch -> batch.compareAndDelete(Bytes.utf8(key), expectedVersion));
    }

    public static CasOutcome conflict(long version, String value) {
        return new CasOutcome.Conflict(version, Bytes.utf8(value));
    }

    /** Replaces the region of another engine with a snapshot of this one. */
    public void installInto(StorageEngine target) {
        SnapshotFiles files =
                engine.exporter().export(REGION, KeyRange.ALL, engine.staging("out"), () -> false);
        target.installer().install(REGION, KeyRange.ALL, files, 0, new byte[] {1}, () -> {});
    }
}
