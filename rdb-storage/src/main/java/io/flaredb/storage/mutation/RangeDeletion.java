package io.flaredb.storage.mutation;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.rocks.RocksStore;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.Slice;
import org.rocksdb.WriteBatch;

/** Deletes all records of a column family from a key on and below another. */
public record RangeDeletion(ColumnFamily family, byte[] startInclusive, byte[] endExclusive) {
    /** Whether there is anything to delete, as far as that can be read. */
    public boolean isNeeded(RocksStore database) {
        try (Slice end = new Slice(endExclusive);
                ReadOptions upToEnd = new ReadOptions().setIterateUpperBound(end);
                RocksIterator records = database.iterator(family, upToEnd)) {
            records.seek(startInclusive);
            database.checkEnd(records);
            return records.isValid();
        } catch (StorageException e) { // it is to go, whatever is wrong with it
            return true;
        }
    }

    public void fill(RocksStore database, WriteBatch batch) throws RocksDBException {
        batch.deleteRange(database.handle(family), startInclusive, endExclusive);
    }
}
