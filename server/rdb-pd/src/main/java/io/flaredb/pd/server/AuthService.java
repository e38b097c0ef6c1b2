package io.flaredb.pd.server;

import com.google.protobuf.Message;
import io.flaredb.pd.policy.PolicyAdmin;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.server.PdServiceBuilder.CallLimit;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.AuthGrpc;
import io.flaredb.proto.auth.CreateTokenRequest;
import io.flaredb.proto.auth.CreateTokenResponse;
import io.flaredb.proto.auth.PolicyChangeResponse;
import io.flaredb.proto.auth.WhoAmIResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.grpc.BindableService;
import io.grpc.MethodDescriptor;
import io.grpc.ServerServiceDefinition;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.function.BiFunction;
import java.util.function.ToLongFunction;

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
        bindChange(service, AuthGrpc.getCreateTokenMethod(), AuthService::createdToken);
        bindChange(service, AuthGrpc.getRevokeTokenMethod(), AuthService::changed);
        bindChange(service, AuthGrpc.getCreateUserMethod(), AuthService::changed);
        bindChange(service, AuthGrpc.getDeleteUserMethod(), AuthService::changed);
        bindChange(service, AuthGrpc.getGrantRoleMethod(), AuthService::changed);
        bindChange(service, AuthGrpc.getRevokeRoleMethod(), AuthService::changed);
        bindChange(service, AuthGrpc.getCreateRoleMethod(), AuthService::changed);
        bindChange(service, AuthGrpc.getDeleteRoleMethod(), AuthService::changed);
        bindChange(service, AuthGrpc.getGrantPermissionMethod(), AuthService::changed);
        bindChange(service, AuthGrpc.getRevokePermissionMethod(), AuthService::changed);
        bindChange(service, AuthGrpc.getImportPolicyMethod(), AuthService::changed);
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

    private static CreateTokenResponse createdToken(CreateTokenRequest request, Pushed pushed) {
        return PolicyAdmin.describeCreatedToken(pushed.policy(), request.getTokenId());
    }

    private static PolicyChangeResponse changed(Message unusedRequest, Pushed pushed) {
        return PolicyChangeResponse.newBuilder()
                .addAllUnconfirmedAddresses(pushed.unconfirmed())
                .build();
    }

    /**
     * A retry pushes the policy again, because the first attempt may have ended after its commit.
     */
    private <Q extends Message, R> void bindChange(
            PdServiceBuilder service,
            MethodDescriptor<Q, R> method,
            BiFunction<Q, Pushed, R> respond) {
        ToLongFunction<Q> requestId = PolicyAdmin.longField(method, "request_id");
        service.blockingOnLeader(
                method,
                changes,
                (driver, call) -> {
                    Q request = call.request();
                    String user = call.caller().userName();
                    AccessPolicy policy =
                            driver.policyAdmin()
                                    .change(request, requestId.applyAsLong(request), user);
                    List<String> unconfirmed =
                            driver.policyPusher().push(policy, node.advertisedAddress());
                    return respond.apply(request, new Pushed(policy, unconfirmed));
                });
    }
}
