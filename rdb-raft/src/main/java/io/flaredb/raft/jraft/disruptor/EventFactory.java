package io.flaredb.raft.jraft.disruptor;

/** Makes what a queue carries. */
public interface EventFactory<T> {
    T newInstance();
}
