package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.withinPercentage;
import static org.awaitility.Awaitility.await;

import com.google.common.collect.Iterables;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.KeyValue;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.it.load.Load;
import io.flaredb.it.load.Pacer;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.it.process.ReplicaInspector;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.SplittableRandom;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests that regions split as the data grows, move to a new node, and merge after a deletion, while
 * clients write. Plots the run in {@code target/scale-out.png}.
 */
@Tag("full")
class ScaleOutIT {
    private static final int REGION_MIB = Integer.getInteger("flaredb.it.regionMib", 1);
    private static final long REGION_BYTES = (long) REGION_MIB << 20;
    private static final int REGIONS = 16;
    private static final int VALUE_BYTES = 4_096;
    private static final int BATCH_KEYS = 32;

    /** The import writes half a region per second, and at most 4 MiB. */
    private static final int BATCHES_PER_SECOND = Math.min(4 * REGION_MIB, 32);

    private static final KeyRange IMPORTED = KeyRange.startingWith(Bytes.utf8("data/"));

    @TempDir Path directory;

    @Test
    void regionsSplitMoveToANewNodeAndMergeAgain() throws Exception {
        try (NodeCluster cluster =
                new NodeCluster(
                                directory,
                                3,
                                "--region-max-size=" + REGION_MIB + "MiB",
                                "--region-merge-delay=10s")
                        .init()) {
            FlareDb db =
                    cluster.client(FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(30)));
            assertThat(db.cluster().regions()).hasSize(1);
            try (Load load = new Load(db, 1)) {
                load.awaitWrites(2_000);
                NavigableSet<Bytes> keys;
                try (ScaleOutPlot plot =
                        new ScaleOutPlot(
                                db.cluster(), load.report(), Path.of("target/scale-out.png"))) {
                    plot.mark("import");
                    keys = importUntilSplit(db);
                    awaitRegions(
                            db,
                            regions ->
                                    assertThat(regions)
                                            .allMatch(region ->
                                                    region.approximateSizeBytes() <= REGION_BYTES));

                    plot.mark("add a node");
                    long added = cluster.add().storeId();
                    awaitRegions(db, regions -> checkShare(regions, added));

                    plot.mark("delete");
                    deleteMost(db, keys);
                    awaitRegions(
                            db,
                            regions -> assertThat(regions).hasSizeLessThanOrEqualTo(REGIONS / 3));
                    load.awaitWrites(2_000);
                }
                load.pause();
                load.check(false);
                assertThat(load.report().violations()).isEmpty();
                assertThat(load.report().firstFailures()).isEmpty();
                assertThat(db.raw().scan(IMPORTED))
                        .allMatch(entry -> entry.value().equals(valueOf(entry.key())))
                        .extracting(KeyValue::key)
                        .containsExactlyElementsOf(keys);
                ReplicaInspector.awaitConsistent(cluster, db, 3);
            } finally {
                System.out.println(cluster);
            }
        }
    }

    private static NavigableSet<Bytes> importUntilSplit(FlareDb db) {
        NavigableSet<Bytes> keys = new TreeSet<>();
        SplittableRandom random = new SplittableRandom(1);
        Pacer pacer = new Pacer(BATCHES_PER_SECOND);
        while (db.cluster().regions().size() < REGIONS
                && (long) keys.size() * VALUE_BYTES < REGIONS * REGION_BYTES) {
            pacer.await();
            Map<Bytes, Bytes> batch = new HashMap<>();
            for (int i = 0; i < BATCH_KEYS; i++) {
                Bytes key = Bytes.utf8("data/%016x".formatted(random.nextLong()));
                batch.put(key, valueOf(key));
            }
            db.raw().batchPut(batch);
            keys.addAll(batch.keySet());
        }
        awaitRegions(db, regions -> assertThat(regions).hasSizeGreaterThanOrEqualTo(REGIONS));
        assertThat(db.raw().count(IMPORTED)).isEqualTo(keys.size());
        return keys;
    }

    /** Deletes 15/16 of the keys, half of them individually. */
    private static void deleteMost(FlareDb db, NavigableSet<Bytes> keys) {
        Bytes start = Bytes.utf8("data/08");
        Bytes middle = Bytes.utf8("data/80");
        Bytes end = Bytes.utf8("data/f8");
        db.raw().deleteRange(new KeyRange(start, middle));
        Iterables.partition(keys.subSet(middle, end), 256)
                .forEach(window ->
                        window.stream()
                                .map(db.raw().async()::delete)
                                .toList()
                                .forEach(CompletableFuture::join));
        keys.subSet(start, end).clear();
    }

    private static Bytes valueOf(Bytes key) {
        byte[] value = new byte[VALUE_BYTES];
        new SplittableRandom(key.hashCode()).nextBytes(value);
        return Bytes.wrap(value);
    }

    private static void checkShare(List<RegionInfo> regions, long storeId) {
        assertThat(regions).allMatch(region -> region.peerStoreIds().size() == 3);
        Map<Long, Long> bytes = ScaleOutPlot.bytesPerStore(regions);
        long share = bytes.values().stream().mapToLong(Long::longValue).sum() / 4;
        assertThat(bytes.getOrDefault(storeId, 0L))
                .isPositive()
                .isCloseTo(share, withinPercentage(15));
    }

    /** Waits until the check has passed for several heartbeats in a row. */
    private static void awaitRegions(FlareDb db, Consumer<List<RegionInfo>> check) {
        await().atMost(FlareProcess.DEADLINE)
                .pollInterval(Duration.ofMillis(500))
                .during(Duration.ofSeconds(3))
                .untilAsserted(() -> check.accept(db.cluster().regions()));
    }
}
