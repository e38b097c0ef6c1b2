package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.StorageOptions;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

final class RangeEstimatorTest extends EngineFixture {
    private static final int KEYS = 8_000;
    private static final long READ_ALL = 8 << 20;

    @Override
    protected StorageOptions options() {
        return new StorageOptions(32 << 20, 32 << 20, 1 << 20);
    }

    private static Bytes key(int index) {
        return Bytes.utf8("p".repeat(100) + "%08d".formatted(index));
    }

    /** The first quarter is raw, and the rest is in the CAS key space. */
    private void load() {
        Random random = new Random(1);
        write(batch -> {
            for (int i = 0; i < KEYS; i++) {
                byte[] value = new byte[400];
                random.nextBytes(value);
                if (i < KEYS / 4) {
                    batch.put(key(i), Bytes.wrap(value));
                } else {
                    batch.compareAndSwap(key(i), 0, Bytes.wrap(value));
                }
            }
        });
        put("a", "outlier");
        put("z", "outlier");
    }

    @Test
    void findsTheMiddleOfASmallRangeByReadingIt() {
        load();

        assertThat(engine.rangeEstimator().middle(KeyRange.ALL, READ_ALL))
                .isBetween(key(3_100), key(4_900));
        assertThat(engine.rangeEstimator().estimate(KeyRange.ALL, READ_ALL).keys())
                .isEqualTo(KEYS + 2);
    }

    @Test
    void estimatesALargeRangeInMemtablesAndInFiles() {
        load();
        // The estimate for a memtable depends on the random shape of its skip list.
        assertThat(engine.rangeEstimator().middle(KeyRange.ALL, 1 << 17))
                .isBetween(key(1), key(KEYS - 1));

        reopen();

        assertThat(engine.rangeEstimator().middle(KeyRange.ALL, 1 << 17))
                .isBetween(key(3_000), key(5_000));
        assertThat(engine.rangeEstimator().estimate(KeyRange.ALL, 1 << 17).keys())
                .isBetween(7_000L, 9_000L);
    }

    @Test
    void ignoresDeletedAndOverwrittenEntries() {
        put("a", "old");
        put("b", "old");
        reopen();
        put("a", "newer");
        write(batch -> batch.delete(Bytes.utf8("b")));

        assertThat(engine.rangeEstimator().estimate(KeyRange.ALL, 100))
                .isEqualTo(new RangeEstimator.Estimate(6, 1, true));
        assertThat(engine.rangeEstimator().middle(KeyRange.ALL, 100)).isNull();
    }

    @Test
    void discountsTheDeadDataOfALargeRangeThatASnapshotRetains() {
        load();
        try (var ignored = engine.pin()) {
            engine.replicas().flush();
            write(batch -> {
                batch.deleteRange(KeyRange.ALL);
                for (int i = KEYS / 4; i < KEYS; i++) {
                    if (i % 3 != 0) {
                        batch.compareAndDelete(key(i), 1);
                    }
                }
            });
            engine.replicas().flush();
            RangeEstimator.Estimate estimate =
                    engine.rangeEstimator().estimate(KeyRange.ALL, 1 << 18);
            assertThat(estimate.bytes()).isBetween(800_000L, 1_300_000L);
            assertThat(estimate.keys()).isBetween(1_600L, 2_400L);
        }
    }

    @Test
    void middleHasNoMoreOfAKeyThanItNeeds() {
        write(batch -> {
            for (String name :
                    List.of("ada", "barbara", "edsger", "grace", "leslie", "nancy", "tony")) {
                for (int i = 100; i < 500; i++) {
                    batch.put(
                            Bytes.utf8("other/" + name + "@example.com/" + i),
                            Bytes.wrap(new byte[400]));
                }
            }
        });

        assertThat(engine.rangeEstimator().middle(KeyRange.ALL, READ_ALL))
                .isBetween(Bytes.utf8("other/f"), Bytes.utf8("other/l"))
                .extracting(Bytes::size)
                .isEqualTo("other/h".length());
    }
}
