package io.flaredb.client.typed;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.watch.WatchCursor;
import io.flaredb.client.watch.WatchEvent;
import java.util.Map;
import java.util.Objects;

/**
 * A {@link WatchEvent} of a {@link TypedKv}. Immutable. Check {@link #type} first, because not
 * every event has a key or a value.
 *
 * @param <V> the type of the value
 */
public final class TypedEvent<V> {
    /** The kinds of {@link WatchEvent}. */
    public enum Type {
        /** A key was written, or is part of the initial state or of a resync. */
        PUT,
        /** A client deleted a key. */
        DELETE,
        /** A key was deleted because its TTL elapsed or its lease ended. */
        EXPIRE,
        /**
         * Changes may have been missed. Discard the keys that the event {@link TypedEvent#affects};
         * those that exist follow as puts.
         */
        RESYNC,
        /** The initial state and all preceding resyncs are complete. */
        SYNCED
    }

    private static final Map<Class<?>, Type> TYPES =
            Map.of(
                    WatchEvent.Put.class,
                    Type.PUT,
                    WatchEvent.Delete.class,
                    Type.DELETE,
                    WatchEvent.Expire.class,
                    Type.EXPIRE,
                    WatchEvent.Resync.class,
                    Type.RESYNC,
                    WatchEvent.Synced.class,
                    Type.SYNCED);

    private final EntryMapper<V> mapper;
    private final WatchEvent event;

    TypedEvent(EntryMapper<V> mapper, WatchEvent event) {
        this.mapper = mapper;
        this.event = event;
    }

    /** Returns the kind of the event. */
    public Type type() {
        return Objects.requireNonNull(TYPES.get(event.getClass()));
    }

    /**
     * Returns the key without the view's prefix.
     *
     * @throws DecodingException if the key is not valid UTF-8
     * @throws IllegalStateException if the type is {@code RESYNC} or {@code SYNCED}
     */
    public String key() {
        return mapper.decodeKey(as(WatchEvent.Change.class, "key").key());
    }

    /**
     * Decodes the value. Each call runs the codec, so callers never share a mutable value.
     *
     * @throws DecodingException if the codec rejects the stored bytes
     * @throws IllegalStateException unless the type is {@code PUT}
     */
    public V value() {
        WatchEvent.Put put = as(WatchEvent.Put.class, "value");
        return mapper.decode(put.key(), put.value());
    }

    /**
     * Returns the new version of a put, or the last version of a removed key. Unsigned.
     *
     * @throws IllegalStateException if the type is {@code RESYNC} or {@code SYNCED}
     */
    public long version() {
        return as(WatchEvent.Change.class, "version").version();
    }

    /** Returns whether the event is a put that reports an existing key instead of a write. */
    public boolean isInitial() {
        return event instanceof WatchEvent.Put put && put.initial();
    }

    /** Returns whether the event changes a key, or is a resync of a range that contains it. */
    public boolean affects(String key) {
        Bytes stored = mapper.encodeKey(key);
        return event instanceof WatchEvent.Resync resync
                ? resync.range().contains(stored)
                : event instanceof WatchEvent.Change change && change.key().equals(stored);
    }

    /** Returns the position from which a new watch continues with the event after this one. */
    public WatchCursor cursor() {
        return event.cursor();
    }

    private <E> E as(Class<E> kind, String property) {
        if (!kind.isInstance(event)) {
            throw new IllegalStateException(
                    "an event of type " + type() + " has no " + property + "; check type() first");
        }
        return kind.cast(event);
    }

    @Override
    public String toString() {
        return event.toString();
    }
}
