package io.flaredb.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasKv;
import io.flaredb.client.FlareDb;
import io.flaredb.client.VersionedValue;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** An update succeeds even if its function is always slower than the other writers of its key. */
class ContentionTest {
    private static final Bytes KEY = Bytes.utf8("k");

    /**
     * How long the slow function waits for another write before it concludes that none can come.
     */
    private static final long QUIET_NANOS = TimeUnit.MILLISECONDS.toNanos(60);

    @TempDir Path dataDir;

    @Test
    void slowUpdateSucceedsAgainstOtherClients() {
        try (LocalCluster cluster = LocalCluster.start(dataDir);
                FlareDb slow =
                        FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS);
                FlareDb first =
                        FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS);
                FlareDb second =
                        FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS)) {
            assertProgress(slow.cas().stale(), List.of(first.cas(), second.cas()));
        }
    }

    @Test
    void slowUpdateSucceedsInEmbeddedStore() {
        try (FlareDb db = FlareDb.openEmbedded(dataDir, LocalCluster.CLIENT_OPTIONS)) {
            assertProgress(db.cas(), List.of(db.cas(), db.cas()));
        }
    }

    private static void assertProgress(CasKv slow, List<CasKv> rivals) {
        assertProgress(slow, rivals, rival -> rival.update(KEY, ContentionTest::plusOne));
        assertProgress(slow, rivals, rival -> rival.increment(KEY, 1));
    }

    private static void assertProgress(CasKv slow, List<CasKv> rivals, Consumer<CasKv> addOne) {
        long before = slow.increment(KEY, 0).value();
        AtomicBoolean stopped = new AtomicBoolean();
        AtomicLong rivalWrites = new AtomicLong();
        List<CompletableFuture<Void>> running =
                rivals.stream()
                        .map(rival ->
                                CompletableFuture.runAsync(
                                        () -> {
                                            while (!stopped.get()) {
                                                addOne.accept(rival);
                                                rivalWrites.incrementAndGet();
                                            }
                                        },
                                        task -> new Thread(task, "rival").start()))
                        .toList();
        AtomicInteger runs = new AtomicInteger();
        try {
            slow.update(
                    KEY,
                    old -> {
                        assertThat(runs.incrementAndGet()).as("attempts").isLessThan(10);
                        // The first attempt always loses, and a later one loses unless the rivals
                        // are blocked.
                        long start = System.nanoTime();
                        while (slow.get(KEY).map(VersionedValue::value).equals(old)
                                && (runs.get() == 1 || System.nanoTime() - start < QUIET_NANOS)) {
                            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(1));
                        }
                        return plusOne(old);
                    });
        } finally {
            stopped.set(true);
        }
        running.forEach(CompletableFuture::join);
        assertThat(slow.increment(KEY, 0).value()).isEqualTo(before + rivalWrites.get() + 1);
    }

    private static Bytes plusOne(Optional<Bytes> value) {
        return Bytes.utf8(Long.toString(Long.parseLong(value.orElseThrow().utf8()) + 1));
    }
}
