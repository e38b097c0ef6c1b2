package io.flaredb.client.watch;

import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The starting point of a watch. Start from {@link #DEFAULT} and override what you need:
 *
 * <pre>{@code
 * WatchOptions.DEFAULT.withInitialState()
 * WatchOptions.DEFAULT.from(WatchCursor.parse(stored))
 * }</pre>
 *
 * @param initialState whether the watch first delivers the existing keys as puts, followed by
 *     {@link WatchEvent.Synced}. Ignored if there is a cursor, because a cursor records how much of
 *     the initial state has been delivered.
 * @param cursor the position after which the watch resumes, or null to start at the present
 */
public record WatchOptions(boolean initialState, @Nullable WatchCursor cursor) {
    /** Delivers only future changes. */
    public static final WatchOptions DEFAULT = new WatchOptions(false, null);

    /** Delivers the existing keys first, and then continues with their changes without a gap. */
    public WatchOptions withInitialState() {
        return new WatchOptions(true, cursor);
    }

    /** Resumes after a cursor that a watch of the same range in the same cluster has issued. */
    public WatchOptions from(WatchCursor cursor) {
        return new WatchOptions(initialState, Objects.requireNonNull(cursor, "cursor"));
    }
}
