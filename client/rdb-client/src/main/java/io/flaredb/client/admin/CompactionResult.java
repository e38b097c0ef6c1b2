package io.flaredb.client.admin;

/**
 * The effect of {@link Cluster#compactStore}. The sizes cover the store's SST files and Raft logs.
 * Concurrent writes count toward the size after the compaction.
 *
 * @param storeId the store's ID, unsigned
 */
public record CompactionResult(long storeId, long bytesBefore, long bytesAfter) {}
