package io.flaredb.kv.simulation;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.snapshot.SnapshotFiles;
import io.flaredb.testfaults.DirectoryCopy;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * A storage engine with its replicas. Follows the server's flush rules, and flushes at no other
 * time.
 */
final class ScriptedStore implements KvStateMachine.AdminHandler, AutoCloseable {
    static final RegionId FIRST_REGION = new RegionId(1);
    private static final byte[] METADATA = {1};

    private final Path directory;
    private final SessionCache sessionCache;
    private final Map<RegionId, KvStateMachine> machines = new HashMap<>();
    private StorageEngine engine;
    private int incarnation;

    ScriptedStore(Path directory, long sessionCacheBytes) {
        this.sessionCache = new SessionCache(sessionCacheBytes);
        this.directory = directory;
        engine = StorageEngine.open(dataDirectory(), StateMachineFixture.SMALL);
        engine.putRegion(FIRST_REGION, METADATA);
    }

    private Path dataDirectory() {
        return directory.resolve("data-" + incarnation);
    }

    StorageEngine engine() {
        return engine;
    }

    /** Returns the regions that own keys on this store, parents before their children. */
    List<RegionId> regions() {
        return engine.regions().keySet().stream()
                .filter(region -> phase(region) != MergePhase.MERGED)
                .sorted()
                .toList();
    }

    KvStateMachine machine(RegionId region) {
        return machines.computeIfAbsent(
                region,
                _ ->
                        new KvStateMachine(
                                engine.replicas(),
                                region,
                                new RegionBounds(1, KeyRange.ALL),
                                null,
                                sessionCache));
    }

    KeyRange range(RegionId region) {
        return machine(region).bounds().range();
    }

    long epoch(RegionId region) {
        return machine(region).bounds().version();
    }

    MergePhase phase(RegionId region) {
        return engine.applyState(region).mergePhase();
    }

    MergeSource mergeSource(RegionId target) {
        return MergeSource.of(engine.applyState(target));
    }

    List<RegionId> overlapping(KeyRange keys) {
        return regions().stream()
                .filter(region -> !range(region).intersect(keys).isEmpty())
                .toList();
    }

    long checksum(RegionId region) {
        return engine.exporter()
                .checksum(
                        region,
                        range(region),
                        KvStateMachine.CANONICALIZER,
                        () -> false,
                        Runnable::run)
                .join()
                .checksum();
    }

    void installSnapshot(RegionId region, ScriptedStore leader) {
        // A frozen region never compacts its log. A later index would change the merge's result.
        long index = leader.engine.appliedIndex(region);
        KeyRange range = leader.range(region);
        SnapshotFiles files =
                leader.engine
                        .exporter()
                        .export(region, range, leader.engine.staging("out"), () -> false);
        if (regions().contains(region)) {
            engine.installer()
                    .checkInstallable(region, machine(region).bounds(), files.applyState());
        } else {
            engine.putRegion(region, METADATA);
        }
        engine.installer().install(region, range, files, index, METADATA, () -> {});
    }

    /** Destroys the sources of committed merges, unless the local target has yet to read them. */
    void destroyMergedSources(List<RegionId> live) {
        for (RegionId source : engine.regions().keySet().stream().sorted().toList()) {
            if (!live.contains(source)
                    && regions().stream()
                            .noneMatch(target -> mergeSource(target).id().equals(source))) {
                engine.destroyer().destroy(source, range(source));
            }
        }
    }

    /** Restarts without the unflushed data, and returns whether that lost any applied entry. */
    boolean crash() {
        List<RegionId> regions = regions();
        List<Long> applied = regions.stream().map(engine::appliedIndex).toList();
        Path crashed = dataDirectory();
        incarnation++;
        DirectoryCopy.make(crashed, dataDirectory());
        engine.close();
        machines.clear();
        engine = StorageEngine.open(dataDirectory(), StateMachineFixture.SMALL);
        return !regions.stream().map(engine::appliedIndex).toList().equals(applied);
    }

    @Override
    public void split(RaftCommand.Split split, long index, Runnable commit) {
        engine.putRegion(split.child(), METADATA);
        commit.run();
        engine.replicas().flush(split.child(), index); // the child's log lacks the inherited data
    }

    @Override
    public void updateRegion(Bytes descriptor) {}

    @Override
    public void computeHash(long checkId, long index) {}

    @Override
    public void close() {
        engine.close();
        DirectoryCopy.delete(directory);
    }

    @Override
    public String toString() {
        return String.valueOf(directory.getFileName());
    }
}
