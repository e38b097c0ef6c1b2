package io.flaredb.pd.server;

import com.google.protobuf.Message;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.policy.PolicyAdmin;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.AuthGrpc;
import io.flaredb.proto.auth.CreateRoleRequest;
import io.flaredb.proto.auth.CreateTokenRequest;
import io.flaredb.proto.auth.CreateTokenResponse;
import io.flaredb.proto.auth.CreateUserRequest;
import io.flaredb.proto.auth.DeleteRoleRequest;
import io.flaredb.proto.auth.DeleteUserRequest;
import io.flaredb.proto.auth.ExportPolicyResponse;
import io.flaredb.proto.auth.GetPolicyRequest;
import io.flaredb.proto.auth.GetPolicyResponse;
import io.flaredb.proto.auth.GrantPermissionRequest;
import io.flaredb.proto.auth.GrantRoleRequest;
import io.flaredb.proto.auth.ImportPolicyRequest;
import io.flaredb.proto.auth.PolicyChangeResponse;
import io.flaredb.proto.auth.RevokePermissionRequest;
import io.flaredb.proto.auth.RevokeRoleRequest;
import io.flaredb.proto.auth.RevokeTokenRequest;
import io.flaredb.proto.auth.WhoAmIRequest;
import io.flaredb.proto.auth.WhoAmIResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.function.BiFunction;
import java.util.function.Supplier;

/**
 * Implements the Auth service of authpb.proto. A change waits for other processes, so each one runs
 * on its own thread.
 */
final class AuthService extends AuthGrpc.AuthImplBase {
    private static final int MAX_CHANGES_IN_FLIGHT = 8;

    private final Semaphore changes = new Semaphore(MAX_CHANGES_IN_FLIGHT);
    private final PdNode node;

    AuthService(PdNode node) {
        this.node = node;
    }

    @Override
    public void whoAmI(WhoAmIRequest request, StreamObserver<WhoAmIResponse> observer) {
        PlacementDriverService.complete(observer, () -> describe(CallerIdentity.current()));
    }

    private WhoAmIResponse describe(CallerIdentity caller) {
        if (caller.kind() == CallerIdentity.Kind.ANONYMOUS) {
            return WhoAmIResponse.getDefaultInstance();
        }
        AccessPolicy policy = node.options().environment().accessControl().policy();
        List<String> roles =
                policy.getUsersList().stream()
                        .filter(user -> user.getName().equals(caller.userName()))
                        .flatMap(user -> user.getRolesList().stream())
                        .toList();
        return WhoAmIResponse.newBuilder()
                .setUser(caller.name())
                .addAllRoles(
                        policy.getRolesList().stream()
                                .filter(role -> roles.contains(role.getName()))
                                .toList())
                .build();
    }

    @Override
    public void getPolicy(GetPolicyRequest request, StreamObserver<GetPolicyResponse> observer) {
        PlacementDriverService.respond(
                node,
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    return driver.policyAdmin().describe();
                });
    }

    @Override
    public void exportPolicy(
            GetPolicyRequest request, StreamObserver<ExportPolicyResponse> observer) {
        PlacementDriverService.respond(
                node,
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    return driver.policyAdmin().export();
                });
    }

    @Override
    public void importPolicy(
            ImportPolicyRequest request, StreamObserver<PolicyChangeResponse> observer) {
        change(request, observer);
    }

    @Override
    public void createToken(
            CreateTokenRequest request, StreamObserver<CreateTokenResponse> observer) {
        change(
                request,
                observer,
                (policy, unused) -> PolicyAdmin.describeCreatedToken(policy, request.getTokenId()));
    }

    @Override
    public void createUser(
            CreateUserRequest request, StreamObserver<PolicyChangeResponse> observer) {
        change(request, observer);
    }

    @Override
    public void deleteUser(
            DeleteUserRequest request, StreamObserver<PolicyChangeResponse> observer) {
        change(request, observer);
    }

    @Override
    public void grantRole(GrantRoleRequest request, StreamObserver<PolicyChangeResponse> observer) {
        change(request, observer);
    }

    @Override
    public void revokeRole(
            RevokeRoleRequest request, StreamObserver<PolicyChangeResponse> observer) {
        change(request, observer);
    }

    @Override
    public void revokeToken(
            RevokeTokenRequest request, StreamObserver<PolicyChangeResponse> observer) {
        change(request, observer);
    }

    @Override
    public void createRole(
            CreateRoleRequest request, StreamObserver<PolicyChangeResponse> observer) {
        change(request, observer);
    }

    @Override
    public void deleteRole(
            DeleteRoleRequest request, StreamObserver<PolicyChangeResponse> observer) {
        change(request, observer);
    }

    @Override
    public void grantPermission(
            GrantPermissionRequest request, StreamObserver<PolicyChangeResponse> observer) {
        change(request, observer);
    }

    @Override
    public void revokePermission(
            RevokePermissionRequest request, StreamObserver<PolicyChangeResponse> observer) {
        change(request, observer);
    }

    private void change(Message request, StreamObserver<PolicyChangeResponse> observer) {
        change(
                request,
                observer,
                (unused, unconfirmed) ->
                        PolicyChangeResponse.newBuilder()
                                .addAllUnconfirmedAddresses(unconfirmed)
                                .build());
    }

    /**
     * A retry pushes the policy again, because the first attempt may have ended after its commit.
     */
    private <R> void change(
            Message request,
            StreamObserver<R> observer,
            BiFunction<AccessPolicy, List<String>, R> toResponse) {
        if (!changes.tryAcquire()) {
            observer.onError(
                    Status.RESOURCE_EXHAUSTED
                            .withDescription(
                                    "too many changes of users and roles are in flight; retry later")
                            .asRuntimeException());
            return;
        }
        StreamObserver<R> call = PlacementDriverService.cancellable(observer);
        String caller = CallerIdentity.current().userName();
        Supplier<R> work =
                () -> {
                    try {
                        PlacementDriver driver = node.confirmLeadership().join();
                        AccessPolicy policy = driver.policyAdmin().change(request, caller);
                        return toResponse.apply(
                                policy,
                                driver.policyPusher().push(policy, node.advertisedAddress()));
                    } finally {
                        changes.release();
                    }
                };
        Thread.ofVirtual()
                .name("policy-change")
                .start(() -> PlacementDriverService.complete(call, work));
    }
}
