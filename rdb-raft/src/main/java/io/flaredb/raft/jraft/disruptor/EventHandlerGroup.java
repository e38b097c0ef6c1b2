package io.flaredb.raft.jraft.disruptor;

/** What {@link Disruptor#handleEventsWith} answers; the library does nothing with it. */
@SuppressWarnings("UnusedTypeParameter") // as the library's has it
public final class EventHandlerGroup<T> {
    EventHandlerGroup() {}
}
