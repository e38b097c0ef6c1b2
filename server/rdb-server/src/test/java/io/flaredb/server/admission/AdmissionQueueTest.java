package io.flaredb.server.admission;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.HashMultiset;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.server.admission.AdmissionQueue.Ticket;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class AdmissionQueueTest {
    private static final long UNIT = MemoryBudget.REQUEST_OVERHEAD_BYTES;

    private final Queue<Runnable> sweeps = new ArrayDeque<>();
    private final Deque<Ticket> started = new ArrayDeque<>();
    private final List<String> admitted = new ArrayList<>();
    private final List<String> rejected = new ArrayList<>();
    private long nanos;
    private int lagMillis;
    private AdmissionQueue queue = queue(4, 4, 0);

    @Test
    void servesTheConnectionWithTheLeastInFlightFirst() {
        send("flood", 100, 5_000);
        send("other", 3, 5_000);
        admitted.clear();

        for (int i = 0; i < 2; i++) {
            started.remove().complete(1);
        }

        assertThat(admitted).containsExactly("other", "other");
    }

    @Test
    void connectionsTakeTurnsIfThereAreMoreOfThemThanSlots() {
        IntStream.range(0, 10).forEach(i -> send("c" + i, 100, 5_000));
        admitted.clear();

        for (int i = 0; i < 100; i++) {
            started.remove().complete(1);
        }

        assertThat(HashMultiset.create(admitted).entrySet())
                .hasSize(10)
                .allMatch(each -> each.getCount() == 10);
    }

    @Test
    void connectionBelowItsShareUsesTheReserve() {
        queue = queue(4, 4, 2);
        send("stuck", 100, 5_000);
        List.of("a", "b", "c").forEach(name -> send(name, 1, 5_000));

        assertThat(admitted).containsExactly("stuck", "stuck", "stuck", "stuck", "a", "b");
    }

    @Test
    void limitFollowsTheRateAtWhichRequestsComplete() {
        queue = queue(4, 10_000, 0);
        send("flood", 10_000, 60_000);

        serve(2_000, 1);
        assertThat(started).hasSizeBetween(200, 210);
        serve(400, 10);
        assertThat(started).hasSizeBetween(20, 30);
    }

    @Test
    void rejectsARequestWhileItsCallerStillWaits() {
        send("first", 4, 5_000);
        send("hurried", 1, 200);

        advance(100);
        assertThat(rejected).isEmpty();
        advance(1);
        assertThat(rejected).containsExactly("hurried");
        assertThat(queue.waitingCount()).isZero();
    }

    @Test
    void stuckRequestsStopBlockingOthersAndAreReleasedOnlyOnce() {
        send("client", 20, 60_000);

        assertThat(started.getFirst().isQueueBlocked()).isFalse();
        advance(1_000);
        assertThat(admitted).hasSize(8);
        assertThat(started.getFirst().isQueueBlocked()).isTrue();
        started.getFirst().complete(1);
        started.getFirst().cancel();
        assertThat(admitted).hasSize(8);
    }

    @Test
    void laggingServerAdmitsLessInsteadOfPassingSlowRequests() {
        send("client", 20, 60_000);
        lagMillis = 800;

        advance(2_000);
        started.remove().cancel();

        assertThat(admitted).hasSize(4);
    }

    @Test
    void cancelledRequestLeavesTheQueue() {
        send("first", 4, 5_000);
        send("gone", 5_000).cancel();

        started.remove().complete(1);

        assertThat(admitted).doesNotContain("gone");
    }

    private AdmissionQueue queue(int min, int max, int reserve) {
        return new AdmissionQueue(
                new AdmissionQueue.Limits(min * UNIT, max * UNIT, reserve * UNIT, 0),
                () -> nanos,
                () -> lagMillis,
                sweeps::add);
    }

    private void serve(int requests, int millisEach) {
        for (int i = 0; i < requests; i++) {
            nanos += TimeUnit.MILLISECONDS.toNanos(millisEach);
            started.remove().complete(1);
        }
    }

    private void advance(long millis) {
        nanos += TimeUnit.MILLISECONDS.toNanos(millis);
        sweeps.remove().run();
    }

    private void send(String connection, int requests, long timeoutMillis) {
        for (int i = 0; i < requests; i++) {
            send(connection, timeoutMillis);
        }
    }

    private Ticket send(String connection, long timeoutMillis) {
        AtomicReference<Ticket> ticket = new AtomicReference<>();
        AdmissionQueue.Waiter waiter =
                isAdmitted -> {
                    (isAdmitted ? admitted : rejected).add(connection);
                    if (isAdmitted) {
                        started.add(ticket.get());
                    }
                };
        ticket.set(
                queue.newTicket(
                        connection, 1, 0, TimeUnit.MILLISECONDS.toNanos(timeoutMillis), waiter));
        if (ticket.get().tryStart()) {
            waiter.onDecision(true);
        }
        return ticket.get();
    }
}
