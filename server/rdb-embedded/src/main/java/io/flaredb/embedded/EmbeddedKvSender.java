package io.flaredb.embedded;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.internal.spi.WriteOutcomes;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.StoreNode;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.ReplicaView;
import io.flaredb.server.request.KvHandler;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.Responder;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Passes key-value requests to the {@link KvHandler} of an embedded store, enforces their deadlines
 * and retries them while the store is busy. Thread-safe.
 *
 * <p>A response cannot be lost inside one process, so writes need no deduplication and carry the
 * empty request ID by default. A write that misses its deadline continues, and resolving it waits
 * for its response.
 */
final class EmbeddedKvSender implements KvSender {
    private final StoreNode node;
    private final FatalErrorLatch fatal;
    private final RetryLoop retry;
    private final RequestId requestId;
    private final boolean readsOnCallingThread;

    EmbeddedKvSender(
            StoreNode node,
            FatalErrorLatch fatal,
            RetryLoop retry,
            RequestId requestId,
            boolean readsOnCallingThread) {
        this.node = node;
        this.fatal = fatal;
        this.retry = retry;
        this.requestId = requestId;
        this.readsOnCallingThread = readsOnCallingThread;
    }

    private record Context(boolean mayBlockCallingThread) implements RequestContext {
        static final Context BLOCKING = new Context(true);
        static final Context NON_BLOCKING = new Context(false);

        @Override
        public CallerIdentity caller() {
            return CallerIdentity.EMBEDDED;
        }
    }

    @Override
    public KvSender forBlockingCallers() {
        return new EmbeddedKvSender(node, fatal, retry, requestId, true);
    }

    @Override
    public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
        return retry.run(deadline, () -> CompletableFuture.completedFuture(regionOf(key)));
    }

    private RegionRef regionOf(Bytes key) {
        fatal.check();
        try {
            ReplicaView view = node.regionOf(key).view();
            view.checkContains(key); // a split may have followed the lookup
            return RegionRef.of(view.descriptor());
        } catch (RegionException e) {
            throw unlessClosed(EmbeddedErrorMapper.ofRegionError(e.error()));
        }
    }

    private RuntimeException unlessClosed(RuntimeException failure) {
        return retry.isClosed() ? RetryLoop.clientClosed() : failure;
    }

    @Override
    public <Q, R, T> CompletableFuture<T> read(
            KvMethod<Q, R> method,
            Bytes key,
            Function<RegionRef, Q> request,
            BiFunction<RegionRef, R, T> result,
            Deadline deadline) {
        // Only the first attempt may block. A retry starts on the shared timer thread.
        AtomicBoolean mayBlock = new AtomicBoolean(readsOnCallingThread);
        Supplier<CompletableFuture<T>> attempt =
                () -> {
                    RegionRef region = regionOf(key);
                    Context context =
                            mayBlock.getAndSet(false) ? Context.BLOCKING : Context.NON_BLOCKING;
                    // Nothing can abort a read on the calling thread, so check before each page.
                    if (deadline.isExpired()) {
                        throw EmbeddedErrorMapper.readTimedOut();
                    }
                    if (context.mayBlockCallingThread() && Thread.currentThread().isInterrupted()) {
                        throw new UnavailableException(
                                "interrupted while waiting for the response");
                    }
                    CompletableFuture<T> read =
                            execute(
                                    method,
                                    request.apply(region),
                                    context,
                                    deadline,
                                    response -> result.apply(region, response));
                    return read.isDone()
                            ? read
                            : withTimeout(read, deadline, EmbeddedErrorMapper::readTimedOut);
                };
        return retry.run(deadline, attempt);
    }

    @Override
    public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
            KvWrite<Q, R, T> write, Deadline deadline) {
        return retry.run(
                deadline,
                () -> {
                    RegionRef region = regionOf(write.routingKey());
                    // For example, the function of an update has used up the time.
                    if (deadline.isExpired()) {
                        throw new RetryableException("there was no time left to write");
                    }
                    Q request = write.request().apply(region, requestId);
                    return awaitWrite(
                            execute(
                                    write.method(),
                                    request,
                                    Context.NON_BLOCKING,
                                    deadline,
                                    write.result()),
                            write.outcome(),
                            deadline);
                });
    }

    private static <T extends @Nullable Object> CompletableFuture<T> awaitWrite(
            CompletableFuture<T> write, Function<T, WriteOutcome> outcome, Deadline deadline) {
        // The timeout applies to a copy, so that the write can be awaited again.
        return withTimeout(
                write.copy(),
                deadline,
                () ->
                        EmbeddedErrorMapper.writeTimedOut(() ->
                                WriteOutcomes.of(
                                        awaitWrite(write, outcome, deadline.forResolution()),
                                        outcome,
                                        CompletableFuture::failedFuture)));
    }

    static <T extends @Nullable Object> CompletableFuture<T> withTimeout(
            CompletableFuture<T> future, Deadline deadline, Supplier<RuntimeException> onTimeout) {
        return Futures.mapFailure(
                future.orTimeout(deadline.remainingNanos(), TimeUnit.NANOSECONDS),
                error -> error instanceof TimeoutException ? onTimeout.get() : error);
    }

    private <Q, R, T extends @Nullable Object> CompletableFuture<T> execute(
            KvMethod<Q, R> method,
            Q request,
            Context context,
            Deadline deadline,
            Function<R, T> result) {
        var responder =
                new FutureResponder<R, T>(
                        this, method, deadline, result, new CompletableFuture<>());
        try {
            node.handler().execute(method, request, context, responder);
        } catch (RuntimeException | Error e) { // a write may already have been proposed
            responder.fail(RequestFailure.of(e));
        }
        return responder.future;
    }

    /**
     * Completes a future with the mapped response, or with the exception that the client expects.
     */
    private record FutureResponder<R, T extends @Nullable Object>(
            EmbeddedKvSender sender,
            KvMethod<?, R> method,
            Deadline deadline,
            Function<R, T> result,
            CompletableFuture<T> future)
            implements Responder<R> {

        @Override
        public Duration timeout() {
            return Duration.ofNanos(deadline.remainingNanos());
        }

        @Override
        public void respond(R response) {
            RegionError error = method.regionError(response);
            if (error != null) {
                future.completeExceptionally(
                        sender.unlessClosed(EmbeddedErrorMapper.ofRegionError(error)));
                return;
            }
            try {
                future.complete(result.apply(response));
            } catch (RuntimeException | Error e) {
                future.completeExceptionally(e);
            }
        }

        @Override
        public void fail(RequestFailure failure) {
            if (method.kind() == KvMethod.Kind.WRITE) {
                future.completeExceptionally(EmbeddedErrorMapper.ofWrite(failure));
                return;
            }
            // Stop the store before the caller can start another operation.
            if (failure.code() == RequestFailure.Code.DATA_LOSS && failure.cause() != null) {
                sender.fatal.accept(failure.cause());
            }
            future.completeExceptionally(sender.unlessClosed(EmbeddedErrorMapper.ofRead(failure)));
        }
    }
}
