package io.flaredb.client.watch;

import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.internal.cursor.CursorCodec;
import io.flaredb.client.internal.cursor.CursorState;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * An immutable position in the event stream of a watch. Store {@link #toString} and pass it to
 * {@link #parse} and {@link WatchOptions#from} to resume in another process.
 *
 * <p>A cursor is valid only for the range and the cluster of its watch. It grants no access. Its
 * length grows with the number of regions in the range, and it is encoded only on demand.
 */
public final class WatchCursor {
    private final Supplier<CursorState> state;

    /** Creates a cursor whose state is computed on demand. Internal API. */
    public WatchCursor(Supplier<CursorState> state) {
        this.state = state;
    }

    /**
     * Reads the result of {@link #toString}.
     *
     * @throws InvalidRequestException if the text is not a complete, unmodified cursor
     */
    public static WatchCursor parse(String text) {
        CursorState state = CursorCodec.decode(text);
        return new WatchCursor(() -> state);
    }

    /** Returns the content of the cursor. Internal API. */
    public CursorState state() {
        return state.get();
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof WatchCursor cursor && state().equals(cursor.state());
    }

    @Override
    public int hashCode() {
        return state().hashCode();
    }

    /** Returns the cursor as opaque text that is safe in URLs and as a command-line argument. */
    @Override
    public String toString() {
        return CursorCodec.encode(state());
    }
}
