package io.flaredb.server.stall;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.server.admission.ReadLimits;
import io.flaredb.server.admission.ReadPool;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class StallProbeTest {
    private final Queue<Runnable> loop = new ArrayDeque<>();
    private final AtomicLong now = new AtomicLong();
    private final AtomicLong paused = new AtomicLong();

    @Test
    void eventLoopIsStalledUntilItRunsTasksAgain() {
        StallProbe probe = StallProbe.ofEventLoop("an event loop", loop::add, () -> 0);

        assertThat(stalls(probe, () -> {})).isTrue();
        assertThat(loop).hasSize(1);
        loop.remove().run();
        assertThat(probe.sample()).isFalse();
    }

    @Test
    void eventLoopWithALongBacklogIsNotStalled() {
        assertThat(
                        stalls(
                                StallProbe.ofEventLoop("an event loop", loop::add, now::get),
                                now::incrementAndGet))
                .isFalse();
    }

    @Test
    void slowEventLoopIsNotStalled() {
        Runnable runEveryFourthSample =
                () -> {
                    if (now.incrementAndGet() % 4 == 0) {
                        loop.remove().run();
                    }
                };

        assertThat(
                        stalls(
                                StallProbe.ofEventLoop("an event loop", loop::add, () -> 0),
                                runEveryFourthSample))
                .isFalse();
    }

    @Test
    void readPoolIsStalledOnlyIfReadsWaitForBlockedThreads() {
        CompletableFuture<Void> release = new CompletableFuture<>();
        try (ReadPool pool =
                new ReadPool(TaskScheduler.SYSTEM, new ReadLimits(1, 1 << 20, 1 << 20, 1 << 20))) {
            try {
                StallProbe probe = StallProbe.ofReadPool(pool::backlogPosition);
                pool.submit(release::join);
                assertThat(stalls(probe, () -> {})).isFalse();
                pool.submit(() -> {});
                assertThat(stalls(probe, () -> {})).isTrue();
            } finally {
                release.complete(null);
            }
        }
    }

    @Test
    void applyIsStalledOnlyWhileOneBatchDoesNotFinish() {
        AtomicLong applyingIndex = new AtomicLong();
        StallProbe probe = StallProbe.ofApply(applyingIndex::get);

        assertThat(stalls(probe, () -> {})).as("idle").isFalse();
        assertThat(stalls(probe, applyingIndex::incrementAndGet)).as("busy").isFalse();
        assertThat(stalls(probe, () -> {})).as("blocked").isTrue();
    }

    @Test
    void garbageCollectorStallsOnlyIfItKeepsTakingMostOfTheTime() {
        StallProbe probe = StallProbe.ofGarbageCollector(paused::get, now::get);

        assertThat(stalls(probe, () -> elapse(1_000, 500))).isFalse();
        assertThat(stalls(probe, () -> elapse(1_000, 900))).isTrue();
    }

    @Test
    void oneLongPauseIsNotStall() {
        StallProbe probe = StallProbe.ofGarbageCollector(paused::get, now::get);

        elapse(600_000, 600_000);

        assertThat(stalls(probe, () -> elapse(1_000, 0))).isFalse();
    }

    private void elapse(long total, long inPauses) {
        now.addAndGet(total);
        paused.addAndGet(inPauses);
    }

    /** Returns whether any of many samples reports a stall. */
    private static boolean stalls(StallProbe probe, Runnable betweenSamples) {
        boolean stalled = false;
        for (int i = 0; i < 3 * StallProbe.APPLY_SAMPLES; i++) {
            stalled |= probe.sample();
            betweenSamples.run();
        }
        return stalled;
    }
}
