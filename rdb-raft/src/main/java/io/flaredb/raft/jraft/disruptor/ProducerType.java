package io.flaredb.raft.jraft.disruptor;

/** Who may publish. */
public enum ProducerType {
    /** Any thread. */
    MULTI
}
