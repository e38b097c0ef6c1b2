package io.flaredb.storage.rocks;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.cache.RowCache;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.rocks.GarbageEstimator.NewerEntries;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.CompactionOptions;
import org.rocksdb.RocksDBException;

class GarbageEstimatorTest {
    private static final NewerEntries EMPTY_MEMTABLE = new NewerEntries(0, 0, 0);

    @Test
    void findsDeletedEntriesThatACompactionMovedWithoutTheirRangeTombstone(@TempDir Path dir)
            throws RocksDBException {
        try (DataDirectory directory = DataDirectory.lock(dir);
                RocksStore store =
                        RocksStore.open(directory, StorageOptions.defaults(), new RowCache(0));
                CompactionOptions options = new CompactionOptions()) {
            ColumnFamilyHandle raw = store.handle(ColumnFamily.RAW);
            for (int i = 0; i < 1_000; i++) {
                store.rocks().put(raw, ("k" + i).getBytes(UTF_8), new byte[100]);
            }
            store.flush();
            store.rocks().deleteRange(raw, new byte[] {'k'}, new byte[] {'l'});
            store.flush();
            GarbageEstimator estimator = new GarbageEstimator(store, ColumnFamily.RAW);
            SstLayout before = new SstLayout(store.rocks(), raw);
            estimator.update(before, EMPTY_MEMTABLE, List.of(KeyRange.ALL), false, () -> false);

            int lastLevel = store.familyOptions().numLevels() - 1;
            store.rocks()
                    .compactFiles(
                            options,
                            raw,
                            List.of(before.files().getLast().path),
                            lastLevel,
                            0,
                            null);
            SstLayout after = new SstLayout(store.rocks(), raw);
            estimator.update(after, EMPTY_MEMTABLE, List.of(), false, () -> false);

            SstFile moved = after.files().getLast();
            assertThat(moved.entries).isEqualTo(1_000);
            assertThat(estimator.garbageBytes(moved)).isEqualTo(moved.sizeBytes);
        }
    }
}
