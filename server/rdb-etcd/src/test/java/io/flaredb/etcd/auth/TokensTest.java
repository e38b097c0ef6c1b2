package io.flaredb.etcd.auth;

import static io.flaredb.etcd.auth.Tokens.Use.RENEWAL;
import static io.flaredb.etcd.auth.Tokens.Use.REQUEST;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.PolicyVersion;
import io.flaredb.etcd.proto.User;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.Test;

class TokensTest {
    private static final User APP = User.newBuilder().setName("app").build();
    private static final AuthPolicy STORED =
            AuthPolicy.newBuilder()
                    .setEnabled(true)
                    .setTokenKey(Passwords.newKey())
                    .addUsers(APP)
                    .addUsers(User.newBuilder().setName("root"))
                    .build();
    private static final Policy POLICY =
            new Policy(PolicyVersion.newBuilder().setNumber(5).build(), STORED);

    private final Tokens tokens = new Tokens();
    private final String token = tokens.issue("app", POLICY);
    private final String id = idOf(token);

    private static String idOf(String token) {
        return Objects.requireNonNull(Tokens.idOf(token));
    }

    @Test
    void tokenIsValidOnANodeThatHasNeverSeenIt() {
        assertThat(new Tokens().userOf(id, POLICY, REQUEST)).isEqualTo(APP);
    }

    @Test
    void neitherAnAlteredTokenNorItsIdIsAccepted() {
        for (String forged :
                List.of(id, token.replace("app.", "root."), token.replace(".5.", ".6."))) {
            assertThat(tokens.userOf(idOf(forged), POLICY, REQUEST)).isNull();
            assertThat(tokens.userOf(idOf(forged), POLICY, RENEWAL)).isNull();
            assertThat(tokens.isNewerThan(idOf(forged), POLICY)).isFalse();
        }
    }

    @Test
    void restoreInvalidatesTokens() {
        Policy restored =
                new Policy(POLICY.version().toBuilder().setVersionBase(1).build(), STORED);
        assertThat(tokens.userOf(id, POLICY, REQUEST)).isEqualTo(APP);

        assertThat(tokens.userOf(id, restored, REQUEST)).isNull();
        assertThat(tokens.userOf(id, restored, RENEWAL)).isNull();
        assertThat(new Tokens().userOf(id, restored, REQUEST)).isNull();
    }

    @Test
    void discardedKeySignsNoFurtherTokenForRenewals() {
        assertThat(tokens.userOf(id, POLICY, REQUEST)).isEqualTo(APP);
        Policy rotated = policy(7, STORED.toBuilder().setTokenKey(Passwords.newKey()).build());

        assertThat(tokens.userOf(id, rotated, RENEWAL)).isEqualTo(APP);
        assertThat(tokens.userOf(idOf(tokens.issue("root", POLICY)), rotated, RENEWAL)).isNull();
    }

    @Test
    void tokenWithAFutureNumberDoesNotOutliveItsKey() {
        String forged = idOf(tokens.issue("app", policy(1_000, STORED)));
        assertThat(tokens.isNewerThan(forged, POLICY)).isTrue();
        Policy rotated = policy(7, STORED.toBuilder().setTokenKey(Passwords.newKey()).build());

        assertThat(tokens.userOf(forged, rotated, RENEWAL)).isNull();
    }

    private static Policy policy(long number, AuthPolicy stored) {
        return new Policy(PolicyVersion.newBuilder().setNumber(number).build(), stored);
    }
}
