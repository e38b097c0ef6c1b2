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

/** The queues as the Raft library makes and uses them. */
class RaftSchedulerTest {
    private static final Duration DEADLINE = Duration.ofSeconds(30);
    private static final int SIZE = 4;

    private final Queue<Throwable> failures = new ConcurrentLinkedQueue<>();

    @Test
    void handlesEachEventOnceAndInOrderWhoeverPublishes() throws InterruptedException {
        int publishers = 4;
        int each = 50_000;
        AtomicInteger inside = new AtomicInteger();
        long[] last = new long[publishers]; // not volatile: handlers see each other's work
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
                                for (long n = 0; n < each; n++) {
                                    publish(queue, n * publishers + publisher);
                                }
                            }));
        }
        for (Thread thread : threads) {
            thread.join();
        }
        queue.end();
        assertThat(failures).isEmpty();
        assertThat(handled).hasValue((long) publishers * each);
    }

    @Test
    void tellsWhichEventIsTheLastOfThoseThatWaited() throws InterruptedException {
        CountDownLatch begun = new CountDownLatch(1);
        CountDownLatch goOn = new CountDownLatch(1);
        Queue<String> seen = new ConcurrentLinkedQueue<>();
        RingBuffer<AtomicLong> queue =
                start((event, sequence, endOfBatch) -> {
                    begun.countDown();
                    goOn.await();
                    seen.add(event + (endOfBatch ? " last" : ""));
                });
        publish(queue, 1);
        begun.await();
        while (queue.tryPublishEvent((event, sequence) -> event.set(2))) {
            // more, until it is full
        }
        goOn.countDown();
        queue.end();
        assertThat(seen).containsExactly("1 last", "2", "2", "2 last");
    }

    /** But for the few times that the thread which helps those that are held up comes by. */
    @Test
    void aThreadDoesItselfWhatItMadeAnotherQueueDo() {
        int times = 100;
        long takenByOthers = IntStream.range(0, times).filter(i -> anotherThreadTakesIt()).count();
        assertThat(takenByOthers).isLessThan(times / 2);
    }

    private boolean anotherThreadTakesIt() {
        CountDownLatch done = new CountDownLatch(1);
        AtomicBoolean taken = new AtomicBoolean();
        RingBuffer<AtomicLong> second = start((event, sequence, endOfBatch) -> done.countDown());
        RingBuffer<AtomicLong> first =
                start((event, sequence, endOfBatch) -> {
                    publish(second, 1);
                    taken.set(done.await(2, TimeUnit.MILLISECONDS));
                });
        publish(first, 1);
        first.end();
        second.end();
        return taken.get();
    }

    /** But for the few times that the thread which helps those that are held up comes by. */
    @Test
    void whatIsToRunAfterwardsComesBetweenAHandlerAndTheNextQueue() {
        int times = 100;
        List<String> inOrder = List.of("first", "afterwards", "second");
        long asItShould =
                IntStream.range(0, times).filter(i -> runAfterwards().equals(inOrder)).count();
        assertThat(asItShould).isGreaterThan(times / 2);
    }

    private List<String> runAfterwards() {
        Queue<String> seen = new ConcurrentLinkedQueue<>();
        RingBuffer<AtomicLong> second = start((event, sequence, endOfBatch) -> seen.add("second"));
        RingBuffer<AtomicLong> first =
                start((event, sequence, endOfBatch) -> {
                    publish(second, 1);
                    RaftScheduler.runAfterwards(() -> seen.add("afterwards"));
                    seen.add("first");
                });
        publish(first, 1);
        first.end();
        second.end();
        return List.copyOf(seen);
    }

    @Test
    void whatIsToRunAfterwardsDoesNotWaitForAHandlerThatIsHeldUp() {
        CountDownLatch done = new CountDownLatch(2);
        RingBuffer<AtomicLong> queue =
                start((event, sequence, endOfBatch) -> {
                    RaftScheduler.runAfterwards(done::countDown);
                    RaftScheduler.runAfterwards(done::countDown);
                    done.await();
                });
        publish(queue, 1);
        await().atMost(DEADLINE).until(() -> done.getCount() == 0);
        queue.end();
    }

    @Test
    void goesOnBehindWhatFailsAfterwards() {
        CountDownLatch done = new CountDownLatch(1);
        RingBuffer<AtomicLong> queue =
                start((event, sequence, endOfBatch) -> {
                    RaftScheduler.runAfterwards(() -> {
                        throw new IllegalStateException("as it should be");
                    });
                    RaftScheduler.runAfterwards(done::countDown);
                });
        publish(queue, 1);
        await().atMost(DEADLINE).until(() -> done.getCount() == 0);
        queue.end();
    }

    @Test
    void otherThreadsHaveNothingToRunAfterwards() {
        assertThat(RaftScheduler.runAfterwards(() -> {})).isFalse();
    }

    /** As the library's log does for a moment when it tells what it ends with. */
    @Test
    void aHandlerMayWaitForAQueueThatItMadeWorkFor() {
        CountDownLatch done = new CountDownLatch(1);
        RingBuffer<AtomicLong> second = start((event, sequence, endOfBatch) -> done.countDown());
        RingBuffer<AtomicLong> first =
                start((event, sequence, endOfBatch) -> {
                    publish(second, 1);
                    done.await();
                });
        publish(first, 1);
        await().atMost(DEADLINE).until(() -> done.getCount() == 0);
        first.end();
    }

    @Test
    void queuesDoNotWaitForOneThatIsHeldUp() {
        CountDownLatch goOn = new CountDownLatch(1);
        List<RingBuffer<AtomicLong>> held = new ArrayList<>();
        for (int i = 0; i < 20; i++) {
            held.add(start((event, sequence, endOfBatch) -> goOn.await()));
            publish(held.get(i), 1);
        }
        AtomicInteger handled = new AtomicInteger();
        RingBuffer<AtomicLong> free =
                start((event, sequence, endOfBatch) -> handled.incrementAndGet());
        publish(free, 1);
        await().atMost(DEADLINE).until(() -> handled.get() == 1);
        goOn.countDown();
        held.forEach(RingBuffer::end);
    }

    @Test
    void goesOnBehindAHandlerThatFails() {
        AtomicInteger handled = new AtomicInteger();
        RingBuffer<AtomicLong> queue =
                start((event, sequence, endOfBatch) -> {
                    if (event.get() == 1) {
                        throw new IllegalStateException("as it should be");
                    }
                    handled.incrementAndGet();
                });
        publish(queue, 1);
        publish(queue, 2);
        queue.end();
        assertThat(handled).hasValue(1);
        assertThat(failures).singleElement().isInstanceOf(IllegalStateException.class);
    }

    private static void publish(RingBuffer<AtomicLong> queue, long value) {
        queue.publishEvent((event, sequence) -> event.set(value));
    }

    private RingBuffer<AtomicLong> start(EventHandler<AtomicLong> handler) {
        Disruptor<AtomicLong> made =
                new Disruptor<>(
                        AtomicLong::new,
                        SIZE,
                        Thread::new,
                        ProducerType.MULTI,
                        new BlockingWaitStrategy());
        made.handleEventsWith(handler);
        made.setDefaultExceptionHandler(new Failures());
        return made.start();
    }

    private final class Failures implements ExceptionHandler<AtomicLong> {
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
