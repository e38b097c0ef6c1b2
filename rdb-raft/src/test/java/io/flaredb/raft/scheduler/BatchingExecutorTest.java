package io.flaredb.raft.scheduler;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class BatchingExecutorTest {
    private static final Duration DEADLINE = Duration.ofSeconds(30);

    /** But for the few times that the thread which helps those that are held up comes by. */
    @Test
    void whatSeveralGroupsAreGivenTogetherIsDoneByOneThreadWithOneWaitForTheDisk() {
        int times = 100;
        List<String> together =
                List.of("write a", "write b", "write c", "sync c", "sync b", "sync a");
        long asItShould =
                IntStream.range(0, times).filter(i -> writeThreeLogs().equals(together)).count();
        assertThat(asItShould).isGreaterThan(times / 2);
    }

    private static List<String> writeThreeLogs() {
        Queue<String> seen = new ConcurrentLinkedQueue<>();
        List<TestQueue> queues =
                Stream.of("a", "b", "c")
                        .map(name ->
                                new TestQueue(
                                        true,
                                        () -> {
                                            seen.add("write " + name);
                                            RaftScheduler.runNextLog();
                                            seen.add("sync " + name);
                                        }))
                        .toList();
        new BatchingExecutor(1).execute(() -> queues.forEach(RaftScheduler::run));
        awaitThat(() -> seen.size() == 6);
        return List.copyOf(seen);
    }

    @Test
    void anyNumberOfLogsMayBeGivenWorkTogether() throws InterruptedException {
        CountDownLatch done = new CountDownLatch(20_000);
        new BatchingExecutor(1)
                .execute(() -> {
                    for (long left = done.getCount(); left > 0; left--) {
                        RaftScheduler.run(
                                new TestQueue(
                                        true,
                                        () -> {
                                            RaftScheduler.runNextLog();
                                            done.countDown(); // not reached when the stack is full
                                        }));
                    }
                });
        assertThat(done.await(DEADLINE.toSeconds(), TimeUnit.SECONDS)).isTrue();
    }

    @Test
    void onlyLogsRunWhileOneIsAboutToWaitForTheDisk() throws InterruptedException {
        AtomicBoolean inside = new AtomicBoolean();
        AtomicBoolean nested = new AtomicBoolean();
        CountDownLatch done = new CountDownLatch(1);
        TestQueue log =
                new TestQueue(
                        true,
                        () -> {
                            inside.set(true);
                            RaftScheduler.runNextLog();
                            inside.set(false);
                        });
        TestQueue other =
                new TestQueue(
                        false,
                        () -> {
                            nested.set(inside.get() && Thread.currentThread() == log.ranOn);
                            done.countDown();
                        });
        new BatchingExecutor(1).execute(() -> List.of(log, other).forEach(RaftScheduler::run));
        done.await();
        assertThat(nested).isFalse();
    }

    @Test
    void goesOnWithOtherGroupsWhileOneIsHeldUp() {
        CountDownLatch goOn = new CountDownLatch(1);
        AtomicInteger others = new AtomicInteger();
        BatchingExecutor lane = new BatchingExecutor(1);
        try {
            lane.execute(() -> {
                RaftScheduler.run(new TestQueue(false, () -> awaitQuietly(goOn)));
                RaftScheduler.run(new TestQueue(false, others::incrementAndGet));
            });
            lane.execute(() -> RaftScheduler.run(new TestQueue(false, others::incrementAndGet)));
            awaitThat(() -> others.get() == 2);
            lane.execute(() -> RaftScheduler.run(new TestQueue(false, others::incrementAndGet)));
            awaitThat(() -> others.get() == 3);
        } finally {
            goOn.countDown();
        }
    }

    /** But for the few times that the thread which helps those that are held up comes by. */
    @Test
    void whatOneMessageBringsForSeveralGroupsIsDoneByOneThread() {
        int times = 100;
        long asItShould =
                IntStream.range(0, times).filter(i -> threadsOfThreeGroups().size() == 1).count();
        assertThat(asItShould).isGreaterThan(times / 2);
    }

    private static Set<Thread> threadsOfThreeGroups() {
        Queue<Thread> threads = new ConcurrentLinkedQueue<>();
        BatchingExecutor turns = new BatchingExecutor(1);
        turns.handOver(() -> {
            for (int i = 0; i < 3; i++) {
                new LimitedExecutor(1).execute(() -> threads.add(Thread.currentThread()));
            }
        });
        awaitThat(() -> threads.size() == 3);
        assertThat(threads).doesNotContain(Thread.currentThread());
        return Set.copyOf(threads);
    }

    @Test
    void groupsGoOnThoughTakingAMessageFailsBehindThem() {
        BatchingExecutor turns = new BatchingExecutor(1);
        LimitedExecutor group = new LimitedExecutor(1);
        AtomicInteger handled = new AtomicInteger();
        assertThatThrownBy(() ->
                        turns.handOver(() -> {
                            group.execute(handled::incrementAndGet);
                            throw new IllegalStateException("as it should be");
                        }))
                .hasMessage("as it should be");
        group.execute(handled::incrementAndGet);
        awaitThat(() -> handled.get() == 2);
    }

    @Test
    void aTurnMayBeAskedForWhileAMessageIsTaken() {
        BatchingExecutor turns = new BatchingExecutor(1);
        AtomicInteger handled = new AtomicInteger();
        turns.handOver(() -> turns.execute(handled::incrementAndGet));
        turns.execute(handled::incrementAndGet);
        awaitThat(() -> handled.get() == 2);
    }

    /** It would wait for others, and they for it. */
    @Test
    void whatComesForOneGroupAloneIsDoneInNoTurn() throws InterruptedException {
        BlockingQueue<Boolean> inTurn = new LinkedBlockingQueue<>();
        Runnable look = () -> inTurn.add(RaftScheduler.putOff(() -> {}));
        new BatchingExecutor(1).handOver(() -> new LimitedExecutor(1).execute(look));
        assertThat(inTurn.poll(DEADLINE.toSeconds(), TimeUnit.SECONDS)).isFalse();
    }

    /** But for the few times that the thread which helps those that are held up comes by. */
    @Test
    void whatIsPutOffComesBehindAllGroupsAndBeforeAWaitForTheDisk() {
        int times = 100;
        List<String> inOrder = List.of("a", "b", "put off", "log", "put off by log", "c");
        long asItShould = IntStream.range(0, times).filter(i -> putOff().equals(inOrder)).count();
        assertThat(asItShould).isGreaterThan(times / 2);
    }

    private static List<String> putOff() {
        Queue<String> seen = new ConcurrentLinkedQueue<>();
        Runnable a =
                () -> {
                    putOff("put off", seen);
                    seen.add("a");
                };
        Runnable log =
                () -> {
                    RaftScheduler.runNextLog();
                    seen.add("log");
                    putOff("put off by log", seen);
                };
        List<TestQueue> queues =
                List.of(
                        new TestQueue(false, a),
                        new TestQueue(false, () -> seen.add("b")),
                        new TestQueue(true, log),
                        new TestQueue(false, () -> seen.add("c")));
        new BatchingExecutor(1).execute(() -> queues.forEach(RaftScheduler::run));
        awaitThat(() -> seen.size() == 6);
        return List.copyOf(seen);
    }

    /** A queue that was given to another thread runs in no turn, and can put nothing off. */
    private static void putOff(String what, Queue<String> seen) {
        if (!RaftScheduler.putOff(() -> seen.add(what))) {
            seen.add("not " + what);
        }
    }

    @Test
    void nothingIsPutOffOutsideOfATurn() throws InterruptedException {
        BlockingQueue<Boolean> putOff = new LinkedBlockingQueue<>();
        new LimitedExecutor(1).execute(() -> putOff.add(RaftScheduler.putOff(() -> {})));
        assertThat(putOff.poll(DEADLINE.toSeconds(), TimeUnit.SECONDS)).isFalse();
        assertThat(RaftScheduler.putOff(() -> {})).isFalse();
    }

    /** Looks often: most of these take less than a millisecond. */
    private static void awaitThat(Callable<Boolean> condition) {
        await().atMost(DEADLINE)
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(1))
                .until(condition);
    }

    private static final class TestQueue implements GroupQueue {
        private final boolean ofLog;
        private final Runnable handler;
        private volatile @Nullable Thread ranOn;

        private TestQueue(boolean ofLog, Runnable handler) {
            this.ofLog = ofLog;
            this.handler = handler;
        }

        @Override
        public boolean isOfLog() {
            return ofLog;
        }

        @Override
        public boolean writesOnce() {
            return ofLog;
        }

        @Override
        public void run() {
            ranOn = Thread.currentThread();
            handler.run();
        }
    }

    private static void awaitQuietly(CountDownLatch latch) {
        try {
            latch.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
