package io.flaredb.client.internal.operation;

import com.google.common.collect.Comparators;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasResult;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.concurrent.ApplicationCode;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.client.snapshot.SnapshotLostException;
import io.flaredb.client.typed.DecodingException;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import java.time.Duration;
import java.util.Collection;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Starts operations. Assigns their deadlines, enforces the in-flight limit and completes their
 * futures on the appropriate thread. Thread-safe.
 */
public final class OperationRunner {
    /** The name of all administrative operations in the metrics. */
    private static final String ADMIN = "admin";

    private static final Map<Class<?>, String> FAILURE_NAMES =
            Map.of(
                    InvalidRequestException.class,
                    "invalid_request",
                    DecodingException.class,
                    "invalid_request",
                    SnapshotLostException.class,
                    "invalid_request",
                    LeaseEndedException.class,
                    "invalid_request",
                    RequestRejectedException.class,
                    "rejected",
                    AccessDeniedException.class,
                    "access_denied",
                    UnavailableException.class,
                    "unavailable",
                    OutcomeUnknownException.class,
                    "outcome_unknown",
                    CorruptionException.class,
                    "corruption");

    private final FlareDbOptions options;
    private final Lifecycle lifecycle;
    private final Supplier<Duration> timeout;
    private final @Nullable Executor
            completionExecutor; // null: complete on the thread that has the result

    private OperationRunner(
            FlareDbOptions options,
            Lifecycle lifecycle,
            @Nullable Executor completionExecutor,
            Supplier<Duration> timeout) {
        this.timeout = timeout;
        this.options = options;
        this.lifecycle = lifecycle;
        this.completionExecutor = completionExecutor;
    }

    /**
     * Returns a runner for the blocking API. The network thread wakes the waiting thread directly.
     */
    public static OperationRunner direct(FlareDbOptions options, Lifecycle lifecycle) {
        return new OperationRunner(options, lifecycle, null, options::timeout);
    }

    /** Returns a runner that asks for the timeout of each operation. */
    public OperationRunner withTimeout(Supplier<Duration> timeout) {
        return new OperationRunner(options, lifecycle, completionExecutor, timeout);
    }

    OperationRunner withMinTimeout(Duration min) {
        return withTimeout(() -> Comparators.max(timeout.get(), min));
    }

    /** Returns a runner for the asynchronous API, whose dependent stages may block. */
    public OperationRunner dispatching() {
        return dispatchingOn(options.executor());
    }

    /** Like {@link #dispatching}, with another executor than the application's. */
    public OperationRunner dispatchingOn(Executor executor) {
        return new OperationRunner(options, lifecycle, executor, timeout);
    }

    /**
     * The state that all runners of one client share: the closed flag and the in-flight permits.
     */
    public static final class Lifecycle {
        private final Semaphore permits;
        private final Function<Duration, Deadline> deadlines;
        private volatile boolean closed;

        public Lifecycle(FlareDbOptions options) {
            this(options, Deadline::after);
        }

        /** Creates a state whose operations take their deadlines from a function of the timeout. */
        public Lifecycle(FlareDbOptions options, Function<Duration, Deadline> deadlines) {
            this.deadlines = deadlines;
            this.permits = new Semaphore(options.maxInFlight());
        }

        public void close() {
            closed = true;
        }
    }

    /** Starts an administrative operation. These share one name in the metrics. */
    public <T extends @Nullable Object> CompletableFuture<T> start(
            Function<Deadline, CompletableFuture<T>> operation) {
        return start(ADMIN, operation);
    }

    /**
     * Like {@link #start(String, Function)}, for a step that has the deadline of a longer
     * operation.
     */
    public <T extends @Nullable Object> CompletableFuture<T> start(
            String name, Deadline shared, Function<Deadline, CompletableFuture<T>> operation) {
        return start(name, ownDeadline -> operation.apply(shared));
    }

    /**
     * Starts a write of keys, unless a {@link RetriedFunction} of this client forbids it.
     *
     * @param writesCasKey tells whether the write may change a CAS key
     */
    public <T extends @Nullable Object> CompletableFuture<T> startWrite(
            String name,
            Predicate<Bytes> writesCasKey,
            Function<Deadline, CompletableFuture<T>> operation) {
        return start(
                name,
                deadline -> {
                    RetriedFunction.checkWrite(lifecycle, name, writesCasKey);
                    return operation.apply(deadline);
                });
    }

    /**
     * Starts an operation, and frees its result if the caller has cancelled the future and so
     * cannot.
     */
    public <T> CompletableFuture<T> startResource(
            String name, Consumer<T> free, Function<Deadline, CompletableFuture<T>> operation) {
        CompletableFuture<T> created = new CompletableFuture<>();
        CompletableFuture<T> result =
                start(
                        name,
                        deadline ->
                                Futures.relay(operation.apply(deadline), Runnable::run, created));
        result.whenComplete((value, error) -> {
            if (error != null) {
                created.thenAccept(free);
            }
        });
        return result;
    }

    /** Reports a read of CAS keys that belongs to no transaction. */
    void onPlainRead(Collection<Bytes> keys) {
        RetriedFunction.onPlainRead(lifecycle, keys);
    }

    /** Creates the function of an update of a key, or the body of a transaction if it is null. */
    public RetriedFunction newFunction(@Nullable Bytes updatedKey) {
        return new RetriedFunction(lifecycle, updatedKey);
    }

    /**
     * Starts an operation. Throws only {@link Error}s; the future never fails with a {@code
     * CompletionException}.
     *
     * @param name the operation's name in the metrics
     */
    public <T extends @Nullable Object> CompletableFuture<T> start(
            String name, Function<Deadline, CompletableFuture<T>> operation) {
        if (lifecycle.closed) {
            return rejected(name, new RequestRejectedException("this client is closed"));
        }
        if (!lifecycle.permits.tryAcquire()) {
            return rejected(
                    name,
                    new UnavailableException(
                            options.maxInFlight()
                                    + " operations are in flight, which is the"
                                    + " max-in-flight limit; retry after some have"
                                    + " completed"));
        }
        boolean measured = options.metrics() != ClientMetrics.NONE;
        long startNanos = measured ? System.nanoTime() : 0;
        CompletableFuture<T> running;
        try {
            running = operation.apply(lifecycle.deadlines.apply(timeout.get()));
        } catch (Exception e) { // for example, an invalid request
            running = CompletableFuture.failedFuture(e);
        } catch (Error e) {
            lifecycle.permits.release();
            throw e;
        }
        options.metrics().operationStarted();
        // An immediate rejection needs no dispatch. A result does, even from an embedded store,
        // because a dependent stage may block or recursively start further operations.
        ApplicationCode stages =
                completionExecutor == null || running.isCompletedExceptionally()
                        ? null
                        : ApplicationCode.continuation();
        Executor executor = Objects.requireNonNullElse(completionExecutor, options.executor());
        CompletableFuture<T> result =
                stages == null ? new CompletableFuture<>() : stages.newFuture(executor);
        running.whenComplete((value, error) -> {
            lifecycle.permits.release();
            if (measured) {
                options.metrics()
                        .operationCompleted(
                                name, resultName(value, error), System.nanoTime() - startNanos);
            }
            Runnable completion = () -> complete(result, value, error, executor);
            if (stages == null) {
                completion.run();
            } else {
                Futures.dispatch(stages.on(executor), completion);
            }
        });
        return result;
    }

    private <T extends @Nullable Object> CompletableFuture<T> rejected(
            String name, FlareDbException failure) {
        options.metrics().operationStarted();
        options.metrics().operationCompleted(name, resultName(null, failure), 0);
        return CompletableFuture.failedFuture(failure);
    }

    private static String resultName(@Nullable Object value, @Nullable Throwable error) {
        if (error != null) {
            return FAILURE_NAMES.getOrDefault(Futures.unwrap(error).getClass(), "error");
        }
        return value instanceof CasResult.Conflict || value instanceof CasBatchResult.Conflict
                ? "conflict"
                : "ok";
    }

    private static <T extends @Nullable Object> void complete(
            CompletableFuture<T> result, T value, @Nullable Throwable error, Executor executor) {
        if (error == null) {
            result.complete(value);
            return;
        }
        Throwable cause = Futures.unwrap(error);
        result.completeExceptionally(
                cause instanceof OutcomeUnknownException unknown
                        ? unknown.withExecutor(executor)
                        : cause);
    }
}
