package io.flaredb.proto.verify;

import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.backup.BackupNamespace;
import io.flaredb.proto.kv.BackupEntry;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Verifies the part of a backup that only a server module can interpret. The client finds the
 * implementations with {@link java.util.ServiceLoader}. All methods throw {@link
 * IllegalArgumentException} for contents that cannot be restored or served.
 */
public interface BackupCheck {
    /** Checks the manifest of the newest backup of a chain. */
    default void checkManifest(BackupManifest manifest) {}

    /** Starts to check a namespace. Returns empty if its type belongs to another module. */
    default Optional<NamespaceCheck> start(BackupManifest manifest, BackupNamespace namespace) {
        return Optional.empty();
    }

    /** Checks the entries of one namespace with bounded memory. Not thread-safe. */
    interface NamespaceCheck {
        /** Checks the next entry in key order. */
        void add(BackupEntry entry);

        /**
         * Checks the entries against each other, after the last one.
         *
         * @return a check that depends on the last entries, if one is necessary. It receives the
         *     entries of all namespaces in a second pass
         */
        Optional<Consumer<BackupEntry>> finish();
    }
}
