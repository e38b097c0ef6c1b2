package io.flaredb.storage.engine;

import static io.flaredb.storage.EngineFixture.REGION;
import static io.flaredb.storage.EngineFixture.SMALL;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.SmallDisk;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.rocks.SkippedTombstones;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;
import java.util.function.ObjIntConsumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class SpaceReclaimerTest {
    private static final int KEYS = 200;
    private static final int VALUE_BYTES = 20_000;
    private static final long ALL_BYTES = (long) KEYS * VALUE_BYTES;

    @TempDir Path temp;
    private final Random random = new Random(1);
    private StorageEngine engine;
    private SpaceReclaimer reclaimer;

    @BeforeEach
    void open() {
        open(temp.resolve("data"));
    }

    private void open(Path directory) {
        engine = StorageEngine.open(directory, SMALL);
        reclaimer = engine.newSpaceReclaimer();
    }

    @AfterEach
    void close() {
        reclaimer.close();
        engine.close();
    }

    @ParameterizedTest
    @CsvSource({
        "keys, false",
        "keys, true",
        "range, false",
        "range, true",
        "overwrite, false",
        "replica, false"
    })
    void reclaimsSpaceWithoutFurtherWrites(String deletion, boolean restart) {
        fill(KEYS);
        deleteAll(deletion);
        if (restart) {
            close();
            open();
        }

        reclaim();

        assertThat(reclaimer.dataBytes()).isLessThan(ALL_BYTES / 10);
    }

    @ParameterizedTest
    @ValueSource(strings = {"keys", "range", "overwrite", "replica"})
    void compactsAsSoonAsNoSnapshotCanReadTheDeletedData(String deletion) throws IOException {
        fill(KEYS);

        PinnedView older = engine.pin();
        deleteAll(deletion);
        reclaim();
        List<Path> waiting = sstFiles();
        reclaim();
        assertNoFileWrittenSince(waiting);

        try (var ignored = engine.pin()) {
            older.close();
            reclaim();

            assertThat(reclaimer.dataBytes()).isLessThan(ALL_BYTES / 10);
        }
    }

    @Test
    void reclaimsDuringContinuousDeletesAndOverlappingSnapshots() {
        fill(KEYS);
        PinnedView open = engine.pin();
        for (int end = 20; end <= KEYS; end += 20) {
            PinnedView next = engine.pin();
            open.close();
            open = next;
            KeyRange range = new KeyRange(key(end - 20), key(end));
            apply(batch -> batch.deleteRange(range));
            reclaimer.compactDeletedData();
        }

        assertThat(reclaimer.dataBytes()).isLessThan(ALL_BYTES * 3 / 4);
        open.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"keys", "range", "overwrite"})
    void reclaimsDataThatAManualCompactionKeptForASnapshot(String deletion) {
        fill(KEYS);
        PinnedView older = engine.pin();
        deleteAll(deletion);
        reclaimer.compactAllData();
        apply(batch -> batch.putVersioned(key(0), noise(1), ExpiryChange.KEEP));

        try (var ignored = engine.pin()) {
            older.close();
            reclaim();

            await().until(() -> reclaimer.dataBytes() < ALL_BYTES / 10);
        }
    }

    @Test
    void reclaimsCasKeys() {
        forKeys(
                KEYS,
                (batch, i) -> batch.putVersioned(key(i), noise(VALUE_BYTES), ExpiryChange.KEEP));
        reclaimer.compactAllData();
        forKeys(KEYS, (batch, i) -> batch.compareAndDelete(key(i), 1));

        reclaim();

        assertThat(reclaimer.dataBytes()).isLessThan(ALL_BYTES / 10);
    }

    @Test
    void reclaimsFewLargeValuesAmongManySmallOnesDuringOtherWrites() {
        apply(batch -> {
            for (int i = 0; i < 20 * KEYS; i++) {
                batch.put(Bytes.utf8("k%06d-%d".formatted(i % KEYS, i)), noise(10));
            }
        });
        fill(KEYS);
        forKeys(KEYS, (batch, i) -> batch.delete(key(i)));

        for (int i = 0; i < 3; i++) {
            apply(batch -> batch.put(Bytes.utf8("a"), noise(10)));
            apply(batch -> batch.put(Bytes.utf8("z"), noise(10)));
            reclaimer.compactDeletedData();
        }

        assertThat(reclaimer.dataBytes()).isLessThan(ALL_BYTES / 10);
        assertThat(engine.count(KeyRange.ALL, 10_000).count()).isEqualTo(20 * KEYS + 2);
    }

    @Test
    void neitherFlushesNorCompactsForFewDeletes() throws IOException {
        fill(KEYS);
        List<Path> before = sstFiles();
        forKeys(KEYS / 20, (batch, i) -> batch.delete(key(20 * i)));

        reclaim();

        assertNoFileWrittenSince(before);
    }

    @Test
    void scanSkipsNoTombstonesAfterReclamation() {
        int keys = 8_000;
        forKeys(keys, (batch, i) -> batch.put(key(i), noise(1)));
        reclaimer.compactAllData();
        forKeys(keys, (batch, i) -> batch.delete(key(i)));
        engine.pin().close(); // drains the write buffer
        assertThat(tombstonesSkippedByCount()).isEqualTo(keys);

        reclaim();

        await().until(() -> tombstonesSkippedByCount() == 0);
    }

    @Test
    void reclaimsPartOfDataThatIsLargerThanFreeSpace() throws Exception {
        int keys = 2_000; // 40 MB
        close();
        try (SmallDisk disk = SmallDisk.mount(temp.resolve("disk"), 64)) {
            open(disk.path().resolve("data"));
            try {
                forKeys(keys, (batch, i) -> batch.put(key(i), noise(VALUE_BYTES)));
                reclaimer.compactAllData();
                disk.fillUpTo(10 << 20);
                forKeys(keys / 5, (batch, i) -> batch.delete(key(5 * i)));
                await().until(() -> engine.spaceGuard().notWritableReason() != null);

                reclaim();

                assertThat(reclaimer.dataBytes()).isLessThan(34_000_000);
                assertThat(engine.count(KeyRange.ALL, keys).count()).isEqualTo(keys * 4 / 5);
                long errors = engine.rocks().use(s -> s.property("rocksdb.background-errors"));
                assertThat(errors).isZero();
            } finally {
                close();
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"keys", "range"})
    void fullDiskReclaimsDataThatWasWrittenAfterAnOpenSnapshot(String deletion) throws Exception {
        close();
        try (SmallDisk disk = SmallDisk.mount(temp.resolve("disk"), 64)) {
            open(disk.path().resolve("data"));
            apply(batch -> batch.put(key(0), noise(10)));
            try (var ignored = engine.pin()) {
                fill(KEYS);
                disk.fillUpTo(10 << 20);
                deleteAll(deletion);
                await().until(() -> engine.spaceGuard().notWritableReason() != null);

                reclaim();
                reclaim();

                assertThat(reclaimer.dataBytes()).isLessThan(ALL_BYTES / 10);
            } finally {
                close();
            }
        }
    }

    @Test
    void fullDiskRarelyRewritesDataThatASnapshotCanRead() throws Exception {
        close();
        try (SmallDisk disk = SmallDisk.mount(temp.resolve("disk"), 64)) {
            open(disk.path().resolve("data"));
            fill(KEYS);
            try (var ignored = engine.pin()) {
                disk.fillUpTo(10 << 20);
                deleteAll("keys");
                await().until(() -> engine.spaceGuard().notWritableReason() != null);
                int rewrites = 0;

                for (int call = 0; call < 40; call++) {
                    apply(batch -> batch.delete(key(0)));
                    List<Path> before = largeSstFiles(disk.path().resolve("data"));
                    reclaimer.compactDeletedData();
                    rewrites +=
                            before.containsAll(largeSstFiles(disk.path().resolve("data"))) ? 0 : 1;
                }

                assertThat(rewrites).isBetween(1, 6);
            } finally {
                close();
            }
        }
    }

    private static List<Path> largeSstFiles(Path directory) throws IOException {
        return sstFiles(directory).stream()
                .filter(file -> file.toFile().length() > 10 * VALUE_BYTES)
                .toList();
    }

    private long tombstonesSkippedByCount() {
        return engine.rocks()
                .use(store -> SkippedTombstones.during(store, () -> engine.count(KeyRange.ALL, 1)));
    }

    private void deleteAll(String deletion) {
        switch (deletion) {
            case "keys" -> forKeys(KEYS, (batch, i) -> batch.delete(key(i)));
            case "range" -> apply(batch -> batch.deleteRange(KeyRange.ALL));
            case "overwrite" -> forKeys(KEYS, (batch, i) -> batch.put(key(i), noise(10)));
            default -> engine.destroyer().destroy(REGION, KeyRange.ALL);
        }
    }

    private void reclaim() {
        for (int i = 0; i < 3; i++) {
            reclaimer.compactDeletedData();
        }
    }

    /** Writes large values to the last level, where RocksDB has no reason to compact them. */
    private void fill(int keys) {
        forKeys(keys, (batch, i) -> batch.put(key(i), noise(VALUE_BYTES)));
        reclaimer.compactAllData();
        assertThat(reclaimer.dataBytes()).isGreaterThan(ALL_BYTES);
    }

    private void forKeys(int keys, ObjIntConsumer<StorageBatch> write) {
        for (int i = 0; i < keys; i++) {
            int index = i;
            apply(batch -> write.accept(batch, index));
        }
    }

    private void apply(Consumer<StorageBatch> writes) {
        try (StorageBatch batch = engine.replicas().newBatch(REGION)) {
            writes.accept(batch);
            batch.commit();
        }
    }

    /** RocksDB can delete the inputs of a compaction after its caller has returned. */
    private void assertNoFileWrittenSince(List<Path> earlier) throws IOException {
        assertThat(sstFiles()).isNotEmpty().isSubsetOf(earlier);
    }

    private List<Path> sstFiles() throws IOException {
        return sstFiles(temp.resolve("data"));
    }

    private static List<Path> sstFiles(Path directory) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.filter(file -> file.toString().endsWith(".sst")).sorted().toList();
        }
    }

    private static Bytes key(int index) {
        return Bytes.utf8("k" + String.valueOf(1_000_000 + index).substring(1));
    }

    private Bytes noise(int size) {
        byte[] bytes = new byte[size];
        random.nextBytes(bytes);
        return Bytes.wrap(bytes);
    }
}
