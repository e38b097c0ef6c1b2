package io.flaredb.it.simulation.etcd;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.proto.PolicyChange;
import io.flaredb.etcd.proto.PolicyVersion;

/**
 * The model of the users and roles. Apart from root, there is one user.
 *
 * @param isGranted whether that user may access all keys; otherwise it may access none
 * @param tokenEpoch rises with each change that invalidates the user's tokens
 * @param tokenKey the key from the last time that authentication was enabled
 * @param version the replica's version of this policy, which a token names
 */
record ModelPolicy(
        boolean isEnabled,
        boolean isGranted,
        int tokenEpoch,
        ByteString tokenKey,
        PolicyVersion version) {
    static final ModelPolicy INITIAL =
            new ModelPolicy(
                    false,
                    false,
                    0,
                    ByteString.copyFromUtf8("none"),
                    PolicyVersion.getDefaultInstance());

    ModelPolicy after(PolicyChange change, PolicyVersion next) {
        boolean enables = change.hasEnableWithTokenKey() && !isEnabled;
        return new ModelPolicy(
                enables || (isEnabled && !change.hasDisable()),
                change.hasGrantPermission() || (isGranted && !change.hasRevokePermission()),
                enables || change.hasChangePassword() ? tokenEpoch + 1 : tokenEpoch,
                enables ? change.getEnableWithTokenKey() : tokenKey,
                next);
    }
}
