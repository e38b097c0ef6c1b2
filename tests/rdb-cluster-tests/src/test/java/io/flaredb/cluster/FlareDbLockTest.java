package io.flaredb.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.CasBatchResult;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.metrics.MicrometerMetrics;
import io.flaredb.client.recipe.FlareDbLock;
import io.flaredb.client.typed.Codec;
import io.flaredb.client.typed.TypedKv;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(value = 5, unit = TimeUnit.MINUTES, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
@SuppressWarnings({"LockNotBeforeTry", "NullAway.Init"}) // the tests inspect the lock between calls
class FlareDbLockTest {
    /** Longer than the timeout of a test, so that expiry cannot hide a missing release. */
    private static final Duration TTL = Duration.ofMinutes(10);

    private static LocalCluster cluster;
    private static FlareDb db;
    private static FlareDb otherProcess;

    private final String name = UUID.randomUUID().toString();
    private final FlareDbLock lock = db.recipes().reentrantLock(name, TTL);
    private final FlareDbLock rival = otherProcess.recipes().reentrantLock(name, TTL);

    @BeforeAll
    static void start(@TempDir Path dataDir) {
        cluster = LocalCluster.start(dataDir);
        db = FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS);
        otherProcess = FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS);
    }

    @AfterAll
    static void stop() {
        db.close();
        otherProcess.close();
        cluster.close();
    }

    @AfterEach
    void leavesNoKeys() {
        eventually(() -> storedKeys() == 0);
    }

    @Test
    void reentersThroughAnotherViewAndReleasesWithTheLastHold() {
        FlareDbLock same = db.withTimeout(TTL).recipes().reentrantLock(name);
        lock.lock();
        long token = lock.token();
        assertThat(same).isEqualTo(lock).isNotEqualTo(rival);
        assertThat(same.tryLock()).isTrue();
        assertThat(same.token()).isEqualTo(token);

        lock.unlock();
        assertThat(rival.tryLock()).isFalse();
        same.unlock();

        assertThat(rival.tryLock()).isTrue();
        assertThat(rival.token()).isGreaterThan(token);
        rival.unlock();
    }

    @Test
    void belongsToOneThread() throws Exception {
        lock.lock();
        Task.start(
                        () -> {
                            assertThat(lock.isHeldByCurrentThread()).isFalse();
                            assertThatThrownBy(lock::unlock)
                                    .isInstanceOf(IllegalMonitorStateException.class);
                            assertThatThrownBy(lock::token)
                                    .isInstanceOf(IllegalMonitorStateException.class);
                        })
                .join();
        assertThat(lock.isHeldByCurrentThread()).isTrue();
        lock.unlock();
        assertThatThrownBy(lock::unlock).isInstanceOf(IllegalMonitorStateException.class);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void timesOutWhileTheLockIsHeld(boolean sameProcess) throws Exception {
        Lock holder = sameProcess ? lock : rival;
        holder.lock();
        Task.start(
                        () -> {
                            assertThat(lock.tryLock()).isFalse();
                            assertThat(lock.tryLock(Long.MIN_VALUE, TimeUnit.DAYS)).isFalse();
                            assertThat(lock.tryLock(50, TimeUnit.MILLISECONDS)).isFalse();
                        })
                .join();
        holder.unlock();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void lockContinuesAfterAnInterruptAndKeepsTheFlag(boolean sameProcess) throws Exception {
        Lock holder = sameProcess ? lock : rival;
        holder.lock();
        Task waiter =
                Task.start(() -> {
                    lock.lock();
                    lock.unlock();
                    assertThat(Thread.interrupted()).isTrue();
                });
        interruptWhenQueued(waiter, sameProcess);
        holder.unlock();
        waiter.join();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void lockInterruptiblyLeavesTheQueueAndClearsTheFlag(boolean sameProcess) throws Exception {
        Lock holder = sameProcess ? lock : rival;
        holder.lock();
        Task waiter =
                Task.start(() -> {
                    assertThatThrownBy(lock::lockInterruptibly)
                            .isInstanceOf(InterruptedException.class);
                    assertThat(Thread.interrupted()).isFalse();
                });
        interruptWhenQueued(waiter, sameProcess);
        waiter.join();
        eventually(() -> storedKeys() == 1);
        holder.unlock();
    }

    @Test
    void onlyTheTimedTryLockFailsOnAnInterruptedThread() {
        Thread.currentThread().interrupt();
        assertThat(lock.tryLock()).isTrue();
        assertThatThrownBy(() -> lock.tryLock(1, TimeUnit.DAYS))
                .isInstanceOf(InterruptedException.class);
        lock.unlock();
    }

    @Test
    void reportsALossOnReentryAndOnTheLastUnlock() {
        lock.lock();
        lock.lock();
        breakLock();
        rival.lock();
        eventually(() -> !lock.isHeldByCurrentThread());

        assertThat(db.cas().batch(List.of(lock.guard())))
                .isInstanceOf(CasBatchResult.Conflict.class);
        assertThatThrownBy(lock::lock).isInstanceOf(ConcurrentModificationException.class);
        lock.unlock();
        assertThatThrownBy(lock::unlock).isInstanceOf(ConcurrentModificationException.class);

        assertThat(lock.tryLock()).isFalse();
        rival.unlock();
        assertThat(lock.tryLock()).isTrue();
        lock.unlock();
    }

    @Test
    void excludesTheVirtualThreadsOfTwoClients() throws Exception {
        TypedKv<Long> counters = db.typed("counters/", Codec.LONG);
        counters.put("n", 0L);
        List<Task> tasks =
                IntStream.range(0, 60)
                        .mapToObj(i -> i % 2 == 0 ? lock : rival)
                        .map(each ->
                                Task.start(() -> {
                                    each.lock();
                                    counters.put("n", counters.get("n").orElseThrow().value() + 1);
                                    each.unlock();
                                }))
                        .toList();
        for (Task task : tasks) {
            task.join();
        }
        assertThat(counters.get("n").orElseThrow().value()).isEqualTo(60);
    }

    @Test
    void duringAnOutageTryLockFailsAndLockWaitsUntilTheClientCloses() throws Exception {
        var meters = new SimpleMeterRegistry();
        var options =
                FlareDbOptions.defaults()
                        .withTimeout(Duration.ofMillis(50))
                        .withMetrics(new MicrometerMetrics(meters));
        Supplier<Long> failures =
                () ->
                        meters.find("flaredb.client.operations").timers().stream()
                                .mapToLong(timer -> timer.count())
                                .sum();
        Task waiter;
        try (FlareDb client = FlareDb.connect("127.0.0.1:1", options)) {
            FlareDbLock unreachable = client.recipes().reentrantLock(name, TTL);
            assertThatThrownBy(unreachable::tryLock).isInstanceOf(UnavailableException.class);
            long before = failures.get();
            waiter =
                    Task.start(() ->
                            assertThatThrownBy(unreachable::lock)
                                    .isInstanceOf(RequestRejectedException.class)
                                    .hasMessageContaining("closed"));
            eventually(() -> failures.get() >= before + 3);
        }
        waiter.join();
    }

    private void interruptWhenQueued(Task waiter, boolean sameProcess) {
        eventually(() ->
                sameProcess
                        ? waiter.thread().getState() == Thread.State.TIMED_WAITING
                        : storedKeys() == 2);
        waiter.thread().interrupt();
    }

    private void breakLock() {
        db.cas().delete(lock.guard().key(), lock.token());
    }

    private long storedKeys() {
        return db.typed(name, Codec.BYTES).count();
    }

    private static void eventually(Callable<Boolean> condition) {
        await().pollInSameThread()
                .pollInterval(Duration.ofMillis(5))
                .atMost(Duration.ofMinutes(1))
                .until(condition);
    }

    private record Task(Thread thread, Future<?> result) {
        static Task start(ThrowingCallable body) {
            FutureTask<Boolean> result =
                    new FutureTask<>(() -> assertThatCode(body).doesNotThrowAnyException(), true);
            return new Task(Thread.startVirtualThread(result), result);
        }

        void join() throws Exception {
            result.get();
        }
    }
}
