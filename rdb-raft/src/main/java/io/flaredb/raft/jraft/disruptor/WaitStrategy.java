package io.flaredb.raft.jraft.disruptor;

/** How a queue's own thread would wait. Means nothing here: no queue has one. */
public interface WaitStrategy {}
