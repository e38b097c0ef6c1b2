package io.flaredb.rpc.time;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import org.junit.jupiter.api.Test;

class SystemSchedulerTest {
    @Test
    void tasksBeyondTheLimitOfPlatformThreadsGetVirtualOnes() {
        Executor threads = TaskScheduler.SYSTEM.platformThreads("task");
        CompletableFuture<Boolean> end = new CompletableFuture<>();
        List<Boolean> areVirtual = new ArrayList<>();

        for (int i = 0; i <= SystemScheduler.MAX_PLATFORM_THREADS; i++) {
            CompletableFuture<Boolean> isVirtual = new CompletableFuture<>();
            threads.execute(() -> {
                isVirtual.complete(Thread.currentThread().isVirtual());
                end.join();
            });
            areVirtual.add(isVirtual.join());
        }
        end.complete(true);

        assertThat(areVirtual).containsOnlyOnce(true).endsWith(true);
    }
}
