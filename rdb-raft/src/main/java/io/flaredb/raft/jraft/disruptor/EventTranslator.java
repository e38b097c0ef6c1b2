package io.flaredb.raft.jraft.disruptor;

/** Fills an event that is to be published. */
public interface EventTranslator<T> {
    /**
     * Fills it, on the thread that publishes.
     *
     * @param sequence always 0: the library does not look at it
     */
    void translateTo(T event, long sequence);
}
