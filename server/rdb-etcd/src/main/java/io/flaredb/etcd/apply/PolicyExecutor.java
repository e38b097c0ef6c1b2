package io.flaredb.etcd.apply;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.auth.Policy;
import io.flaredb.etcd.auth.PolicyValidator;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.AuthRoleGrantPermissionRequest;
import io.flaredb.etcd.proto.AuthRoleRevokePermissionRequest;
import io.flaredb.etcd.proto.AuthUserGrantRoleRequest;
import io.flaredb.etcd.proto.AuthUserRevokeRoleRequest;
import io.flaredb.etcd.proto.Permission;
import io.flaredb.etcd.proto.PolicyChange;
import io.flaredb.etcd.proto.Role;
import io.flaredb.etcd.proto.User;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Executes one change of the users and roles of a key space, with etcd's rules. */
final class PolicyExecutor {
    private static final Comparator<ByteString> BYTE_ORDER =
            ByteString.unsignedLexicographicalComparator();

    private final KeySpaceUpdate update;
    private final AuthPolicy before;
    private final AuthPolicy.Builder policy;

    // Comparing names is expensive. These keep the stored order, so sorting them takes one pass.
    private final Map<String, User> users = new LinkedHashMap<>();
    private final Map<String, Role> roles = new LinkedHashMap<>();

    private final long number;
    private boolean withdrawsAccess = true;

    PolicyExecutor(KeySpaceUpdate update) {
        this.update = update;
        before = update.reader().policy();
        number = update.state.getPolicyNumber() + 1;
        policy = before.toBuilder().clearUsers().clearRoles().setRevision(before.getRevision() + 1);
        before.getUsersList().forEach(user -> users.put(user.getName(), user));
        before.getRolesList().forEach(role -> roles.put(role.getName(), role));
    }

    void execute(PolicyChange change) {
        switch (change.getChangeCase()) {
            case ENABLE_WITH_TOKEN_KEY -> enable(change.getEnableWithTokenKey());
            case DISABLE -> disable();
            case USER_ADD -> addUser(change.getUserAdd());
            case USER_DELETE -> deleteUser(change.getUserDelete().getName());
            case CHANGE_PASSWORD ->
                    changePassword(change.getChangePassword(), change.getDetectsRepetition());
            case GRANT_ROLE -> grantRole(change.getGrantRole());
            case REVOKE_ROLE -> revokeRole(change.getRevokeRole());
            case ROLE_ADD -> addRole(change.getRoleAdd().getName());
            case ROLE_DELETE -> deleteRole(change.getRoleDelete().getRole());
            case GRANT_PERMISSION -> grantPermission(change.getGrantPermission());
            case REVOKE_PERMISSION -> revokePermission(change.getRevokePermission());
            case CHANGE_NOT_SET -> throw EtcdError.INVALID_AUTH_MANAGEMENT.exception();
        }
    }

    private void save() {
        store(policy.addAllUsers(sorted(users)).addAllRoles(sorted(roles)).build());
    }

    private static <T> List<T> sorted(Map<String, T> byName) {
        return byName.keySet().stream()
                .sorted(PolicyValidator.NAME_ORDER)
                .map(byName::get)
                .toList();
    }

    /** Replaces the whole policy with a valid one. */
    void store(AuthPolicy after) {
        if (after.getSerializedSize()
                > (withdrawsAccess
                        ? PolicyValidator.MAX_STORED_BYTES
                        : PolicyValidator.MAX_BYTES)) {
            throw EtcdException.limitExceeded(
                    "the users and roles would have %d bytes; the maximum is %d"
                            .formatted(after.getSerializedSize(), PolicyValidator.MAX_BYTES));
        }
        update.writer.putPolicy(after);
        update.state.setPolicyNumber(number).setAuthEnabled(after.getEnabled());
        if (withdrawsAccess && (before.getEnabled() || after.getEnabled())) {
            update.state.setRevocationNumber(number);
        }
    }

    private void enable(ByteString tokenKey) {
        if (!before.getEnabled()) {
            User root = EtcdError.ROOT_USER_MISSING.throwIfNull(users.get(Policy.ROOT));
            EtcdError.ROOT_ROLE_MISSING.throwIf(!root.getRolesList().contains(Policy.ROOT));
            policy.setEnabled(true).setTokenKey(tokenKey).setRevision(before.getRevision());
            save();
        }
    }

    private void disable() {
        if (before.getEnabled()) {
            policy.clearEnabled().clearTokenKey();
            save();
        }
    }

    private void addUser(User user) {
        EtcdError.USER_EMPTY.throwIf(user.getName().isEmpty());
        PolicyValidator.checkLength(user.getName());
        EtcdError.USER_EXISTS.throwIf(users.containsKey(user.getName()));
        users.put(user.getName(), user.toBuilder().setPasswordVersion(number).build());
        withdrawsAccess = false;
        save();
    }

    private void deleteUser(String name) {
        protectRoot(name.equals(Policy.ROOT));
        EtcdError.USER_NOT_FOUND.throwIf(users.remove(name) == null);
        save();
    }

    private void changePassword(User change, boolean detectsRepetition) {
        User.Builder user = user(change.getName());
        if (detectsRepetition && user.getPassword().equals(change.getPassword())) {
            user.setRepetitionVersion(number);
        } else {
            user.setPasswordVersion(number);
        }
        if (!user.getOptions().getNoPassword()) {
            user.setPassword(change.getPassword());
        }
        users.put(user.getName(), user.build());
        save();
    }

    private void grantRole(AuthUserGrantRoleRequest request) {
        User.Builder user = user(request.getUser());
        String role = request.getRole();
        EtcdError.ROLE_NOT_FOUND.throwIf(!role.equals(Policy.ROOT) && !roles.containsKey(role));
        if (!user.getRolesList().contains(role)) {
            List<String> granted =
                    user.addRoles(role).getRolesList().stream()
                            .sorted(PolicyValidator.NAME_ORDER)
                            .toList();
            users.put(user.getName(), user.clearRoles().addAllRoles(granted).build());
            withdrawsAccess = false;
            save();
        }
    }

    private void revokeRole(AuthUserRevokeRoleRequest request) {
        protectRoot(request.getName().equals(Policy.ROOT) && request.getRole().equals(Policy.ROOT));
        User user = user(request.getName()).build();
        EtcdError.ROLE_NOT_GRANTED.throwIf(!user.getRolesList().contains(request.getRole()));
        users.put(user.getName(), without(request.getRole(), user));
        save();
    }

    private static User without(String role, User user) {
        List<String> kept =
                user.getRolesList().stream().filter(each -> !each.equals(role)).toList();
        return user.toBuilder().clearRoles().addAllRoles(kept).build();
    }

    private void addRole(String name) {
        EtcdError.ROLE_EMPTY.throwIf(name.isEmpty());
        PolicyValidator.checkLength(name);
        EtcdError.ROLE_EXISTS.throwIf(roles.containsKey(name));
        roles.put(name, Role.newBuilder().setName(name).build());
        withdrawsAccess = false;
        save();
    }

    private void deleteRole(String name) {
        protectRoot(name.equals(Policy.ROOT));
        EtcdError.ROLE_NOT_FOUND.throwIf(roles.remove(name) == null);
        users.replaceAll((_, user) -> without(name, user));
        save();
    }

    /** A permission for the same range is replaced. */
    private void grantPermission(AuthRoleGrantPermissionRequest request) {
        EtcdError.PERMISSION_NOT_GIVEN.throwIf(!request.hasPerm());
        Permission added = request.getPerm();
        EtcdError.INVALID_AUTH_MANAGEMENT.throwIf(
                added.getKey().isEmpty()
                        || KeySpaceLayout.rangeOf(added.getKey(), added.getRangeEnd()).isEmpty());
        List<Permission> permissions = permissionsOf(request.getName());
        withdrawsAccess = remove(permissions, added.getKey(), added.getRangeEnd());
        permissions.add(added);
        permissions.sort(Comparator.comparing(Permission::getKey, BYTE_ORDER));
        saveRole(request.getName(), permissions);
    }

    private void revokePermission(AuthRoleRevokePermissionRequest request) {
        List<Permission> permissions = permissionsOf(request.getRole());
        EtcdError.PERMISSION_NOT_GRANTED.throwIf(
                !remove(permissions, request.getKey(), request.getRangeEnd()));
        saveRole(request.getRole(), permissions);
    }

    private static boolean remove(
            List<Permission> permissions, ByteString key, ByteString rangeEnd) {
        return permissions.removeIf(
                each -> each.getKey().equals(key) && each.getRangeEnd().equals(rangeEnd));
    }

    private void saveRole(String name, List<Permission> permissions) {
        roles.put(name, Role.newBuilder().setName(name).addAllKeyPermission(permissions).build());
        save();
    }

    private User.Builder user(String name) {
        User user = EtcdError.USER_NOT_FOUND.throwIfNull(users.get(name));
        return user.toBuilder();
    }

    private List<Permission> permissionsOf(String name) {
        Role role = EtcdError.ROLE_NOT_FOUND.throwIfNull(roles.get(name));
        return new ArrayList<>(role.getKeyPermissionList());
    }

    private void protectRoot(boolean affectsRoot) {
        EtcdError.INVALID_AUTH_MANAGEMENT.throwIf(affectsRoot && before.getEnabled());
    }
}
