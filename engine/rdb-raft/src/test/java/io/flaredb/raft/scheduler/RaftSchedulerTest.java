package io.flaredb.raft.scheduler;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.raft.jraft.disruptor.BlockingWaitStrategy;
import io.flaredb.raft.jraft.disruptor.Disruptor;
import io.flaredb.raft.jraft.disruptor.EventHandler;
import io.flaredb.raft.jraft.disruptor.ExceptionHandler;
import io.flaredb.raft.jraft.disruptor.ProducerType;
import io.flaredb.raft.jraft.disruptor.RingBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Tests the scheduler through the Disruptor API, as JRaft uses it. */
class RaftSchedulerTest {
    private static final Duration DEADLINE = Duration.ofSeconds(30);
    private static final int SIZE = 4;

    private final Queue<Throwable> failures = new ConcurrentLinkedQueue<>();

    @Test
    void handlesEventsOnceAndInOrderWithConcurrentPublishers() throws InterruptedException {
        int publishers = 4;
        int eventsPerPublisher = 50_000;
        AtomicInteger inside = new AtomicInteger();
        // Deliberately not volatile: each handler call must see the writes of the previous one.
        long[] last = new long[publishers];
        AtomicLong handled = new AtomicLong();
        RingBuffer<AtomicLong> queue =
                start((event, sequence, endOfBatch) -> {
                    assertThat(inside.incrementAndGet()).isEqualTo(1);
                    int publisher = (int) (event.get() % publishers);
                    assertThat(event.get() / publishers).isEqualTo(last[publisher]++);
                    inside.decrementAndGet();
                    handled.incrementAndGet();
                });
        List<Thread> threads = new ArrayList<>();
        for (int i = 0; i < publishers; i++) {
            int publisher = i;
            threads.add(
                    Thread.ofPlatform()
                            .start(() -> {
                                for (long n = 0; n < eventsPerPublisher; n++) {
                                    publish(queue, n * publishers + publisher);
                                }
                            }));
        }
        for (Thread thread : threads) {
            thread.join();
        }
        queue.drainAndStop();
        assertThat(failures).isEmpty();
        assertThat(handled).hasValue((long) publishers * eventsPerPublisher);
    }

    @Test
    void marksLastEventOfBatch() throws InterruptedException {
        CountDownLatch started = new CountDownLatch(1);
        CountDownLatch release = new CountDownLatch(1);
        Queue<String> seen = new ConcurrentLinkedQueue<>();
        RingBuffer<AtomicLong> queue =
                start((event, sequence, endOfBatch) -> {
                    started.countDown();
                    release.await();
                    seen.add(event + (endOfBatch ? " last" : ""));
                });
        publish(queue, 1);
        started.await();
        while (queue.tryPublishEvent((event, sequence) -> event.set(2))) {
            // Fill the queue.
        }
        release.countDown();
        queue.drainAndStop();
        assertThat(seen).containsExactly("1 last", "2", "2", "2 last");
    }

    @Test
    void runsDownstreamQueueOnSameWorker() {
        synchronized (RaftScheduler.WATCHDOG_LOCK) {
            assertThat(IntStream.range(0, 20).filter(i -> runsOnAnotherWorker())).isEmpty();
        }
    }

    private boolean runsOnAnotherWorker() {
        CountDownLatch done = new CountDownLatch(1);
        AtomicBoolean taken = new AtomicBoolean();
        RingBuffer<AtomicLong> second = start((event, sequence, endOfBatch) -> done.countDown());
        RingBuffer<AtomicLong> first =
                start((event, sequence, endOfBatch) -> {
                    publish(second, 1);
                    taken.set(done.await(2, TimeUnit.MILLISECONDS));
                });
        publish(first, 1);
        first.drainAndStop();
        second.drainAndStop();
        return taken.get();
    }

    @Test
    void runsFollowUpBetweenHandlerAndNextQueue() {
        synchronized (RaftScheduler.WATCHDOG_LOCK) {
            assertThat(runWithFollowUp()).containsExactly("first", "follow-up", "second");
        }
    }

    private List<String> runWithFollowUp() {
        Queue<String> seen = new ConcurrentLinkedQueue<>();
        RingBuffer<AtomicLong> second = start((event, sequence, endOfBatch) -> seen.add("second"));
        RingBuffer<AtomicLong> first =
                start((event, sequence, endOfBatch) -> {
                    publish(second, 1);
                    RaftScheduler.runAfterCurrentQueue(() -> seen.add("follow-up"));
                    seen.add("first");
                });
        publish(first, 1);
        first.drainAndStop();
        second.drainAndStop();
        return List.copyOf(seen);
    }

    @Test
    void runsFollowUpWhileHandlerIsBlocked() {
        CountDownLatch done = new CountDownLatch(2);
        RingBuffer<AtomicLong> queue =
                start((event, sequence, endOfBatch) -> {
                    RaftScheduler.runAfterCurrentQueue(done::countDown);
                    RaftScheduler.runAfterCurrentQueue(done::countDown);
                    done.await();
                });
        publish(queue, 1);
        await().atMost(DEADLINE).until(() -> done.getCount() == 0);
        queue.drainAndStop();
    }

    @Test
    void continuesAfterFailedFollowUp() {
        CountDownLatch done = new CountDownLatch(1);
        RingBuffer<AtomicLong> queue =
                start((event, sequence, endOfBatch) -> {
                    RaftScheduler.runAfterCurrentQueue(() -> {
                        throw new IllegalStateException("injected failure");
                    });
                    RaftScheduler.runAfterCurrentQueue(done::countDown);
                });
        publish(queue, 1);
        await().atMost(DEADLINE).until(() -> done.getCount() == 0);
        queue.drainAndStop();
    }

    @Test
    void rejectsFollowUpFromNonWorkerThread() {
        assertThat(RaftScheduler.runAfterCurrentQueue(() -> {})).isFalse();
    }

    /** JRaft's log manager briefly waits in this way when it looks up the last log ID. */
    @Test
    void handlerCanWaitForDownstreamQueue() {
        CountDownLatch done = new CountDownLatch(1);
        RingBuffer<AtomicLong> second = start((event, sequence, endOfBatch) -> done.countDown());
        RingBuffer<AtomicLong> first =
                start((event, sequence, endOfBatch) -> {
                    publish(second, 1);
                    done.await();
                });
        publish(first, 1);
        await().atMost(DEADLINE).until(() -> done.getCount() == 0);
        first.drainAndStop();
    }

    @Test
    void blockedQueuesDoNotStallOtherQueues() {
        CountDownLatch release = new CountDownLatch(1);
        List<RingBuffer<AtomicLong>> blocked = new ArrayList<>();
        for (int i = 0; i < 20; i++) {
            blocked.add(start((event, sequence, endOfBatch) -> release.await()));
            publish(blocked.get(i), 1);
        }
        AtomicInteger handled = new AtomicInteger();
        RingBuffer<AtomicLong> free =
                start((event, sequence, endOfBatch) -> handled.incrementAndGet());
        publish(free, 1);
        await().atMost(DEADLINE).until(() -> handled.get() == 1);
        release.countDown();
        blocked.forEach(RingBuffer::drainAndStop);
    }

    @Test
    void continuesAfterHandlerFailure() {
        AtomicInteger handled = new AtomicInteger();
        RingBuffer<AtomicLong> queue =
                start((event, sequence, endOfBatch) -> {
                    if (event.get() == 1) {
                        throw new IllegalStateException("injected failure");
                    }
                    handled.incrementAndGet();
                });
        publish(queue, 1);
        publish(queue, 2);
        queue.drainAndStop();
        assertThat(handled).hasValue(1);
        assertThat(failures).singleElement().isInstanceOf(IllegalStateException.class);
    }

    private static void publish(RingBuffer<AtomicLong> queue, long value) {
        queue.publishEvent((event, sequence) -> event.set(value));
    }

    private RingBuffer<AtomicLong> start(EventHandler<AtomicLong> handler) {
        Disruptor<AtomicLong> disruptor =
                new Disruptor<>(
                        AtomicLong::new,
                        SIZE,
                        Thread::new,
                        ProducerType.MULTI,
                        new BlockingWaitStrategy());
        disruptor.handleEventsWith(handler);
        disruptor.setDefaultExceptionHandler(new RecordingExceptionHandler());
        return disruptor.start();
    }

    private final class RecordingExceptionHandler implements ExceptionHandler<AtomicLong> {
        @Override
        public void handleEventException(Throwable failure, long sequence, AtomicLong event) {
            failures.add(failure);
        }

        @Override
        public void handleOnStartException(Throwable failure) {
            failures.add(failure);
        }

        @Override
        public void handleOnShutdownException(Throwable failure) {
            failures.add(failure);
        }
    }
}
