package io.flaredb.etcd.service;

import static java.util.Map.entry;

import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.proto.AuthGrpc;
import io.flaredb.etcd.proto.AuthStatusRequest;
import io.flaredb.etcd.proto.AuthStatusResponse;
import io.flaredb.etcd.proto.AuthenticateRequest;
import io.flaredb.etcd.proto.AuthenticateResponse;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.request.RequestContext;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.StatusException;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Serves etcd's {@code Auth} service with FlareDB's users. Thread-safe. */
public final class EtcdAuthService implements BindableService {
    private final AccessControl access;
    private final KeySpaceClient keySpace;
    private final CallBinder binder;

    public EtcdAuthService(AccessControl access, KeySpaceClient keySpace, CallBinder binder) {
        this.access = access;
        this.keySpace = keySpace;
        this.binder = binder;
    }

    @Override
    public ServerServiceDefinition bindService() {
        String withTls = "authentication is enabled exactly if 'flaredb node' runs with --tls-cert";
        return UnofferedMethods.addTo(
                ServerServiceDefinition.builder(AuthGrpc.getServiceDescriptor())
                        .addMethod(
                                AuthGrpc.getAuthenticateMethod(), binder.unary(this::authenticate))
                        .addMethod(AuthGrpc.getAuthStatusMethod(), binder.unary(this::status)),
                Map.ofEntries(
                        entry(AuthGrpc.getAuthEnableMethod(), withTls),
                        entry(AuthGrpc.getAuthDisableMethod(), withTls),
                        entry(AuthGrpc.getUserAddMethod(), "use 'flaredb user create'"),
                        entry(AuthGrpc.getUserGetMethod(), "use 'flaredb user show'"),
                        entry(AuthGrpc.getUserListMethod(), "use 'flaredb user list'"),
                        entry(AuthGrpc.getUserDeleteMethod(), "use 'flaredb user delete'"),
                        entry(
                                AuthGrpc.getUserChangePasswordMethod(),
                                "use 'flaredb user token create'"),
                        entry(AuthGrpc.getUserGrantRoleMethod(), "use 'flaredb user grant-role'"),
                        entry(AuthGrpc.getUserRevokeRoleMethod(), "use 'flaredb user revoke-role'"),
                        entry(AuthGrpc.getRoleAddMethod(), "use 'flaredb role create'"),
                        entry(AuthGrpc.getRoleGetMethod(), "use 'flaredb role show'"),
                        entry(AuthGrpc.getRoleListMethod(), "use 'flaredb role list'"),
                        entry(AuthGrpc.getRoleDeleteMethod(), "use 'flaredb role delete'"),
                        entry(AuthGrpc.getRoleGrantPermissionMethod(), "use 'flaredb role grant'"),
                        entry(
                                AuthGrpc.getRoleRevokePermissionMethod(),
                                "use 'flaredb role revoke'")));
    }

    /**
     * The password is a FlareDB token, and is also the token that is returned. Every node therefore
     * accepts it until it expires or is revoked, and no node keeps a session.
     */
    private CompletableFuture<AuthenticateResponse> authenticate(
            AuthenticateRequest request, RequestContext context) {
        if (!access.isEnabled()) {
            throw EtcdError.AUTH_NOT_ENABLED.exception();
        }
        String token = request.getPassword().strip();
        try {
            CallerIdentity owner = access.authenticate(null, "Bearer " + token);
            if (!owner.userName().equals(request.getName())) {
                // The name is not logged, because a user may have swapped it with the token.
                throw Status.UNAUTHENTICATED
                        .withDescription(
                                "the token belongs to %s, but the request has another name"
                                        .formatted(owner))
                        .asException();
            }
        } catch (StatusException e) {
            access.audit().denied(context.caller(), "EtcdAuthenticate", e.getStatus());
            throw e.getStatus().getCode() == Status.Code.UNAVAILABLE
                    ? new EtcdException(e.getStatus())
                    : EtcdError.AUTH_FAILED.exception();
        }
        return keySpace.currentHeader()
                .thenApply(header ->
                        AuthenticateResponse.newBuilder()
                                .setHeader(header)
                                .setToken(token)
                                .build());
    }

    private CompletableFuture<AuthStatusResponse> status(
            AuthStatusRequest request, RequestContext context) {
        return keySpace.state(context)
                .thenApply(state ->
                        AuthStatusResponse.newBuilder()
                                .setHeader(keySpace.header(state.getRevision()))
                                .setEnabled(access.isEnabled())
                                .setAuthRevision(access.policy().getRevision() + 1)
                                .build());
    }
}
