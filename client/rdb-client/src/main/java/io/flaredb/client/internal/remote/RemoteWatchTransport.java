package io.flaredb.client.internal.remote;

import com.google.common.collect.HashMultimap;
import com.google.common.collect.Multimaps;
import com.google.common.collect.SetMultimap;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.internal.retry.Backoff;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.routing.RegionLocator;
import io.flaredb.client.internal.routing.Route;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.internal.spi.WatchTransport;
import io.flaredb.client.internal.transport.CallFailedException;
import io.flaredb.client.internal.transport.ChannelPool;
import io.flaredb.client.internal.transport.ErrorClassifier;
import io.flaredb.client.internal.transport.StreamingCall;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.proto.limit.ProtocolTimeouts;
import io.grpc.Status;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Opens {@code WatchRegion} streams over gRPC, and detects streams that have died. Thread-safe.
 *
 * <p>A {@link CallLimiter} spreads a burst of new or reconnecting watches. The wait does not count
 * against the timeout of a watch while the store keeps accepting earlier ones. The streams that
 * replace working ones have a separate limiter.
 */
final class RemoteWatchTransport implements WatchTransport {

    /** A stream that misses three progress responses is dead. */
    private static final long MAX_SILENCE_NANOS = 3 * ProtocolTimeouts.WATCH_PROGRESS.toNanos();

    /**
     * Further streams to a store ask for infrequent progress. A node forwards thousands of watches,
     * whose heartbeats would otherwise be most of its work.
     */
    static final int MAX_FREQUENT_STREAMS = 128;

    private static final long MAX_INFREQUENT_SILENCE_NANOS = 10 * MAX_SILENCE_NANOS;

    /**
     * The backoff grows to this fraction of the time spent so far. Thousands of watches may wait
     * for the same election, and their attempts would delay it.
     */
    private static final int BACKOFF_DIVISOR = 2;

    private static final long MAX_BACKOFF_NANOS = TimeUnit.SECONDS.toNanos(2);

    /** Applies to each store. */
    private static final int MAX_OPENING_STREAMS = 128;

    private static final StoreMethod<WatchRegionRequest, WatchRegionResponse> WATCH_REGION =
            StoreMethod.of(
                    FlareWatchGrpc.getWatchRegionMethod(),
                    StoreMethod.Effect.NONE,
                    WatchRegionResponse::hasRegionError,
                    WatchRegionResponse::getRegionError);

    private final ChannelPool channels;
    private final RegionLocator locator;
    private final StoreRpcClient stores;
    private final RetryLoop retry;
    private final Timer timer;
    private final CallLimiter openings;
    private final CallLimiter replacements;

    private volatile long lastOpenedNanos = System.nanoTime();

    // The open streams, by the address of their store.
    private final SetMultimap<HostAndPort, OpenStream> frequent = newStreamMap();
    private final SetMultimap<HostAndPort, OpenStream> infrequent = newStreamMap();

    RemoteWatchTransport(
            ChannelPool channels,
            RegionLocator locator,
            StoreRpcClient stores,
            RetryLoop retry,
            Timer timer) {
        this.channels = channels;
        this.locator = locator;
        this.stores = stores;
        this.retry = retry;
        this.timer = timer;
        this.openings = new CallLimiter(MAX_OPENING_STREAMS, timer);
        this.replacements = new CallLimiter(MAX_OPENING_STREAMS, timer);
    }

    private static SetMultimap<HostAndPort, OpenStream> newStreamMap() {
        return Multimaps.synchronizedSetMultimap(HashMultimap.create());
    }

    @Override
    public CompletableFuture<RegionStream> open(
            Bytes key, Function<RegionRef, WatchRegionRequest> request, Deadline deadline) {
        // The watch may already have waited behind others for a setup thread.
        QueueProgress queued = new QueueProgress(lastOpenedNanos);
        return openLimited(key, request, deadline.restartingAt(queued), openings, queued::add);
    }

    @Override
    public CompletableFuture<RegionStream> replace(
            Bytes key, Function<RegionRef, WatchRegionRequest> request, Deadline deadline) {
        return openLimited(key, request, deadline, replacements, _ -> {});
    }

    private CompletableFuture<RegionStream> openLimited(
            Bytes key,
            Function<RegionRef, WatchRegionRequest> request,
            Deadline deadline,
            CallLimiter limiter,
            Consumer<CallLimiter.Ticket> onTicket) {
        RetryState state = new RetryState(deadline);
        return retry.run(
                deadline,
                () ->
                        locator.find(key, deadline)
                                .thenCompose(route -> {
                                    CallLimiter.Ticket ticket =
                                            limiter.newTicket(
                                                    route.address(), WATCH_REGION.descriptor());
                                    onTicket.accept(ticket);
                                    return attemptLimited(route, request, state, ticket);
                                })
                                .exceptionally(error -> {
                                    throw withBackoff(Futures.unwrap(error), deadline);
                                }));
    }

    /** Supplies the last time at which a stream was opened while one watch was waiting for it. */
    private static final class QueueProgress implements LongSupplier {
        private long earlierNanos;
        private CallLimiter.@Nullable Ticket current;

        QueueProgress(long nanoTime) {
            this.earlierNanos = nanoTime;
        }

        synchronized void add(CallLimiter.Ticket ticket) {
            earlierNanos = getAsLong();
            current = ticket;
        }

        @Override
        public synchronized long getAsLong() {
            return current == null ? earlierNanos : current.progressNanos().orElse(earlierNanos);
        }
    }

    private CompletableFuture<RegionStream> attemptLimited(
            Route route,
            Function<RegionRef, WatchRegionRequest> request,
            RetryState state,
            CallLimiter.Ticket ticket) {
        return stores.admit(ticket, route, state)
                .thenCompose(_ -> attempt(route, request.apply(route), state))
                .whenComplete((stream, error) -> ticket.release(error == null));
    }

    private static RuntimeException withBackoff(Throwable error, Deadline deadline) {
        if (error instanceof RetryableException failed && !failed.skipsBackoff()) {
            return new RetryableException(
                    String.valueOf(failed.getMessage()),
                    Math.max(failed.minDelayNanos(), backoffNanos(deadline)),
                    failed.getCause());
        }
        return new CompletionException(error);
    }

    /** Shrinks again towards the deadline, so that a new watch can use its whole timeout. */
    private static long backoffNanos(Deadline deadline) {
        long remainingNanos = Math.max(0, deadline.remainingNanos());
        long spentNanos = Math.max(0, deadline.timeoutNanos() - remainingNanos);
        long boundNanos =
                Math.min(MAX_BACKOFF_NANOS, Math.min(spentNanos, remainingNanos) / BACKOFF_DIVISOR);
        return Backoff.jitter(boundNanos);
    }

    /** Opens one stream. Attempts are not hedged, because each counts against a store's limit. */
    private CompletableFuture<RegionStream> attempt(
            Route route, WatchRegionRequest request, RetryState state) {
        long remainingNanos = state.deadline().remainingNanos();
        long timeoutNanos =
                Math.min(remainingNanos, Math.min(MAX_SILENCE_NANOS, state.attemptTimeoutNanos(0)));
        boolean isFrequent = frequent.get(route.address()).size() < MAX_FREQUENT_STREAMS;
        StreamingCall<WatchRegionResponse> call =
                StreamingCall.start(
                        channels.channel(route.address()),
                        WATCH_REGION.descriptor(),
                        request.toBuilder().setInfrequentProgress(!isFrequent).build());
        CompletableFuture<WatchRegionResponse> first = call.next();
        Runnable cancel = () -> call.cancel(Status.DEADLINE_EXCEEDED);
        channels.liveness(route.address())
                .monitor(first, route.regionId(), timeoutNanos, timer, cancel);
        Runnable cancelTimeout = timer.after(remainingNanos, cancel);
        return first.handle((response, error) -> {
            cancelTimeout.run();
            if (error instanceof CallFailedException failed) {
                throw stores.callFailed(
                        route,
                        WATCH_REGION,
                        channels.explain(route.address(), failed),
                        timeoutNanos < remainingNanos,
                        timeoutNanos,
                        state);
            }
            if (response.hasRegionError()) {
                call.cancel(Status.CANCELLED);
                throw stores.handleRegionError(route, response.getRegionError(), state);
            }
            OpenStream stream =
                    new OpenStream(route, call, response, state.deadline().renewed(), isFrequent);
            lastOpenedNanos = System.nanoTime();
            stream.siblings().add(stream);
            stream.checkLiveness();
            return stream;
        });
    }

    private final class OpenStream implements RegionStream {
        private final Route route;
        private final StreamingCall<WatchRegionResponse> call;
        private final WatchRegionResponse firstResponse;
        private final Deadline openDeadline; // its timeout scales how long a store stays suspect
        private final boolean isFrequent;
        private volatile Runnable cancelCheck = () -> {};
        private volatile boolean cancelled;

        OpenStream(
                Route route,
                StreamingCall<WatchRegionResponse> call,
                WatchRegionResponse firstResponse,
                Deadline openDeadline,
                boolean isFrequent) {
            this.route = route;
            this.call = call;
            this.firstResponse = firstResponse;
            this.openDeadline = openDeadline;
            this.isFrequent = isFrequent;
        }

        Set<OpenStream> siblings() {
            return (isFrequent ? frequent : infrequent).get(route.address());
        }

        @Override
        public RegionRef region() {
            return route;
        }

        @Override
        public WatchRegionResponse firstResponse() {
            return firstResponse;
        }

        @Override
        public CompletableFuture<WatchRegionResponse> next() {
            return call.next().handle(this::onResponse);
        }

        private WatchRegionResponse onResponse(
                WatchRegionResponse response, @Nullable Throwable error) {
            if (error != null || response.hasRegionError()) {
                siblings().remove(this);
            }
            if (error instanceof CallFailedException failed) {
                // A slow reader learns of a failure late, so the failure says nothing about the
                // store's present health. The next attempt finds that out.
                throw ErrorClassifier.ofRead(route.store(), failed);
            }
            if (response.hasRegionError()) {
                throw stores.handleRegionError(
                        route, response.getRegionError(), new RetryState(openDeadline));
            }
            return response;
        }

        /** Fails a stream that is silent although a response is requested. Reschedules itself. */
        void checkLiveness() {
            if (cancelled || timer.isClosed()) {
                return;
            }
            long maxNanos = isFrequent ? MAX_SILENCE_NANOS : MAX_INFREQUENT_SILENCE_NANOS;
            if (channels.isLagging()) { // the response may be waiting in this client
                maxNanos += MAX_SILENCE_NANOS;
            }
            long silentNanos = call.waitingNanos();
            if (silentNanos >= maxNanos) { // unless a large response is in transit
                silentNanos = channels.nanosSinceBulkRead(route.address());
            }
            if (silentNanos < maxNanos) {
                cancelCheck = timer.after(maxNanos - silentNanos, this::checkLiveness);
                return;
            }
            // Another stream may have had its last response a little later than this one.
            boolean isStoreSilent =
                    !channels.hasReceivedWithin(
                            route.address(),
                            MAX_SILENCE_NANOS - ProtocolTimeouts.WATCH_PROGRESS.toNanos());
            call.cancel(Status.DEADLINE_EXCEEDED);
            if (isStoreSilent) {
                infrequent
                        .removeAll(route.address())
                        .forEach(stream -> stream.call.cancel(Status.DEADLINE_EXCEEDED));
            }
        }

        @Override
        public void cancel() {
            cancelled = true;
            siblings().remove(this);
            cancelCheck.run();
            call.cancel(Status.CANCELLED);
        }
    }
}
