package io.flaredb.storage.mutation;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.rocks.RocksStore;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * What a batch makes of a record, of whichever column family.
 *
 * @param stored the record as RocksDB keeps it, not to be changed; null: it is deleted
 */
public record Mutation(ColumnFamily family, Bytes key, byte @Nullable [] stored) {
    public void fill(RocksStore database, WriteBatch batch) throws RocksDBException {
        if (stored == null) {
            batch.delete(database.handle(family), key.unsafeArray());
        } else {
            batch.put(database.handle(family), key.unsafeArray(), stored);
        }
    }
}
