package io.flaredb.client.internal.blocking;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinTask;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class FutureWaiterTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    /** Returns a single-threaded pool that cannot add a spare thread while its worker blocks. */
    private static ForkJoinPool smallPool() {
        return new ForkJoinPool(
                1,
                ForkJoinPool.defaultForkJoinWorkerThreadFactory,
                null,
                false,
                1,
                1,
                1,
                null,
                1,
                TimeUnit.MINUTES);
    }

    @Test
    void waitsInForkJoinPoolAtItsThreadLimit() {
        CompletableFuture<String> running = new CompletableFuture<>();
        ForkJoinPool pool = smallPool();
        try {
            ForkJoinTask<?> plain = pool.submit(() -> running.get());
            assertThatThrownBy(plain::join)
                    .as("a plain get() fails in this pool")
                    .isInstanceOf(RejectedExecutionException.class);

            ForkJoinTask<String> waiting = pool.submit(() -> FutureWaiter.read(running));
            await().atMost(TIMEOUT).until(() -> running.getNumberOfDependents() > 1);
            running.complete("result");

            assertThat(waiting.join()).isEqualTo("result");
        } finally {
            pool.shutdownNow();
        }
    }
}
