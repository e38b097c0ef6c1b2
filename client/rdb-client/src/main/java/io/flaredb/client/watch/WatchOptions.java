package io.flaredb.client.watch;

import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The starting point of a watch. Immutable. Start from {@link #DEFAULT} and override what you need:
 *
 * <pre>{@code
 * WatchOptions.DEFAULT.withInitialState()
 * WatchOptions.DEFAULT.from(WatchCursor.parse(stored))
 * }</pre>
 */
public final class WatchOptions {
    /** Delivers only future changes. */
    public static final WatchOptions DEFAULT = new WatchOptions(false, null);

    private final boolean initialState;
    private final @Nullable WatchCursor cursor;

    private WatchOptions(boolean initialState, @Nullable WatchCursor cursor) {
        this.initialState = initialState;
        this.cursor = cursor;
    }

    /**
     * Delivers the existing keys as puts, followed by {@link WatchEvent.Synced}, and then their
     * changes without a gap. Ignored if there is a cursor, because a cursor records how much of the
     * initial state has been delivered.
     */
    public WatchOptions withInitialState() {
        return new WatchOptions(true, cursor);
    }

    /** Resumes after a cursor that a watch of the same range in the same cluster has issued. */
    public WatchOptions from(WatchCursor cursor) {
        return new WatchOptions(initialState, Objects.requireNonNull(cursor, "cursor"));
    }

    /** Returns the setting of {@link #withInitialState}. */
    public boolean initialState() {
        return initialState;
    }

    /** Returns the setting of {@link #from}. */
    public @Nullable WatchCursor cursor() {
        return cursor;
    }
}
