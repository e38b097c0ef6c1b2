package io.flaredb.it.simulation.raft;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.bytes.KeyRange;
import io.flaredb.it.simulation.world.World;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.snapshot.SnapshotFiles;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Compacts a replica's log, and copies its data through real SST files. As in production, the data
 * can be ahead of the snapshot's position.
 */
final class SnapshotTransfer {
    private static final long FLUSH_DELAY_NANOS = 20 * MILLISECOND;
    private static final int MAX_HELD_LOG_FACTOR = 64;
    private static final Duration SOURCE_CRASH_TIMEOUT = Duration.ofSeconds(20);

    private record Export(RaftRecord position, SnapshotFiles files, byte[] metadata) {}

    private final SimulatedGroup<?> group;
    private final World world;
    private boolean saving;
    private boolean fetching;
    private long nextFetchNanos;

    SnapshotTransfer(SimulatedGroup<?> group) {
        this.group = group;
        this.world = group.process.world();
    }

    boolean isFetching() {
        return fetching;
    }

    /** A follower that installs a snapshot postpones the compaction, up to a limit. */
    void saveIfDue() {
        long threshold =
                group.host.shared.settings().snapshotCount()
                        * (group.isLogHeld() ? MAX_HELD_LOG_FACTOR : 1);
        if (group.applier.appliedIndex - group.log.snapshot().index() >= threshold) {
            var _ = group.snapshot();
        }
    }

    CompletableFuture<Void> save() {
        if (saving || fetching) {
            return CompletableFuture.failedFuture(
                    new GroupBusyException("another snapshot is in progress"));
        }
        saving = true;
        return CompletableFuture.supplyAsync(this::appliedPosition, group.applier)
                .thenAcceptAsync(
                        position -> {
                            if (group.isRunning() && position.index() > 0) {
                                group.host
                                        .engine
                                        .replicas()
                                        .flush(
                                                group.region(),
                                                group.host
                                                        .engine
                                                        .replicas()
                                                        .applyState(group.region())
                                                        .appliedIndex());
                                group.log.compact(position);
                            }
                        },
                        task -> group.process.after(FLUSH_DELAY_NANOS, task))
                .whenComplete((_, _) -> saving = false);
    }

    private RaftRecord appliedPosition() {
        long index = group.applier.appliedIndex;
        if (index > group.log.snapshot().index() && !group.applier.machine.allowsCompaction()) {
            throw new GroupBusyException("a split or merge needs the log");
        }
        return new RaftRecord(
                index, group.log.termAt(index), group.log.configurationAt(index).voters());
    }

    private CompletableFuture<Export> export(
            long minIndex, long recoveringStoreId, boolean isChecked) {
        CompletableFuture<?> saved =
                group.log.snapshot().index() >= minIndex
                        ? CompletableFuture.completedFuture(null)
                        : save();
        return saved.thenApply(_ -> {
            if (!group.isRunning()
                    || group.applier.machine.differingStoreIds().stream()
                            .anyMatch(id -> id != recoveringStoreId)
                    || group.host.engine.installStates().isInstalling(group.region())
                    || group.log.snapshot().index() < minIndex) {
                throw new GroupBusyException("the replica is behind");
            }
            StateMachine<?> machine = group.applier.machine;
            SnapshotFiles files =
                    group.host
                            .engine
                            .exporter()
                            .export(
                                    group.region(),
                                    machine.range(),
                                    world.newDirectory(),
                                    () -> false);
            return new Export(
                    group.log.snapshot(),
                    isChecked ? files : files.asUnchecked(),
                    machine.snapshotMetadata());
        });
    }

    private CompletableFuture<Export> fetch(RaftPeer from, long minIndex) {
        Executor download =
                task ->
                        group.process.after(
                                world.between(
                                        MILLISECOND,
                                        group.host.shared.settings().maxDownloadNanos()),
                                task);
        return checkSource(from)
                .thenComposeAsync(
                        isChecked ->
                                group.host.call(
                                        group.region(),
                                        from,
                                        source ->
                                                source.snapshots.export(
                                                        minIndex,
                                                        group.isRunning()
                                                                ? 0
                                                                : group.self().storeId(),
                                                        isChecked)),
                        group.process)
                .thenApply(this::check)
                .thenApplyAsync(this::check, download)
                .whenComplete((_, failure) -> world.checkExpected(failure));
    }

    /** The check can outlast the timeout of a call, so the call only starts it. */
    private CompletableFuture<Boolean> checkSource(RaftPeer from) {
        long receiver = group.self().storeId();
        return group.host
                .call(
                        group.region(),
                        from,
                        source ->
                                CompletableFuture.completedFuture(
                                        source.applier.machine.checkBeforeExport(receiver)))
                .thenCompose(check ->
                        group.process.completeOnTimeout(
                                check.thenApply(Optional::of),
                                Optional.<Boolean>empty(),
                                SOURCE_CRASH_TIMEOUT))
                .handle((isChecked, failure) -> {
                    if (failure != null || isChecked.isEmpty()) {
                        throw new GroupBusyException("the source has failed");
                    }
                    return isChecked.get();
                });
    }

    private Export check(Export export) {
        try {
            group.applier.machine.checkSnapshot(export.files().applyState());
            return export;
        } catch (IllegalStateException e) {
            world.reached("snapshot rejected");
            group.trace("rejects a snapshot: " + e.getMessage());
            throw new GroupBusyException("the snapshot was rejected");
        }
    }

    /** Installs the snapshot that the leader has offered. */
    void accept(RaftPeer leader, RaftRecord position) {
        if (saving || fetching || world.nowNanos() < nextFetchNanos) {
            return;
        }
        fetching = true;
        fetch(leader, position.index())
                .whenComplete((export, _) ->
                        group.applier.execute(() -> {
                            if (export != null
                                    && group.isRunning()
                                    && position.index() > group.applier.appliedIndex) {
                                install(export, position);
                                group.loadSnapshot();
                            } else {
                                nextFetchNanos = world.nowNanos() + SECOND / 2;
                            }
                            fetching = false;
                        }));
    }

    /** Fetches the data of an incomplete replica from any member, and then starts the replica. */
    void recover() {
        Set<RaftPeer> peers = new LinkedHashSet<>(group.applier.machine.lastKnownPeers());
        peers.addAll(group.log.snapshot().voters().current());
        long minIndex =
                Math.max(1, Math.max(group.log.snapshot().index(), group.log.firstIndex() - 1));
        fetch(world.pick(List.copyOf(peers)), minIndex)
                .whenComplete(
                        (export, _) -> group.process.execute(() -> onRecoveryFetched(export)));
    }

    private void onRecoveryFetched(@Nullable Export export) {
        if (group.state().role() == GroupState.Role.FAILED) {
            return;
        }
        if (export == null
                || group.host
                        .engine
                        .replicas()
                        .applyState(group.region())
                        .bounds()
                        .isNewerThan(export.files().applyState().bounds())) {
            group.process.after(SECOND / 4, this::recover);
        } else {
            world.reached("snapshot recovers a replica");
            install(export, export.position());
            group.start();
        }
    }

    private void install(Export export, RaftRecord position) {
        StateMachine<?> machine = group.applier.machine;
        KeyRange before = machine.range();
        ApplyState state = export.files().applyState();
        group.trace(
                "installs a snapshot at index %d with data up to %d, version %d"
                        .formatted(
                                position.index(), state.appliedIndex(), state.bounds().version()));
        group.host
                .engine
                .installer()
                .install(
                        group.region(),
                        before,
                        export.files(),
                        position.index(),
                        position.encodeSnapshot(),
                        () -> machine.onSnapshotInstalled(export.metadata()));
        group.log.continueAfter(position);
        world.reached("snapshot installed");
        if (state.appliedIndex() > position.index()) {
            world.reached("snapshot has data beyond its position");
        }
        if (!before.equals(machine.range())) {
            world.reached(
                    before.intersect(machine.range()).equals(before)
                            ? "snapshot skips a merge"
                            : "snapshot skips a split");
        }
    }
}
