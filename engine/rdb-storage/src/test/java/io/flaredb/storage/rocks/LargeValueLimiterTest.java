package io.flaredb.storage.rocks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.cache.RowCache;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.MutableColumnFamilyOptions;
import org.rocksdb.RocksDBException;

class LargeValueLimiterTest {
    private static final ColumnFamily RAW = ColumnFamily.RAW;

    /** Level 0 may have five files with such a value, and one scan of them fits. */
    private static final int HUGE_BYTES = (int) (HeapBudget.PINNED_BLOCKS.bytes() / 16);

    @TempDir Path dir;
    private DataDirectory directory;
    private RocksStore store;

    @BeforeEach
    void openWithoutCompactions() throws RocksDBException {
        directory = DataDirectory.lock(dir);
        store = RocksStore.open(directory, EngineFixture.SMALL, new RowCache(0));
        setCompacting(false);
    }

    @AfterEach
    void close() {
        store.close();
        directory.close();
    }

    @Test
    void largeValueWaitsUntilLevel0IsCompacted() throws Exception {
        addLevel0Files(5);
        AtomicInteger pauses = new AtomicInteger();
        var limiter =
                new LargeValueLimiter(
                        store,
                        HeapBudget.PINNED_BLOCKS.bytes(),
                        () -> {
                            if (pauses.incrementAndGet() == 3) {
                                store.compact(RAW, KeyRange.ALL);
                            }
                        });

        limiter.awaitLevel0(hugeValues(1));

        assertThat(pauses).hasValue(3);
    }

    @Test
    void writeOfManyLargeValuesWaitsOnlyOnceWhileCompactionIsPaused() throws Exception {
        addLevel0Files(5);
        AtomicInteger pauses = new AtomicInteger();

        new LargeValueLimiter(store, HeapBudget.PINNED_BLOCKS.bytes(), pauses::incrementAndGet)
                .awaitLevel0(hugeValues(3));

        assertThat(pauses).hasValue(LargeValueLimiter.MAX_POLLS);
    }

    @Test
    void largeValueMakesAShortLevel0ABacklogUntilItIsCompacted() throws Exception {
        addLevel0Files(5);

        write(HUGE_BYTES);

        assertThat(store.get(RAW, key(HUGE_BYTES).unsafeArray())).hasSize(HUGE_BYTES);
        assertThat(store.compactionBacklog())
                .isGreaterThanOrEqualTo(RocksOptionsFactory.LEVEL_0_STOP_FILES);
        setCompacting(true);
        await().until(() -> store.compactionBacklog() < 4);
    }

    private static List<Mutation> hugeValues(int count) {
        return Collections.nCopies(count, new Mutation(RAW, key(HUGE_BYTES), new byte[HUGE_BYTES]));
    }

    @Test
    void smallValuesDoNotCountAsABacklog() throws Exception {
        addLevel0Files(20);

        assertThat(store.compactionBacklog()).isEqualTo(20);
    }

    @Test
    void scanWaitsForAnotherOnceAReadHasFoundALargeValue() throws Exception {
        store.rocks().put(store.handle(RAW), new byte[1], new byte[HUGE_BYTES]);
        addLevel0Files(5);
        try (var _ = store.largeValues().reserveScan(RAW)) {
            assertThat(scan()).isTrue();
        }
        try (RangeCursor cursor = store.cursor(RAW, KeyRange.ALL, false)) {
            assertThat(cursor.next()).isTrue();
            assertThat(cursor.valueSize()).isEqualTo(HUGE_BYTES);
        }

        FutureTask<Boolean> second;
        try (var _ = store.largeValues().reserveScan(RAW)) {
            second = startUntilWaitingOrDone(this::scan);
            assertThat(second).isNotDone();
        }

        assertThat(second.get()).isTrue();
    }

    @Test
    void levelsAndFilesShrinkWithTheMemtable() {
        assertThat(store.familyOptions().maxBytesForLevelBase()).isLessThanOrEqualTo(32 << 20);
        assertThat(store.familyOptions().targetFileSizeBase()).isLessThanOrEqualTo(8 << 20);
    }

    private boolean scan() {
        try (var _ = store.largeValues().reserveScan(RAW)) {
            return true;
        }
    }

    private static FutureTask<Boolean> startUntilWaitingOrDone(Callable<Boolean> work) {
        FutureTask<Boolean> task = new FutureTask<>(work);
        Thread thread = Thread.ofPlatform().start(task);
        await().until(() ->
                switch (thread.getState()) {
                    case WAITING, TIMED_WAITING, TERMINATED -> true;
                    case NEW, RUNNABLE, BLOCKED -> false;
                });
        return task;
    }

    private void addLevel0Files(int files) throws RocksDBException {
        for (int i = 0; i < files; i++) {
            write(1);
            store.flush();
        }
    }

    private boolean write(int valueBytes) throws RocksDBException {
        WriteSet writes = new WriteSet();
        writes.add(new Mutation(RAW, key(valueBytes), new byte[valueBytes]));
        store.writeWithoutWal(writes);
        return true;
    }

    private static Bytes key(int valueBytes) {
        return Bytes.utf8("k" + valueBytes);
    }

    private void setCompacting(boolean compacting) throws RocksDBException {
        store.rocks()
                .setOptions(
                        store.handle(RAW),
                        MutableColumnFamilyOptions.builder()
                                .setDisableAutoCompactions(!compacting)
                                .build());
    }
}
