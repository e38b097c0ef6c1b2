package io.flaredb.pd.policy;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.verify.BackupCheck;

/** Verifies the users and roles of a backup by importing them into an empty policy. */
public final class PolicyBackupCheck implements BackupCheck {
    @Override
    public void checkManifest(BackupManifest manifest) {
        try {
            var editor =
                    new PolicyEditor(AccessPolicy.getDefaultInstance(), manifest.getCreatedMs());
            editor.importPolicy(manifest.getPolicy(), "");
            editor.finish();
        } catch (PlacementDriverException e) {
            throw new IllegalArgumentException(
                    "its users and roles are invalid: " + e.getMessage(), e);
        }
    }
}
