package io.flaredb.client.auth;

import io.flaredb.bytes.Bytes;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * The non-blocking form of {@link Auth}. Its futures behave like those of {@link
 * io.flaredb.client.AsyncRawKv}.
 */
public interface AsyncAuth {
    /** See {@link Auth#whoAmI}. */
    CompletableFuture<CallerInfo> whoAmI();

    /** See {@link Auth#users}. */
    CompletableFuture<List<UserInfo>> users();

    /** See {@link Auth#user}. */
    CompletableFuture<UserInfo> user(String name);

    /** See {@link Auth#createUser}. */
    CompletableFuture<PolicyChange> createUser(String name, String... roles);

    /** See {@link Auth#deleteUser}. */
    CompletableFuture<PolicyChange> deleteUser(String name);

    /** See {@link Auth#grantRole}. */
    CompletableFuture<PolicyChange> grantRole(String user, String role);

    /** See {@link Auth#revokeRole}. */
    CompletableFuture<PolicyChange> revokeRole(String user, String role);

    /** See {@link Auth#createToken(String)}. */
    CompletableFuture<IssuedToken> createToken(String user);

    /** See {@link Auth#createToken(String, Duration)}. */
    CompletableFuture<IssuedToken> createToken(String user, Duration ttl);

    /** See {@link Auth#revokeToken}. */
    CompletableFuture<PolicyChange> revokeToken(String id);

    /** See {@link Auth#roles}. */
    CompletableFuture<List<RoleInfo>> roles();

    /** See {@link Auth#role}. */
    CompletableFuture<RoleInfo> role(String name);

    /** See {@link Auth#createRole}. */
    CompletableFuture<PolicyChange> createRole(String name);

    /** See {@link Auth#deleteRole}. */
    CompletableFuture<PolicyChange> deleteRole(String name);

    /** See {@link Auth#grant}. */
    CompletableFuture<PolicyChange> grant(String role, Permission permission, Bytes prefix);

    /** See {@link Auth#revoke}. */
    CompletableFuture<PolicyChange> revoke(String role, Permission permission, Bytes prefix);
}
