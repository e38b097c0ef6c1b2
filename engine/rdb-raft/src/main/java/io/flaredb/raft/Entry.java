package io.flaredb.raft;

import org.jspecify.annotations.Nullable;

/**
 * A committed Raft log entry.
 *
 * @param index the log index, unsigned; indexes increase but are not always consecutive
 * @param term the term of the leader that proposed the entry
 * @param bytes the proposed data; it is not copied and must not be modified
 * @param decoded the decoded form of {@code bytes} if the entry was proposed on this replica with
 *     one, otherwise null
 */
public record Entry(long index, long term, byte[] bytes, @Nullable Object decoded) {}
