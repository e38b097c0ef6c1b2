package io.flaredb.client.internal.blocking;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.auth.AsyncAuth;
import io.flaredb.client.auth.Auth;
import io.flaredb.client.auth.CallerInfo;
import io.flaredb.client.auth.IssuedToken;
import io.flaredb.client.auth.Permission;
import io.flaredb.client.auth.PolicyChange;
import io.flaredb.client.auth.RoleInfo;
import io.flaredb.client.auth.UserInfo;
import java.time.Duration;
import java.util.List;

/** Implements {@link Auth} by waiting for the futures of {@link AsyncAuth}. Thread-safe. */
public final class BlockingAuthClient implements Auth {
    private final AsyncAuth direct;
    private final AsyncAuth async;

    public BlockingAuthClient(AsyncAuth direct, AsyncAuth async) {
        this.direct = direct;
        this.async = async;
    }

    @Override
    public CallerInfo whoAmI() {
        return FutureWaiter.read(direct.whoAmI());
    }

    @Override
    public List<UserInfo> users() {
        return FutureWaiter.read(direct.users());
    }

    @Override
    public UserInfo user(String name) {
        return FutureWaiter.read(direct.user(name));
    }

    @Override
    public PolicyChange createUser(String name, String... roles) {
        return FutureWaiter.change(direct.createUser(name, roles));
    }

    @Override
    public PolicyChange deleteUser(String name) {
        return FutureWaiter.change(direct.deleteUser(name));
    }

    @Override
    public PolicyChange grantRole(String user, String role) {
        return FutureWaiter.change(direct.grantRole(user, role));
    }

    @Override
    public PolicyChange revokeRole(String user, String role) {
        return FutureWaiter.change(direct.revokeRole(user, role));
    }

    @Override
    public IssuedToken createToken(String user) {
        return FutureWaiter.change(direct.createToken(user));
    }

    @Override
    public IssuedToken createToken(String user, Duration ttl) {
        return FutureWaiter.change(direct.createToken(user, ttl));
    }

    @Override
    public PolicyChange revokeToken(String id) {
        return FutureWaiter.change(direct.revokeToken(id));
    }

    @Override
    public List<RoleInfo> roles() {
        return FutureWaiter.read(direct.roles());
    }

    @Override
    public RoleInfo role(String name) {
        return FutureWaiter.read(direct.role(name));
    }

    @Override
    public PolicyChange createRole(String name) {
        return FutureWaiter.change(direct.createRole(name));
    }

    @Override
    public PolicyChange deleteRole(String name) {
        return FutureWaiter.change(direct.deleteRole(name));
    }

    @Override
    public PolicyChange grant(String role, Permission permission, Bytes prefix) {
        return FutureWaiter.change(direct.grant(role, permission, prefix));
    }

    @Override
    public PolicyChange revoke(String role, Permission permission, Bytes prefix) {
        return FutureWaiter.change(direct.revoke(role, permission, prefix));
    }

    @Override
    public AsyncAuth async() {
        return async;
    }
}
