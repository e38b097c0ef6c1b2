package io.flaredb.client.watch;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.internal.cursor.CursorCodec;
import io.flaredb.client.internal.cursor.CursorState;
import io.flaredb.client.internal.cursor.LazyCursor;

/**
 * An immutable position in the event stream of a watch. Store {@link #toString} and pass it to
 * {@link #parse} and {@link WatchOptions#from} to resume in another process.
 *
 * <p>A cursor is valid only for the range and the cluster of its watch. It grants no access. Its
 * length grows with the number of regions in the range, and it is encoded only on demand.
 */
public interface WatchCursor {
    /**
     * Reads the result of {@link #toString}.
     *
     * @throws InvalidRequestException if the text is not a complete, unmodified cursor
     */
    static WatchCursor parse(String text) {
        CursorState state = CursorCodec.decode(text);
        return new LazyCursor(() -> state);
    }

    /** Returns the range of the watch that issued this cursor. */
    KeyRange range();

    /** Returns the cursor as opaque text that is safe in URLs and as a command-line argument. */
    @Override
    String toString();
}
