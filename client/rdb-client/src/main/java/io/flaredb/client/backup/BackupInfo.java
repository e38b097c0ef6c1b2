package io.flaredb.client.backup;

import io.flaredb.bytes.Bytes;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * Describes a backup. The counts cover all that a restore would load, also for an incremental
 * backup.
 *
 * @param id 16 hexadecimal digits
 * @param clusterId the original cluster, unsigned
 * @param timestamp the timestamp of the snapshot, unsigned
 * @param created the start of the backup, by the cluster's clock
 * @param base the directory or URL at which an incremental backup expects its base
 * @param omittedLeasedKeys the number of keys that were omitted because they were attached to the
 *     leases of locks and elections. Earlier releases omitted the keys of all leases.
 * @param extensions the key spaces of extensions, such as etcd key spaces
 * @param dataBytes the size of all keys and values, including those of extensions
 * @param storedBytes the compressed size of the data files, excluding those of the base
 * @param users the number of users, excluding root
 * @param replicas the number of replicas per region in the original cluster
 * @param protectedPrefixes the prefixes whose keys stay in one region
 */
public record BackupInfo(
        String id,
        long clusterId,
        long timestamp,
        Instant created,
        Optional<String> base,
        long rawKeys,
        long casKeys,
        long omittedLeasedKeys,
        List<ExtensionKeySpace> extensions,
        long dataBytes,
        long storedBytes,
        int users,
        int roles,
        int replicas,
        List<Bytes> protectedPrefixes) {
    public BackupInfo {
        extensions = List.copyOf(extensions);
        protectedPrefixes = List.copyOf(protectedPrefixes);
    }

    /**
     * A key space of an extension.
     *
     * @param type the extension, such as {@code etcd}
     * @param dataBytes its stored size, which includes its history and indexes
     */
    public record ExtensionKeySpace(String type, String name, long dataBytes) {}
}
