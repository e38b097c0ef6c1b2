package io.flaredb.client.internal.retry;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.net.flow.Futures;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class SingleFlightTest {
    private final SingleFlight<String> singleFlight = new SingleFlight<>();

    @Test
    void completesWaitersInArrivalOrder() {
        CompletableFuture<String> inFlight = new CompletableFuture<>();
        List<Integer> completed = new ArrayList<>();
        for (int i = 0; i < 4; i++) {
            int caller = i;
            singleFlight.join(() -> inFlight).thenRun(() -> completed.add(caller));
        }

        inFlight.complete("done");

        assertThat(completed).containsExactly(0, 1, 2, 3);
    }

    @Test
    void startsNextCallAfterError() {
        CompletableFuture<String> failed =
                singleFlight.join(() -> {
                    throw new StackOverflowError();
                });

        assertThat(Futures.failureOf(failed)).isInstanceOf(StackOverflowError.class);
        assertThat(singleFlight.join(() -> CompletableFuture.completedFuture("done")))
                .isCompletedWithValue("done");
    }
}
