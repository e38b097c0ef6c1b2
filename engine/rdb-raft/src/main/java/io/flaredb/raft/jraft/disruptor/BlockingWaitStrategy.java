package io.flaredb.raft.jraft.disruptor;

/** A placeholder for the Disruptor class of the same name; see {@link WaitStrategy}. */
public final class BlockingWaitStrategy implements WaitStrategy {}
