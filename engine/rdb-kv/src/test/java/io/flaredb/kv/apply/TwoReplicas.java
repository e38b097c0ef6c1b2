package io.flaredb.kv.apply;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.engine.RangeScan;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.snapshot.RegionChecksum;
import io.flaredb.storage.snapshot.SnapshotFiles;
import io.flaredb.testfaults.DirectoryCopy;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;

/**
 * Simulates two replicas that apply one log independently, with restarts, crashes and snapshot
 * installs. Each entry is appended with its expected result. Every application of the entry, on
 * either replica or during replay, must produce that result.
 */
final class TwoReplicas implements AutoCloseable {
    private static final RegionId REGION = StateMachineFixture.REGION;
    private static final byte[] SNAPSHOT_METADATA = {1};

    /** Applies one entry to a batch and returns its result. */
    interface EntryAction {
        Object apply(ApplyBatch batch, long index);
    }

    private record Entry(EntryAction action, Object expected) {}

    private final Path directory;
    private final List<Entry> log = new ArrayList<>();
    private final List<Replica> replicas = new ArrayList<>();
    private int directoryCount;

    private final class Replica {
        private Path data;
        private StorageEngine engine;
        private KvStateMachine machine;

        Replica() {
            data = newDirectory();
            engine = StorageEngine.open(data, StateMachineFixture.SMALL);
            machine = StateMachineFixture.newMachine(engine);
        }

        long applied() {
            return engine.appliedIndex(REGION);
        }
    }

    TwoReplicas(Path directory) {
        this.directory = directory;
        replicas.add(new Replica());
        replicas.add(new Replica());
    }

    private Path newDirectory() {
        return directory.resolve("data-" + directoryCount++);
    }

    void append(EntryAction action, Object expected) {
        log.add(new Entry(action, expected));
    }

    /** Applies the replica's remaining entries in batches of {@code batchEntries}. */
    void catchUp(int which, int batchEntries) {
        Replica replica = replicas.get(which);
        while (replica.applied() < log.size()) {
            try (ApplyBatch batch = replica.machine.newBatch()) {
                long first = replica.applied() + 1;
                long last = Math.min(first + batchEntries - 1, log.size());
                for (long index = first; index <= last; index++) {
                    Entry entry = log.get((int) index - 1);
                    assertThat(entry.action().apply(batch, index))
                            .as("entry %d of replica %d", index, which)
                            .isEqualTo(entry.expected());
                }
                batch.commit();
            }
        }
    }

    void flush(int which) {
        replicas.get(which).engine.replicas().flush();
    }

    void restart(int which) {
        Replica replica = replicas.get(which);
        long before = replica.applied();
        replica.engine.close();
        replica.engine = StorageEngine.open(replica.data, StateMachineFixture.SMALL);
        replica.machine = StateMachineFixture.newMachine(replica.engine);
        assertThat(replica.applied()).isEqualTo(before);
    }

    /** Simulates a machine crash, which loses all unflushed data. */
    void crash(int which) {
        Replica replica = replicas.get(which);
        long flushed = replica.engine.replicas().flushedIndex(REGION);
        Path image = newDirectory();
        DirectoryCopy.make(replica.data, image);
        replica.engine.close();
        replica.data = image;
        replica.engine = StorageEngine.open(image, StateMachineFixture.SMALL);
        replica.machine = StateMachineFixture.newMachine(replica.engine);
        assertThat(replica.applied()).isEqualTo(flushed);
    }

    /**
     * Installs a snapshot from replica {@code from} on the other replica, unless that one is ahead.
     */
    void install(int from) {
        Replica source = replicas.get(from);
        Replica target = replicas.get(1 - from);
        if (target.applied() > source.applied()) {
            return;
        }
        long index = source.applied();
        Path out = source.engine.staging("out");
        SnapshotFiles files =
                source.engine.exporter().export(REGION, KeyRange.ALL, out, () -> false);
        target.engine
                .installer()
                .install(REGION, KeyRange.ALL, files, index, SNAPSHOT_METADATA, () -> {});
        assertThat(target.applied()).isEqualTo(index);
        assertThat(target.engine.applyState(REGION)).isEqualTo(source.engine.applyState(REGION));
        assertThat(checksum(target)).isEqualTo(checksum(source));
    }

    /**
     * Applies the whole log on both replicas and compares them with each other and with the model.
     */
    void check(Supplier<List<CasEntry>> expected) {
        catchUp(0, 3);
        catchUp(1, 5);
        assertThat(checksum(replicas.get(0))).isEqualTo(checksum(replicas.get(1)));
        for (Replica replica : replicas) {
            assertThat(
                            replica.engine
                                    .scanVersioned(new RangeScan(KeyRange.ALL, 1_000, 1_000_000))
                                    .entries())
                    .isEqualTo(expected.get());
        }
    }

    private static RegionChecksum checksum(Replica replica) {
        return StateMachineFixture.checksum(replica.engine);
    }

    @Override
    public void close() {
        replicas.forEach(replica -> replica.engine.close());
        DirectoryCopy.delete(directory);
    }
}
