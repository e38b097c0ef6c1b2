package io.flaredb.server.admission;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.server.region.RegionException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class ExpensiveWriteLimiterTest {
    private final AtomicLong millis = new AtomicLong();
    private final ExpensiveWriteLimiter limiter =
            new ExpensiveWriteLimiter(() -> millis.get() * 1_000_000);

    @Test
    void userWaitsForItsSlowWriteAndThenForTheSameTimeAgain() {
        CompletableFuture<Boolean> slow = new CompletableFuture<>();
        var unused = limiter.start("a", () -> slow);

        assertThatThrownBy(() -> write("a")).isInstanceOf(RegionException.class);
        assertThat(write("b")).isTrue();
        millis.set(500);
        slow.completeExceptionally(new IllegalStateException());
        millis.set(999);
        assertThatThrownBy(() -> write("a")).isInstanceOf(RegionException.class);
        millis.set(1_000);
        assertThat(write("a")).isTrue();
        assertThat(write("a")).isTrue();
    }

    private boolean write(String user) {
        return limiter.start(user, () -> CompletableFuture.completedFuture(true)).join();
    }
}
