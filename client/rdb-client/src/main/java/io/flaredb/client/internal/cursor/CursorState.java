package io.flaredb.client.internal.cursor;

import io.flaredb.bytes.KeyRange;
import java.util.List;

/**
 * The content of a watch cursor.
 *
 * @param syncPending whether the application still expects a {@code Synced} event
 * @param subranges adjacent, in key order, and not empty
 */
public record CursorState(long clusterId, boolean syncPending, List<SubrangeState> subranges) {
    /** Returns the watched range. */
    public KeyRange range() {
        return new KeyRange(
                subranges.get(0).range().startInclusive(),
                subranges.get(subranges.size() - 1).range().endExclusive());
    }
}
