package io.flaredb.client.cursor;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import org.jspecify.annotations.Nullable;

/**
 * The progress of a watch in the part of its range that one region serves.
 *
 * @param index the log index of the position in the region's history
 * @param ordinal the position within that log entry
 * @param scanFrom the smallest key whose current state has not been delivered, or null if no scan
 *     is in progress
 */
public record SubrangeState(
        KeyRange range,
        long regionId,
        long versionBase,
        long index,
        int ordinal,
        @Nullable Bytes scanFrom) {}
