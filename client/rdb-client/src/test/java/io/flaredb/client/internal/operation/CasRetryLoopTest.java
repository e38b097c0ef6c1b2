package io.flaredb.client.internal.operation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasResult;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.TransactionPriority;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class CasRetryLoopTest {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Bytes VALUE = Bytes.utf8("v");

    private static CasRetryLoop newLoop(
            CasRetryLoop.KeyAccess backend,
            Timer timer,
            Executor functionExecutor,
            Function<Optional<Bytes>, Bytes> change) {
        return new CasRetryLoop(
                backend,
                timer,
                functionExecutor,
                KEY,
                change,
                Deadline.after(Duration.ofSeconds(30)));
    }

    @Test
    void timesOutWhenEveryAttemptConflicts() {
        try (Timer timer = new Timer("test-timer")) {
            CompletableFuture<VersionedValue> update =
                    new CasRetryLoop(
                                    new AlwaysInConflict(),
                                    timer,
                                    Runnable::run,
                                    KEY,
                                    value -> VALUE,
                                    Deadline.after(Duration.ofMillis(100)))
                            .run(null);

            assertThatThrownBy(update::join)
                    .cause()
                    .isInstanceOf(UnavailableException.class)
                    .hasMessageMatching(
                            "key \"k\" was modified concurrently during all \\d+"
                                    + " update attempts \\(gave up after 100 ms\\)");
        }
    }

    @Test
    void doesNotRerunFunctionWhoseOwnWriteHasUnknownOutcome() {
        AtomicInteger runs = new AtomicInteger();
        try (Timer timer = new Timer("test-timer")) {
            CompletableFuture<VersionedValue> update =
                    newLoop(
                                    new ChangedDuringBackoff(),
                                    timer,
                                    Runnable::run,
                                    value -> {
                                        runs.incrementAndGet();
                                        throw new RequestRejectedException(
                                                "the function failed",
                                                new OutcomeUnknownException("its own write"));
                                    })
                            .run(new VersionedValue(1, VALUE));

            assertThatThrownBy(update::join).cause().isInstanceOf(RequestRejectedException.class);
            assertThat(runs).hasValue(1);
        }
    }

    @Test
    void reservesAfterEachConflictAndReleasesWhenFunctionThrows() {
        AlwaysInConflict backend = new AlwaysInConflict();
        AtomicInteger runs = new AtomicInteger();
        try (Timer timer = new Timer("test-timer")) {
            CompletableFuture<VersionedValue> update =
                    newLoop(
                                    backend,
                                    timer,
                                    Runnable::run,
                                    value -> {
                                        if (runs.incrementAndGet() == 3) {
                                            throw new IllegalStateException("sold out");
                                        }
                                        return VALUE;
                                    })
                            .run(null);

            assertThatThrownBy(update::join).hasRootCauseMessage("sold out");
            assertThat(backend.reservations)
                    .extracting(each -> each.getDurationMs() == 0 ? "release" : "reserve")
                    .containsExactly("reserve", "reserve", "release");
        }
    }

    @Test
    void readsKeyAgainAfterBackoff() {
        try (Timer timer = new Timer("test-timer")) {
            CompletableFuture<VersionedValue> update =
                    newLoop(new ChangedDuringBackoff(), timer, Runnable::run, value -> VALUE)
                            .run(null);

            assertThat(update.join()).isEqualTo(new VersionedValue(4, VALUE));
        }
    }

    @Test
    void readsAgainOnFunctionExecutorInsteadOfTimerThread() {
        ChangedDuringBackoff backend = new ChangedDuringBackoff();
        try (Timer timer = new Timer("test-timer")) {
            newLoop(backend, timer, task -> new Thread(task, "function").start(), value -> VALUE)
                    .run(null)
                    .join();

            assertThat(backend.readers)
                    .containsExactly(Thread.currentThread().getName(), "function");
        }
    }

    @Test
    void failsWhenExecutorRejectsRetry() {
        AtomicInteger tasks = new AtomicInteger();
        try (Timer timer = new Timer("test-timer")) {
            CompletableFuture<VersionedValue> update =
                    newLoop(
                                    new ChangedDuringBackoff(),
                                    timer,
                                    task -> {
                                        if (tasks.getAndIncrement() > 0) {
                                            throw new RejectedExecutionException("gone");
                                        }
                                        task.run();
                                    },
                                    value -> VALUE)
                            .run(null);

            assertThatThrownBy(update::join).cause().isInstanceOf(RejectedExecutionException.class);
        }
    }

    /**
     * A key that another client changes just before the first compare-and-swap and just after its
     * conflict.
     */
    private static final class ChangedDuringBackoff implements CasRetryLoop.KeyAccess {
        private long version = 1;
        private boolean raced;
        private final List<String> readers = new CopyOnWriteArrayList<>();

        @Override
        public CompletableFuture<Optional<VersionedValue>> reserve(
                Bytes key, Supplier<TransactionPriority> priority, Deadline deadline) {
            readers.add(Thread.currentThread().getName());
            return CompletableFuture.completedFuture(
                    Optional.of(new VersionedValue(version, VALUE)));
        }

        @Override
        public CompletableFuture<Optional<VersionedValue>> get(Bytes key, Deadline deadline) {
            readers.add(Thread.currentThread().getName());
            return CompletableFuture.completedFuture(
                    Optional.of(new VersionedValue(version, VALUE)));
        }

        @Override
        public CompletableFuture<CasResult> compareAndSwap(
                Bytes key,
                long expectedVersion,
                Bytes value,
                @Nullable TransactionPriority priority,
                Deadline deadline) {
            if (!raced) {
                version++;
                raced = true;
            }
            if (expectedVersion == version) {
                version++;
                return CompletableFuture.completedFuture(new CasResult.Swapped(version));
            }
            CasResult conflict = new CasResult.Conflict(version, Optional.of(VALUE));
            version++;
            return CompletableFuture.completedFuture(conflict);
        }
    }

    /** A key that another client changes just before every compare-and-swap. */
    private static final class AlwaysInConflict implements CasRetryLoop.KeyAccess {
        private long version = 1;
        private final List<TransactionPriority> reservations = new CopyOnWriteArrayList<>();

        @Override
        public CompletableFuture<Optional<VersionedValue>> reserve(
                Bytes key, Supplier<TransactionPriority> priority, Deadline deadline) {
            reservations.add(priority.get());
            return CompletableFuture.completedFuture(
                    Optional.of(new VersionedValue(version, VALUE)));
        }

        @Override
        public CompletableFuture<Optional<VersionedValue>> get(Bytes key, Deadline deadline) {
            return CompletableFuture.completedFuture(
                    Optional.of(new VersionedValue(version, VALUE)));
        }

        @Override
        public CompletableFuture<CasResult> compareAndSwap(
                Bytes key,
                long expectedVersion,
                Bytes value,
                @Nullable TransactionPriority priority,
                Deadline deadline) {
            version++;
            return CompletableFuture.completedFuture(
                    new CasResult.Conflict(version, Optional.of(VALUE)));
        }
    }
}
