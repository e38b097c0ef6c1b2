package io.flaredb.client.internal.administration;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.auth.Auth;
import io.flaredb.client.auth.CallerInfo;
import io.flaredb.client.auth.IssuedToken;
import io.flaredb.client.auth.Permission;
import io.flaredb.client.auth.PolicyChange;
import io.flaredb.client.auth.RoleInfo;
import io.flaredb.client.auth.UserInfo;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.AuthGrpc;
import io.flaredb.proto.auth.CreateRoleRequest;
import io.flaredb.proto.auth.CreateTokenRequest;
import io.flaredb.proto.auth.CreateUserRequest;
import io.flaredb.proto.auth.DeleteRoleRequest;
import io.flaredb.proto.auth.DeleteUserRequest;
import io.flaredb.proto.auth.GetPolicyRequest;
import io.flaredb.proto.auth.GrantPermissionRequest;
import io.flaredb.proto.auth.GrantRoleRequest;
import io.flaredb.proto.auth.PolicyChangeResponse;
import io.flaredb.proto.auth.RevokePermissionRequest;
import io.flaredb.proto.auth.RevokeRoleRequest;
import io.flaredb.proto.auth.RevokeTokenRequest;
import io.flaredb.proto.auth.WhoAmIRequest;
import io.grpc.MethodDescriptor;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;

/**
 * Implements the operations on users, roles and tokens. It generates tokens and request IDs.
 * Thread-safe.
 */
public final class AuthClient implements Auth {
    private static final String TOKEN_PREFIX = "flaredb_";
    private static final int TOKEN_ID_BYTES = 8;
    private static final int TOKEN_SECRET_BYTES = 32;
    private static final Duration MAX_TTL = Duration.ofDays(3_650);

    private final AdminCalls calls;

    public AuthClient(AdminCalls calls) {
        this.calls = calls;
    }

    @Override
    public CallerInfo whoAmI() {
        return AuthMapper.caller(
                calls.queryPd(AuthGrpc.getWhoAmIMethod(), _ -> WhoAmIRequest.getDefaultInstance()));
    }

    @Override
    public List<UserInfo> users() {
        return AuthMapper.users(policy().getUsersList());
    }

    @Override
    public UserInfo user(String name) {
        Objects.requireNonNull(name, "name");
        return find("user", name, users(), UserInfo::name);
    }

    @Override
    public List<RoleInfo> roles() {
        return AuthMapper.roles(policy().getRolesList());
    }

    @Override
    public RoleInfo role(String name) {
        Objects.requireNonNull(name, "name");
        return find("role", name, roles(), RoleInfo::name);
    }

    @Override
    public PolicyChange createUser(String name, String... roles) {
        Objects.requireNonNull(name, "name");
        List<String> granted = List.of(roles);
        return change(
                AuthGrpc.getCreateUserMethod(),
                (cluster, requestId) ->
                        CreateUserRequest.newBuilder()
                                .setClusterId(cluster)
                                .setRequestId(requestId)
                                .setUser(name)
                                .addAllRoles(granted)
                                .build());
    }

    @Override
    public PolicyChange deleteUser(String name) {
        Objects.requireNonNull(name, "name");
        return change(
                AuthGrpc.getDeleteUserMethod(),
                (cluster, requestId) ->
                        DeleteUserRequest.newBuilder()
                                .setClusterId(cluster)
                                .setRequestId(requestId)
                                .setUser(name)
                                .build());
    }

    @Override
    public PolicyChange grantRole(String user, String role) {
        Objects.requireNonNull(user, "user");
        Objects.requireNonNull(role, "role");
        return change(
                AuthGrpc.getGrantRoleMethod(),
                (cluster, requestId) ->
                        GrantRoleRequest.newBuilder()
                                .setClusterId(cluster)
                                .setRequestId(requestId)
                                .setUser(user)
                                .setRole(role)
                                .build());
    }

    @Override
    public PolicyChange revokeRole(String user, String role) {
        Objects.requireNonNull(user, "user");
        Objects.requireNonNull(role, "role");
        return change(
                AuthGrpc.getRevokeRoleMethod(),
                (cluster, requestId) ->
                        RevokeRoleRequest.newBuilder()
                                .setClusterId(cluster)
                                .setRequestId(requestId)
                                .setUser(user)
                                .setRole(role)
                                .build());
    }

    @Override
    public PolicyChange createRole(String name) {
        Objects.requireNonNull(name, "name");
        return change(
                AuthGrpc.getCreateRoleMethod(),
                (cluster, requestId) ->
                        CreateRoleRequest.newBuilder()
                                .setClusterId(cluster)
                                .setRequestId(requestId)
                                .setRole(name)
                                .build());
    }

    @Override
    public PolicyChange deleteRole(String name) {
        Objects.requireNonNull(name, "name");
        return change(
                AuthGrpc.getDeleteRoleMethod(),
                (cluster, requestId) ->
                        DeleteRoleRequest.newBuilder()
                                .setClusterId(cluster)
                                .setRequestId(requestId)
                                .setRole(name)
                                .build());
    }

    @Override
    public PolicyChange grant(String role, Permission permission, Bytes prefix) {
        Objects.requireNonNull(role, "role");
        var grant = AuthMapper.toProto(permission, prefix);
        return change(
                AuthGrpc.getGrantPermissionMethod(),
                (cluster, requestId) ->
                        GrantPermissionRequest.newBuilder()
                                .setClusterId(cluster)
                                .setRequestId(requestId)
                                .setRole(role)
                                .setGrant(grant)
                                .build());
    }

    @Override
    public PolicyChange revoke(String role, Permission permission, Bytes prefix) {
        Objects.requireNonNull(role, "role");
        var grant = AuthMapper.toProto(permission, prefix);
        return change(
                AuthGrpc.getRevokePermissionMethod(),
                (cluster, requestId) ->
                        RevokePermissionRequest.newBuilder()
                                .setClusterId(cluster)
                                .setRequestId(requestId)
                                .setRole(role)
                                .setGrant(grant)
                                .build());
    }

    @Override
    public PolicyChange revokeToken(String id) {
        Objects.requireNonNull(id, "id");
        return change(
                AuthGrpc.getRevokeTokenMethod(),
                (cluster, requestId) ->
                        RevokeTokenRequest.newBuilder()
                                .setClusterId(cluster)
                                .setRequestId(requestId)
                                .setTokenId(withoutSecret(id))
                                .build());
    }

    @Override
    public IssuedToken createToken(String user) {
        return issueToken(user, 0);
    }

    @Override
    public IssuedToken createToken(String user, Duration ttl) {
        if (ttl.compareTo(Duration.ofMillis(1)) < 0 || ttl.compareTo(MAX_TTL) > 0) {
            throw new InvalidRequestException(
                    "ttl is "
                            + ttl
                            + "; it must be between 1 ms and "
                            + MAX_TTL.toDays()
                            + " days");
        }
        return issueToken(user, ttl.toMillis());
    }

    private IssuedToken issueToken(String user, long ttlMillis) {
        String id = randomHex(TOKEN_ID_BYTES);
        String token = TOKEN_PREFIX + id + "_" + randomHex(TOKEN_SECRET_BYTES);
        CreateTokenRequest request =
                CreateTokenRequest.newBuilder()
                        .setRequestId(newRequestId())
                        .setUser(user)
                        .setTokenId(id)
                        .setSha256(
                                ByteString.copyFrom(
                                        Hashing.sha256().hashString(token, UTF_8).asBytes()))
                        .setTtlMs(ttlMillis)
                        .build();
        var response =
                calls.changePd(
                        AuthGrpc.getCreateTokenMethod(),
                        cluster -> request.toBuilder().setClusterId(cluster).build(),
                        "a token may have been created, but its secret has been discarded");
        return new IssuedToken(token, AuthMapper.token(response.getToken()));
    }

    private AccessPolicy policy() {
        return calls.queryPd(
                        AuthGrpc.getGetPolicyMethod(),
                        id -> GetPolicyRequest.newBuilder().setClusterId(id).build())
                .getPolicy();
    }

    private interface PolicyRequest<Q> {
        Q build(long clusterId, long requestId);
    }

    private <Q> PolicyChange change(
            MethodDescriptor<Q, PolicyChangeResponse> method, PolicyRequest<Q> request) {
        long requestId = newRequestId(); // the same in all attempts
        return new PolicyChange(
                calls.changePolicy(method, cluster -> request.build(cluster, requestId))
                        .getUnconfirmedAddressesList());
    }

    private static <T> T find(String kind, String name, List<T> all, Function<T, String> nameOf) {
        return all.stream()
                .filter(each -> nameOf.apply(each).equals(name))
                .findFirst()
                .orElseThrow(() ->
                        new InvalidRequestException(kind + " \"" + name + "\" does not exist"));
    }

    /** Returns the ID of a complete token, and any other text unchanged. */
    private static String withoutSecret(String idOrToken) {
        String text = idOrToken.strip();
        return text.startsWith(TOKEN_PREFIX) ? text.split("_", 3)[1] : text;
    }

    private static long newRequestId() {
        return new SecureRandom().nextLong() | 1; // 0 would disable the deduplication
    }

    private static String randomHex(int size) {
        byte[] bytes = new byte[size];
        new SecureRandom().nextBytes(bytes);
        return HexFormat.of().formatHex(bytes);
    }
}
