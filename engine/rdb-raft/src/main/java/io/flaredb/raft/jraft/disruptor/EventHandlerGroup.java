package io.flaredb.raft.jraft.disruptor;

/** The return type of {@link Disruptor#handleEventsWith}. JRaft ignores the value. */
@SuppressWarnings("UnusedTypeParameter") // matches the original signature
public final class EventHandlerGroup<T> {
    EventHandlerGroup() {}
}
