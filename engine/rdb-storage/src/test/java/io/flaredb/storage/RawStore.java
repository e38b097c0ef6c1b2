package io.flaredb.storage;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.cache.RowCache;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.rocks.RocksStore;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.Options;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.WriteBatch;

/** Reads and modifies the RocksDB instance of a closed store, bypassing the storage engine. */
public final class RawStore {
    private RawStore() {}

    public static void put(Path dir, ColumnFamily family, Bytes key, byte[] value) {
        try (DataDirectory directory = DataDirectory.lock(dir);
                RocksStore database =
                        RocksStore.open(directory, StorageOptions.defaults(), new RowCache(0));
                WriteBatch batch = new WriteBatch()) {
            if (database.missingFamilies().contains(family)) {
                database.createFamilies(List.of(family));
            }
            batch.put(database.handle(family), key.unsafeArray(), value);
            database.write(batch);
        } catch (RocksDBException e) {
            throw new AssertionError(e);
        }
    }

    public static void delete(Path dir, ColumnFamily family, Bytes key) {
        try (DataDirectory directory = DataDirectory.lock(dir);
                RocksStore database =
                        RocksStore.open(directory, StorageOptions.defaults(), new RowCache(0));
                WriteBatch batch = new WriteBatch()) {
            batch.delete(database.handle(family), key.unsafeArray());
            database.write(batch);
        } catch (RocksDBException e) {
            throw new AssertionError(e);
        }
    }

    public static byte @Nullable [] get(Path dir, ColumnFamily family, Bytes key) {
        try (DataDirectory directory = DataDirectory.lock(dir);
                RocksStore database =
                        RocksStore.open(directory, StorageOptions.defaults(), new RowCache(0))) {
            return database.get(family, key.unsafeArray());
        }
    }

    /** Returns all keys of a column family, in order. */
    public static List<byte[]> keys(Path dir, ColumnFamily family) {
        List<byte[]> keys = new ArrayList<>();
        try (DataDirectory directory = DataDirectory.lock(dir);
                RocksStore database =
                        RocksStore.open(directory, StorageOptions.defaults(), new RowCache(0));
                ReadOptions options = new ReadOptions();
                RocksIterator iterator = database.iterator(family, options)) {
            for (iterator.seekToFirst(); iterator.isValid(); iterator.next()) {
                keys.add(iterator.key());
            }
            database.checkEnd(iterator);
        }
        return keys;
    }

    public static void addFamily(Path dir, String name) {
        change(
                dir,
                (rocks, handles) -> {
                    byte[] nameBytes = name.getBytes(StandardCharsets.UTF_8);
                    rocks.createColumnFamily(new ColumnFamilyDescriptor(nameBytes)).close();
                });
    }

    public static void dropFamily(Path dir, ColumnFamily family) {
        change(
                dir,
                (rocks, handles) -> {
                    for (ColumnFamilyHandle handle : handles) {
                        if (Arrays.equals(handle.getName(), family.nameBytes())) {
                            rocks.dropColumnFamily(handle);
                        }
                    }
                });
    }

    private interface Change {
        void make(RocksDB rocks, List<ColumnFamilyHandle> handles) throws RocksDBException;
    }

    private static void change(Path dir, Change change) {
        List<ColumnFamilyDescriptor> present = new ArrayList<>();
        List<ColumnFamilyHandle> handles = new ArrayList<>();
        try (Options options = new Options()) {
            for (byte[] name : RocksDB.listColumnFamilies(options, dir.toString())) {
                present.add(new ColumnFamilyDescriptor(name));
            }
            try (RocksDB rocks = RocksDB.open(dir.toString(), present, handles)) {
                change.make(rocks, handles);
                handles.forEach(ColumnFamilyHandle::close);
            }
        } catch (RocksDBException e) {
            throw new AssertionError(e);
        }
    }
}
