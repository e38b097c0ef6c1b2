package io.flaredb.it.simulation.etcd;

import io.flaredb.etcd.auth.Policy;
import io.flaredb.etcd.auth.Tokens;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.rpc.auth.CallerIdentity;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The credentials of a call, and the model of their authorization.
 *
 * @param name empty for a caller without credentials
 * @param login the policy under which the caller has received a token; null if it has a certificate
 */
record ModelCaller(String name, @Nullable ModelPolicy login) {
    static final ModelCaller ROOT = new ModelCaller(Policy.ROOT, null);
    static final ModelCaller ANONYMOUS = new ModelCaller("", null);

    static final List<Reply> DENIALS =
            List.of(
                    Reply.of(EtcdError.USER_EMPTY),
                    Reply.of(EtcdError.INVALID_AUTH_TOKEN),
                    Reply.of(EtcdError.PERMISSION_DENIED));

    /** Returns what the port's authenticator would attach to the call. */
    CallerIdentity identity() {
        if (login == null) {
            return CallerIdentity.ANONYMOUS.withTokenId(
                    name.isEmpty() ? "" : CallerIdentity.COMMON_NAME + name);
        }
        var policy =
                new Policy(
                        login.version(),
                        AuthPolicy.newBuilder().setTokenKey(login.tokenKey()).build());
        String token = new Tokens().issue(name, policy);
        return CallerIdentity.ANONYMOUS.withTokenId(Objects.requireNonNull(Tokens.idOf(token)));
    }

    /** Returns the reply to a request that a state does not permit, or else null. */
    @Nullable Reply denial(ModelState state, boolean accessesKeys) {
        ModelPolicy policy = state.policy();
        if (!policy.isEnabled() || equals(ROOT)) {
            return null;
        }
        if (name.isEmpty()) {
            return Reply.of(EtcdError.USER_EMPTY);
        }
        if (login != null && login.tokenEpoch() < policy.tokenEpoch()) {
            return Reply.of(EtcdError.INVALID_AUTH_TOKEN);
        }
        return accessesKeys && !policy.isGranted() ? Reply.of(EtcdError.PERMISSION_DENIED) : null;
    }

    boolean mayAccessKeys(ModelState state) {
        return denial(state, true) == null;
    }

    @Override
    public String toString() {
        return login == null
                ? "'" + name + "'"
                : "'%s' with a token of epoch %d".formatted(name, login.tokenEpoch());
    }
}
