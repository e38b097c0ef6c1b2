package io.flaredb.proto.verify;

import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.backup.BackupNamespace;
import io.flaredb.proto.kv.BackupEntry;
import java.util.List;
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

    /**
     * Starts to convert a namespace that may be in the layout of an earlier release. Returns empty
     * if its type belongs to another module.
     *
     * @param format the format of the chain's newest manifest
     */
    default Optional<NamespaceConverter> convert(BackupNamespace namespace, int format) {
        return Optional.empty();
    }

    /** Leaves invalid entries unchanged, because a {@link NamespaceCheck} follows. */
    interface NamespaceConverter {
        /** Receives all entries in key order, before the first {@link #convert}. */
        void examine(BackupEntry entry);

        /** Returns the entries that replace one. */
        List<BackupEntry> convert(BackupEntry entry);
    }

    /** Checks the entries of one namespace with bounded memory. Not thread-safe. */
    interface NamespaceCheck {
        /** Checks the next entry in key order, or one that a conversion has added. */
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
