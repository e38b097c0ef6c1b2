package io.flaredb.client;

import io.flaredb.client.internal.concurrent.ApplicationCode;
import io.flaredb.net.flow.Futures;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A write may have been sent, but its outcome is unknown: it may have been applied, or may still be
 * applied later. It is applied at most once. Call {@link #resolve} to learn the outcome.
 *
 * <p>The client retries a write with the same request ID and throws this exception if
 *
 * <ul>
 *   <li>the timeout expires, the client is closed or the calling thread is interrupted before a
 *       response arrives;
 *   <li>the region's deduplication record for the request has expired;
 *   <li>a store permanently rejects a retry, for example because its disk has become full or the
 *       token has been revoked; or
 *   <li>a batch put or range delete that spans several regions succeeded in only some of them.
 * </ul>
 *
 * <p>Some operations cannot be resolved, and {@link #resolve} throws for them: a membership change,
 * a leadership transfer, a store removal, and a write to an embedded store that has stopped after a
 * disk failure or a JVM error. In the last case, reopen the data directory and read the key.
 */
public final class OutcomeUnknownException extends FlareDbException {
    private static final long serialVersionUID = 1;

    /** Null if the outcome cannot be resolved. */
    private final transient @Nullable Supplier<CompletableFuture<WriteOutcome>> resolver;

    /** Completes the future of {@link #resolveAsync()}; null for the thread with the response. */
    private final transient @Nullable Executor executor;

    public OutcomeUnknownException(String message) {
        this(message, null);
    }

    public OutcomeUnknownException(String message, @Nullable Throwable cause) {
        this(message, cause, null);
    }

    /**
     * Creates an exception that can be resolved.
     *
     * @param resolver looks up the outcome each time it is called; its futures fail only with an
     *     {@code OutcomeUnknownException}. Null if the outcome cannot be resolved.
     */
    public OutcomeUnknownException(
            String message,
            @Nullable Throwable cause,
            @Nullable Supplier<CompletableFuture<WriteOutcome>> resolver) {
        this(message, cause, resolver, null);
    }

    private OutcomeUnknownException(
            String message,
            @Nullable Throwable cause,
            @Nullable Supplier<CompletableFuture<WriteOutcome>> resolver,
            @Nullable Executor executor) {
        super(message, cause);
        this.resolver = resolver;
        this.executor = executor;
    }

    /**
     * Returns the outcome of the write and fences it: a write that has not been applied yet will
     * never be applied, even if a request is still in flight. Blocks and retries for up to the
     * write's timeout, or a second if that is longer. This method may be called repeatedly, also
     * after it has thrown; the outcome never changes once it is known.
     *
     * <p>A write that spans several regions is resolved in each of them. For {@link CasKv#update},
     * the outcome is that of the last compare-and-swap. After an interrupt the write continues in
     * the background, and this method waits for it until the thread is interrupted again.
     *
     * <p>By default a region retains deduplication records for ten minutes ({@code --session-ttl})
     * and can prove for five minutes that a write never arrived. After that, this method throws.
     *
     * @throws OutcomeUnknownException if the outcome could not be determined
     */
    public WriteOutcome resolve() {
        boolean interrupted = Thread.interrupted(); // possibly the cause of this exception
        try {
            return Futures.await(resolveAsync(Runnable::run));
        } catch (ExecutionException e) {
            throw e.getCause() instanceof FlareDbException failure
                    ? failure.withCallerStack()
                    : new IllegalStateException(e.getCause());
        } catch (InterruptedException e) {
            interrupted = true;
            throw new OutcomeUnknownException(
                    "interrupted while resolving a write: " + getMessage(),
                    this,
                    resolver,
                    executor);
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /**
     * The non-blocking form of {@link #resolve}. The future completes on the executor of {@link
     * FlareDbOptions}.
     */
    public CompletableFuture<WriteOutcome> resolveAsync() {
        return resolveAsync(executor == null ? Runnable::run : executor);
    }

    /**
     * Like {@link #resolveAsync()}, but completes the future on the given executor. With a direct
     * executor, dependent stages run on a network thread and must not block.
     */
    public CompletableFuture<WriteOutcome> resolveAsync(Executor completionExecutor) {
        CompletableFuture<WriteOutcome> lookup =
                resolver != null
                        ? resolver.get()
                        : CompletableFuture.failedFuture(
                                new OutcomeUnknownException(
                                        "the outcome cannot be resolved: " + getMessage(), this));
        return ApplicationCode.continuation()
                .completeOn(completionExecutor, Futures.mapFailure(lookup, this::inheritExecutor));
    }

    /**
     * Returns why the outcome is unknown, without saying that the write may have happened. Use it
     * in a message about a write that you have resolved.
     */
    public String reason() {
        return switch (getCause()) {
            case null -> "no response has arrived";
            case OutcomeUnknownException inner -> inner.reason();
            case Throwable cause -> String.valueOf(cause.getMessage());
        };
    }

    /** A failed resolution can itself be resolved, and must use the same executor. */
    private Throwable inheritExecutor(Throwable failure) {
        return executor != null && failure instanceof OutcomeUnknownException unknown
                ? unknown.withExecutor(executor)
                : failure;
    }

    /** Returns a copy whose {@link #resolveAsync()} completes on the given executor. */
    public OutcomeUnknownException withExecutor(Executor executor) {
        OutcomeUnknownException copy =
                new OutcomeUnknownException(getMessage(), getCause(), resolver, executor);
        copy.setStackTrace(getStackTrace());
        return copy;
    }

    @Override
    public OutcomeUnknownException withCallerStack() {
        return new OutcomeUnknownException(getMessage(), this, resolver, executor);
    }
}
