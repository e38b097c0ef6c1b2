package io.flaredb.storage.engine;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasOutcome;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.testlog.TestSeed;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLongArray;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Checks that reads are never stale. Two threads each write one region, other threads use every
 * read method, and a third region is destroyed repeatedly. Each value contains its batch number, so
 * a read can be compared with the writes and reads that completed before it started.
 */
final class MonotonicReadsTest extends EngineFixture {
    private static final RegionId[] REGIONS = {new RegionId(7), new RegionId(8)};
    private static final RegionId DESTROYED = new RegionId(9);
    private static final KeyRange UNUSED_RANGE = new KeyRange(Bytes.utf8("x"), Bytes.utf8("y"));
    private static final int KEYS = 24; // per region and key space
    private static final int BATCHES = 4_000;
    private static final int READERS = 3;
    private static final int TOO_LARGE = 300; // exceeds the row cache's entry size

    private final long seed = TestSeed.get();
    private final RegionWorkload[] workloads = {new RegionWorkload(0), new RegionWorkload(1)};
    private final AtomicBoolean written = new AtomicBoolean();

    /** The keys of one region: the raw keys, followed by the CAS keys. */
    private final class RegionWorkload {
        private final int number;
        // The state of each key: twice the number of the last batch that changed it, plus 1 if it
        // exists.
        private final AtomicLongArray begun = new AtomicLongArray(2 * KEYS);
        private final AtomicLongArray committed = new AtomicLongArray(2 * KEYS);
        private final AtomicLongArray seen = new AtomicLongArray(2 * KEYS); // by any reader
        private final long[] versions = new long[2 * KEYS]; // writer only
        private long index; // writer only

        RegionWorkload(int number) {
            this.number = number;
        }

        Bytes key(int i) {
            return Bytes.utf8("%d-key-%02d".formatted(number, i));
        }

        KeyRange range() {
            return new KeyRange(Bytes.utf8(number + "-"), Bytes.utf8(number + "."));
        }

        private void write(Random random, long batchNumber) {
            int from = random.nextInt(2 * KEYS);
            int count = 1 + random.nextInt(8);

            long[] states = new long[2 * KEYS];
            try (StorageBatch batch = engine.replicas().newBatch(REGIONS[number])) {
                for (int n = 0; n < count; n++) {
                    int i = (from + n) % (2 * KEYS);
                    boolean deletes = random.nextInt(4) == 0;
                    states[i] = 2 * batchNumber + (deletes ? 0 : 1);
                    begun.set(i, states[i]);
                    write(at(batch, ++index), random, i, batchNumber, deletes);
                }
                batch.commit();
            }
            for (int n = 0; n < count; n++) {
                int i = (from + n) % (2 * KEYS);
                committed.set(i, states[i]);
            }
        }

        private void write(
                StorageBatch batch, Random random, int i, long batchNumber, boolean deletes) {
            Bytes key = key(i % KEYS);
            int padding = random.nextInt(8) == 0 ? TOO_LARGE : random.nextInt(40);
            Bytes value = Bytes.utf8(batchNumber + "-".repeat(1 + padding));
            if (i >= KEYS) { // a stale read of the stored version would cause a conflict
                CasOutcome outcome =
                        deletes
                                ? batch.compareAndDelete(key, versions[i])
                                : batch.compareAndSwap(key, versions[i], value);
                assertThat(outcome).isInstanceOf(CasOutcome.Swapped.class);
                versions[i] = ((CasOutcome.Swapped) outcome).version();
            } else if (deletes) {
                batch.delete(key);
            } else {
                batch.put(key, value);
            }
        }

        void read(Random random) {
            switch (random.nextInt(8)) {
                case 0 -> scan(random.nextBoolean());
                default -> get(random, random.nextInt(2 * KEYS));
            }
        }

        private void get(Random random, int i) {
            boolean inMemory = random.nextBoolean();
            long floor = floor(i);
            Bytes key = key(i % KEYS);
            Bytes value;
            if (i < KEYS) {
                value = inMemory ? engine.getFromMemory(key) : engine.get(key);
            } else {
                CasValue found =
                        inMemory ? engine.getVersionedFromMemory(key) : engine.getVersioned(key);
                value = found == null ? null : found.value();
            }
            if (value != null || !inMemory) { // a null memory-only read is inconclusive
                check("get", i, floor, value);
            }
        }

        private void scan(boolean raw) {
            long[] floors = new long[KEYS];
            for (int i = 0; i < KEYS; i++) {
                floors[i] = floor(raw ? i : KEYS + i);
            }
            @Nullable Bytes[] found = new Bytes[KEYS];
            if (raw) {
                for (RawEntry record : engine.scan(range(), 2 * KEYS, 1 << 20).entries()) {
                    found[indexOf(record.key())] = record.value();
                }
            } else {
                for (CasEntry record :
                        engine.scanVersioned(new RangeScan(range(), 2 * KEYS, 1 << 20)).entries()) {
                    found[indexOf(record.key())] = record.value();
                }
            }
            for (int i = 0; i < KEYS; i++) {
                check("scan", raw ? i : KEYS + i, floors[i], found[i]);
            }
        }

        private int indexOf(Bytes key) {
            String text = key.utf8();
            return Integer.parseInt(text.substring(text.length() - 2));
        }

        /** Returns the oldest state that a read starting now may return. */
        private long floor(int i) {
            return Math.max(seen.get(i), committed.get(i));
        }

        private void check(String operation, int i, long floor, @Nullable Bytes value) {
            long newest = begun.get(i);
            String description =
                    "%s of record %d of region %d, at least %d, at most %d, seed %d"
                            .formatted(operation, i, number, floor, newest, seed);
            if (value == null) {
                boolean existed = floor % 2 == 1;
                assertThat(existed && newest == floor).as(description + ": absent").isFalse();
                return;
            }
            String text = new String(value.unsafeArray(), UTF_8);
            long state = 2 * Long.parseLong(text.substring(0, text.indexOf('-'))) + 1;
            assertThat(state).as(description).isBetween(floor, newest | 1);
            seen.accumulateAndGet(i, state, Math::max);
        }
    }

    @Test
    @Timeout(120)
    void readsAreNeverOlderThanCompletedReadsOrWrites() throws Exception {
        Random seeds = new Random(seed);
        List<Future<?>> readers = new ArrayList<>();
        try (ExecutorService threads = Executors.newCachedThreadPool()) {
            List<Future<?>> writers = new ArrayList<>();
            for (RegionWorkload workload : workloads) {
                Random random = new Random(seeds.nextLong());
                writers.add(
                        threads.submit(() -> {
                            for (long number = 1; number <= BATCHES; number++) {
                                workload.write(random, number);
                            }
                        }));
            }
            for (int i = 0; i < READERS; i++) {
                Random random = new Random(seeds.nextLong());
                readers.add(
                        threads.submit(() -> {
                            while (!written.get()) {
                                workloads[random.nextInt(workloads.length)].read(random);
                            }
                        }));
            }
            readers.add(
                    threads.submit(() -> {
                        while (!written.get()) {
                            engine.destroyer().destroy(DESTROYED, UNUSED_RANGE);
                        }
                    }));
            try {
                for (Future<?> writer : writers) {
                    writer.get();
                }
            } finally {
                written.set(true);
            }
        }
        for (Future<?> reader : readers) {
            reader.get();
        }
        for (RegionWorkload workload : workloads) {
            for (int i = 0; i < 2 * KEYS; i++) {
                workload.get(new Random(seed), i);
            }
        }
    }
}
