package io.flaredb.client.internal.pd;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.retry.AttemptTimeouts;
import io.flaredb.client.internal.retry.Backoff;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.transport.CallFailedException;
import io.flaredb.client.internal.transport.ChannelPool;
import io.flaredb.client.internal.transport.ClientIdentity;
import io.flaredb.client.internal.transport.ErrorClassifier;
import io.flaredb.client.internal.transport.UnaryCall;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.PdLocator;
import io.flaredb.net.connect.PdRedirect;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.grpc.Channel;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.LongFunction;
import org.jspecify.annotations.Nullable;

/** Sends single attempts to the leader of the placement driver, and tracks it. Thread-safe. */
public class PdConnection implements PdLocator.Transport {
    /** A call that fails after this long is treated as timed out. */
    private static final long UNRESPONSIVE_NANOS = AttemptTimeouts.MIN_NANOS;

    /** A shorter call may have had only the last part of the timeout of a lookup. */
    private static final long SILENCE_NANOS = AttemptTimeouts.LOOKUP.toNanos() / 2;

    /**
     * With thousands of clients, frequent searches are costly, above all while a member is down.
     */
    private static final int REFRESHES_PER_SEARCH = 12;

    private static final int REFRESH_BACKOFF_FACTOR = 50;
    private static final long MAX_REFRESH_BACKOFF_NANOS = TimeUnit.SECONDS.toNanos(30);

    private final ChannelPool channels;
    private final Timer timer;
    private final PdLocator locator;

    /** Creates a connection that refreshes the members until the channels or the timer close. */
    public PdConnection(List<HostAndPort> endpoints, ChannelPool channels, Timer timer) {
        this.channels = channels;
        this.timer = timer;
        this.locator = new PdLocator(endpoints.stream().map(HostAndPort::toString).toList(), this);
        scheduleRefresh(1, 0);
    }

    /** A client that has cached its routes sends no other request that would update the members. */
    private void scheduleRefresh(long number, long backoffNanos) {
        timer.after(
                PdLocator.REFRESH_INTERVAL.toNanos() + backoffNanos,
                () -> {
                    if (!timer.isClosed() && !channels.isClosed()) {
                        refresh(number);
                    }
                });
    }

    private void refresh(long number) {
        long startNanos = System.nanoTime();
        (searchesAtRefresh(number) ? locator.refresh() : locator.refreshFromLeader())
                .whenComplete((server, error) ->
                        scheduleRefresh(
                                number + 1, refreshBackoffNanos(System.nanoTime() - startNanos)));
    }

    /** Keeps the refreshes of many clients from overloading a slow PD. */
    protected long refreshBackoffNanos(long durationNanos) {
        return Backoff.jitter(
                Math.min(REFRESH_BACKOFF_FACTOR * durationNanos, MAX_REFRESH_BACKOFF_NANOS));
    }

    protected boolean searchesAtRefresh(long number) {
        return number % REFRESHES_PER_SEARCH == 0;
    }

    public PdLocator locator() {
        return locator;
    }

    protected static String name(String address) {
        return "placement driver at " + address;
    }

    Channel channel(String address) {
        return PdRedirect.withoutForwarding(channels.channel(HostAndPort.parseReachable(address)));
    }

    ClientIdentity.Snapshot identity() {
        return channels.identity();
    }

    /** Returns the error message for a request whose deadline passed while it waited. */
    String describeTimeout(String address) {
        return channels.isConnected(HostAndPort.parseReachable(address))
                ? name(address) + " has not responded"
                : describeUnsent(address);
    }

    /** Returns the error message for a request that timed out before it was sent. */
    String describeUnsent(String address) {
        return name(address) + " " + channels.describeUnsent(HostAndPort.parseReachable(address));
    }

    /**
     * Makes one attempt to call the leader. Transient failures are {@link RetryableException}s.
     *
     * @param request creates the request from the cluster ID
     */
    <Q, R> CompletableFuture<R> callLeader(
            MethodDescriptor<Q, R> method, LongFunction<Q> request, Deadline deadline) {
        return locator.leader(deadline.remainingNanos())
                .thenCompose(leader ->
                        callLeaderAt(
                                leader.address(),
                                method,
                                request.apply(leader.info().getClusterId()),
                                deadline));
    }

    /** Makes one attempt to call the leader, and reports a failure to the locator. */
    public <Q, R> CompletableFuture<R> callLeaderAt(
            String address, MethodDescriptor<Q, R> method, Q request, Deadline deadline) {
        return call(address, method, request, deadline.remainingNanos())
                .exceptionallyCompose(
                        error -> onLeaderFailed(address, Futures.unwrap(error), deadline));
    }

    private <R> CompletableFuture<R> onLeaderFailed(
            String address, Throwable failure, Deadline deadline) {
        if (isHandshakeFailure(failure)) { // the next search decides whether that is permanent
            locator.onFailure(address, null);
            return CompletableFuture.failedFuture(
                    new RetryableException(String.valueOf(failure.getMessage())));
        }
        if (failure instanceof RequestRejectedException) {
            return checkRejection(address, failure, deadline)
                    .thenCompose(CompletableFuture::failedFuture);
        }
        if (failure instanceof RetryableException) {
            locator.onFailure(
                    address,
                    failure.getCause() instanceof CallFailedException failed
                            ? failed.redirect()
                            : null);
        }
        return CompletableFuture.failedFuture(failure);
    }

    /**
     * Returns a retryable failure instead of a rejection that may have come from an unrelated
     * server, which has taken over the leader's address.
     */
    private CompletableFuture<Throwable> checkRejection(
            String address, Throwable rejection, Deadline deadline) {
        return locator.search(deadline.remainingNanos())
                .handle((leader, error) -> {
                    if (error != null) {
                        Throwable cause = Futures.unwrap(error);
                        return isRetryable(cause) ? cause : rejection;
                    }
                    return leader.address().equals(address)
                            ? rejection
                            : RetryableException.withoutBackoff(
                                    name(address) + " is no longer the leader");
                });
    }

    private <Q, R> CompletableFuture<R> call(
            String address, MethodDescriptor<Q, R> method, Q request, long timeoutNanos) {
        long startNanos = System.nanoTime();
        UnaryCall<R> call = UnaryCall.start(channel(address), method, request, timeoutNanos);
        Runnable cancelProbe = timer.after(timeoutNanos / 2, () -> probe(address, timeoutNanos));
        return call.result()
                .handle((response, error) -> {
                    cancelProbe.run();
                    if (error instanceof CallFailedException failed) {
                        RuntimeException classified = classify(address, failed);
                        if (classified instanceof RequestRejectedException) {
                            reconnect(address); // another server may have the former IP address
                        } else if (failed.redirect() == null) {
                            onCallFailed(address, startNanos);
                        }
                        throw classified;
                    }
                    return response;
                });
    }

    /** Converts a failed call into a {@link RetryableException} or an exception of the API. */
    protected RuntimeException classify(String address, CallFailedException failed) {
        return ErrorClassifier.ofRead(
                name(address), channels.explain(HostAndPort.parseReachable(address), failed));
    }

    /** Tests in the second half of an attempt whether the server is only slow. */
    void probe(String address, long attemptTimeoutNanos) {
        HostAndPort server = HostAndPort.parseReachable(address);
        if (channels.isConnected(server)) {
            channels.liveness(server).probe(attemptTimeoutNanos / 8);
        }
    }

    /** Prepares the connection for the next attempt after a call that started at this time. */
    void onCallFailed(String address, long startNanos) {
        long waitedNanos = System.nanoTime() - startNanos;
        if (waitedNanos > UNRESPONSIVE_NANOS
                && !channels.liveness(HostAndPort.parseReachable(address))
                        .hasSucceededSince(startNanos + waitedNanos / 3)) {
            channels.reconnectAfterTimeout(
                    HostAndPort.parseReachable(address),
                    waitedNanos < SILENCE_NANOS ? SILENCE_NANOS : 0);
        } else {
            channels.retryConnecting(HostAndPort.parseReachable(address));
        }
    }

    private void reconnect(String address) {
        channels.verifyRoute(HostAndPort.parseReachable(address));
        channels.reconnect(HostAndPort.parseReachable(address));
    }

    /** See {@link ChannelPool#searchRoute}. The future reports false at the deadline. */
    CompletableFuture<Boolean> searchRoute(String address, Deadline deadline) {
        CompletableFuture<Boolean> relayed =
                channels.searchRoute(HostAndPort.parseReachable(address));
        timer.after(deadline.remainingNanos(), () -> relayed.complete(false));
        return relayed;
    }

    /** Returns the failure for a response from another cluster, or null if the ID is right. */
    @Nullable RuntimeException checkClusterId(String address, long clusterId) {
        long expected = locator.clusterId();
        return locator.isBound() && clusterId != expected
                ? otherCluster(address, clusterId, expected)
                : null;
    }

    @Override
    public CompletableFuture<GetClusterInfoResponse> clusterInfo(
            String address, long timeoutNanos) {
        return call(
                        address,
                        PlacementDriverGrpc.getGetClusterInfoMethod(),
                        GetClusterInfoRequest.getDefaultInstance(),
                        timeoutNanos)
                .thenApply(info -> {
                    if (!info.getResponder().getAddress().equals(address)) {
                        channels.verifyRoute(HostAndPort.parseReachable(address));
                    }
                    return info;
                });
    }

    @Override
    public RuntimeException noResponse(String address) {
        return new RetryableException(describeTimeout(address));
    }

    @Override
    public RuntimeException otherCluster(String address, long clusterId, long boundClusterId) {
        reconnect(address); // that server may have the PD's former IP address
        return new RequestRejectedException(
                name(address)
                        + " belongs to cluster "
                        + Long.toUnsignedString(clusterId)
                        + ", but "
                        + describeBinding(Long.toUnsignedString(boundClusterId)));
    }

    protected String describeBinding(String clusterId) {
        return "this client is bound to cluster " + clusterId;
    }

    @Override
    public RuntimeException failure(String message, boolean retryable) {
        return retryable ? new RetryableException(message) : new RequestRejectedException(message);
    }

    /**
     * One misconfigured server must not fail the client while the others are only slow. A failed
     * handshake therefore counts if most servers deny the client. Any other denial also counts if
     * all remaining servers are definitely down.
     */
    @Override
    public @Nullable Throwable denial(List<Throwable> failures, int servers) {
        List<Throwable> denials =
                failures.stream()
                        .filter(AccessDeniedException.class::isInstance)
                        .sorted(Comparator.comparing(PdConnection::isHandshakeFailure))
                        .toList();
        if (denials.isEmpty()) {
            return null;
        }
        Throwable denial = denials.get(0);
        boolean othersAreDown =
                failures.size() == servers && failures.stream().allMatch(PdConnection::isDefinite);
        return denials.size() > servers / 2 || (othersAreDown && !isHandshakeFailure(denial))
                ? denial
                : null;
    }

    private static boolean isHandshakeFailure(Throwable failure) {
        return failure instanceof AccessDeniedException denied
                && denied.reason() == AccessDeniedException.Reason.TLS_HANDSHAKE;
    }

    private static boolean isDefinite(Throwable failure) {
        return failure.getCause() instanceof CallFailedException failed
                && failed.status().getCode() != Status.Code.DEADLINE_EXCEEDED;
    }

    @Override
    public boolean isRetryable(Throwable failure) {
        return failure instanceof RetryableException;
    }
}
