package io.flaredb.it.released;

import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.workload.LoadThreads;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.stream.IntStream;

/**
 * Measures the longest time between two acknowledged writes of the same key. Each key has its own
 * thread, so the writes to one region cannot hide the outage of another.
 */
final class WriteGapMeter implements AutoCloseable {
    private static final int WRITES_PER_SECOND = 20;

    private final LoadThreads threads;
    private final AtomicLongArray acknowledgedNanos;
    private final AtomicLong longestNanos = new AtomicLong();

    WriteGapMeter(FlareDb db, List<Bytes> keys, ProblemLog problems) {
        threads = new LoadThreads(problems);
        acknowledgedNanos = new AtomicLongArray(keys.size());
        for (int i = 0; i < keys.size(); i++) {
            int index = i;
            acknowledgedNanos.set(index, System.nanoTime());
            threads.add("gap-" + i, WRITES_PER_SECOND, () -> write(db, keys.get(index), index));
        }
    }

    private void write(FlareDb db, Bytes key, int index) {
        try {
            db.raw().put(key, key);
        } catch (UnavailableException | OutcomeUnknownException _) {
            return; // the gap continues
        }
        long now = System.nanoTime();
        longestNanos.accumulateAndGet(now - acknowledgedNanos.get(index), Math::max);
        acknowledgedNanos.set(index, now);
    }

    /** Runs an action, and returns the longest gap that overlaps it. */
    Duration measure(Runnable action) {
        awaitWrites();
        longestNanos.set(0);
        action.run();
        awaitWrites();
        return Duration.ofNanos(longestNanos.get());
    }

    private void awaitWrites() {
        long start = System.nanoTime();
        await("a write to each region")
                .atMost(FlareProcess.DEADLINE)
                .until(() ->
                        IntStream.range(0, acknowledgedNanos.length())
                                .allMatch(i -> acknowledgedNanos.get(i) - start > 0));
    }

    @Override
    public void close() throws InterruptedException {
        threads.stop();
    }
}
