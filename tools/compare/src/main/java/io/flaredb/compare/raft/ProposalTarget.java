package io.flaredb.compare.raft;

import io.flaredb.bytes.Bytes;
import io.flaredb.compare.load.ComparedTarget;
import io.flaredb.raft.group.JRaftGroup;
import io.flaredb.raft.group.RaftGroup;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * A benchmark target for a bare Raft group. A put proposes its value as a log entry, and a get
 * performs only a ReadIndex. Keys are ignored.
 */
final class ProposalTarget extends ComparedTarget {
    private final JRaftGroup<Long> group;

    ProposalTarget(JRaftGroup<Long> group) {
        super("bare-raft");
        this.group = group;
    }

    @Override
    public CompletableFuture<?> put(Bytes key, Bytes value) {
        return group.propose(value.unsafeArray());
    }

    /** Skips preloading, because no data is stored. */
    @Override
    public CompletableFuture<?> putAll(Map<Bytes, Bytes> entries) {
        return CompletableFuture.completedFuture(null);
    }

    @Override
    public CompletableFuture<Boolean> get(Bytes key) {
        return group.readIndex(RaftGroup.Consistency.READ_INDEX).thenApply(index -> true);
    }

    /** The caller owns the group. */
    @Override
    public void close() {}
}
