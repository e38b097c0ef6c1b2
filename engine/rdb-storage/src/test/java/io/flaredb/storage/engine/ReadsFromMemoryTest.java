package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.cas.CasValue;
import org.junit.jupiter.api.Test;
import org.rocksdb.RocksDBException;

/** Tests memory-only reads of entries that are not in the row cache yet. */
final class ReadsFromMemoryTest extends EngineFixture {
    private static final int RECORDS = 1_000;

    @Test
    void returnsNullForUncachedEntries() throws RocksDBException {
        for (int i = 0; i < RECORDS; i++) {
            put("k" + i, "v" + i);
            swap("k" + i, 0, "v" + i);
        }
        compactAndReopen();

        for (int i = 0; i < RECORDS; i++) {
            Bytes key = Bytes.utf8("k" + i);
            assertThat(engine.getFromMemory(key)).isNull();
            assertThat(engine.getVersionedFromMemory(key)).isNull();
            Bytes absent = Bytes.utf8("k" + i + "-");
            assertThat(engine.getFromMemory(absent)).isNull();
            assertThat(engine.getVersionedFromMemory(absent)).isNull();
        }
        assertThat(engine.get(Bytes.utf8("k0-")))
                .as("a spurious value must not be cached")
                .isNull();
        for (int i = 0; i < RECORDS; i++) {
            Bytes key = Bytes.utf8("k" + i);
            CasValue versioned = new CasValue(1, Bytes.utf8("v" + i), null);
            assertThat(engine.get(key)).isEqualTo(Bytes.utf8("v" + i));
            assertThat(engine.getFromMemory(key)).isEqualTo(Bytes.utf8("v" + i));
            assertThat(engine.getVersioned(key)).isEqualTo(versioned);
            assertThat(engine.getVersionedFromMemory(key)).isEqualTo(versioned);
        }
    }

    @Test
    void emptyValueIsFoundByDiskRead() throws RocksDBException {
        put("k", "");
        compactAndReopen();

        assertThat(engine.getFromMemory(Bytes.utf8("k"))).isNull();
        assertThat(engine.get(Bytes.utf8("k"))).isEqualTo(Bytes.EMPTY);
    }

    @Test
    void doesNotProbeTheMemtable() {
        put("k", "v");
        assertThat(engine.getFromMemory(Bytes.utf8("k"))).isNull();
    }

    private void compactAndReopen() throws RocksDBException {
        engine.close();
        compact(dir);
        engine = StorageEngine.open(dir, SMALL);
    }
}
