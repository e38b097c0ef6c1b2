package io.flaredb.client.internal.cursor;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import org.jspecify.annotations.Nullable;

/**
 * The progress of a watch in the part of its range that one region serves.
 *
 * @param regionId the region that reported the position, or 0 if there is no position yet
 * @param index the log index of the first change that has not been delivered
 * @param ordinal orders the changes with this index
 * @param scanFrom the smallest key whose current state has not been delivered, or null if no scan
 *     is in progress
 */
public record SubrangeState(
        KeyRange range,
        long regionId,
        long versionBase,
        long index,
        long ordinal,
        @Nullable Bytes scanFrom) {
    /** Returns the state of a subrange that starts at the present, with or without a scan. */
    public static SubrangeState unpositioned(KeyRange range, boolean scan) {
        return new SubrangeState(range, 0, 0, 0, 0, scan ? range.startInclusive() : null);
    }

    public boolean hasPosition() {
        return regionId != 0;
    }

    /** Returns whether a scan is in progress that has not delivered a key yet. */
    public boolean isUnscanned() {
        return scanFrom != null && scanFrom.equals(range.startInclusive());
    }

    /** Returns the state of a part of the range. Its scan key is within that part, or null. */
    public SubrangeState narrowedTo(KeyRange part) {
        Bytes partScanFrom = null;
        if (scanFrom != null) {
            KeyRange unscanned = new KeyRange(scanFrom, Bytes.EMPTY).intersect(part);
            partScanFrom = unscanned.isEmpty() ? null : unscanned.startInclusive();
        }
        return new SubrangeState(part, regionId, versionBase, index, ordinal, partScanFrom);
    }
}
