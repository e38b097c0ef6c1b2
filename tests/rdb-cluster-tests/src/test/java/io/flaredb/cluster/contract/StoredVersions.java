package io.flaredb.cluster.contract;

import io.flaredb.bytes.Bytes;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.DBOptions;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

/**
 * Writes versions directly into a closed store, for values that a test could not reach by
 * incrementing.
 */
final class StoredVersions {
    private StoredVersions() {}

    static void put(Path store, Bytes key, long version, Bytes value) {
        byte[] record =
                ByteBuffer.allocate(Long.BYTES + value.size())
                        .putLong(version)
                        .put(value.unsafeArray())
                        .array();
        List<ColumnFamilyHandle> handles = new ArrayList<>();
        try (Options options = new Options();
                DBOptions dbOptions = new DBOptions()) {
            List<ColumnFamilyDescriptor> families = new ArrayList<>();
            for (byte[] name : RocksDB.listColumnFamilies(options, store.toString())) {
                families.add(new ColumnFamilyDescriptor(name));
            }
            try (RocksDB db = RocksDB.open(dbOptions, store.toString(), families, handles)) {
                for (ColumnFamilyHandle handle : handles) {
                    if (new String(handle.getName(), StandardCharsets.UTF_8).equals("cas")) {
                        db.put(handle, key.unsafeArray(), record);
                    }
                }
                handles.forEach(ColumnFamilyHandle::close);
            }
        } catch (RocksDBException e) {
            throw new IllegalStateException(e);
        }
    }
}
