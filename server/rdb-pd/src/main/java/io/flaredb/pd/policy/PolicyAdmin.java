package io.flaredb.pd.policy;

import static io.flaredb.rpc.auth.CallerIdentity.ROOT;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.pd.metadata.PolicyState;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.CreateRoleRequest;
import io.flaredb.proto.auth.CreateTokenRequest;
import io.flaredb.proto.auth.CreateTokenResponse;
import io.flaredb.proto.auth.CreateUserRequest;
import io.flaredb.proto.auth.DeleteRoleRequest;
import io.flaredb.proto.auth.DeleteUserRequest;
import io.flaredb.proto.auth.ExportPolicyResponse;
import io.flaredb.proto.auth.GetPolicyResponse;
import io.flaredb.proto.auth.GrantPermissionRequest;
import io.flaredb.proto.auth.GrantRoleRequest;
import io.flaredb.proto.auth.ImportPolicyRequest;
import io.flaredb.proto.auth.RevokePermissionRequest;
import io.flaredb.proto.auth.RevokeRoleRequest;
import io.flaredb.proto.auth.RevokeTokenRequest;
import io.flaredb.proto.auth.Token;
import io.flaredb.proto.auth.User;
import io.flaredb.proto.kv.EmptyMessages;
import io.grpc.MethodDescriptor;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.LongSupplier;
import java.util.function.ToLongFunction;

/**
 * Serves the requests of the Auth service of authpb.proto during one leader term. A rejected
 * request throws {@link PlacementDriverException}. Thread-safe.
 */
public final class PolicyAdmin {
    private final MetadataStore metadata;
    private final LongSupplier wallClock;

    /**
     * Creates the service.
     *
     * @param wallClock milliseconds since the Unix epoch
     */
    public PolicyAdmin(MetadataStore metadata, LongSupplier wallClock) {
        this.metadata = metadata;
        this.wallClock = wallClock;
    }

    /** Returns the committed policy with the user root and without token hashes. Never blocks. */
    public GetPolicyResponse describe() {
        AccessPolicy policy = metadata.policy();
        Map<String, User> users = new TreeMap<>();
        users.put(ROOT, User.newBuilder().setName(ROOT).build());
        for (User user : policy.getUsersList()) {
            User.Builder described = user.toBuilder();
            described.getTokensBuilderList().forEach(Token.Builder::clearSha256);
            users.put(user.getName(), described.build());
        }
        return GetPolicyResponse.newBuilder()
                .setPolicy(policy.toBuilder().clearUsers().addAllUsers(users.values()))
                .build();
    }

    /** Returns the committed policy with its token hashes. Never blocks. */
    public ExportPolicyResponse export() {
        return ExportPolicyResponse.newBuilder()
                .setPolicy(metadata.policy())
                .setClockMs(wallClock.getAsLong())
                .build();
    }

    /**
     * Applies a change, unless its request ID shows that it has been applied. Blocks until the
     * change is committed.
     *
     * @param request the request of an RPC that changes the policy; its cluster ID is not checked
     * @param caller the name of the calling user, or empty
     * @return the current policy
     */
    public AccessPolicy change(Message request, long requestId, String caller) {
        return metadata.changePolicy(state -> {
            if (state.hasApplied(requestId)) {
                return state;
            }
            PolicyEditor editor = new PolicyEditor(state.policy(), wallClock.getAsLong());
            edit(editor, request, caller);
            AccessPolicy changed = editor.finish();
            return request instanceof ImportPolicyRequest r && r.getValidateOnly()
                    ? state
                    : state.with(changed, requestId);
        });
    }

    /**
     * Adds the CAs that a store reports to the policy, and returns the current policy. Blocks only
     * if one is new.
     */
    public AccessPolicy recordEtcdCas(List<String> reported) {
        // A longer report would never be contained in the policy, and would change it every time.
        List<String> keys = reported.stream().limit(PolicyEditor.MAX_ETCD_CAS).toList();
        AccessPolicy policy = metadata.policy();
        if (keys.isEmpty() || Set.copyOf(policy.getEtcdCaKeysList()).containsAll(keys)) {
            return policy;
        }
        return metadata.changePolicy(state -> {
            PolicyEditor editor = new PolicyEditor(state.policy(), wallClock.getAsLong());
            editor.addEtcdCas(keys);
            return new PolicyState(editor.finish(), state.requestIds());
        });
    }

    /** Returns the response for a token that {@link #change} has created. */
    public static CreateTokenResponse describeCreatedToken(AccessPolicy policy, String tokenId) {
        Token token =
                policy.getUsersList().stream()
                        .flatMap(user -> user.getTokensList().stream())
                        .filter(each -> each.getId().equals(tokenId))
                        .findFirst()
                        .orElseThrow(() ->
                                new PlacementDriverException.FailedPrecondition(
                                        "the token was created, but has already been revoked; create another one"));
        return CreateTokenResponse.newBuilder().setToken(token.toBuilder().clearSha256()).build();
    }

    /**
     * Returns the getter of a 64-bit field that the requests of several methods have under the same
     * name.
     *
     * @throws IllegalArgumentException if this method's request lacks it
     */
    public static <Q> ToLongFunction<Q> longField(MethodDescriptor<Q, ?> method, String name) {
        var prototype = (Message) EmptyMessages.requestOf(method);
        FieldDescriptor field = prototype.getDescriptorForType().findFieldByName(name);
        if (field == null || field.getJavaType() != FieldDescriptor.JavaType.LONG) {
            throw new IllegalArgumentException(
                    "the request of "
                            + method.getFullMethodName()
                            + " has no 64-bit field "
                            + name);
        }
        return request -> (Long) ((Message) request).getField(field);
    }

    private static void edit(PolicyEditor editor, Message request, String caller) {
        switch (request) {
            case ImportPolicyRequest r -> editor.importPolicy(r.getPolicy(), caller);
            case CreateUserRequest r -> editor.createUser(r.getUser(), r.getRolesList());
            case DeleteUserRequest r -> editor.deleteUser(r.getUser());
            case GrantRoleRequest r -> editor.grantRole(r.getUser(), r.getRole());
            case RevokeRoleRequest r -> editor.revokeRole(r.getUser(), r.getRole());
            case CreateTokenRequest r ->
                    editor.createToken(r.getUser(), r.getTokenId(), r.getSha256(), r.getTtlMs());
            case RevokeTokenRequest r -> editor.revokeToken(r.getTokenId());
            case CreateRoleRequest r -> editor.createRole(r.getRole());
            case DeleteRoleRequest r -> editor.deleteRole(r.getRole());
            case GrantPermissionRequest r -> editor.grantPermission(r.getRole(), r.getGrant());
            case RevokePermissionRequest r -> editor.revokePermission(r.getRole(), r.getGrant());
            default ->
                    throw new IllegalArgumentException(
                            request.getDescriptorForType().getName()
                                    + " does not change the access policy");
        }
    }
}
