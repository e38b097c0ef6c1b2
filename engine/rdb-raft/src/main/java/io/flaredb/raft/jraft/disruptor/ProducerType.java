package io.flaredb.raft.jraft.disruptor;

/** Specifies which threads may publish to a queue. */
public enum ProducerType {
    /** Any thread may publish. */
    MULTI
}
