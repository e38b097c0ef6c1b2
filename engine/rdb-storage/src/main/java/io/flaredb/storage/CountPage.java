package io.flaredb.storage;

import io.flaredb.bytes.Bytes;
import org.jspecify.annotations.Nullable;

/**
 * The number of keys in the first part of a range, read at a single point in time.
 *
 * @param resumeKey the first key that was not counted; null if the whole range was counted
 */
public record CountPage(long count, @Nullable Bytes resumeKey) {}
