package io.flaredb.client.internal.operation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasResult;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.VersionedValue;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.TransactionPriority;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class PerKeyUpdateQueueTest {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final Duration LONG = Duration.ofMinutes(10);

    private final Timer timer = new Timer("test-timer");
    private final SlowBackend backend = new SlowBackend();

    @AfterEach
    void close() {
        timer.close();
    }

    private CompletableFuture<VersionedValue> append(PerKeyUpdateQueue updates, String text) {
        return updates.run(
                backend,
                Runnable::run,
                KEY,
                value -> Bytes.utf8(value.map(Bytes::utf8).orElse("") + text),
                Deadline.after(LONG));
    }

    @Test
    void runsUpdatesInOrderWithOneRead() {
        PerKeyUpdateQueue updates = new PerKeyUpdateQueue(timer, LONG);
        var first = append(updates, "a");
        var second = append(updates, "b");
        var third = append(updates, "c");

        assertThat(backend.swaps).hasSize(1);
        backend.swaps.get(0).succeed();
        backend.swaps.get(1).succeed();
        backend.swaps.get(2).succeed();

        assertThat(first).isCompletedWithValue(new VersionedValue(1, Bytes.utf8("a")));
        assertThat(second).isCompletedWithValue(new VersionedValue(2, Bytes.utf8("ab")));
        assertThat(third).isCompletedWithValue(new VersionedValue(3, Bytes.utf8("abc")));
        assertThat(backend.reads).hasValue(1);
    }

    @Test
    void readsAgainAfterPredecessorFails() {
        PerKeyUpdateQueue updates = new PerKeyUpdateQueue(timer, LONG);
        var first = append(updates, "a");
        var second = append(updates, "b");
        backend.swaps.get(0).result.completeExceptionally(new RequestRejectedException("full"));
        await().until(() -> backend.swaps.size() == 2);
        backend.swaps.get(1).succeed();

        assertThat(first).isCompletedExceptionally();
        assertThat(second)
                .succeedsWithin(TIMEOUT)
                .isEqualTo(new VersionedValue(1, Bytes.utf8("b")));
        assertThat(backend.reads).hasValue(2);
    }

    @Test
    void doesNotWaitForSlowPredecessor() {
        PerKeyUpdateQueue updates = new PerKeyUpdateQueue(timer, Duration.ofMillis(1));
        var first = append(updates, "a");
        var second = append(updates, "b");
        await().until(() -> backend.swaps.size() == 2);
        backend.swaps.get(1).succeed();

        assertThat(second)
                .succeedsWithin(TIMEOUT)
                .isEqualTo(new VersionedValue(1, Bytes.utf8("b")));
        assertThat(first).isNotDone();
    }

    @Test
    void rerunsFailedFunctionWithFreshValue() {
        PerKeyUpdateQueue updates = new PerKeyUpdateQueue(timer, LONG);
        var first = append(updates, "a");
        var ifAbsent =
                updates.run(
                        backend,
                        Runnable::run,
                        KEY,
                        value -> {
                            // deleted before the first update completed
                            assertThat(value).isEmpty();
                            return Bytes.utf8("b");
                        },
                        Deadline.after(LONG));
        backend.swaps.get(0).succeed();
        backend.swaps.get(1).succeed();

        assertThat(first).isCompleted();
        assertThat(ifAbsent).isCompletedWithValue(new VersionedValue(1, Bytes.utf8("b")));
    }

    @Test
    void doesNotReuseValueAfterQueueIsEmpty() {
        PerKeyUpdateQueue updates = new PerKeyUpdateQueue(timer, LONG);
        for (int i = 0; i < 2; i++) {
            var update = append(updates, "a");
            backend.swaps.get(i).succeed();
            assertThat(update).isCompleted();
        }
        assertThat(backend.reads).hasValue(2); // the key may have changed in between
    }

    /** A key whose compare-and-swaps are completed by the test. */
    private static final class SlowBackend implements CasRetryLoop.KeyAccess {
        private final AtomicInteger reads = new AtomicInteger();
        private final List<Swap> swaps = new CopyOnWriteArrayList<>();

        private record Swap(long expectedVersion, CompletableFuture<CasResult> result) {
            void succeed() {
                result.complete(new CasResult.Swapped(expectedVersion + 1));
            }
        }

        @Override
        public CompletableFuture<Optional<VersionedValue>> get(Bytes key, Deadline deadline) {
            reads.incrementAndGet();
            return CompletableFuture.completedFuture(Optional.empty());
        }

        @Override
        public CompletableFuture<CasResult> compareAndSwap(
                Bytes key,
                long expectedVersion,
                Bytes value,
                @Nullable TransactionPriority priority,
                Deadline deadline) {
            Swap swap = new Swap(expectedVersion, new CompletableFuture<>());
            swaps.add(swap);
            return swap.result();
        }

        @Override
        public CompletableFuture<Optional<VersionedValue>> reserve(
                Bytes key, Supplier<TransactionPriority> priority, Deadline deadline) {
            throw new AssertionError("an update without a conflict reserved its key");
        }
    }
}
