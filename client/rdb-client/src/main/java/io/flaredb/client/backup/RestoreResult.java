package io.flaredb.client.backup;

/**
 * The result of a restore.
 *
 * @param versionBase every later version and timestamp is above this number, which is unsigned
 */
public record RestoreResult(BackupInfo backup, long versionBase) {}
