package io.flaredb.client.auth;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import java.time.Duration;
import java.util.List;

/**
 * Manages users, roles and tokens. Timeouts, errors and thread safety are the same as in {@link
 * io.flaredb.client.RawKv}. Every method except {@link #whoAmI} requires a cluster administrator. A
 * cluster without TLS and an embedded store keep users and roles, but do not enforce them.
 *
 * <p>A change is durable when its method returns, and is applied once however often the client
 * retries it. After an {@link io.flaredb.client.OutcomeUnknownException}, call {@link #users} or
 * {@link #roles} to find out whether it was applied.
 *
 * <p>A name has 1 to 64 letters, digits or characters of {@code _.@-}, and starts with a letter or
 * a digit. A method throws {@link InvalidRequestException} if a name is malformed, or if a user,
 * role or token does not exist. It throws {@link RequestRejectedException} if a change would exceed
 * 1,000 users, 1,000 roles, 32 roles per user, 8,192 grants, 4,096 tokens or 1 MiB in total.
 */
public interface Auth {
    /** Returns this client's user and roles. Every authenticated user may call it. */
    CallerInfo whoAmI();

    /** Returns all users, including root, ordered by name. */
    List<UserInfo> users();

    /** Returns one user. */
    UserInfo user(String name);

    /**
     * Creates a user with existing roles.
     *
     * @throws RequestRejectedException if the user exists
     */
    PolicyChange createUser(String name, String... roles);

    /**
     * Deletes a user and its tokens. Its certificates are rejected until a user of the same name is
     * created. The user root cannot be deleted.
     */
    PolicyChange deleteUser(String name);

    /** Gives a role to a user. Has no effect if the user has the role. */
    PolicyChange grantRole(String user, String role);

    /**
     * Takes a role from a user.
     *
     * @throws InvalidRequestException if the user does not have the role
     */
    PolicyChange revokeRole(String user, String role);

    /**
     * Creates a token that does not expire. The client generates the secret and sends only its
     * hash.
     */
    IssuedToken createToken(String user);

    /**
     * Creates a token that expires.
     *
     * @param ttl between 1 ms and 3,650 days
     */
    IssuedToken createToken(String user, Duration ttl);

    /**
     * Revokes a token, also for the streams that are open.
     *
     * @param id the token's ID, or the complete token, of which only the ID is sent
     */
    PolicyChange revokeToken(String id);

    /** Returns all roles, ordered by name. */
    List<RoleInfo> roles();

    /** Returns one role. */
    RoleInfo role(String name);

    /**
     * Creates a role without grants.
     *
     * @throws RequestRejectedException if the role exists
     */
    PolicyChange createRole(String name);

    /** Deletes a role, and takes it from all users. */
    PolicyChange deleteRole(String name);

    /** Adds a {@link Grant} to a role. Has no effect if the role has it. */
    PolicyChange grant(String role, Permission permission, Bytes prefix);

    /**
     * Removes a {@link Grant} from a role. Other grants that cover the same keys remain.
     *
     * @throws InvalidRequestException if the role has no grant with exactly this permission and
     *     prefix
     */
    PolicyChange revoke(String role, Permission permission, Bytes prefix);
}
