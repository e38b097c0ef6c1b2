package io.flaredb.etcd.service;

import com.google.common.base.Ascii;
import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.flaredb.etcd.auth.KeySpaceUser;
import io.flaredb.etcd.auth.Passwords;
import io.flaredb.etcd.auth.Policy;
import io.flaredb.etcd.auth.PolicyValidator;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.AuthChangeResponse;
import io.flaredb.etcd.proto.AuthEnableRequest;
import io.flaredb.etcd.proto.AuthGrpc;
import io.flaredb.etcd.proto.AuthRoleGetRequest;
import io.flaredb.etcd.proto.AuthRoleGetResponse;
import io.flaredb.etcd.proto.AuthRoleListRequest;
import io.flaredb.etcd.proto.AuthRoleListResponse;
import io.flaredb.etcd.proto.AuthStatusRequest;
import io.flaredb.etcd.proto.AuthStatusResponse;
import io.flaredb.etcd.proto.AuthUserAddRequest;
import io.flaredb.etcd.proto.AuthUserChangePasswordRequest;
import io.flaredb.etcd.proto.AuthUserGetRequest;
import io.flaredb.etcd.proto.AuthUserGetResponse;
import io.flaredb.etcd.proto.AuthUserListRequest;
import io.flaredb.etcd.proto.AuthUserListResponse;
import io.flaredb.etcd.proto.AuthenticateRequest;
import io.flaredb.etcd.proto.AuthenticateResponse;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.Permission;
import io.flaredb.etcd.proto.PolicyChange;
import io.flaredb.etcd.proto.PolicyVersion;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.Role;
import io.flaredb.etcd.proto.User;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.admission.AdmissionControl;
import io.flaredb.server.request.RequestContext;
import io.grpc.BindableService;
import io.grpc.ServerCallHandler;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.StatusException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Predicate;
import java.util.function.Supplier;

/** Serves etcd's {@code Auth} service. Thread-safe. */
public final class EtcdAuthService implements BindableService, AutoCloseable {
    /**
     * A port that is not open must verify a token before it reads the request, so it cannot wait
     * for the policy. It polls for a new token key instead.
     */
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

    private static final Duration KEY_PROPAGATION_TIME =
            POLL_INTERVAL.plus(KeySpaceClient.REFRESH_TIMEOUT);
    private static final RequestContext CONFIRMATION = KeySpaceClient.asNode(Duration.ofSeconds(3));

    /** More than a name, a cluster's token, or the part of a password that bcrypt uses. */
    private static final int MAX_RETAINED_CHARS = 1_024;

    /** After etcd's own error, a client would continue without its password. */
    private static final Status DISABLED =
            Status.FAILED_PRECONDITION.withDescription(
                    "flaredb: authentication is disabled, so this port admits only the cluster's users; run 'etcdctl auth enable' with the certificate of a cluster administrator");

    private static final Status NO_PASSWORD =
            Status.UNKNOWN.withDescription(
                    "auth: authentication failed, password was given for no password user");
    private static final Permission ALL_KEYS =
            Permission.newBuilder()
                    .setPermType(Permission.Type.READWRITE)
                    .setRangeEnd(KeySpaceLayout.ZERO_BYTE)
                    .build();

    private final KeySpaceClient keySpace;
    private final KeySpaceAccess access;
    private final CallBinder binder;
    private final Passwords passwords;
    private volatile boolean closed;

    public EtcdAuthService(KeySpaceClient keySpace, CallBinder binder, Passwords passwords) {
        this.keySpace = keySpace;
        this.access = keySpace.access();
        this.binder = binder;
        this.passwords = passwords;
    }

    /** Keeps the token key current until this service is closed. */
    public void start() {
        if (!closed && !access.isOpen) {
            keySpace.scheduler().delayedExecutor(POLL_INTERVAL).execute(this::start);
            keySpace.currentHeader();
        }
    }

    @Override
    public void close() {
        closed = true;
    }

    @Override
    public ServerServiceDefinition bindService() {
        return ServerServiceDefinition.builder(AuthGrpc.getServiceDescriptor())
                .addMethod(AuthGrpc.getAuthenticateMethod(), binder.unary(this::authenticate))
                .addMethod(AuthGrpc.getAuthStatusMethod(), binder.unary(this::status))
                .addMethod(AuthGrpc.getUserGetMethod(), binder.unary(this::getUser))
                .addMethod(AuthGrpc.getUserListMethod(), binder.unary(this::listUsers))
                .addMethod(AuthGrpc.getRoleGetMethod(), binder.unary(this::getRole))
                .addMethod(AuthGrpc.getRoleListMethod(), binder.unary(this::listRoles))
                .addMethod(AuthGrpc.getAuthEnableMethod(), binder.unary(this::enable))
                .addMethod(
                        AuthGrpc.getAuthDisableMethod(),
                        changing((change, _) -> change.setDisable(true)))
                .addMethod(AuthGrpc.getUserAddMethod(), binder.unary(this::addUser))
                .addMethod(
                        AuthGrpc.getUserChangePasswordMethod(), binder.unary(this::changePassword))
                .addMethod(
                        AuthGrpc.getUserDeleteMethod(),
                        changing(PolicyChange.Builder::setUserDelete))
                .addMethod(
                        AuthGrpc.getUserGrantRoleMethod(),
                        changing(PolicyChange.Builder::setGrantRole))
                .addMethod(
                        AuthGrpc.getUserRevokeRoleMethod(),
                        changing(PolicyChange.Builder::setRevokeRole))
                .addMethod(AuthGrpc.getRoleAddMethod(), changing(PolicyChange.Builder::setRoleAdd))
                .addMethod(
                        AuthGrpc.getRoleDeleteMethod(),
                        changing(PolicyChange.Builder::setRoleDelete))
                .addMethod(
                        AuthGrpc.getRoleGrantPermissionMethod(),
                        changing(PolicyChange.Builder::setGrantPermission))
                .addMethod(
                        AuthGrpc.getRoleRevokePermissionMethod(),
                        changing(PolicyChange.Builder::setRevokePermission))
                .build();
    }

    /**
     * A login needs no quorum, because a token from an outdated policy is invalid wherever that is
     * known. A rejection does, because clients take it as final.
     */
    private CompletableFuture<AuthenticateResponse> authenticate(
            AuthenticateRequest request, RequestContext context) {
        String name = truncate(request.getName());
        String password = truncate(request.getPassword());
        Runnable releaseAdmission = AdmissionControl.earlyRelease();
        return keySpace.currentHeader()
                .thenCompose(header -> {
                    PolicyVersion used = access.policy().version();
                    Supplier<CompletableFuture<String>> attempt =
                            () -> logIn(name, password, context);
                    CompletableFuture<String> login = Futures.started(attempt);
                    if (!login.isDone()) {
                        releaseAdmission.run(); // it waits in the bounded queue of the passwords
                    }
                    return login.exceptionallyCompose(error -> confirm(error, used, attempt))
                            .thenApply(token ->
                                    AuthenticateResponse.newBuilder()
                                            .setHeader(header)
                                            .setToken(token)
                                            .build());
                });
    }

    /** No memory budget counts a waiting call. The rest of a text cannot affect the response. */
    private static String truncate(String text) {
        return Ascii.truncate(text, MAX_RETAINED_CHARS, "");
    }

    private CompletableFuture<String> confirm(
            Throwable rejection, PolicyVersion used, Supplier<CompletableFuture<String>> attempt) {
        if (EtcdError.TOO_MANY_REQUESTS.isCauseOf(rejection)) {
            return CompletableFuture.failedFuture(rejection);
        }
        return Futures.after(
                keySpace.state(CONFIRMATION),
                () ->
                        used.equals(access.policy().version())
                                ? CompletableFuture.failedFuture(rejection)
                                : attempt.get());
    }

    private CompletableFuture<String> logIn(String name, String password, RequestContext context) {
        Policy policy = access.policy();
        if (!access.isOpen && isClusterToken(name, password, policy)) {
            return CompletableFuture.completedFuture(password.strip());
        }
        EtcdError.AUTH_NOT_ENABLED.throwIf(access.isOpen && !policy.isEnabled());
        User user = policy.find(name);
        if (user != null && !policy.isEnabled()) {
            throw new EtcdException(DISABLED);
        }
        if (user == null) {
            // The name is not logged, because a user may have swapped it with the password.
            throw loginFailure(context.caller(), "the user is unknown, or its token is invalid");
        }
        if (user.getOptions().getNoPassword()) {
            throw new EtcdException(NO_PASSWORD);
        }
        String token = access.tokens.issue(name, policy); // a waiting call must retain no policy
        return passwords
                .matches(ByteString.copyFromUtf8(password), user.getPassword(), context)
                .thenApply(matches -> {
                    if (!matches) {
                        throw loginFailure(context.caller(), "wrong password for the user " + name);
                    }
                    return token;
                });
    }

    /** A user of the cluster gives its token as the password, and receives the same token. */
    private boolean isClusterToken(String name, String password, Policy policy) {
        try {
            return access.cluster.authenticate(null, "Bearer " + password).userName().equals(name);
        } catch (StatusException e) {
            if (e.getStatus().getCode() == Status.Code.UNAVAILABLE && !policy.isEnabled()) {
                throw new EtcdException(e.getStatus());
            }
            return false;
        }
    }

    private EtcdException loginFailure(CallerIdentity caller, String reason) {
        access.cluster
                .audit()
                .denied(caller, "EtcdAuthenticate", Status.UNAUTHENTICATED.withDescription(reason));
        return EtcdError.AUTH_FAILED.exception();
    }

    /** As in etcd, this needs no user, but rejects an invalid token. */
    private CompletableFuture<AuthStatusResponse> status(
            AuthStatusRequest request, RequestContext context) {
        String credential = context.caller().tokenId();
        boolean hasToken =
                !credential.isEmpty() && !credential.startsWith(CallerIdentity.COMMON_NAME);
        return keySpace.state(hasToken ? context : KeySpaceClient.AS_NODE)
                .thenApply(state -> {
                    Policy policy = access.policy();
                    return AuthStatusResponse.newBuilder()
                            .setHeader(keySpace.header(state.getRevision()))
                            .setEnabled(policy.isEnabled())
                            .setAuthRevision(policy.stored().getRevision() + 1)
                            .build();
                });
    }

    private CompletableFuture<AuthUserGetResponse> getUser(
            AuthUserGetRequest request, RequestContext context) {
        String name = truncate(request.getName());
        return read(
                context,
                caller -> !caller.name().isEmpty() && caller.name().equals(name),
                (policy, header) -> {
                    User user = EtcdError.USER_NOT_FOUND.throwIfNull(policy.find(name));
                    return AuthUserGetResponse.newBuilder()
                            .setHeader(header)
                            .addAllRoles(user.getRolesList())
                            .build();
                });
    }

    private CompletableFuture<AuthUserListResponse> listUsers(
            AuthUserListRequest request, RequestContext context) {
        return read(
                context,
                _ -> false,
                (policy, header) ->
                        AuthUserListResponse.newBuilder()
                                .setHeader(header)
                                .addAllUsers(
                                        Lists.transform(
                                                policy.stored().getUsersList(), User::getName))
                                .build());
    }

    private CompletableFuture<AuthRoleGetResponse> getRole(
            AuthRoleGetRequest request, RequestContext context) {
        String name = truncate(request.getRole());
        return read(
                context,
                caller -> {
                    User user = access.policy().find(caller.name());
                    return user != null && user.getRolesList().contains(name);
                },
                (policy, header) -> {
                    Role role =
                            policy.stored().getRolesList().stream()
                                    .filter(each -> each.getName().equals(name))
                                    .findFirst()
                                    .orElseThrow(EtcdError.ROLE_NOT_FOUND::exception);
                    return AuthRoleGetResponse.newBuilder()
                            .setHeader(header)
                            .addAllPerm(
                                    name.equals(Policy.ROOT)
                                            ? List.of(ALL_KEYS)
                                            : role.getKeyPermissionList())
                            .build();
                });
    }

    private CompletableFuture<AuthRoleListResponse> listRoles(
            AuthRoleListRequest request, RequestContext context) {
        return read(
                context,
                _ -> false,
                (policy, header) ->
                        AuthRoleListResponse.newBuilder()
                                .setHeader(header)
                                .addAllRoles(
                                        Lists.transform(
                                                policy.stored().getRolesList(), Role::getName))
                                .build());
    }

    /** Reads the policy linearizably, for an administrator or for a user whom it concerns. */
    private <R> CompletableFuture<R> read(
            RequestContext context,
            Predicate<KeySpaceUser> isConcerned,
            BiFunction<Policy, ResponseHeader, R> response) {
        return keySpace.state(context)
                .thenApply(state -> {
                    Policy policy = access.policy(); // not newer than the one that permits the read
                    access.require(
                            "EtcdAuth",
                            context.caller(),
                            user -> user.isAdmin() || isConcerned.test(user));
                    return response.apply(policy, keySpace.header(state.getRevision()));
                });
    }

    private CompletableFuture<AuthChangeResponse> enable(
            AuthEnableRequest request, RequestContext context) {
        var enabling = PolicyChange.newBuilder().setEnableWithTokenKey(Passwords.newKey());
        var enabled =
                Futures.after(
                        keySpace.checkMayEnableAuthentication(), () -> change(enabling, context));
        return access.cluster.isEnabled()
                ? enabled.thenApplyAsync(
                        response -> response,
                        keySpace.scheduler().delayedExecutor(KEY_PROPAGATION_TIME))
                : enabled;
    }

    private CompletableFuture<AuthChangeResponse> addUser(
            AuthUserAddRequest request, RequestContext context) {
        PolicyValidator.checkLength(request.getName());
        User.Builder user =
                User.newBuilder().setName(request.getName()).setOptions(request.getOptions());
        boolean hasOnlyHash =
                request.getPassword().isEmpty() && !request.getHashedPassword().isEmpty();
        CompletableFuture<ByteString> hashed;
        if (request.getOptions().getNoPassword()) {
            hashed = CompletableFuture.completedFuture(ByteString.EMPTY);
        } else if (hasOnlyHash) { // etcd would hash the empty password instead
            hashed =
                    CompletableFuture.completedFuture(
                            Passwords.decodeHash(request.getHashedPassword()));
        } else {
            hashed = hash(truncate(request.getPassword()), context);
        }
        return hashed.thenCompose(hash ->
                change(PolicyChange.newBuilder().setUserAdd(user.setPassword(hash)), context));
    }

    /** Ends the user's tokens, also if the password is the current one. */
    private CompletableFuture<AuthChangeResponse> changePassword(
            AuthUserChangePasswordRequest request, RequestContext context) {
        String name = truncate(request.getName());
        User.Builder user = User.newBuilder().setName(name);
        ByteString password = ByteString.copyFromUtf8(truncate(request.getPassword()));
        CompletableFuture<ByteString> hashed =
                password.isEmpty()
                        ? CompletableFuture.completedFuture(
                                Passwords.decodeHash(request.getHashedPassword()))
                        : Futures.after(
                                keySpace.requireAdmin("EtcdAuth", context),
                                () -> rehash(name, password, context));
        return hashed.thenCompose(hash ->
                change(
                        PolicyChange.newBuilder()
                                .setChangePassword(user.setPassword(hash))
                                .setDetectsRepetition(keySpace.allows(ClusterVersion.FORMAT_20)),
                        context));
    }

    /**
     * Keeps the hash of an unchanged password. The replicas recognize by it that the user's lease
     * renewals may continue.
     */
    private CompletableFuture<ByteString> rehash(
            String name, ByteString password, RequestContext context) {
        User user = access.policy().find(name);
        // A waiting call must retain no policy.
        ByteString stored =
                user == null
                        ? ByteString.EMPTY
                        : ByteString.copyFrom(user.getPassword().toByteArray());
        return passwords
                .isUnchanged(password, stored, context)
                .thenCompose(isUnchanged ->
                        isUnchanged
                                ? CompletableFuture.completedFuture(stored)
                                : passwords.hash(password, context));
    }

    private CompletableFuture<ByteString> hash(String password, RequestContext context) {
        return Futures.after(
                keySpace.requireAdmin("EtcdAuth", context),
                () -> passwords.hash(ByteString.copyFromUtf8(password), context));
    }

    private <Q extends MessageLite> ServerCallHandler<Q, AuthChangeResponse> changing(
            BiFunction<PolicyChange.Builder, Q, PolicyChange.Builder> wrap) {
        return binder.unary((request, context) ->
                change(wrap.apply(PolicyChange.newBuilder(), request), context));
    }

    private CompletableFuture<AuthChangeResponse> change(
            PolicyChange.Builder change, RequestContext context) {
        return keySpace.execute(
                        KeySpaceRequest.newBuilder().setPolicyChange(change).build(), context)
                .thenApply(response ->
                        AuthChangeResponse.newBuilder()
                                .setHeader(keySpace.header(response.getRevision()))
                                .build());
    }
}
