package io.flaredb.storage.datadir;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.storage.DiskWriteException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class GroupSyncTest {
    private static final Duration DEADLINE = Duration.ofSeconds(30);

    private final AtomicInteger started = new AtomicInteger();
    private final Semaphore mayFinish = new Semaphore(0);
    private volatile boolean broken;
    private final GroupSync<DiskWriteException> sync =
            new GroupSync<>(
                    () -> {
                        started.incrementAndGet();
                        mayFinish.acquireUninterruptibly();
                        if (broken) {
                            throw DiskWriteException.of(new IOException("fsync failed"));
                        }
                    },
                    DiskWriteException::of);
    private final List<Thread> threads = new ArrayList<>();

    @AfterEach
    void releaseAndJoinThreads() throws InterruptedException {
        mayFinish.release(1_000);
        for (Thread thread : threads) {
            assertThat(thread.join(DEADLINE)).as("%s terminated", thread).isTrue();
        }
    }

    @Test
    void fsyncStartedBeforeWriteDoesNotCoverIt() {
        CompletableFuture<Void> first = startWriter();
        await().atMost(DEADLINE).until(() -> started.get() == 1);
        CompletableFuture<Void> second = startWriter();
        awaitWaiting(1);

        mayFinish.release();
        await().atMost(DEADLINE).until(first::isDone);
        await().atMost(DEADLINE).until(() -> started.get() == 2);
        assertThat(second).isNotDone();

        mayFinish.release();
        await().atMost(DEADLINE).until(second::isDone);
        assertThat(second).isCompleted();
    }

    @Test
    void coveredWriteNeedsNoFurtherFsync() throws DiskWriteException {
        mayFinish.release(2);
        long ticket = sync.ticket();
        sync.await();
        sync.await(ticket);
        assertThat(started).hasValue(1);

        sync.await(sync.ticket());
        assertThat(started).hasValue(2);
    }

    @Test
    void reportsDurationOfRunningFsync() {
        assertThat(sync.runningNanos()).isZero();
        CompletableFuture<Void> first = startWriter();
        await().atMost(DEADLINE).until(() -> sync.runningNanos() > 1_000_000);

        mayFinish.release();
        await().atMost(DEADLINE).until(first::isDone);
        assertThat(sync.runningNanos()).isZero();
    }

    @Test
    void writersArrivingDuringFsyncShareTheNextOne() {
        startWriter();
        await().atMost(DEADLINE).until(() -> started.get() == 1);
        List<CompletableFuture<Void>> later =
                List.of(startWriter(), startWriter(), startWriter(), startWriter());
        awaitWaiting(4);

        mayFinish.release(2);
        await().atMost(DEADLINE).until(() -> later.stream().allMatch(CompletableFuture::isDone));
        assertThat(later).allSatisfy(each -> assertThat(each).isCompleted());
        assertThat(started).hasValue(2);
    }

    @Test
    void allWritersFailAfterFailedFsync() {
        CompletableFuture<Void> first = startWriter();
        await().atMost(DEADLINE).until(() -> started.get() == 1);
        CompletableFuture<Void> second = startWriter();
        awaitWaiting(1);
        broken = true;
        mayFinish.release();

        await().atMost(DEADLINE).until(() -> first.isDone() && second.isDone());
        assertThat(first).isCompletedExceptionally();
        assertThat(second).isCompletedExceptionally();
        broken = false;
        assertThatThrownBy(sync::await).isInstanceOf(DiskWriteException.class);
        assertThat(started).hasValue(1);
    }

    private CompletableFuture<Void> startWriter() {
        CompletableFuture<Void> result = new CompletableFuture<>();
        threads.add(
                Thread.ofPlatform()
                        .daemon()
                        .start(() -> {
                            try {
                                sync.await();
                                result.complete(null);
                            } catch (DiskWriteException e) {
                                result.completeExceptionally(e);
                            }
                        }));
        return result;
    }

    /** Waits until this many writers are waiting for an fsync that another thread runs. */
    private void awaitWaiting(int count) {
        await().atMost(DEADLINE)
                .until(() ->
                        threads.stream().filter(GroupSyncTest::isWaitingForFsync).count() == count);
    }

    private static boolean isWaitingForFsync(Thread thread) {
        return thread.getState() == Thread.State.WAITING
                && List.of(thread.getStackTrace()).stream()
                        .anyMatch(frame -> frame.getMethodName().equals("awaitOrLead"));
    }
}
