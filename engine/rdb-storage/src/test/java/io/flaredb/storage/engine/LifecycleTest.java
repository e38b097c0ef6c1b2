package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.DataDirectoryInUseException;
import io.flaredb.storage.EngineFixture;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

final class LifecycleTest extends EngineFixture {
    private static final Bytes KEY = Bytes.utf8("k");

    @Test
    void closeIsIdempotent() {
        engine.close();
        engine.close();
    }

    @Test
    void secondCloseDoesNotReleaseAnotherEnginesLock() {
        engine.close();
        try (StorageEngine next = StorageEngine.open(dir, SMALL)) {
            engine.close();
            assertThatThrownBy(() -> StorageEngine.open(dir, SMALL))
                    .isInstanceOf(DataDirectoryInUseException.class);
            assertThat(next.get(KEY)).isNull();
        }
    }

    @Test
    void reportsDeletedDataDirectory() {
        Path directory = dir.resolve("doomed");
        try (StorageEngine doomed = StorageEngine.open(directory, SMALL)) {
            // RocksDB may create or delete a file during the walk.
            await().ignoreException(UncheckedIOException.class)
                    .until(() -> {
                        try (Stream<Path> tree = Files.walk(directory)) {
                            tree.sorted(Comparator.reverseOrder())
                                    .forEach(file -> file.toFile().delete());
                        }
                        return !Files.exists(directory);
                    });
            await().untilAsserted(() ->
                    assertThat(doomed.spaceGuard().notWritableReason())
                            .isEqualTo("it has been deleted"));
        }
    }

    @Test
    void rejectsAllOperationsAfterClose() {
        StorageBatch batch = engine.newBatch(REGION);
        at(batch, 1).put(KEY, KEY);
        engine.close();
        assertClosed(batch::commit);
        batch.close();
        assertClosed(() -> engine.get(KEY));
        assertClosed(() -> engine.getVersioned(KEY));
        assertClosed(() -> engine.getAll(List.of(KEY), 1));
        assertClosed(() -> engine.scan(KeyRange.ALL, 1, 1));
        assertClosed(() -> engine.scanVersioned(new RangeScan(KeyRange.ALL, 1, 1)));
        assertClosed(() -> engine.approximateSizesBytes(List.of(KeyRange.ALL)));
        assertClosed(() -> put("k", "v"));
        assertClosed(() -> swap("k", 0, "v"));
        assertClosed(() -> engine.putRegion(REGION, new byte[0]));
        assertClosed(() -> engine.removeRegion(REGION));
        assertClosed(engine::stats);
    }

    @Test
    @Timeout(60)
    void closeWaitsForReadsInFlight() throws Exception {
        for (int i = 0; i < 100; i++) {
            put("k" + i, "v");
        }
        int readers = 4;
        CountDownLatch reading = new CountDownLatch(readers);
        List<Future<?>> all = new ArrayList<>();
        try (ExecutorService threads = Executors.newFixedThreadPool(readers)) {
            for (int i = 0; i < readers; i++) {
                all.add(threads.submit(() -> readUntilClosed(reading)));
            }
            reading.await();
            engine.close(); // freeing memory that a reader uses would crash the JVM
        }
        for (Future<?> reader : all) {
            reader.get();
        }
    }

    private void readUntilClosed(CountDownLatch reading) {
        boolean counted = false;
        while (true) {
            try {
                assertThat(engine.scan(KeyRange.ALL, 1_000, 1_000_000).entries()).hasSize(100);
                assertThat(engine.get(Bytes.utf8("k1"))).isNotNull();
            } catch (IllegalStateException closed) {
                return;
            }
            if (!counted) {
                reading.countDown();
                counted = true;
            }
        }
    }

    private static void assertClosed(ThrowingCallable use) {
        assertThatThrownBy(use)
                .isInstanceOf(IllegalStateException.class)
                .hasMessageEndingWith("is closed");
    }
}
