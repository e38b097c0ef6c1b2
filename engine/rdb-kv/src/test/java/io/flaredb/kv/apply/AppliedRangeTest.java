package io.flaredb.kv.apply;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.snapshot.SnapshotFiles;
import io.flaredb.testfaults.DirectoryCopy;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests that a region's range stays consistent with its data. */
final class AppliedRangeTest extends StateMachineFixture {
    private static final Bytes KEPT = Bytes.utf8("a");
    private static final Bytes MOVED = Bytes.utf8("x".repeat(16));
    private static final RegionBounds LEFT =
            new RegionBounds(2, new KeyRange(Bytes.EMPTY, Bytes.utf8("m")));
    private static final RaftCommand SHRINK = new RaftCommand.ChangeRange(LEFT);

    private List<ApplyResult> run(StorageEngine on, RaftCommand... commands) {
        long first = on.appliedIndex(REGION) + 1;
        return machine(on)
                .apply(
                        IntStream.range(0, commands.length)
                                .mapToObj(i ->
                                        new KvStateMachine.CommittedEntry(
                                                first + i,
                                                RaftCommandCodec.decode(
                                                        RaftCommandCodec.encode(commands[i]))))
                                .toList(),
                        new RecordingAdmin());
    }

    private static RaftCommand.ClientCommand put(Bytes key, Bytes value) {
        return new RaftCommand.Write(new Command.RawPut(key, value));
    }

    @Test
    void rejectsEveryKindOfCommandWithAKeyOutsideTheRange() {
        run(engine, SHRINK);
        var before = checksum(engine);

        assertThat(
                        run(
                                engine,
                                put(MOVED, KEPT),
                                new RaftCommand.Batch(List.of(put(KEPT, KEPT), put(MOVED, KEPT))),
                                new RaftCommand.IdempotentWrite(
                                        new ClientRequestId(1, 1, 1, 1, ClientRequestId.NO_OWNER),
                                        1,
                                        new Command.CasPut(MOVED, KEPT, ExpiryChange.KEEP)),
                                new RaftCommand.Write(
                                        new Command.RawPutAll(List.of(new RawEntry(MOVED, KEPT)))),
                                new RaftCommand.Write(
                                        new Command.CasBatch(List.of(new CasStep.Check(MOVED, 0)))),
                                new RaftCommand.Write(new Command.RevokeLease(MOVED, null, false)),
                                new RaftCommand.Expire(List.of(MOVED)),
                                new RaftCommand.ExpireAttached(
                                        List.of(
                                                new RaftCommand.ExpireAttached.Attachment(
                                                        MOVED, MOVED)))))
                .containsOnly(new ApplyResult.WrongRange());
        assertThat(checksum(engine)).isEqualTo(before);
    }

    @Test
    void crashTakesTheRangeBackWithTheDataAndReplayRestoresBoth(@TempDir Path image) {
        RaftCommand[] log = {
            new RaftCommand.InEpoch(1, put(MOVED, KEPT)), SHRINK, put(MOVED, MOVED)
        };
        List<ApplyResult> results = run(engine, log);
        DirectoryCopy.make(dir, image);

        try (StorageEngine restarted = StorageEngine.open(image, SMALL)) {
            assertThat(machine(restarted).bounds().range()).isEqualTo(KeyRange.ALL);
            assertThat(run(restarted, log)).isEqualTo(results);
            assertThat(restarted.get(MOVED)).isEqualTo(KEPT);
            assertThat(machine(restarted).bounds()).isEqualTo(LEFT);
        }
    }

    @Test
    void exportAndRemovalUseTheAppliedRange(@TempDir Path out) {
        run(engine, put(MOVED, KEPT), SHRINK);

        var files = engine.exporter().export(REGION, KeyRange.ALL, out, () -> false);
        assertThat(files.applyState().bounds()).isEqualTo(LEFT);
        assertThat(files.of(ColumnFamily.RAW)).isEmpty();
        engine.destroyer().destroy(REGION, KeyRange.ALL);
        assertThat(engine.get(MOVED)).isEqualTo(KEPT);
    }

    @Test
    void checksumCoversTheRange() {
        run(engine, put(KEPT, KEPT));
        var before = checksum(engine);
        run(engine, SHRINK);
        assertThat(checksum(engine)).isNotEqualTo(before);
    }

    @Test
    void leasesThatLeftAreNotCounted() {
        run(engine, new RaftCommand.Write(new Command.GrantLease(-1, 9, 1, 1, "", false)));
        assertThat(machine(engine).leaseCounts().total()).isOne();
        run(engine, SHRINK);
        assertThat(machine(engine).leaseCounts().total()).isZero();
    }

    @Test
    void interruptedInstallKeepsTheRange() {
        run(engine, put(MOVED, KEPT), SHRINK);
        var lost =
                new SnapshotFiles(
                        engine.applyState(REGION),
                        Map.of(ColumnFamily.RAW, List.of(dir.resolve("missing.table"))));
        assertThatThrownBy(() ->
                        engine.installer()
                                .install(REGION, KeyRange.ALL, lost, 0, new byte[1], () -> {}))
                .isInstanceOf(StorageException.class);

        assertThat(machine(engine).bounds()).isEqualTo(LEFT);
        assertThat(engine.get(MOVED)).isEqualTo(KEPT);
    }
}
