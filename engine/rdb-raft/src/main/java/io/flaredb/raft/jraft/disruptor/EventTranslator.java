package io.flaredb.raft.jraft.disruptor;

/** Populates an event before it is published. */
public interface EventTranslator<T> {
    /**
     * Populates the event on the publishing thread.
     *
     * @param sequence always 0; JRaft does not use it
     */
    void translateTo(T event, long sequence);
}
