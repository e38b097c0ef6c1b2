package io.flaredb.client.internal.backups;

import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.backup.BackupNamespace;
import io.flaredb.proto.kv.BackupEntry;

/** Computes the fields of a manifest that describe its entries. */
final class EntryTally {
    private EntryTally() {}

    /**
     * Counts the next entry in {@link ChainReader#ORDER}.
     *
     * @throws IllegalArgumentException if the entry of an extension is outside of all namespaces
     */
    static void add(BackupManifest.Builder manifest, BackupEntry entry) {
        manifest.setDataBytes(manifest.getDataBytes() + ChainReader.sizeOf(entry));
        if (entry.getExtension()) {
            BackupNamespace.Builder namespace = namespaceOf(manifest, entry);
            namespace.setDataBytes(namespace.getDataBytes() + ChainReader.sizeOf(entry));
        } else if (entry.getVersion() == 0) {
            manifest.setRawKeys(manifest.getRawKeys() + 1);
        } else {
            manifest.setCasKeys(manifest.getCasKeys() + 1);
            manifest.setHighestVersion(Math.max(manifest.getHighestVersion(), entry.getVersion()));
        }
    }

    private static BackupNamespace.Builder namespaceOf(
            BackupManifest.Builder manifest, BackupEntry entry) {
        Namespace namespace = Namespace.containing(KvMessageMapper.toBytes(entry.getKey()));
        if (namespace == null) {
            throw new IllegalArgumentException(
                    "the key of an extension's entry belongs to no key space");
        }
        if (manifest.getNamespacesCount() > 0) {
            var last = manifest.getNamespacesBuilder(manifest.getNamespacesCount() - 1);
            if (last.getType().equals(namespace.type())
                    && last.getName().equals(namespace.name())) {
                return last;
            }
        }
        return manifest.addNamespacesBuilder().setType(namespace.type()).setName(namespace.name());
    }
}
