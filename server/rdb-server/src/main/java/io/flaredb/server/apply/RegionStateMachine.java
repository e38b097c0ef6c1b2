package io.flaredb.server.apply;

import com.google.protobuf.InvalidProtocolBufferException;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.Entry;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.server.clock.DowntimeTracker;
import io.flaredb.server.clock.RegionClock;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.snapshot.RegionChecksum;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongFunction;
import java.util.function.Supplier;

/**
 * Adapts a region's {@link KvStateMachine} to its Raft group. It decodes log entries and handles
 * the entries that involve the store: region metadata updates, read snapshots and consistency
 * checks.
 */
public final class RegionStateMachine implements StateMachine<ApplyResult> {
    private final long lastIndexAtStart;
    private final Replica replica;
    private final KvStateMachine.AdminHandler admin = new StoreAdminHandler();

    /** The region metadata that the replica's owner maintains. Updates are durable on return. */
    public interface DescriptorHolder {
        /** Returns the current metadata. Any thread. */
        Region current();

        /** Returns the peers in the current metadata. Any thread. */
        List<RaftPeer> peers();

        /** Returns whether no committed descriptor is known to list this peer. Any thread. */
        boolean isMembershipAssumed();

        /**
         * Publishes the range and the merge phase that the state machine has applied. Apply thread
         * only.
         */
        void publishBounds();

        /**
         * Adopts the peers of {@code next} if its {@code conf_version} follows the current one.
         * Apply thread only.
         */
        void applyDescriptor(Region next);

        /** Adopts the range of an installed snapshot, and its peers if they are newer. */
        void installDescriptor(byte[] descriptor);
    }

    /**
     * The other replicas on the store, as far as splits and merges involve them. Apply thread only.
     */
    public interface Neighbors {
        /** See {@link KvStateMachine.AdminHandler#split}. */
        void split(Region child, long index, Runnable commit);

        /** See {@link KvStateMachine.AdminHandler#beforeMerge}. */
        void beforeMerge(RegionId source);

        /** Returns whether the child of a split still depends on this region's log. */
        boolean needsLog();
    }

    /**
     * The parts of a replica that its log drives.
     *
     * @param results receives this replica's checksums
     * @param worker shared by all regions of the store
     * @param clock follows the stored region time and the stamps in the log
     * @param exportCheck see {@link StateMachine#checkBeforeExport}
     * @param differingStoreIds supplies the stores that contradict this replica
     */
    public record Replica(
            StorageEngine engine,
            KvStateMachine kv,
            DescriptorHolder descriptorHolder,
            ChecksumResults results,
            ChecksumWorker worker,
            RegionClock clock,
            DowntimeTracker downtime,
            SnapshotPins pins,
            InstallGate installGate,
            LongFunction<CompletableFuture<Boolean>> exportCheck,
            Supplier<List<Long>> differingStoreIds,
            Neighbors neighbors,
            Runnable onApplied) {}

    /** Creates the adapter. Call it before the region's Raft group starts. */
    public RegionStateMachine(Replica replica) {
        this.replica = replica;
        this.lastIndexAtStart = replica.engine.raftLogs().log(replica.kv.region()).lastIndex();
        resetClockToStoredTime();
        loadTransactions();
    }

    /** Otherwise the first request would read them from disk on an event loop. */
    private void loadTransactions() {
        replica.kv.transactions();
    }

    private void resetClockToStoredTime() {
        replica.clock.resetTo(replica.engine.applyState(replica.kv.region()).regionTimeMillis());
    }

    @Override
    public List<ApplyResult> apply(List<Entry> entries) {
        List<KvStateMachine.CommittedEntry> decoded = new ArrayList<>(entries.size());
        for (Entry entry : entries) {
            // The leader still has the object that it proposed.
            RaftCommand command =
                    entry.decoded() instanceof RaftCommand proposed
                            ? proposed
                            : RaftCommandCodec.decode(entry.bytes());
            if (command instanceof RaftCommand.Stamped stamped) {
                replica.clock.onApplied(entry.term(), stamped.timeMillis());
            }
            decoded.add(new KvStateMachine.CommittedEntry(entry.index(), command));
        }
        boolean ignoresStamps =
                replica.engine.applyState(replica.kv.region()).mergePhase().isFrozen();
        List<ApplyResult> applied = replica.kv.apply(decoded, admin);
        for (int i = 0; i < entries.size() && !ignoresStamps; i++) {
            if (decoded.get(i).command() instanceof RaftCommand.Stamped stamped) {
                replica.downtime.onApplied(entries.get(i).term(), stamped);
            }
        }
        replica.onApplied.run();
        return applied;
    }

    @Override
    public boolean addsData(ByteBuffer entry) {
        byte[] bytes = new byte[entry.remaining()];
        entry.get(bytes);
        try {
            return RaftCommandCodec.decode(bytes).addsData();
        } catch (DataCorruptionException e) {
            return true; // applying the entry reports the corruption
        }
    }

    @Override
    public boolean canDecode(byte[] entry) {
        try {
            return !(RaftCommandCodec.decode(entry) instanceof RaftCommand.UpdateRegion update)
                    || Region.parseFrom(update.descriptor().unsafeArray()).hasEpoch();
        } catch (DataCorruptionException | InvalidProtocolBufferException e) {
            return false;
        }
    }

    @Override
    public KeyRange range() {
        return replica.kv.bounds().range();
    }

    @Override
    public void checkSnapshot(ApplyState snapshot) {
        replica.installGate.check();
        replica.engine
                .installer()
                .checkInstallable(replica.kv.region(), replica.kv.bounds(), snapshot);
    }

    @Override
    public CompletableFuture<Boolean> checkBeforeExport(long receiverStoreId) {
        return replica.exportCheck.apply(receiverStoreId);
    }

    /** A copy of a damaged replica would give it the majority in the next consistency check. */
    @Override
    public List<Long> differingStoreIds() {
        return replica.differingStoreIds.get();
    }

    /** An extension's data can be saved from a replica that has lost its quorum. */
    @Override
    public boolean replaysWithoutLeader() {
        return Namespace.containing(range().startInclusive()) != null;
    }

    /** A frozen replica rejects snapshots, so it must be able to catch up from the log. */
    @Override
    public boolean allowsCompaction() {
        return !replica.engine.applyState(replica.kv.region()).mergePhase().isFrozen()
                && !replica.neighbors.needsLog();
    }

    @Override
    public byte[] snapshotMetadata() {
        return replica.descriptorHolder.current().toByteArray();
    }

    @Override
    public List<RaftPeer> lastKnownPeers() {
        return replica.descriptorHolder.peers();
    }

    @Override
    public void onSnapshotInstalled(byte[] installed) {
        resetClockToStoredTime();
        loadTransactions();
        replica.descriptorHolder.installDescriptor(installed);
    }

    private final class StoreAdminHandler implements KvStateMachine.AdminHandler {
        @Override
        public void onRangeChanged() {
            replica.descriptorHolder.publishBounds();
        }

        /** Skips replayed entries, which could revive a snapshot that has expired. */
        @Override
        public void updatePins(RaftCommand.PinCommand command, long index) {
            if (Long.compareUnsigned(index, lastIndexAtStart) > 0) {
                replica.pins.apply(command);
            }
        }

        @Override
        public void updateRegion(Bytes descriptor) {
            replica.descriptorHolder.applyDescriptor(parse(descriptor));
        }

        @Override
        public void split(RaftCommand.Split split, long index, Runnable commit) {
            replica.neighbors.split(parse(split.descriptor()), index, commit);
        }

        @Override
        public void beforeMerge(RegionId source) {
            replica.neighbors.beforeMerge(source);
        }

        private Region parse(Bytes descriptor) {
            try {
                return Region.parseFrom(descriptor.unsafeArray());
            } catch (InvalidProtocolBufferException e) {
                throw new DataCorruptionException(
                        "the Raft log of region "
                                + replica.kv.region()
                                + " contains corrupt region metadata",
                        e);
            }
        }

        @Override
        public boolean isDataConfirmed() {
            return replica.results.isConfirmed(replica.kv.bounds(), generation());
        }

        private long generation() {
            return replica.engine.replicas().generation(replica.kv.region());
        }

        /**
         * Skips checks that were already in the log at startup, and those that precede a new
         * replica's membership. There may be thousands, and no client or peer is waiting for them.
         */
        @Override
        public void computeHash(long checkId, long index) {
            RegionBounds bounds = replica.kv.bounds();
            long generation = generation();
            boolean isUncheckedCopy =
                    replica.engine.applyState(replica.kv.region()).isUncheckedCopy();
            boolean isJoining =
                    lastIndexAtStart == 0 && replica.descriptorHolder.isMembershipAssumed();
            CompletableFuture<RegionChecksum> computed =
                    Long.compareUnsigned(index, lastIndexAtStart) > 0 && !isJoining
                            ? replica.worker.start(replica.kv.region(), bounds.range())
                            : CompletableFuture.failedFuture(
                                    new ConsistencyCheckException(
                                            "the replica was started after the check"));
            replica.results.track(
                    checkId,
                    computed.thenApply(checksum ->
                            new ChecksumResults.Result(
                                    checkId,
                                    index,
                                    bounds,
                                    generation,
                                    isUncheckedCopy,
                                    checksum)));
        }
    }
}
