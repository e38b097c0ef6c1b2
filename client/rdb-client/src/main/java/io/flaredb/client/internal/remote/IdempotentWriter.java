package io.flaredb.client.internal.remote;

import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.routing.RegionLocator;
import io.flaredb.client.internal.routing.Route;
import io.flaredb.client.internal.session.RegionSessions;
import io.flaredb.client.internal.session.RequestTicket;
import io.flaredb.client.internal.session.SessionExpiredException;
import io.flaredb.client.internal.spi.CrossRegionException;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.RequestId;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Assigns request IDs to writes and retries them until a response arrives. Every attempt carries
 * the same ID, even after a leader change. The region therefore applies the write at most once and
 * responds to a duplicate with the original result. Thread-safe.
 */
final class IdempotentWriter {
    private final RegionRequestSender leaderSender;
    private final RegionLocator locator;
    private final StoreRpcClient stores;
    private final RetryLoop retry;
    private final RegionSessions sessions;

    /**
     * Creates the writer.
     *
     * @param retry repeats the writes. The sender's own loop repeats the lookups of unknown
     *     outcomes.
     */
    IdempotentWriter(
            RegionRequestSender leaderSender,
            RegionLocator locator,
            StoreRpcClient stores,
            RetryLoop retry,
            RegionSessions sessions) {
        this.leaderSender = leaderSender;
        this.locator = locator;
        this.stores = stores;
        this.retry = retry;
        this.sessions = sessions;
    }

    /** Returns a writer that shares no session with another. */
    IdempotentWriter withOwnSessions() {
        return new IdempotentWriter(
                leaderSender,
                locator,
                stores,
                retry,
                new RegionSessions(System::currentTimeMillis));
    }

    /**
     * Implements {@link KvSender#write}.
     *
     * @param callerId the request ID that the caller chose, or null to assign one
     */
    <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
            KvWrite<Q, R, T> write, @Nullable RequestId callerId, Deadline deadline) {
        InFlightWrite<Q, R, T> inFlight = new InFlightWrite<>(write, callerId, deadline);
        return retry.run(deadline, inFlight::attempt, inFlight);
    }

    /** The state of one write. Its attempts start sequentially, so the fields need no lock. */
    private final class InFlightWrite<Q, R, T extends @Nullable Object>
            implements RetryLoop.ResultMapper<R, T> {
        private final KvWrite<Q, R, T> write;
        private final RetryState state;
        private final @Nullable RequestId callerId;
        private boolean hasEnteredGap;
        private @Nullable Q sent; // the last attempt
        private @Nullable RequestTicket
                ticket; // null until the region is known, and with a caller's ID

        InFlightWrite(KvWrite<Q, R, T> write, @Nullable RequestId callerId, Deadline deadline) {
            this.write = write;
            this.callerId = callerId;
            this.state = new RetryState(deadline, this::onSessionExpired);
        }

        CompletableFuture<R> attempt(RetryLoop.AttemptContext context) {
            state.bind(context);
            Route cached = locator.findCached(write.routingKey());
            return cached != null
                    ? send(cached)
                    : locator.find(write.routingKey(), state.deadline()).thenCompose(this::send);
        }

        private CompletableFuture<R> send(Route route) {
            Q request = write.request().apply(route, requestId(route));
            sent = request;
            hasEnteredGap |= route.isGap();
            return stores.attempt(
                    route,
                    StoreMethod.of(write.method()),
                    request,
                    (region, response) -> response,
                    state);
        }

        private RequestId requestId(Route route) {
            if (callerId != null) {
                return callerId;
            }
            if (ticket == null) {
                ticket = sessions.next(route.regionId());
            }
            return ticket.id();
        }

        /** A new request ID is safe only if no earlier attempt can have been applied. */
        private RuntimeException onSessionExpired(SessionExpiredException expired) {
            if (callerId != null) { // only the caller knows its earlier attempts
                return expired;
            }
            ticket().sessionExpired(expired.minSessionStartMs());
            if (state.mayHaveBeenApplied()) {
                return expired;
            }
            ticket = null;
            return RetryableException.withoutBackoff(String.valueOf(expired.getMessage()));
        }

        @Override
        public @Nullable T onSuccess(R response) {
            if (callerId == null) {
                ticket().release();
            }
            return write.result().apply(response);
        }

        @Override
        public boolean awaitsSupersededAttempts(Throwable cause) {
            return !(cause instanceof CrossRegionException);
        }

        @Override
        public Throwable onFailure(Throwable cause) {
            if (state.mayHaveBeenApplied()) {
                // The ticket stays in flight, so the region retains the result until it is
                // resolved.
                return new OutcomeUnknownException(
                        "the write was sent and may have happened, or may still happen: "
                                + cause.getMessage(),
                        cause,
                        // The record is gone, or belongs to another write.
                        callerId != null || cause instanceof SessionExpiredException
                                ? null
                                : new WriteResolver<>(
                                        leaderSender,
                                        write,
                                        Objects.requireNonNull(sent),
                                        hasEnteredGap,
                                        ticket(),
                                        state.deadline()));
            }
            if (ticket != null) {
                ticket.release();
            }
            // A hedged attempt prevented a new request ID, and was then rejected too.
            return callerId == null && cause instanceof SessionExpiredException
                    ? new UnavailableException(String.valueOf(cause.getMessage()), cause)
                    : cause;
        }

        private RequestTicket ticket() {
            return Objects.requireNonNull(ticket);
        }
    }
}
