package io.flaredb.client.remote;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.retry.RetryLoop;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class SharedTest {
    private final Shared<String> shared = new Shared<>();

    @Test
    void tellsThoseWhoWaitInTheOrderInWhichTheyCame() {
        CompletableFuture<String> underWay = new CompletableFuture<>();
        List<Integer> told = new ArrayList<>();
        for (int i = 0; i < 4; i++) {
            int who = i;
            shared.join(() -> underWay).thenRun(() -> told.add(who));
        }

        underWay.complete("done");

        assertThat(told).containsExactly(0, 1, 2, 3);
    }

    @Test
    void goesOnAfterAnError() {
        CompletableFuture<String> failed =
                shared.join(() -> {
                    throw new StackOverflowError();
                });

        assertThat(RetryLoop.failureOf(failed)).isInstanceOf(StackOverflowError.class);
        assertThat(shared.join(() -> CompletableFuture.completedFuture("done")))
                .isCompletedWithValue("done");
    }
}
