package io.flaredb.raft.jraft.disruptor;

/**
 * A placeholder for the Disruptor's wait strategy. It has no effect, because queues have no
 * dedicated threads in this implementation.
 */
public interface WaitStrategy {}
