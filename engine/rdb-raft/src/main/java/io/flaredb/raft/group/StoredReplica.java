package io.flaredb.raft.group;

import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.raft.log.RaftLogEditor;
import io.flaredb.raft.transport.LocalReplica;
import io.flaredb.shaded.jraft.entity.LogId;
import io.flaredb.shaded.jraft.entity.codec.v2.V2Decoder;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.raftlog.CommitPosition;
import io.flaredb.storage.raftlog.RaftLog;
import org.jspecify.annotations.Nullable;

/** Reads a replica's state from the storage engine, so that no JRaft lock is needed. */
public record StoredReplica(
        RegionId region,
        RaftPeer self,
        RaftLog log,
        StorageEngine engine,
        StateMachine<?> machine,
        boolean startedAsMember)
        implements LocalReplica {
    @Override
    public long term() {
        return log.hardState().term();
    }

    @Override
    public boolean isJoining() {
        return !startedAsMember && term() == 0;
    }

    @Override
    public boolean canDecode(byte[] entry) {
        return machine.canDecode(entry);
    }

    @Override
    public long appliedIndex() {
        return engine.appliedIndex(region);
    }

    /**
     * Returns the last index up to which the log is known to be committed, or 0. An entry can be
     * applied before this replica has stored it, so the log may end earlier, or in entries that
     * were about to be replaced. An entry of the committed one's term proves that the logs match up
     * to it (Raft paper, section 5.3).
     */
    public long commitIndex() {
        CommitPosition saved = log.readCommitPosition();
        long index = Math.min(saved.index(), log.lastIndex());
        return termAt(index) == saved.term() ? index : saved.storedIndex();
    }

    @Override
    public long termAt(long index) {
        byte[] entry = log.read(index);
        return entry == null ? 0 : V2Decoder.INSTANCE.decode(entry).getId().getTerm();
    }

    @Override
    public LogId lastEntry() {
        RaftLogEditor.Summary end = new RaftLogEditor(engine, region).summarize();
        return new LogId(end.lastIndex(), end.lastTerm());
    }

    @Override
    public @Nullable LogId jointEntryOfRemoval() {
        return new RaftLogEditor(engine, region).jointEntryOfRemoval(self);
    }
}
