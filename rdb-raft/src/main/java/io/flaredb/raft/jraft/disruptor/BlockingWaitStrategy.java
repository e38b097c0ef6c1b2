package io.flaredb.raft.jraft.disruptor;

/** Means nothing here, see {@link WaitStrategy}. */
public final class BlockingWaitStrategy implements WaitStrategy {}
