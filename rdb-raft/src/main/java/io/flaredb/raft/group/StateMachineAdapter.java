package io.flaredb.raft.group;

import io.flaredb.raft.Entry;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.snapshot.SnapshotManager;
import io.flaredb.shaded.jraft.Closure;
import io.flaredb.shaded.jraft.Iterator;
import io.flaredb.shaded.jraft.StateMachine;
import io.flaredb.shaded.jraft.Status;
import io.flaredb.shaded.jraft.conf.Configuration;
import io.flaredb.shaded.jraft.entity.LeaderChangeContext;
import io.flaredb.shaded.jraft.entity.PeerId;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.error.RaftException;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotReader;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotWriter;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Carries what the library says about a group to its state machine and its owner. Runs on the
 * group's apply thread.
 */
final class StateMachineAdapter<R> implements StateMachine {
    private static final Logger LOG = LoggerFactory.getLogger(StateMachineAdapter.class);

    /** A run of committed entries is applied in pieces of about this, to bound the memory. */
    private static final int MAX_RUN_ENTRIES = 1_024;

    private static final long MAX_RUN_BYTES = 8L << 20;

    private final RaftGroup<R> group;
    private final RegionId region;
    private final StorageEngine engine;
    private final io.flaredb.raft.StateMachine<R> machine;
    private final SnapshotManager snapshots;

    // Apply thread only.
    private final List<Entry> run = new ArrayList<>();
    private final List<@Nullable Proposal<R>> proposals = new ArrayList<>();
    private long runBytes;

    StateMachineAdapter(
            RaftGroup<R> group,
            StorageEngine engine,
            io.flaredb.raft.StateMachine<R> machine,
            SnapshotManager snapshots) {
        this.group = group;
        this.region = group.region();
        this.engine = engine;
        this.machine = machine;
        this.snapshots = snapshots;
    }

    @Override
    public void onApply(Iterator entries) {
        long applied = engine.appliedIndex(region);
        int skipped = 0;
        long skippedBytes = 0;
        while (entries.hasNext()) {
            // Else a snapshot was ahead of the entry, or it was flushed before a restart.
            if (Long.compareUnsigned(entries.getIndex(), applied) > 0 || entries.done() != null) {
                add(entries);
                if (run.size() >= MAX_RUN_ENTRIES || runBytes >= MAX_RUN_BYTES) {
                    applyRun(entries);
                }
            } else {
                skipped++;
                skippedBytes += entries.getData().remaining();
            }
            entries.next();
        }
        if (!run.isEmpty()) {
            applyRun(entries);
        }
        snapshots.applied(skipped, skippedBytes); // they are in the log still, to be cut some day
    }

    @SuppressWarnings("unchecked") // the group's only closures are its proposals
    private void add(Iterator entries) {
        byte[] bytes = bytes(entries.getData());
        @Nullable Proposal<R> proposal = (Proposal<R>) entries.done();
        Object decoded = proposal == null ? null : proposal.decoded(bytes);
        run.add(new Entry(entries.getIndex(), entries.getTerm(), bytes, decoded));
        proposals.add(proposal);
        runBytes += bytes.length;
    }

    /** The bytes themselves where they are nothing but these: nobody changes them any more. */
    private static byte[] bytes(ByteBuffer data) {
        if (data.hasArray()
                && data.arrayOffset() == 0
                && data.position() == 0
                && data.remaining() == data.array().length) {
            return data.array();
        }
        byte[] bytes = new byte[data.remaining()];
        data.duplicate().get(bytes);
        return bytes;
    }

    /**
     * @param entries is at the last entry of the run, or behind it
     */
    private void applyRun(Iterator entries) {
        try {
            long first = run.getFirst().index();
            if (Long.compareUnsigned(first, engine.appliedIndex(region)) <= 0) { // and proposed now
                throw new DataCorruptionException(
                        "the log of region %s is damaged: it has lost its end, from entry %s on"
                                .formatted(region, Long.toUnsignedString(first)),
                        null);
            }
            List<R> results = machine.apply(List.copyOf(run));
            FailPoint.ANSWERING.reached();
            if (results.size() != run.size()) {
                throw new IllegalStateException(
                        run.size() + " entries came to " + results.size() + " results");
            }
            for (int i = 0; i < results.size(); i++) {
                @Nullable Proposal<R> proposal = proposals.get(i);
                if (proposal != null) {
                    proposal.complete(results.get(i));
                }
            }
            snapshots.applied(run.size(), runBytes);
        } catch (RuntimeException | Error e) {
            for (@Nullable Proposal<R> proposal : proposals) {
                if (proposal != null) {
                    proposal.outcome()
                            .completeExceptionally(
                                    new RaftOutcomeUnknownException("the replica failed: " + e));
                }
            }
            group.fail(e);
            // Else these would count as applied, and reads that wait for them would go on.
            entries.setErrorAndRollback(
                    run.size(), new Status(RaftError.ESTATEMACHINE, "%s", String.valueOf(e)));
            throw e; // the library stops the replica
        } finally {
            run.clear();
            proposals.clear();
            runBytes = 0;
        }
    }

    @Override
    public void onSnapshotSave(SnapshotWriter writer, Closure done) {
        snapshots.save(engine.appliedIndex(region), done);
    }

    @Override
    public boolean onSnapshotLoad(SnapshotReader reader) {
        try {
            snapshots.load(reader, machine);
            SnapshotMeta noted = reader.load();
            if (noted != null && noted.getOldPeersCount() > 0) {
                // A change was agreed upon and under way. The library tells its members with the
                // first of its two entries, which does not come here any more.
                group.membersChanged(PeerIdCodec.members(noted));
            }
            return true;
        } catch (RuntimeException | Error e) {
            group.fail(e);
            return false;
        }
    }

    @Override
    public void onLeaderStart(long term) {
        group.leads(term);
    }

    @Override
    public void onLeaderStop(Status status) {
        group.become(new GroupState(GroupState.Role.FOLLOWER, null, group.state().term()));
    }

    @Override
    public void onStartFollowing(LeaderChangeContext change) {
        PeerId leader = change.getLeaderId();
        group.become(
                new GroupState(
                        GroupState.Role.FOLLOWER,
                        PeerIdCodec.peerOrNull(leader),
                        change.getTerm()));
    }

    @Override
    public void onStopFollowing(LeaderChangeContext change) {
        group.become(new GroupState(GroupState.Role.FOLLOWER, null, group.state().term()));
    }

    @Override
    public void onConfigurationCommitted(Configuration configuration) {
        group.membersChanged(PeerIdCodec.members(configuration));
    }

    @Override
    public void onError(RaftException e) {
        // Its own message is no more than the type.
        group.fail(
                new IllegalStateException(
                        "replica %s of region %s: %s: %s"
                                .formatted(
                                        group.self(),
                                        region,
                                        e.getType(),
                                        e.getStatus().getErrorMsg()),
                        e));
    }

    @Override
    public void onShutdown() {
        LOG.debug("replica {} of region {} has stopped", group.self(), region);
    }
}
