package io.flaredb.raft.jraft.disruptor;

/** Processes the events of a queue one at a time, in publication order. */
public interface EventHandler<T> {
    /**
     * Processes the next event.
     *
     * @param endOfBatch whether this is the last of the events that were pending when the batch
     *     started
     */
    void onEvent(T event, long sequence, boolean endOfBatch) throws Exception;
}
