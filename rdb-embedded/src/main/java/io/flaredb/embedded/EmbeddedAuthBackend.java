package io.flaredb.embedded;

import com.google.protobuf.Message;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.spi.AuthBackend;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.policy.PolicyAdmin;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.CreateTokenRequest;
import io.flaredb.proto.auth.CreateTokenResponse;
import io.flaredb.proto.auth.GetPolicyResponse;
import io.flaredb.proto.auth.PolicyChangeResponse;
import io.flaredb.proto.auth.WhoAmIResponse;
import io.grpc.MethodDescriptor;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.function.LongFunction;

/**
 * Manages the users and roles of an embedded store. They apply when a server with TLS opens the
 * data directory. Thread-safe.
 */
record EmbeddedAuthBackend(EmbeddedBackend backend, PolicyAdmin admin) implements AuthBackend {
    private static final long ANY_CLUSTER = 0;

    @Override
    public CompletableFuture<WhoAmIResponse> whoAmI(Deadline deadline) {
        return backend.queryPd(deadline, WhoAmIResponse::getDefaultInstance);
    }

    @Override
    public CompletableFuture<GetPolicyResponse> policy(Deadline deadline) {
        return backend.queryPd(deadline, admin::describe);
    }

    @Override
    public <Q extends Message> CompletableFuture<PolicyChangeResponse> change(
            MethodDescriptor<Q, PolicyChangeResponse> method,
            LongFunction<Q> request,
            Deadline deadline) {
        return commit(
                request.apply(ANY_CLUSTER),
                _ -> PolicyChangeResponse.getDefaultInstance(),
                deadline);
    }

    @Override
    public CompletableFuture<CreateTokenResponse> createToken(
            LongFunction<CreateTokenRequest> request, Deadline deadline) {
        CreateTokenRequest created = request.apply(ANY_CLUSTER);
        return commit(
                created,
                policy -> PolicyAdmin.describeCreatedToken(policy, created.getTokenId()),
                deadline);
    }

    /** Runs on another thread, because a commit waits for the disk. */
    private <R> CompletableFuture<R> commit(
            Message request, Function<AccessPolicy, R> toResponse, Deadline deadline) {
        return CompletableFuture.supplyAsync(
                        () -> toResponse.apply(admin.change(request)),
                        work -> Thread.ofVirtual().name("policy-change").start(work))
                .orTimeout(deadline.remainingNanos(), TimeUnit.NANOSECONDS)
                .exceptionallyCompose(error ->
                        CompletableFuture.failedFuture(toApiException(Futures.unwrap(error))));
    }

    private static Throwable toApiException(Throwable failure) {
        String message = String.valueOf(failure.getMessage());
        String unknown = "the users and roles may have been changed: ";
        return switch (failure) {
            case PlacementDriverException.InvalidRequest _, PlacementDriverException.NotFound _ ->
                    new InvalidRequestException(message, failure);
            case PlacementDriverException.Unavailable _ ->
                    new OutcomeUnknownException(unknown + message, failure);
            case PlacementDriverException _ -> new RequestRejectedException(message, failure);
            case TimeoutException _ ->
                    new OutcomeUnknownException(
                            unknown + "the embedded store has not responded", failure);
            default -> failure;
        };
    }
}
