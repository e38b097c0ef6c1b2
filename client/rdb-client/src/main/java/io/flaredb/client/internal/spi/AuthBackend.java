package io.flaredb.client.internal.spi;

import com.google.protobuf.Message;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.auth.CreateTokenRequest;
import io.flaredb.proto.auth.CreateTokenResponse;
import io.flaredb.proto.auth.ExportPolicyResponse;
import io.flaredb.proto.auth.GetPolicyResponse;
import io.flaredb.proto.auth.PolicyChangeResponse;
import io.flaredb.proto.auth.WhoAmIResponse;
import io.grpc.MethodDescriptor;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongFunction;

/**
 * The part of a {@link Backend} that manages users, roles and tokens. It follows the same rules.
 */
public interface AuthBackend {
    CompletableFuture<WhoAmIResponse> whoAmI(Deadline deadline);

    CompletableFuture<GetPolicyResponse> policy(Deadline deadline);

    CompletableFuture<ExportPolicyResponse> exportPolicy(Deadline deadline);

    /**
     * Executes a change.
     *
     * @param request creates the request from the cluster ID, with the same request ID for every
     *     attempt
     */
    <Q extends Message> CompletableFuture<PolicyChangeResponse> change(
            MethodDescriptor<Q, PolicyChangeResponse> method,
            LongFunction<Q> request,
            Deadline deadline);

    /** Like {@link #change}, for the only RPC that has another response. */
    CompletableFuture<CreateTokenResponse> createToken(
            LongFunction<CreateTokenRequest> request, Deadline deadline);
}
