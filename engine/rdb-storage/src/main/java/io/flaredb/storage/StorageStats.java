package io.flaredb.storage;

/**
 * The disk usage of a storage engine.
 *
 * @param sstBytes the total size of the live SST files
 * @param diskBytes the capacity of the data directory's disk
 * @param freeDiskBytes the space on that disk that is available to this process
 */
public record StorageStats(long sstBytes, long diskBytes, long freeDiskBytes) {}
