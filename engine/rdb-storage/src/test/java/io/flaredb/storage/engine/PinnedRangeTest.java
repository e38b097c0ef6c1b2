package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.CountPage;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.cas.KeyExpiry;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PinnedRangeTest {
    private static final Bytes A = Bytes.utf8("a");
    private static final Bytes M = Bytes.utf8("m");
    private static final Bytes X = Bytes.utf8("x");
    private static final KeyRange LEFT = new KeyRange(Bytes.EMPTY, M);
    private static final KeyRange RIGHT = new KeyRange(M, Bytes.EMPTY);
    private static final RawEntry FIRST = new RawEntry(A, Bytes.utf8("1"));
    private static final RawEntry SECOND = new RawEntry(X, Bytes.utf8("2"));

    private StorageEngine engine;
    private PinnedRange merged;

    private void write(String value) {
        try (StorageBatch batch = engine.newBatch(RegionId.STORE)) {
            for (Bytes key : List.of(A, X)) {
                batch.put(key, Bytes.utf8(value));
                batch.putVersioned(key, key, new ExpiryChange.After(100));
            }
            batch.commit();
        }
    }

    @BeforeEach
    void pinTheHalvesAtDifferentTimes(@TempDir Path dir) {
        engine = StorageEngine.open(dir, new StorageOptions(8 << 20, 1 << 20, 1 << 20));
        write("1");
        PinnedRange left = new PinnedRange(LEFT, engine.pin(), 10);
        write("2");
        merged = left.concat(new PinnedRange(RIGHT, engine.pin(), 30));
        write("3");
    }

    @AfterEach
    void close() {
        merged.close();
        engine.close();
    }

    @Test
    void pagesEndWhereTheNextViewBegins() {
        assertThat(merged.scan(new RangeScan(KeyRange.ALL, 9, 99)))
                .isEqualTo(new ScanPage<>(List.of(FIRST), M));
        assertThat(merged.scan(new RangeScan(KeyRange.ALL, 9, 99, true, false)))
                .isEqualTo(new ScanPage<>(List.of(SECOND), M));
        assertThat(merged.scan(new RangeScan(new KeyRange(Bytes.utf8("b"), Bytes.EMPTY), 9, 99)))
                .isEqualTo(new ScanPage<>(List.of(SECOND), null));
        assertThat(merged.count(KeyRange.ALL, 9)).isEqualTo(new CountPage(1, M));
    }

    @Test
    void batchReadsEachKeyFromItsOwnView() {
        assertThat(merged.getAll(List.of(X, A), 99)).isEqualTo(new BatchPage<>(List.of(SECOND), 1));
    }

    @Test
    void remainingTimeUsesTheClockOfEachView() {
        assertThat(merged.getVersioned(A))
                .isEqualTo(new CasValue(1, A, new KeyExpiry.Deadline(90)));
        assertThat(merged.getVersioned(X))
                .isEqualTo(new CasValue(2, X, new KeyExpiry.Deadline(70)));
    }

    @Test
    void sliceOutlivesItsOrigin() {
        try (PinnedRange slice = merged.slice(RIGHT)) {
            merged.close();
            assertThat(slice.get(X)).isEqualTo(SECOND.value());
            assertThat(slice.covers(KeyRange.ALL)).isFalse();
        }
    }
}
