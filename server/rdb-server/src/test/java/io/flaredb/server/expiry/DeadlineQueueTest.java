package io.flaredb.server.expiry;

import static io.flaredb.server.expiry.DeadlineSource.NEVER;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.testlog.TestSeed;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class DeadlineQueueTest {
    private static final long CAPACITY = DeadlineQueue.MIN_BUDGET_BYTES / DeadlineQueue.ENTRY_BYTES;

    private final DeadlineQueue queue = new DeadlineQueue(DeadlineQueue.MIN_BUDGET_BYTES);

    @Test
    void returnsOnlyTheCurrentDeadlinesThatHavePassed() {
        assertThat(queue.tryBeginScan(0)).isTrue();
        for (String key : List.of("renewed", "deleted", "range/1", "range/2", "z")) {
            queue.update(Bytes.utf8(key), 10);
        }
        queue.update(Bytes.utf8("renewed"), 20);
        queue.offer(Bytes.utf8("renewed"), 10);
        queue.update(Bytes.utf8("deleted"), NEVER);
        queue.removeRange(KeyRange.startingWith(Bytes.utf8("range/")));

        assertThat(queue.pollDue(10, 100, 100)).isEmpty();
        assertThat(queue.pollDue(11, 100, 100)).containsExactly(Bytes.utf8("z"));
        assertThat(queue.nearestMillis()).isEqualTo(20);
    }

    @Test
    void scansAgainOnlyWhenAnOmittedDeadlineIsNear() {
        queue.tryBeginScan(0);
        for (int i = 0; i < 2 * CAPACITY; i++) {
            queue.offer(key(i), 1_000_000);
        }
        queue.removeRange(KeyRange.ALL);

        assertThat(queue.nearestMillis()).isEqualTo(1_000_000);
        assertThat(queue.lagMillis(1_000_007)).isEqualTo(7);
        assertThat(queue.tryBeginScan(0)).isFalse();
        assertThat(queue.tryBeginScan(1_000_000 - DeadlineQueue.SCAN_LEAD_MILLIS)).isTrue();
    }

    @Test
    void aScanReplacesAnOutdatedDeadlineFromThePreviousScan() {
        DeadlineQueue tiny = queueOf(2);
        tiny.tryBeginScan(0);
        for (int i = 1; i <= 3; i++) {
            tiny.offer(key(i), 50);
        }
        tiny.update(key(0), 100); // beyond the horizon
        tiny.offer(key(0), 10); // read before that update
        for (int i = 1; i <= 3; i++) {
            tiny.update(key(i), NEVER);
        }

        assertThat(tiny.tryBeginScan(0)).isTrue();
        tiny.offer(key(0), 100);

        assertThat(tiny.pollDue(100, 10, 100)).isEmpty();
        assertThat(tiny.pollDue(101, 10, 100)).containsExactly(key(0));
    }

    /** The scans deliver outdated deadlines, interleaved with changes and failed proposals. */
    @Test
    void losesNoDeadlineAndStaysWithinItsBudget() {
        new Random(TestSeed.get()).longs(2_000).forEach(DeadlineQueueTest::compareWithModel);
    }

    private static void compareWithModel(long seed) {
        Random random = new Random(seed);
        int capacity = 2 + random.nextInt(4);
        DeadlineQueue tiny = queueOf(capacity);
        Map<Bytes, Long> stored = new TreeMap<>();
        Deque<Map.Entry<Bytes, Long>> scan = new ArrayDeque<>();
        for (long now = 0; now < 400; now++) {
            if (now < 60) {
                Bytes key = key(random.nextInt(10));
                long deadline = random.nextInt(10) == 0 ? NEVER : now + random.nextInt(50);
                stored.put(key, deadline);
                tiny.update(key, deadline);
                if (random.nextInt(100) == 0) {
                    tiny.invalidate();
                }
            }
            if (scan.isEmpty() && tiny.tryBeginScan(now)) {
                scan.addAll(new TreeMap<>(stored).entrySet());
            }
            for (int i = random.nextInt(5); i > 0 && !scan.isEmpty(); i--) {
                Map.Entry<Bytes, Long> scanned = scan.remove();
                tiny.offer(scanned.getKey(), scanned.getValue());
            }
            for (Bytes due : tiny.pollDue(now, random.nextInt(3), 1_000)) {
                if (stored.getOrDefault(due, NEVER) < now) {
                    stored.remove(due);
                }
            }
            if (tiny.size() > capacity) {
                fail("seed %d: %d deadlines exceed the budget", seed, tiny.size());
            }
        }
        assertThat(stored.values()).as("seed %d", seed).allMatch(deadline -> deadline == NEVER);
    }

    private static DeadlineQueue queueOf(int capacity) {
        return new DeadlineQueue((long) capacity * (DeadlineQueue.ENTRY_BYTES + key(0).size()));
    }

    private static Bytes key(int number) {
        return Bytes.utf8("k" + number);
    }
}
