package io.flaredb.kv.apply;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.CrashImage;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.snapshot.RegionChecksum;
import io.flaredb.storage.snapshot.SnapshotFiles;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;

/**
 * One log and two engines that apply it, each at its own pace, and what goes wrong with engines.
 * What an entry comes to is known when it is appended; each time it is applied, by either engine or
 * again after a crash, it must come to just that.
 */
final class TwoReplicas implements AutoCloseable {
    private static final RegionId REGION = StateMachineFixture.REGION;
    private static final byte[] NOTE = {1};

    /** Decides an entry within a batch. */
    interface Applying {
        Object apply(ApplyBatch batch, long index);
    }

    private record Entry(Applying applying, Object expected) {}

    private final Path folder;
    private final List<Entry> log = new ArrayList<>();
    private final List<Replica> replicas = new ArrayList<>();
    private int folders;

    private final class Replica {
        private Path data;
        private StorageEngine engine;
        private KvStateMachine machine;

        Replica() {
            data = newFolder();
            engine = StorageEngine.open(data, StateMachineFixture.SMALL);
            machine = StateMachineFixture.newMachine(engine);
        }

        long applied() {
            return engine.appliedIndex(REGION);
        }
    }

    TwoReplicas(Path folder) {
        this.folder = folder;
        replicas.add(new Replica());
        replicas.add(new Replica());
    }

    private Path newFolder() {
        return folder.resolve("data-" + folders++);
    }

    void append(Applying applying, Object expected) {
        log.add(new Entry(applying, expected));
    }

    /** Applies what the replica has not applied yet, some entries in one batch. */
    void catchUp(int which, int batchEntries) {
        Replica replica = replicas.get(which);
        while (replica.applied() < log.size()) {
            try (ApplyBatch batch = replica.machine.newBatch()) {
                long first = replica.applied() + 1;
                long last = Math.min(first + batchEntries - 1, log.size());
                for (long index = first; index <= last; index++) {
                    Entry entry = log.get((int) index - 1);
                    assertThat(entry.applying().apply(batch, index))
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

    /** What was not flushed is lost, as in a crash of the machine. */
    void crash(int which) {
        Replica replica = replicas.get(which);
        long flushed = replica.engine.replicas().flushedIndex(REGION);
        Path left = newFolder();
        CrashImage.make(replica.data, left);
        replica.engine.close();
        replica.data = left;
        replica.engine = StorageEngine.open(left, StateMachineFixture.SMALL);
        replica.machine = StateMachineFixture.newMachine(replica.engine);
        assertThat(replica.applied()).isEqualTo(flushed);
    }

    /** Brings a replica that is not ahead to where the other one is. */
    void install(int from) {
        Replica source = replicas.get(from);
        Replica target = replicas.get(1 - from);
        if (target.applied() > source.applied()) {
            return;
        }
        long index = source.applied();
        Path out = source.engine.replicas().staging("out");
        SnapshotFiles tables =
                source.engine.replicas().export(REGION, KeyRange.ALL, out, () -> false);
        target.engine.replicas().install(REGION, KeyRange.ALL, tables, index, NOTE, () -> {});
        assertThat(target.applied()).isEqualTo(index);
        assertThat(target.engine.applyState(REGION)).isEqualTo(source.engine.applyState(REGION));
        assertThat(digest(target)).isEqualTo(digest(source));
    }

    /** Brings both to the end of the log and compares them with each other and with a model. */
    void check(Supplier<List<CasEntry>> expected) {
        catchUp(0, 3);
        catchUp(1, 5);
        assertThat(digest(replicas.get(0))).isEqualTo(digest(replicas.get(1)));
        for (Replica replica : replicas) {
            assertThat(replica.engine.scanVersioned(KeyRange.ALL, 1_000, 1_000_000).entries())
                    .isEqualTo(expected.get());
        }
    }

    private static RegionChecksum digest(Replica replica) {
        return StateMachineFixture.checksum(replica.engine);
    }

    @Override
    public void close() {
        replicas.forEach(replica -> replica.engine.close());
        CrashImage.delete(folder);
    }
}
