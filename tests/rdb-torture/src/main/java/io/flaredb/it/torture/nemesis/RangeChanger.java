package io.flaredb.it.torture.nemesis;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.KeyValue;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.it.load.Pacer;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ThreadDiagnostics;
import io.flaredb.it.torture.workload.KeyPool;
import io.flaredb.it.torture.workload.LoadThreads;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Splits regions at the workload's keys and merges neighbors, on its own threads. Thread-safe once
 * it has started.
 */
public final class RangeChanger {
    private static final int THREADS = 2;
    private static final int MAX_EXTRA_REGIONS = 8;
    private static final String KEY_INITIALS = "0abccefgilsuvwwz";

    private final FlareDb operator;
    private final int initialRegions;
    private final LoadThreads threads;
    private final AtomicLong splits = new AtomicLong();
    private final AtomicLong merges = new AtomicLong();
    private volatile boolean paused;

    public RangeChanger(FlareDb operator, int initialRegions, ProblemLog problems) {
        this.threads = new LoadThreads(problems);
        this.operator = operator;
        this.initialRegions = initialRegions;
    }

    public void start(long seed) {
        for (int i = 0; i < THREADS; i++) {
            Random random = new Random(seed + i);
            threads.add("range-changer-" + i, Double.POSITIVE_INFINITY, () -> step(random));
        }
    }

    /** Replicas can be compared only while the regions do not change. */
    public void setPaused(boolean value) {
        paused = value;
    }

    public void stop() throws InterruptedException {
        threads.stop();
    }

    /** Returns the number of acknowledged splits. */
    public long splits() {
        return splits.get();
    }

    /** Returns the number of acknowledged merges. */
    public long merges() {
        return merges.get();
    }

    private void step(Random random) {
        Pacer.sleep(Duration.ofMillis(random.nextInt(50, 700)));
        try {
            if (!paused) {
                change(random);
            }
        } catch (FlareDbException e) { // a fault or the other thread prevented the change
            ThreadDiagnostics.recordError(e);
        }
    }

    private void change(Random random) {
        List<RegionInfo> regions = operator.cluster().regions();
        // The other faults rely on the initial number of regions.
        if (regions.size() < initialRegions + THREADS + random.nextInt(MAX_EXTRA_REGIONS)) {
            operator.cluster().splitRegion(randomKey(random));
            splits.incrementAndGet();
        } else {
            int left = random.nextInt(regions.size() - 1);
            // Prefer neighbors on the same stores, because moving a replica first takes seconds.
            for (int i = 0;
                    i < 3
                            && !regions.get(left)
                                    .peerStoreIds()
                                    .containsAll(regions.get(left + 1).peerStoreIds());
                    i++) {
                left = random.nextInt(regions.size() - 1);
            }
            operator.cluster().mergeRegions(regions.get(left).id(), regions.get(left + 1).id());
            merges.incrementAndGet();
        }
    }

    private Bytes randomKey(Random random) {
        if (random.nextInt(5) == 0) { // between lease IDs
            return Bytes.wrap(new byte[] {(byte) random.nextInt(256)});
        }
        Bytes from =
                Bytes.utf8(
                        KeyPool.keyOf(
                                random.nextInt(initialRegions),
                                String.valueOf(
                                        KEY_INITIALS.charAt(
                                                random.nextInt(KEY_INITIALS.length())))));
        KeyRange range = new KeyRange(from, Bytes.EMPTY);
        int limit = random.nextInt(1, 6);
        List<Bytes> keys =
                random.nextInt(4) == 0
                        ? operator.raw().scan(range, limit).stream().map(KeyValue::key).toList()
                        : operator.cas().scan(range, limit).stream()
                                .map(VersionedEntry::key)
                                .toList();
        return keys.isEmpty() ? from : keys.getLast();
    }
}
