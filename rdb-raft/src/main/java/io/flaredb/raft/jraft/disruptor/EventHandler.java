package io.flaredb.raft.jraft.disruptor;

/** Takes a queue's events, one at a time, in their order. */
public interface EventHandler<T> {
    /**
     * Takes the next event.
     *
     * @param endOfBatch nothing else was waiting when the batch began that this event is the last
     *     of
     */
    void onEvent(T event, long sequence, boolean endOfBatch) throws Exception;
}
