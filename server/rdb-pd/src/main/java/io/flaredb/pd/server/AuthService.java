package io.flaredb.pd.server;

import com.google.protobuf.Message;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.policy.PolicyAdmin;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.server.PdServiceBuilder.BlockingCall;
import io.flaredb.pd.server.PdServiceBuilder.CallLimit;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.AuthGrpc;
import io.flaredb.proto.auth.CreateTokenRequest;
import io.flaredb.proto.auth.CreateTokenResponse;
import io.flaredb.proto.auth.PolicyChangeResponse;
import io.flaredb.proto.auth.WhoAmIResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;
import java.util.List;
import java.util.concurrent.Semaphore;

/**
 * Implements the Auth service of authpb.proto. A change waits for other processes, so each one runs
 * on its own thread.
 */
final class AuthService implements BindableService {
    private static final int MAX_CHANGES_IN_FLIGHT = 8;

    private final CallLimit changes =
            new CallLimit(
                    Thread.ofVirtual().name("policy-change").factory(),
                    new Semaphore(MAX_CHANGES_IN_FLIGHT),
                    "too many changes of users and roles are in flight");
    private final PdNode node;

    private record Pushed(AccessPolicy policy, List<String> unconfirmed) {}

    AuthService(PdNode node) {
        this.node = node;
    }

    @Override
    public ServerServiceDefinition bindService() {
        var service = new PdServiceBuilder(node, AuthGrpc.getServiceDescriptor());
        service.local(AuthGrpc.getWhoAmIMethod(), request -> describe(CallerIdentity.current()));
        service.read(
                AuthGrpc.getGetPolicyMethod(),
                (driver, request) -> driver.policyAdmin().describe());
        service.read(
                AuthGrpc.getExportPolicyMethod(),
                (driver, request) -> driver.policyAdmin().export());
        service.blocking(AuthGrpc.getCreateTokenMethod(), changes, this::createToken);
        service.blocking(AuthGrpc.getRevokeTokenMethod(), changes, this::change);
        service.blocking(AuthGrpc.getCreateUserMethod(), changes, this::change);
        service.blocking(AuthGrpc.getDeleteUserMethod(), changes, this::change);
        service.blocking(AuthGrpc.getGrantRoleMethod(), changes, this::change);
        service.blocking(AuthGrpc.getRevokeRoleMethod(), changes, this::change);
        service.blocking(AuthGrpc.getCreateRoleMethod(), changes, this::change);
        service.blocking(AuthGrpc.getDeleteRoleMethod(), changes, this::change);
        service.blocking(AuthGrpc.getGrantPermissionMethod(), changes, this::change);
        service.blocking(AuthGrpc.getRevokePermissionMethod(), changes, this::change);
        service.blocking(AuthGrpc.getImportPolicyMethod(), changes, this::change);
        return service.build();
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

    private CreateTokenResponse createToken(BlockingCall<CreateTokenRequest> call) {
        return PolicyAdmin.describeCreatedToken(
                changeAndPush(call).policy(), call.request().getTokenId());
    }

    private PolicyChangeResponse change(BlockingCall<? extends Message> call) {
        return PolicyChangeResponse.newBuilder()
                .addAllUnconfirmedAddresses(changeAndPush(call).unconfirmed())
                .build();
    }

    /**
     * A retry pushes the policy again, because the first attempt may have ended after its commit.
     */
    private Pushed changeAndPush(BlockingCall<? extends Message> call) {
        PlacementDriver driver = node.confirmLeadership().join();
        AccessPolicy policy = driver.policyAdmin().change(call.request(), call.caller().userName());
        return new Pushed(policy, driver.policyPusher().push(policy, node.advertisedAddress()));
    }
}
