package io.flaredb.raft.jraft.disruptor;

/** Creates the event objects of a queue. */
public interface EventFactory<T> {
    T newInstance();
}
