package io.flaredb.client.backup;

/**
 * The result of a restore.
 *
 * @param versionBase every later version and timestamp is above this number, which is unsigned
 * @param replicas the number of replicas per region. It is below that of the backup if the cluster
 *     has too few stores.
 */
public record RestoreResult(BackupInfo backup, long versionBase, int replicas) {}
