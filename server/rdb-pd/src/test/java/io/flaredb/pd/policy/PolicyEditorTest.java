package io.flaredb.pd.policy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.pd.PlacementDriverException.FailedPrecondition;
import io.flaredb.pd.PlacementDriverException.InvalidRequest;
import io.flaredb.pd.PlacementDriverException.NotFound;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.Grant;
import io.flaredb.proto.auth.Permission;
import io.flaredb.proto.auth.PushPolicyRequest;
import io.flaredb.proto.auth.Role;
import io.flaredb.proto.auth.Token;
import io.flaredb.rpc.decoding.BoundedDecoder;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PolicyEditorTest {
    private static final long NOW = 1_000_000;

    private final PolicyEditor editor = new PolicyEditor(AccessPolicy.getDefaultInstance(), NOW);

    @ParameterizedTest
    @ValueSource(strings = {"", "-a", "a b", "a\n", "a,b", "\u00e4", "node"})
    void rejectsInvalidUserName(String name) {
        assertThatThrownBy(() -> editor.createUser(name, List.of()))
                .isInstanceOf(InvalidRequest.class);
    }

    @Test
    void changesOnlyTheTokensOfRoot() {
        editor.createRole("app");
        assertThatThrownBy(() -> editor.createUser("root", List.of()))
                .isInstanceOf(FailedPrecondition.class);
        assertThatThrownBy(() -> editor.deleteUser("root")).isInstanceOf(InvalidRequest.class);
        assertThatThrownBy(() -> editor.grantRole("root", "app"))
                .isInstanceOf(InvalidRequest.class);
        assertThat(editor.finish().getUsersList()).isEmpty();

        editor.createToken("root", "t1", hash(1), 0);
        assertThat(editor.finish().getUsers(0).getTokens(0).getId()).isEqualTo("t1");
    }

    @Test
    void rejectsMalformedAndDuplicateTokens() {
        editor.createUser("alice", List.of());
        editor.createToken("root", "t1", hash(1), 0);

        assertThatThrownBy(() -> editor.createToken("alice", "t1", hash(2), 0))
                .isInstanceOf(FailedPrecondition.class);
        assertThatThrownBy(() -> editor.createToken("alice", "t2", hash(1), 0))
                .isInstanceOf(FailedPrecondition.class);
        assertThatThrownBy(() -> editor.createToken("alice", "t2", ByteString.EMPTY, 0))
                .isInstanceOf(InvalidRequest.class);
        assertThatThrownBy(() -> editor.createToken("alice", "t2", hash(2), -1))
                .isInstanceOf(InvalidRequest.class);
        assertThatThrownBy(() -> editor.revokeToken("flaredb_t1_secret"))
                .hasMessageNotContaining("secret");
        assertThatThrownBy(() -> editor.revokeToken("t2")).isInstanceOf(NotFound.class);
    }

    @Test
    void raisesTheRevisionWhenTheClockIsBehind() {
        AccessPolicy first = editor.finish();

        assertThat(first.getRevision()).isEqualTo(NOW);
        assertThat(new PolicyEditor(first, 0).finish().getRevision()).isEqualTo(NOW + 1);
    }

    @Test
    void largestPolicyCanBePushedAndCannotGrow() throws Exception {
        AccessPolicy full = new PolicyEditor(largestPolicy(), NOW).finish();
        byte[] push = PushPolicyRequest.newBuilder().setPolicy(full).build().toByteArray();
        assertThat(
                        BoundedDecoder.of(PushPolicyRequest.getDefaultInstance())
                                .decode(push)
                                .getPolicy())
                .isEqualTo(full);

        Map<String, Consumer<PolicyEditor>> additions =
                Map.of(
                        "1001 users", next -> next.createUser("more", List.of()),
                        "1001 roles", next -> next.createRole("more"),
                        "33 roles", next -> next.grantRole("u0", "r999"),
                        "8193 grants", next -> next.grantPermission("r1", read("more")),
                        "4097 tokens", next -> next.createToken("u1", "more", hash(-1), 0));
        additions.forEach((message, addition) ->
                assertThatThrownBy(
                                () -> {
                                    PolicyEditor next = new PolicyEditor(full, NOW);
                                    addition.accept(next);
                                    next.finish();
                                })
                        .isInstanceOf(FailedPrecondition.class)
                        .hasMessageContaining(message));
    }

    @Test
    void deletesExpiredTokensWhenThePolicyIsFull() {
        PolicyEditor later = new PolicyEditor(largestPolicy(), NOW + 1);
        later.createToken("u0", "fresh", hash(-1), 0);

        assertThat(later.finish().getUsers(0).getTokensList())
                .extracting(Token::getId)
                .containsExactly("fresh");
    }

    @Test
    void importKeepsTheCallerAnAdministratorWithoutPromotingOthers() {
        PolicyEditor source = new PolicyEditor(AccessPolicy.getDefaultInstance(), NOW);
        source.createRole("ops");
        source.createRole("restore-admin");
        source.createUser("carol", List.of("ops", "restore-admin"));
        source.createToken("carol", "old", hash(1), 0);
        Grant admin = Grant.newBuilder().setPermission(Permission.PERMISSION_ADMIN).build();
        editor.createRole("ops");
        editor.grantPermission("ops", admin);
        editor.createUser("carol", List.of("ops"));
        editor.createToken("carol", "new", hash(2), 0);

        editor.importPolicy(source.finish(), "carol");

        AccessPolicy policy = editor.finish();
        assertThat(policy.getRolesList())
                .filteredOn(role -> role.getGrantsList().contains(admin))
                .extracting(Role::getName)
                .containsExactly("restore-admin-2");
        assertThat(policy.getUsers(0).getRolesList()).containsExactly("restore-admin-2");
        assertThat(policy.getUsers(0).getTokensList())
                .extracting(Token::getId)
                .containsExactly("new");
        editor.importPolicy(source.finish(), "carol");
        assertThat(editor.finish()).isEqualTo(policy);
    }

    @Test
    void keepsTheNewestEtcdCasAcrossChangesAndARestore() {
        List<String> keys = etcdCaKeys(PolicyEditor.MAX_ETCD_CAS + 1);
        editor.addEtcdCas(keys);
        PolicyEditor next = new PolicyEditor(editor.finish(), NOW);
        next.createRole("app");
        PolicyEditor restored = new PolicyEditor(AccessPolicy.getDefaultInstance(), NOW);

        restored.importPolicy(next.finish(), "root");
        restored.importPolicy(AccessPolicy.getDefaultInstance(), "root");

        assertThat(restored.finish().getEtcdCaKeysList()).isEqualTo(keys.subList(1, keys.size()));
        assertThatThrownBy(() -> editor.addEtcdCas(List.of("a".repeat(65))))
                .isInstanceOf(InvalidRequest.class);
    }

    private static List<String> etcdCaKeys(int count) {
        return IntStream.range(0, count).mapToObj("%064x"::formatted).toList();
    }

    @Test
    void limitsTheTotalSize() {
        editor.createRole("app");
        for (int i = 0; i < 300; i++) {
            editor.grantPermission("app", read(i + "x".repeat(4_000)));
        }

        assertThatThrownBy(editor::finish).hasMessageContaining("the maximum is 1048576");
    }

    /** Has the maximum number of every element. Its tokens expire just after {@link #NOW}. */
    private static AccessPolicy largestPolicy() {
        AccessPolicy.Builder policy = AccessPolicy.newBuilder();
        List<String> roles =
                IntStream.range(0, PolicyEditor.MAX_ROLES).mapToObj(i -> "r" + i).toList();
        roles.forEach(name -> policy.addRolesBuilder().setName(name));
        for (int i = 0; i < PolicyEditor.MAX_USERS; i++) {
            policy.addUsersBuilder()
                    .setName("u" + i)
                    .addAllRoles(roles.subList(0, PolicyEditor.MAX_ROLES_PER_USER));
        }
        for (int i = 0; i < PolicyEditor.MAX_GRANTS; i++) {
            policy.getRolesBuilder(0).addGrants(read("k" + i));
        }
        for (int i = 0; i < PolicyEditor.MAX_TOKENS; i++) {
            policy.getUsersBuilder(0)
                    .addTokensBuilder()
                    .setId("t" + i)
                    .setSha256(hash(i))
                    .setCreatedMs(NOW)
                    .setExpiresMs(NOW + 1);
        }
        return policy.addAllEtcdCaKeys(etcdCaKeys(PolicyEditor.MAX_ETCD_CAS)).build();
    }

    private static Grant read(String prefix) {
        return Grant.newBuilder()
                .setPrefix(ByteString.copyFromUtf8(prefix))
                .setPermission(Permission.PERMISSION_READ)
                .build();
    }

    private static ByteString hash(int number) {
        return ByteString.copyFrom(ByteBuffer.allocate(32).putInt(number).array());
    }
}
