package io.flaredb.client.watch;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;

/** A change of a watched key, or a notice about the state of the watch. Versions are unsigned. */
public sealed interface WatchEvent {
    /** Returns the position from which a new watch continues with the event after this one. */
    WatchCursor cursor();

    /** An event that concerns one key. */
    sealed interface Change extends WatchEvent {
        Bytes key();

        /** Returns the new version of a put, or the last version of a removed key. */
        long version();
    }

    /**
     * A key was created or updated.
     *
     * @param initial whether the event reports an existing key, as part of the initial state or of
     *     a resync, instead of a write
     */
    record Put(Bytes key, long version, Bytes value, boolean initial, WatchCursor cursor)
            implements Change {}

    /** A client deleted a key. */
    record Delete(Bytes key, long version, WatchCursor cursor) implements Change {}

    /** A key was deleted because its TTL elapsed or its lease ended. */
    record Expire(Bytes key, long version, WatchCursor cursor) implements Change {}

    /**
     * The history of a part of the watched range is no longer available, so changes may have been
     * missed. Discard all state for this part. Its existing keys follow as puts, then {@link
     * Synced}, and the watch continues.
     */
    record Resync(KeyRange range, WatchCursor cursor) implements WatchEvent {}

    /**
     * The initial state and all preceding resyncs are complete, in the whole watched range. One
     * event may complete several resyncs.
     */
    record Synced(WatchCursor cursor) implements WatchEvent {}
}
