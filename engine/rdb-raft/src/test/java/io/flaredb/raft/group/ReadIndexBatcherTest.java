package io.flaredb.raft.group;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class ReadIndexBatcherTest {
    private final List<CompletableFuture<Long>> requests = new ArrayList<>();
    private final ReadIndexBatcher batcher =
            new ReadIndexBatcher(() -> {
                CompletableFuture<Long> request = new CompletableFuture<>();
                requests.add(request);
                return request;
            });

    @Test
    void sendsRequestImmediatelyForSingleRead() {
        CompletableFuture<Long> read = batcher.join();

        assertThat(requests).hasSize(1);
        requests.get(0).complete(7L);
        assertThat(read).isCompletedWithValue(7L);
    }

    @Test
    void readNeverJoinsEarlierRequest() {
        batcher.join();
        CompletableFuture<Long> later = batcher.join();

        requests.get(0).complete(7L);

        assertThat(later).isNotDone();
        assertThat(requests).hasSize(2);
        requests.get(1).complete(8L);
        assertThat(later).isCompletedWithValue(8L);
    }

    @Test
    void waitingReadsShareNextRequest() {
        batcher.join();
        for (int i = 0; i < 100; i++) {
            batcher.join();
        }
        CompletableFuture<Long> last = batcher.join();
        assertThat(requests).hasSize(1);

        requests.get(0).complete(7L);

        assertThat(requests).hasSize(2);
        requests.get(1).complete(8L);
        assertThat(last).isCompletedWithValue(8L);
        batcher.join();
        assertThat(requests).hasSize(3);
    }

    @Test
    void sendsNextRequestAfterFailure() {
        CompletableFuture<Long> first = batcher.join();
        CompletableFuture<Long> second = batcher.join();

        requests.get(0).completeExceptionally(new IllegalStateException("no majority"));
        requests.get(1).complete(8L);

        assertThatThrownBy(first::join).hasMessageContaining("no majority");
        assertThat(second).isCompletedWithValue(8L);
    }

    @Test
    void allowsJoinFromCompletionCallback() {
        CompletableFuture<Long> chained = batcher.join().thenCompose(index -> batcher.join());

        requests.get(0).complete(7L);

        assertThat(requests).hasSize(2);
        requests.get(1).complete(8L);
        assertThat(chained).isCompletedWithValue(8L);
    }
}
