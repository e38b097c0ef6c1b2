package io.flaredb.storage.engine;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.storage.snapshot.SnapshotFiles;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Replaces a replica's data with a snapshot, in steps that survive a crash between any two.
 * Different regions may be installed concurrently.
 */
public final class SnapshotInstaller {
    /** A region can ingest this many SST files into level 0 without causing a write stall. */
    private static final int MAX_UNCOMPACTED_INGEST_FILES = 4;

    private final StorageEngine engine;
    private final RocksHandle rocks;
    private final WriteFailureGuard guard;
    private final DiskSpaceMonitor space;
    private final ReplicaStorage replicas;
    private final InstallStateStore installStates;

    SnapshotInstaller(
            StorageEngine engine,
            RocksHandle rocks,
            WriteFailureGuard guard,
            DiskSpaceMonitor space,
            ReplicaStorage replicas,
            InstallStateStore installStates) {
        this.engine = engine;
        this.rocks = rocks;
        this.guard = guard;
        this.space = space;
        this.replicas = replicas;
        this.installStates = installStates;
    }

    /**
     * Durably replaces a region's data with a snapshot. The SST files are moved into RocksDB. If
     * the install is interrupted, {@link InstallStateStore#isInstalling} returns true and the
     * region's data is invalid until an install succeeds.
     *
     * @param initialRange the region's range, unless its apply state has one
     * @param minAppliedIndex the index that the snapshot is known to cover, unsigned. It can exceed
     *     the exported applied index, because some entries do not advance that index
     * @param snapshot the metadata to save in the last step; see {@link RaftLog#saveSnapshot}
     * @param persistMetadata durably writes the caller's own metadata. It runs before the last
     *     step, so an interrupted install repeats it
     */
    public void install(
            RegionId region,
            KeyRange initialRange,
            SnapshotFiles files,
            long minAppliedIndex,
            byte[] snapshot,
            Runnable persistMetadata) {
        ApplyState exported = files.applyState();
        ApplyState installed =
                Long.compareUnsigned(exported.appliedIndex(), minAppliedIndex) > 0
                        ? exported
                        : exported.withAppliedIndex(minAppliedIndex);
        FailPoint.INSTALL_FETCHED.reached();
        installStates.requireSnapshot(region);
        FailPoint.INSTALL_MARKED.reached();
        KeyRange oldRange = engine.applyState(region).rangeOr(initialRange);
        KeyRange range = installed.rangeOr(initialRange);
        guard.disableRecovery();
        WriteSet deletions = new WriteSet();
        ReplicaStorage.addDeletions(deletions, region, oldRange);
        ReplicaStorage.addDeletions(deletions, region, range);
        // The snapshot follows a merge that this replica has not applied.
        Map<RegionId, ApplyState> sources = frozenIn(range, region);
        sources.values()
                .forEach(source ->
                        ReplicaStorage.addDeletions(deletions, region, source.bounds().range()));
        sources.replaceAll((_, source) -> source.withMergePhase(MergePhase.MERGED));
        replicas.commitReplacement(
                region, deletions, sources, ApplyState.NONE.withBounds(installed.bounds()));
        if (!range.equals(oldRange)) {
            replicas.flush(); // after a crash, the stored range must cover the ingested files
        }
        FailPoint.INSTALL_CLEARED.reached();
        compactBeforeIngest(region, range, files);
        rocks.cache().clearAround(() -> ingest(files));
        FailPoint.INSTALL_INGESTED.reached();
        engine.leaseKeys().addKeysIn(range);
        replicas.commitReplacement(region, new WriteSet(), Map.of(), installed);
        FailPoint.INSTALL_COMMITTED.reached();
        replicas.flush();
        FailPoint.INSTALL_FLUSHED.reached();
        persistMetadata.run();
        installStates.finishInstall(region, snapshot);
        FailPoint.INSTALLED.reached();
    }

    /**
     * Checks that a snapshot takes no keys from another replica, and undoes no step of a merge. A
     * range may grow only into a frozen source.
     *
     * @param own the replica's current bounds
     * @throws IllegalStateException if the snapshot must not be installed
     */
    public void checkInstallable(RegionId region, RegionBounds own, ApplyState snapshot) {
        ApplyState applied = engine.applyState(region);
        RegionBounds next = snapshot.bounds();
        boolean undoesMerge =
                switch (applied.mergePhase()) {
                    case NONE -> false;
                    case PREPARED, ABORTED -> snapshot.appliedIndex() < applied.appliedIndex();
                    case FROZEN -> !next.isNewerThan(own);
                    case MERGED -> true;
                };
        if (undoesMerge || own.version() > Math.max(1, next.version())) {
            throw new IllegalStateException("the snapshot is not newer than the replica");
        }
        KeyRange range = snapshot.rangeOr(own.range());
        KeyRange allowed = own.range();
        for (ApplyState source : frozenIn(range, region).values()) {
            KeyRange keys = source.bounds().range();
            if (next.isNewerThan(source.bounds())
                    && keys.startInclusive().equals(own.range().endExclusive())) {
                allowed = new KeyRange(own.range().startInclusive(), keys.endExclusive());
                break;
            }
        }
        if (!allowed.intersect(range).equals(range)) {
            throw new IllegalStateException("the snapshot has keys that the replica does not own");
        }
    }

    /** Returns the other regions that are frozen and start in a range. */
    private Map<RegionId, ApplyState> frozenIn(KeyRange range, RegionId except) {
        Map<RegionId, ApplyState> frozen = new HashMap<>();
        for (RegionId id : engine.regions().keySet()) {
            ApplyState state = engine.applyState(id);
            if (!id.equals(except)
                    && state.mergePhase() == MergePhase.FROZEN
                    && range.contains(state.bounds().range().startInclusive())) {
                frozen.put(id, state);
            }
        }
        return frozen;
    }

    /**
     * Like {@link InstallStateStore#requireSnapshot}, but also frees the disk space of the data, so
     * that the snapshot need not fit beside it. Blocks during a compaction.
     */
    public void deleteDataAndRequireSnapshot(RegionId region, KeyRange range) {
        installStates.requireSnapshot(region);
        guard.disableRecovery();
        WriteSet deletions = new WriteSet();
        ReplicaStorage.addDeletions(deletions, region, range);
        replicas.commitReplacement(
                region,
                deletions,
                Map.of(),
                ApplyState.NONE.withBounds(engine.applyState(region).bounds()));
        replicas.flush();
        ColumnFamily.replicated().forEach(family -> compact(family, region, range));
    }

    /**
     * Compacts the deleted ranges that are about to receive many files. Those files would otherwise
     * land on level 0, above the deleted data, and stall all writes.
     */
    private void compactBeforeIngest(RegionId region, KeyRange range, SnapshotFiles snapshot) {
        for (ColumnFamily family : ColumnFamily.replicated()) {
            if (snapshot.of(family).size() > MAX_UNCOMPACTED_INGEST_FILES) {
                compact(family, region, range);
            }
        }
    }

    private void compact(ColumnFamily family, RegionId region, KeyRange range) {
        rocks.run(database -> database.compact(family, family.rangeOf(region, range)));
    }

    private void ingest(SnapshotFiles snapshot) {
        space.makeRoomFor(rocks.memtableBytes()); // an ingestion may flush
        engine.change(database -> {
            for (ColumnFamily family : ColumnFamily.replicated()) {
                if (!snapshot.of(family).isEmpty()) {
                    database.ingest(family, names(snapshot.of(family)));
                }
                if (family == ColumnFamily.replicated().getFirst()) {
                    FailPoint.INSTALL_HALF_INGESTED.reached();
                }
            }
        });
    }

    private static List<String> names(List<Path> files) {
        return files.stream().map(Path::toString).toList();
    }
}
