package io.flaredb.server.admission;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.server.region.RegionException;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(30)
class ReadPoolTest {
    private final ReadPool pool = new ReadPool(ReadLimits.DEFAULT);
    private final AtomicInteger done = new AtomicInteger();

    @Test
    void completesAcceptedReadsWhileDraining() {
        int reads = 1_000;
        for (int i = 0; i < reads; i++) {
            pool.submit(done::incrementAndGet);
        }

        pool.drain(Duration.ofSeconds(30));

        assertThat(done).hasValue(reads);
        assertThatThrownBy(() -> pool.submit(done::incrementAndGet))
                .isInstanceOf(RegionException.class);
    }

    @Test
    void dropsQueuedReadsAfterDrainTimeout() {
        CountDownLatch disk = new CountDownLatch(1);
        for (int i = 0; i < ReadLimits.DEFAULT.threads(); i++) {
            pool.submit(() -> awaitUninterruptibly(disk));
        }
        pool.submit(done::incrementAndGet);

        pool.drain(Duration.ofMillis(1));

        disk.countDown();
        pool.close(); // waits for the running reads
        assertThat(done).hasValue(0);
    }

    @Test
    void rejectsReadWhenMemoryBudgetIsExhausted() {
        CountDownLatch disk = new CountDownLatch(1);
        for (int i = 0; i < ReadLimits.DEFAULT.threads(); i++) {
            pool.submit(() -> awaitUninterruptibly(disk));
        }
        int half = (int) (ReadLimits.DEFAULT.maxQueuedBytes() / 2);
        pool.submit(done::incrementAndGet, half);

        assertThatThrownBy(() -> pool.submit(done::incrementAndGet, half))
                .isInstanceOf(RegionException.class);

        disk.countDown();
        pool.close();
        assertThat(done).hasValue(1);
    }

    private static void awaitUninterruptibly(CountDownLatch disk) {
        try {
            disk.await();
        } catch (InterruptedException e) {
            throw new AssertionError("a read was interrupted", e);
        }
    }
}
