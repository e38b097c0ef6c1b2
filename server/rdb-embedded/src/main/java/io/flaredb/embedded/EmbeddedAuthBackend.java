package io.flaredb.embedded;

import com.google.protobuf.Message;
import io.flaredb.client.internal.spi.AuthBackend;
import io.flaredb.net.flow.Deadline;
import io.flaredb.pd.policy.PolicyAdmin;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.CreateTokenRequest;
import io.flaredb.proto.auth.CreateTokenResponse;
import io.flaredb.proto.auth.ExportPolicyResponse;
import io.flaredb.proto.auth.GetPolicyResponse;
import io.flaredb.proto.auth.PolicyChangeResponse;
import io.flaredb.proto.auth.WhoAmIResponse;
import io.grpc.MethodDescriptor;
import java.util.concurrent.CompletableFuture;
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
    public CompletableFuture<ExportPolicyResponse> exportPolicy(Deadline deadline) {
        return backend.queryPd(deadline, admin::export);
    }

    @Override
    public <Q extends Message> CompletableFuture<PolicyChangeResponse> change(
            MethodDescriptor<Q, PolicyChangeResponse> method,
            LongFunction<Q> request,
            Deadline deadline) {
        return commit(
                request.apply(ANY_CLUSTER),
                unused -> PolicyChangeResponse.getDefaultInstance(),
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

    private <R> CompletableFuture<R> commit(
            Message request, Function<AccessPolicy, R> toResponse, Deadline deadline) {
        return EmbeddedPdChange.run(
                () -> toResponse.apply(admin.change(request)),
                "the users and roles may have been changed",
                deadline);
    }
}
