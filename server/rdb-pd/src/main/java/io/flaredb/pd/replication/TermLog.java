package io.flaredb.pd.replication;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.MetadataLog;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.raftlog.RaftLog;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Supplier;

/**
 * The Raft group as the leader of one term uses it. Once closed, it proposes nothing, even if the
 * member becomes the leader again. Thread-safe.
 */
final class TermLog implements MetadataLog {
    private final RaftGroup<Boolean> group;
    private final long term;
    private final RaftLog raftLog;
    private final DiskSpaceMonitor space;
    private final Supplier<PlacementDriverException.NotLeader> notLeader;

    /** Guarded by this. */
    private final List<CompletableFuture<Boolean>> inFlight = new ArrayList<>();

    private volatile boolean closed;

    TermLog(
            RaftGroup<Boolean> group,
            long term,
            StorageEngine engine,
            Supplier<PlacementDriverException.NotLeader> notLeader) {
        this.group = group;
        this.term = term;
        this.raftLog = engine.raftLogs().log(group.region());
        this.space = engine.diskSpace();
        this.notLeader = notLeader;
    }

    RaftGroup<Boolean> group() {
        return group;
    }

    long term() {
        return term;
    }

    /**
     * Returns whether this member still considers itself the leader of the term. The group's state
     * lags behind Raft, so the stored term and Raft's own role are checked too.
     */
    boolean isOpen() {
        GroupState state = group.state();
        return !closed
                && state.role() == GroupState.Role.LEADER
                && state.term() == term
                && group.isElected()
                && raftLog.hardState().term() == term;
    }

    PlacementDriverException.NotLeader notLeader() {
        return notLeader.get();
    }

    @Override
    public void checkOpen() {
        if (!isOpen()) {
            throw notLeader();
        }
    }

    @Override
    public void commit(List<RawEntry> records) {
        byte[] entry = encode(records);
        checkOpen();
        checkDiskSpace(entry.length);
        CompletableFuture<Boolean> outcome = propose(entry);
        try {
            if (!outcome.join()) {
                close();
                throw notLeader();
            }
        } catch (CompletionException e) {
            throw failure(e.getCause() instanceof RuntimeException cause ? cause : e);
        } finally {
            synchronized (this) {
                inFlight.removeIf(CompletableFuture::isDone);
            }
        }
    }

    /** Checks the records first, because a committed entry that cannot be applied is fatal. */
    private byte[] encode(List<RawEntry> records) {
        records.forEach(new MetadataCodec.StateBuilder()::add);
        try {
            return new MetadataEntry(term, records).encode();
        } catch (IllegalArgumentException e) {
            throw new PlacementDriverException.InvalidRequest(String.valueOf(e.getMessage()));
        }
    }

    /** A failed log write would stop the member, whereas a rejected change can be retried. */
    private void checkDiskSpace(int bytes) {
        try {
            if (!space.hasRoomToCompact(bytes)) {
                space.checkSpaceFor(bytes);
            }
        } catch (NotWritableException e) {
            if (!group.canReadLocally()) {
                group.transferLeadership();
            }
            throw new PlacementDriverException.Unavailable(e);
        }
    }

    /** Holds the monitor, so that every proposal precedes those of the next term's log. */
    private synchronized CompletableFuture<Boolean> propose(byte[] entry) {
        if (closed) {
            throw notLeader();
        }
        CompletableFuture<Boolean> outcome = group.propose(entry).copy();
        inFlight.add(outcome);
        return outcome;
    }

    private PlacementDriverException failure(RuntimeException cause) {
        if (cause instanceof GroupBusyException) {
            return new PlacementDriverException.Unavailable(cause);
        }
        close(); // The entry may be committed, so the term's view of the metadata may be stale.
        return cause instanceof NotLeaderException
                ? notLeader()
                : new PlacementDriverException.Unavailable(cause);
    }

    /** Ends the term and releases the threads that wait for a commit. Idempotent. */
    synchronized void close() {
        closed = true;
        for (CompletableFuture<Boolean> outcome : inFlight) {
            outcome.completeExceptionally(
                    new RaftOutcomeUnknownException(
                            "the leader stepped down, and the outcome of the change is unknown"));
        }
    }
}
