package io.flaredb.server.recovery;

import com.google.common.collect.Iterables;
import com.google.common.primitives.UnsignedLongs;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommand.Merge;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.transaction.PreparedPart;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.epoch.RegionEpochs;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionRecovery;
import io.flaredb.proto.region.ReplicaState;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.log.RaftLogEditor;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.ReplicaLifecycle;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.MergePhase;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reports this store's replicas for an unsafe recovery, and executes the recoveries that the
 * placement driver (PD) assigns to this store. Thread-safe.
 *
 * <p>A recovered replica gets a new peer ID. Raft messages from the region's former members name
 * the old ID and are therefore rejected, whatever their term.
 */
public final class RegionRecoverer {
    private static final Logger log = LoggerFactory.getLogger(RegionRecoverer.class);

    private final StorageEngine engine;
    private final PeerRegistry regions;
    private final ReplicaLifecycle lifecycle;
    private final Executor threads;
    private final TimeSource clock;
    private final AtomicBoolean running = new AtomicBoolean();
    private final LogRateLimiter failureLog = new LogRateLimiter();

    public RegionRecoverer(
            StorageEngine engine,
            PeerRegistry regions,
            ReplicaLifecycle lifecycle,
            ServerEnvironment environment) {
        this.engine = engine;
        this.regions = regions;
        this.lifecycle = lifecycle;
        this.threads = environment.scheduler().virtualThreads("region-recovery");
        this.clock = environment.clock();
    }

    /**
     * Returns the state of every replica. May block.
     *
     * @throws io.flaredb.server.control.ChangeRejectedException if the store is starting or
     *     stopping
     */
    public List<ReplicaState> replicaStates() {
        regions.startup().join();
        regions.checkRunning();
        return regions.all().stream().map(this::stateOf).toList();
    }

    private ReplicaState stateOf(RegionPeer replica) {
        RaftLogEditor.Summary summary = new RaftLogEditor(engine, replica.id()).summarize();
        ApplyState applied = engine.applyState(replica.id());
        Region descriptor = replica.descriptor();
        ReplicaState.Builder state =
                ReplicaState.newBuilder()
                        .setRegionId(descriptor.getId())
                        .setPeer(replica.self())
                        .setEpoch(descriptor.getEpoch())
                        .addAllVoters(
                                summary.voters().isEmpty()
                                        ? descriptor.getPeersList()
                                        : toProto(summary.voters()))
                        .addAllOldVoters(toProto(summary.oldVoters()))
                        .setTerm(summary.term())
                        .setLastLogTerm(summary.lastTerm())
                        .setLastLogIndex(summary.lastIndex())
                        .setAppliedIndex(applied.appliedIndex())
                        .setHighestVersion(
                                UnsignedLongs.max(applied.highestVersion(), applied.versionBase()))
                        .setInstalling(engine.installStates().isInstalling(replica.id()));
        state.setEndKey(descriptor.getEndKey());
        frozenSourceOf(applied).ifPresent(source -> state.setMergeSource(source.descriptor()));
        RaftPeer leader = replica.state().leader();
        if (leader != null) {
            state.setLeader(RegionDescriptors.protoPeer(leader));
        }
        return state.build();
    }

    private Optional<RegionPeer> frozenSourceOf(ApplyState target) {
        MergeSource attempt = MergeSource.of(target);
        return Optional.ofNullable(regions.find(attempt.id()))
                .filter(source ->
                        target.mergePhase() == MergePhase.PREPARED
                                && source.mergePhase() == MergePhase.FROZEN
                                && source.epochVersion() == attempt.version());
    }

    private static List<Peer> toProto(List<RaftPeer> peers) {
        return peers.stream().map(RegionDescriptors::protoPeer).toList();
    }

    /**
     * Executes recoveries in the background, unless earlier ones are still running. PD repeats each
     * recovery until it has taken effect. Never blocks.
     */
    public void start(List<RegionRecovery> recoveries) {
        if (recoveries.isEmpty() || !running.compareAndSet(false, true)) {
            return;
        }
        List<RegionRecovery> pending =
                recoveries.stream().filter(recovery -> !isDone(recovery)).toList();
        threads.execute(() -> {
            try {
                pending.forEach(this::tryRecover);
            } finally {
                running.set(false);
            }
        });
    }

    private boolean isDone(RegionRecovery recovery) {
        Region planned = recovery.getRegion();
        RegionPeer replica = regions.find(new RegionId(planned.getId()));
        return replica != null && RegionEpochs.comparePeers(replica.descriptor(), planned) >= 0;
    }

    private void tryRecover(RegionRecovery recovery) {
        RegionId id = new RegionId(recovery.getRegion().getId());
        try {
            removeMergedInto(recovery.getRegion());
            if (recovery.getParentRegionId() != 0) {
                lifecycle
                        .reinstateChild(recovery.getRegion(), () -> extendLog(id, recovery))
                        .join();
            } else {
                lifecycle
                        .reinstate(
                                recovery.getRegion(),
                                recovery.hasSource() ? recovery.getSource() : null,
                                () -> extendLog(id, recovery))
                        .join();
            }
            log.warn(
                    "region {}: unsafe recovery made this store the only replica{}; new versions are above {}",
                    id,
                    recovery.hasSource() ? "" : ", without data",
                    Long.toUnsignedString(recovery.getVersionBase()));
        } catch (RuntimeException e) {
            if (failureLog.isDue()) {
                log.warn(
                        "region {}: unsafe recovery failed and will be retried: {}",
                        id,
                        Futures.unwrap(e).getMessage());
            }
        }
    }

    /**
     * Appends the entries that separate the recovered region from its lost history.
     *
     * <p>The unapplied entries are kept, because they may have been acknowledged. But a later
     * leader may also have replaced them, and assigned the same versions to other values. The keys
     * that they write therefore get new versions. Their deduplication records contain the same
     * doubtful versions, and those of lost writes are missing, so all sessions expire.
     */
    private void extendLog(RegionId id, RegionRecovery recovery) {
        RaftLogEditor editor = new RaftLogEditor(engine, id);
        Set<Bytes> doubtful = new LinkedHashSet<>();
        // An unapplied entry may commit these intents.
        for (PreparedPart part : new TransactionTable(engine.replicas(), id).parts()) {
            casKeysWrittenBy(part.command()).forEach(doubtful::add);
        }
        editor.forEachUnapplied(
                entry -> casKeysWrittenBy(RaftCommandCodec.decode(entry)).forEach(doubtful::add));

        List<RaftCommand> commands = endRangeChanges(id, editor, recovery);
        commands.add(new RaftCommand.RaiseVersionBase(recovery.getVersionBase()));
        for (List<Bytes> keys : Iterables.partition(doubtful, RaftCommand.RenewVersions.MAX_KEYS)) {
            commands.add(new RaftCommand.RenewVersions(keys));
        }
        // The surviving log may lack a range change that PD has seen.
        commands.add(new RaftCommand.ChangeRange(RegionDescriptors.boundsOf(recovery.getRegion())));
        commands.add(new RaftCommand.ExpireAllSessions(clock.currentTimeMillis()));
        editor.forceSingleVoter(
                RegionDescriptors.raftPeer(recovery.getRegion().getPeers(0)),
                recovery.getTerm(),
                commands.stream().map(RaftCommandCodec::encode).toList());
    }

    private static Stream<Bytes> casKeysWrittenBy(RaftCommand entry) {
        return switch (entry) {
            case RaftCommand.ClientWrite write -> casKeysWrittenBy(write.command());
            case RaftCommand.Wrapper wrapper -> casKeysWrittenBy(wrapper.command());
            case RaftCommand.Batch(var parts) ->
                    parts.stream().flatMap(RegionRecoverer::casKeysWrittenBy);
            case RaftCommand.RenewVersions(var keys) -> keys.stream();
            case RaftCommand.Expire _ -> Stream.empty();
            case RaftCommand.ExpireAttached _ -> Stream.empty();
            case RaftCommand.Tick() -> Stream.empty();
            case RaftCommand.RangeChange _ -> Stream.empty();
            case RaftCommand.PinCommand _ -> Stream.empty();
            case RaftCommand.Bookkeeping _ -> Stream.empty();
        };
    }

    private static Stream<Bytes> casKeysWrittenBy(Command command) {
        return switch (command) {
            case Command.CasWrite write -> Stream.of(write.key());
            case Command.CasBatch(var steps) ->
                    steps.stream().filter(CasStep::addsVersion).map(CasStep::key);
            case Command.Prepare prepare -> casKeysWrittenBy(prepare.batch());
            case Command.CompareAndDelete _ -> Stream.empty();
            case Command.CasDelete _ -> Stream.empty();
            case Command.CasDeleteRange _ -> Stream.empty();
            case Command.NonCas _ -> Stream.empty();
        };
    }

    /**
     * Removes the outdated replicas that would overlap a region whose merges this store has missed.
     */
    private void removeMergedInto(Region planned) {
        for (RegionPeer other : regions.all()) {
            if (other.id().value() != planned.getId()
                    && RegionEpochs.compareRanges(other.descriptor(), planned) < 0
                    && RegionDescriptors.rangeOf(planned)
                            .contains(other.range().startInclusive())) {
                lifecycle.removeMerged(other).join();
            }
        }
    }

    /**
     * Returns the commands that end an incomplete split or merge. Those that are not needed have no
     * effect.
     */
    private List<RaftCommand> endRangeChanges(
            RegionId id, RaftLogEditor editor, RegionRecovery recovery) {
        ApplyState applied = engine.applyState(id);
        List<RaftCommand> commands = new ArrayList<>();
        if (recovery.getCommitMerge() && frozenSourceOf(applied).isPresent()) {
            commands.add(new Merge(Merge.Step.FORCE_COMMIT, MergeSource.of(applied)));
        }
        if (applied.mergePhase() == MergePhase.FROZEN) {
            commands.add(release(new MergeSource(id, applied.bounds().version(), 0)));
        }
        editor.forEachUnapplied(entry -> {
            if (RaftCommandCodec.decode(entry) instanceof RaftCommand.Stamped stamped
                    && stamped.command() instanceof RaftCommand.InEpoch inEpoch
                    && inEpoch.command() instanceof Merge merge
                    && merge.step() == Merge.Step.FREEZE) {
                commands.add(release(merge.source()));
            }
        });
        ApplyState parent = engine.applyState(new RegionId(recovery.getParentRegionId()));
        long parentMillis = parent.regionTimeMillis();
        if (applied.appliedIndex() == 0
                && parentMillis > 0) { // the inherited deadlines refer to that time
            commands.add(new RaftCommand.Stamped(parentMillis, new RaftCommand.Tick()));
            commands.add(new RaftCommand.InheritDeadlineOffsets(parent.deadlineOffsets()));
        }
        return commands;
    }

    private static RaftCommand release(MergeSource source) {
        return new RaftCommand.Stamped(
                1,
                new RaftCommand.InEpoch(source.version(), new Merge(Merge.Step.RELEASE, source)));
    }
}
