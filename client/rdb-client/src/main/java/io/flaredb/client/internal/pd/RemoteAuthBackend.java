package io.flaredb.client.internal.pd;

import com.google.protobuf.Message;
import io.flaredb.client.internal.spi.AuthBackend;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.auth.AuthGrpc;
import io.flaredb.proto.auth.CreateTokenRequest;
import io.flaredb.proto.auth.CreateTokenResponse;
import io.flaredb.proto.auth.ExportPolicyResponse;
import io.flaredb.proto.auth.GetPolicyRequest;
import io.flaredb.proto.auth.GetPolicyResponse;
import io.flaredb.proto.auth.PolicyChangeResponse;
import io.flaredb.proto.auth.WhoAmIRequest;
import io.flaredb.proto.auth.WhoAmIResponse;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongFunction;

/** Manages users, roles and tokens through the placement driver's leader. Thread-safe. */
public final class RemoteAuthBackend implements AuthBackend {
    /** The leader waits up to 2 s for the other servers to confirm a change. */
    private static final Duration MIN_ATTEMPT = Duration.ofSeconds(3);

    private final PlacementClient placement;

    public RemoteAuthBackend(PlacementClient placement) {
        this.placement = placement;
    }

    @Override
    public CompletableFuture<WhoAmIResponse> whoAmI(Deadline deadline) {
        return placement.call(
                AuthGrpc.getWhoAmIMethod(),
                cluster -> WhoAmIRequest.getDefaultInstance(),
                deadline);
    }

    @Override
    public CompletableFuture<GetPolicyResponse> policy(Deadline deadline) {
        return placement.call(
                AuthGrpc.getGetPolicyMethod(),
                cluster -> GetPolicyRequest.newBuilder().setClusterId(cluster).build(),
                deadline);
    }

    @Override
    public <Q extends Message> CompletableFuture<PolicyChangeResponse> change(
            MethodDescriptor<Q, PolicyChangeResponse> method,
            LongFunction<Q> request,
            Deadline deadline) {
        return placement.change(
                method,
                request,
                "the users and roles may have been changed",
                MIN_ATTEMPT,
                deadline);
    }

    @Override
    public CompletableFuture<CreateTokenResponse> createToken(
            LongFunction<CreateTokenRequest> request, Deadline deadline) {
        return placement.change(
                AuthGrpc.getCreateTokenMethod(),
                request,
                "a token may have been created, but its secret has been discarded",
                MIN_ATTEMPT,
                deadline);
    }

    @Override
    public CompletableFuture<ExportPolicyResponse> exportPolicy(Deadline deadline) {
        return placement.call(
                AuthGrpc.getExportPolicyMethod(),
                cluster -> GetPolicyRequest.newBuilder().setClusterId(cluster).build(),
                deadline);
    }
}
