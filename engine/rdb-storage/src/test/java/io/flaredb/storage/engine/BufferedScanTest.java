package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.CountPage;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.DeadlineConverter;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.meta.DeadlineOffsets;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.storage.rocks.EntrySnapshot;
import io.flaredb.storage.rocks.MergedSnapshot;
import io.flaredb.storage.rocks.RocksStore;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.NavigableMap;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.rocksdb.RocksDBException;

/** Tests reads that merge the write buffer with RocksDB against a sorted map. */
@Timeout(120)
final class BufferedScanTest {
    private static final int KEYS = 3_000;

    @TempDir Path dir;
    private DataDirectory directory;
    private RocksHandle handle;
    private RocksStore store;
    private KvView reader;

    @BeforeEach
    void open() {
        directory = DataDirectory.lock(dir);
        handle = RocksHandle.open(directory, EngineFixture.SMALL);
        store = handle.use(opened -> opened);
        KvReader stored = new KvReader(handle);
        reader =
                new AbstractKvView() {
                    @Override
                    <T extends @Nullable Object> T atSnapshot(Function<EntrySnapshot, T> query) {
                        return stored.atSnapshot(query);
                    }

                    @Override
                    DeadlineConverter toRegionTime() {
                        return DeadlineConverter.toRegionTime(DeadlineOffsets.NONE);
                    }

                    @Override
                    public @Nullable Bytes get(Bytes key) {
                        return stored.get(key);
                    }

                    @Override
                    public @Nullable CasValue getVersioned(Bytes key) {
                        return stored.getVersioned(key);
                    }

                    @Override
                    public @Nullable Bytes getLease(Bytes leaseId) {
                        return stored.getLease(leaseId);
                    }
                };
    }

    @AfterEach
    void close() {
        handle.close();
        directory.close();
    }

    @Test
    void scansCountsAndBatchGetsDoNotDrain() throws RocksDBException {
        store.writeWithoutWal(setAll(new WriteSet(), 1, new byte[1]));
        assertThat(reader.scan(new RangeScan(KeyRange.ALL, 9, 99)).entries()).hasSize(1);
        assertThat(reader.count(KeyRange.ALL, 9)).isEqualTo(new CountPage(1, null));
        assertThat(reader.getAll(List.of(key(0)), 99))
                .isEqualTo(new BatchPage<>(List.of(KvReader.rawEntry(key(0), new byte[1])), 1));
        assertThat(store.buffered(ColumnFamily.RAW, key(0))).isNotNull();
    }

    @Test
    void scanOverManyBufferedDeletionsStartsADrain() throws RocksDBException {
        store.writeWithoutWal(setAll(new WriteSet(), KEYS, null));
        assertThat(reader.scan(new RangeScan(KeyRange.ALL, 1, 1)).entries()).isEmpty();
        await().until(() -> store.buffered(ColumnFamily.RAW, key(0)) == null);
    }

    @ParameterizedTest
    @ValueSource(longs = {1, 2})
    void snapshotMatchesTheModelDespiteLaterWrites(long seed) throws RocksDBException {
        Random random = new Random(seed);
        TreeMap<Bytes, Bytes> model = new TreeMap<>();
        for (int step = 0; step < 200; step++) {
            TreeMap<Bytes, Bytes> earlier = new TreeMap<>(model);
            try (MergedSnapshot before = store.mergedSnapshot()) {
                writeRandomly(random, model);
                try (MergedSnapshot after = store.mergedSnapshot()) {
                    checkRandomScan(random, after, model);
                }
                checkRandomScan(random, before, earlier);
            }
        }
    }

    /** Every write replaces all keys with its own number, so a torn scan has two values. */
    @Test
    void concurrentScansSeeWholeWritesInOrder() throws Exception {
        int keys = 1_100; // enough for a range tombstone
        AtomicInteger committed = new AtomicInteger();
        store.writeWithoutWal(setAll(new WriteSet(), keys, new byte[1]));
        try (ExecutorService executor = Executors.newSingleThreadExecutor()) {
            Future<?> writer =
                    executor.submit(() -> {
                        for (int number = 1; number < 256; number++) {
                            WriteSet writes = new WriteSet();
                            if (number % 5 == 0) {
                                writes.add(new RangeDeletion(ColumnFamily.RAW, KeyRange.ALL));
                            }
                            store.writeWithoutWal(setAll(writes, keys, new byte[] {(byte) number}));
                            committed.set(number);
                            if (number % 3 == 0) {
                                drain();
                            }
                        }
                        return true;
                    });
            for (boolean reverse = false; !writer.isDone(); reverse = !reverse) {
                int oldest = committed.get();
                List<RawEntry> entries =
                        reader.scan(
                                        new RangeScan(
                                                KeyRange.ALL, KEYS, Long.MAX_VALUE, reverse, false))
                                .entries();
                Bytes value = entries.getFirst().value();
                assertThat(entries).hasSize(keys).allMatch(entry -> entry.value().equals(value));
                assertThat(value.unsafeArray()[0] & 0xff).isGreaterThanOrEqualTo(oldest);
            }
            writer.get();
        }
    }

    private void writeRandomly(Random random, NavigableMap<Bytes, Bytes> model)
            throws RocksDBException {
        WriteSet writes = new WriteSet();
        if (random.nextInt(25) == 0) {
            KeyRange range = range(random);
            writes.add(new RangeDeletion(ColumnFamily.RAW, range));
            model.keySet().removeIf(range::contains);
        }
        for (int i = random.nextInt(1 << random.nextInt(12)); i >= 0; i--) {
            Bytes key = key(random.nextInt(KEYS));
            byte[] value = new byte[random.nextInt(100) == 0 ? 2_000 : random.nextInt(8)];
            random.nextBytes(value);
            switch (random.nextInt(6)) {
                case 0 -> writes.add(new Mutation(ColumnFamily.CAS, key, value));
                case 1 -> {
                    writes.add(new Mutation(ColumnFamily.RAW, key, null));
                    model.remove(key);
                }
                default -> {
                    writes.add(new Mutation(ColumnFamily.RAW, key, value));
                    model.put(key, Bytes.wrap(value));
                }
            }
        }
        store.writeWithoutWal(writes);
        if (random.nextInt(25) == 0) {
            drain();
        }
    }

    private static void checkRandomScan(
            Random random, MergedSnapshot snapshot, NavigableMap<Bytes, Bytes> model) {
        RangeScan scan =
                new RangeScan(
                        range(random),
                        1 + random.nextInt(KEYS / 4),
                        Long.MAX_VALUE,
                        random.nextBoolean(),
                        random.nextInt(4) == 0);
        List<RawEntry> expected =
                (scan.reverse() ? model.descendingMap() : model)
                        .entrySet().stream()
                                .filter(entry -> scan.range().contains(entry.getKey()))
                                .limit(scan.limit())
                                .map(entry ->
                                        new RawEntry(
                                                entry.getKey(),
                                                scan.keysOnly() ? Bytes.EMPTY : entry.getValue()))
                                .toList();
        assertThat(KvReader.scan(snapshot, ColumnFamily.RAW, scan, KvReader::rawEntry).entries())
                .as("%s", scan)
                .isEqualTo(expected);
    }

    private void drain() {
        store.release(store.snapshot());
    }

    private static WriteSet setAll(WriteSet writes, int keys, byte @Nullable [] value) {
        for (int i = 0; i < keys; i++) {
            writes.add(new Mutation(ColumnFamily.RAW, key(i), value));
        }
        return writes;
    }

    private static KeyRange range(Random random) {
        return new KeyRange(
                random.nextInt(3) == 0 ? Bytes.EMPTY : key(random.nextInt(KEYS)),
                random.nextInt(3) == 0 ? Bytes.EMPTY : key(random.nextInt(KEYS)));
    }

    /** The keys include bytes above 0x7f, and prefixes of each other. */
    private static Bytes key(int number) {
        return Bytes.wrap(Arrays.copyOf(new byte[] {(byte) number}, 1 + number / 256));
    }
}
