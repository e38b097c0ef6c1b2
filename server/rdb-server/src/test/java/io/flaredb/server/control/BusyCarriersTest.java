package io.flaredb.server.control;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.rpc.time.TaskScheduler;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Isolated;

/** An application, or a stalled disk, can occupy all carriers of the JVM's virtual threads. */
@Isolated
@Timeout(120)
class BusyCarriersTest {
    @Test
    void procedureRunsWithoutAFreeCarrier() throws InterruptedException {
        int carriers = Runtime.getRuntime().availableProcessors();
        CountDownLatch occupied = new CountDownLatch(carriers);
        AtomicBoolean released = new AtomicBoolean();
        try (ControlLoop loop = new ControlLoop(TaskScheduler.SYSTEM, "control", _ -> {})) {
            try {
                for (int i = 0; i < carriers; i++) {
                    Thread.startVirtualThread(() -> {
                        occupied.countDown();
                        while (!released.get()) {
                            Thread.onSpinWait();
                        }
                    });
                }
                occupied.await();

                var result = loop.spawn(() -> Coroutine.await(loop.offload(() -> 7)));

                assertThat(result).succeedsWithin(Duration.ofMinutes(1)).isEqualTo(7);
            } finally {
                released.set(true);
            }
        }
    }
}
