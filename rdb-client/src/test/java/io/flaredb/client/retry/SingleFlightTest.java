package io.flaredb.client.retry;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.concurrent.Futures;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class SingleFlightTest {
    private final SingleFlight<String> shared = new SingleFlight<>();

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

        assertThat(Futures.failureOf(failed)).isInstanceOf(StackOverflowError.class);
        assertThat(shared.join(() -> CompletableFuture.completedFuture("done")))
                .isCompletedWithValue("done");
    }
}
