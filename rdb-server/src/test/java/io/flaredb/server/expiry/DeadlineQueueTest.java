package io.flaredb.server.expiry;

import static io.flaredb.server.expiry.DeadlineSource.NEVER;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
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
        assertThat(queue.tryBeginScan(0)).isFalse();
        assertThat(queue.tryBeginScan(1_000_000 - DeadlineQueue.SCAN_LEAD_MILLIS)).isTrue();
    }

    /** The scans deliver outdated deadlines, interleaved with changes. */
    @Test
    void losesNoDeadlineAndStaysWithinItsBudget() {
        long seed = new Random().nextLong();
        Random random = new Random(seed);
        Map<Bytes, Long> stored = new HashMap<>();
        Deque<Map.Entry<Bytes, Long>> scan = new ArrayDeque<>();
        for (long now = 0; now < 30_000; now++) {
            if (now < 20_000) {
                Bytes key = key(random.nextInt(3_000));
                long deadline = random.nextInt(10) == 0 ? NEVER : now + random.nextInt(5_000);
                stored.put(key, deadline);
                queue.update(key, deadline);
            }
            if (scan.isEmpty() && queue.tryBeginScan(now)) {
                scan.addAll(Map.copyOf(stored).entrySet());
            }
            for (int i = 0; i < 20 && !scan.isEmpty(); i++) {
                Map.Entry<Bytes, Long> scanned = scan.remove();
                queue.offer(scanned.getKey(), scanned.getValue());
            }
            for (Bytes due : queue.pollDue(now, 50, 1_000)) {
                if (stored.getOrDefault(due, NEVER) < now) {
                    stored.remove(due);
                }
            }
            assertThat(queue.size() <= CAPACITY).as("seed %d", seed).isTrue();
        }
        assertThat(stored.values()).as("seed %d", seed).allMatch(deadline -> deadline == NEVER);
    }

    private static Bytes key(int number) {
        return Bytes.utf8("k" + number);
    }
}
