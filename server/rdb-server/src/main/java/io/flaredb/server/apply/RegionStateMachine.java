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
import io.flaredb.server.clock.RegionClock;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.snapshot.RegionChecksum;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * Adapts a region's {@link KvStateMachine} to its Raft group. It decodes log entries and handles
 * the entries that involve the store: region metadata updates, read snapshots and consistency
 * checks.
 */
public final class RegionStateMachine implements StateMachine<ApplyResult> {
    private final StorageEngine engine;
    private final KvStateMachine kv;
    private final DescriptorHolder descriptorHolder;
    private final ChecksumResults results;
    private final ChecksumWorker worker;
    private final RegionClock clock;
    private final SnapshotPins pins;
    private final InstallGate installGate;
    private final Supplier<List<Long>> differingStoreIds;
    private final Neighbors neighbors;
    private final Runnable onApplied;
    private final long lastIndexAtStart;
    private final KvStateMachine.AdminHandler admin = new StoreAdminHandler();

    /** The region metadata that the replica's owner maintains. Updates are durable on return. */
    public interface DescriptorHolder {
        /** Returns the current metadata. Any thread. */
        Region current();

        /** Returns the peers in the current metadata. Any thread. */
        List<RaftPeer> peers();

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
     * Creates the adapter. Call it before the region's Raft group starts.
     *
     * @param results receives this replica's checksums
     * @param worker shared by all regions of the store
     * @param clock follows the stored region time and the stamps in the log
     * @param differingStoreIds supplies the stores that contradict this replica
     */
    public RegionStateMachine(
            StorageEngine engine,
            KvStateMachine kv,
            DescriptorHolder descriptorHolder,
            ChecksumResults results,
            ChecksumWorker worker,
            RegionClock clock,
            SnapshotPins pins,
            InstallGate installGate,
            Supplier<List<Long>> differingStoreIds,
            Neighbors neighbors,
            Runnable onApplied) {
        this.onApplied = onApplied;
        this.differingStoreIds = differingStoreIds;
        this.neighbors = neighbors;
        this.pins = pins;
        this.installGate = installGate;
        this.engine = engine;
        this.kv = kv;
        this.descriptorHolder = descriptorHolder;
        this.results = results;
        this.worker = worker;
        this.clock = clock;
        this.lastIndexAtStart = engine.replicas().log(kv.region()).lastIndex();
        resetClockToStoredTime();
        loadTransactions();
    }

    /** Otherwise the first request would read them from disk on an event loop. */
    private void loadTransactions() {
        kv.transactions();
    }

    private void resetClockToStoredTime() {
        clock.resetTo(engine.applyState(kv.region()).regionTimeMillis());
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
                clock.onApplied(entry.term(), stamped.timeMillis());
            }
            decoded.add(new KvStateMachine.CommittedEntry(entry.index(), command));
        }
        List<ApplyResult> applied = kv.apply(decoded, admin);
        onApplied.run();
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
        return kv.bounds().range();
    }

    @Override
    public void checkSnapshot(ApplyState snapshot) {
        installGate.check();
        engine.replicas().checkInstallable(kv.region(), kv.bounds(), snapshot);
    }

    /** A copy of a damaged replica would give it the majority in the next consistency check. */
    @Override
    public List<Long> differingStoreIds() {
        return differingStoreIds.get();
    }

    /** An extension's data can be saved from a replica that has lost its quorum. */
    @Override
    public boolean replaysWithoutLeader() {
        return Namespace.containing(range().startInclusive()) != null;
    }

    /** A frozen replica rejects snapshots, so it must be able to catch up from the log. */
    @Override
    public boolean allowsCompaction() {
        return !engine.applyState(kv.region()).mergePhase().isFrozen() && !neighbors.needsLog();
    }

    @Override
    public byte[] snapshotMetadata() {
        return descriptorHolder.current().toByteArray();
    }

    @Override
    public List<RaftPeer> lastKnownPeers() {
        return descriptorHolder.peers();
    }

    @Override
    public void onSnapshotInstalled(byte[] installed) {
        resetClockToStoredTime();
        loadTransactions();
        descriptorHolder.installDescriptor(installed);
    }

    private final class StoreAdminHandler implements KvStateMachine.AdminHandler {
        @Override
        public void onRangeChanged() {
            descriptorHolder.publishBounds();
        }

        /** Skips replayed entries, which could revive a snapshot that has expired. */
        @Override
        public void updatePins(RaftCommand.PinCommand command, long index) {
            if (Long.compareUnsigned(index, lastIndexAtStart) > 0) {
                pins.apply(command);
            }
        }

        @Override
        public void updateRegion(Bytes descriptor) {
            descriptorHolder.applyDescriptor(parse(descriptor));
        }

        @Override
        public void split(RaftCommand.Split split, long index, Runnable commit) {
            neighbors.split(parse(split.descriptor()), index, commit);
        }

        @Override
        public void beforeMerge(RegionId source) {
            neighbors.beforeMerge(source);
        }

        private Region parse(Bytes descriptor) {
            try {
                return Region.parseFrom(descriptor.unsafeArray());
            } catch (InvalidProtocolBufferException e) {
                throw new DataCorruptionException(
                        "the Raft log of region "
                                + kv.region()
                                + " contains corrupt region metadata",
                        e);
            }
        }

        /**
         * Skips checks that were already in the log at startup. They are replayed at every start,
         * there may be thousands, and no client is waiting for them.
         */
        @Override
        public void computeHash(long checkId, long index) {
            KeyRange range = range();
            long generation = engine.replicas().generation(kv.region());
            CompletableFuture<RegionChecksum> computed =
                    Long.compareUnsigned(index, lastIndexAtStart) > 0
                            ? worker.start(kv.region(), range)
                            : CompletableFuture.failedFuture(
                                    new ConsistencyCheckException(
                                            "the replica was started after the check"));
            results.track(
                    checkId,
                    computed.thenApply(checksum ->
                            new ChecksumResults.Result(
                                    checkId, index, range, generation, checksum)));
        }
    }
}
