package io.flaredb.storage.snapshot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SnapshotFilesTest extends EngineFixture {
    private static final KeyRange B_TO_D = new KeyRange(Bytes.utf8("b"), Bytes.utf8("d"));
    private static final byte[] METADATA = {1, 2, 3};

    @TempDir Path otherDir;
    private StorageEngine other;

    @BeforeEach
    void openOther() {
        other = StorageEngine.open(otherDir, SMALL);
    }

    @AfterEach
    void closeOther() {
        other.close();
    }

    private interface Write {
        void to(StorageBatch batch);
    }

    private static void apply(StorageEngine engine, long index, Write... writes) {
        try (StorageBatch batch = engine.replicas().newBatch(REGION)) {
            for (int i = 0; i < writes.length; i++) {
                writes[i].to(at(batch, index + i));
            }
            batch.commit();
        }
    }

    private static Write putting(String key, String value) {
        return batch -> batch.put(Bytes.utf8(key), Bytes.utf8(value));
    }

    private static Write swapIn(String key, String value) {
        return batch -> batch.compareAndSwap(Bytes.utf8(key), 0, Bytes.utf8(value));
    }

    private SnapshotFiles exported(KeyRange range) {
        Path directory = engine.staging("out");
        return engine.exporter().export(REGION, range, directory, () -> false);
    }

    private static List<RawEntry> raw(StorageEngine engine) {
        return engine.scan(new KeyRange(Bytes.EMPTY, Bytes.EMPTY), 100_000, Long.MAX_VALUE)
                .entries();
    }

    @Test
    void splitsFilesByTheUncompressedSizeOfTheirKeys() {
        String prefix = "c".repeat(4_000);
        for (int i = 1; i <= 17_500; i++) {
            apply(engine, i, putting(prefix + i, ""));
        }

        assertThat(exported(B_TO_D).files().values()).anyMatch(files -> files.size() == 2);
    }

    @Test
    void installReplacesOnlyTheRegionsData() {
        apply(
                engine,
                1,
                putting("a", "not mine"),
                putting("b", "1"),
                putting("c", "2"),
                putting("d", "not mine"));
        apply(engine, 5, swapIn("b", "x"), swapIn("c", "y"));
        apply(engine, 7, batch -> batch.compareAndDelete(Bytes.utf8("c"), 1));
        apply(
                other,
                1,
                putting("a", "other's"),
                putting("bb", "old"),
                putting("c", "old"),
                putting("d", "other's"));
        apply(other, 5, swapIn("bb", "old"), swapIn("z", "other's"));

        other.installer().install(REGION, B_TO_D, exported(B_TO_D), 0, METADATA, () -> {});

        for (int opened = 0; opened < 2; opened++) {
            assertThat(raw(other))
                    .containsExactly(
                            new RawEntry(Bytes.utf8("a"), Bytes.utf8("other's")),
                            new RawEntry(Bytes.utf8("b"), Bytes.utf8("1")),
                            new RawEntry(Bytes.utf8("c"), Bytes.utf8("2")),
                            new RawEntry(Bytes.utf8("d"), Bytes.utf8("other's")));
            assertThat(other.getVersioned(Bytes.utf8("b")))
                    .isEqualTo(new CasValue(1, Bytes.utf8("x"), null));
            assertThat(other.getVersioned(Bytes.utf8("bb"))).isNull();
            assertThat(other.getVersioned(Bytes.utf8("z"))).isNotNull();
            assertThat(other.appliedIndex(REGION)).isEqualTo(7);
            assertThat(other.applyState(REGION).versionFloor()).isEqualTo(1);
            assertThat(other.replicas().flushedIndex(REGION)).isEqualTo(7);
            assertThat(other.installStates().isInstalling(REGION)).isFalse();
            assertThat(other.raftLogs().log(REGION).snapshot()).isEqualTo(METADATA);
            other.close();
            other = StorageEngine.open(otherDir, SMALL);
        }
    }

    @Test
    void installRaisesAppliedIndexToMinimum() {
        apply(engine, 1, putting("b", "1"));
        other.installer().install(REGION, B_TO_D, exported(B_TO_D), 9, METADATA, () -> {});
        assertThat(other.appliedIndex(REGION)).isEqualTo(9);
        apply(other, 10, putting("b", "2"));
        assertThat(other.get(Bytes.utf8("b"))).isEqualTo(Bytes.utf8("2"));
    }

    @Test
    void installReplacesVersionFloor() {
        apply(other, 1, swapIn("b", "old"));
        apply(other, 2, batch -> batch.compareAndDelete(Bytes.utf8("b"), 1));
        other.replicas().flush();
        assertThat(other.applyState(REGION).versionFloor()).isEqualTo(1);
        apply(engine, 1, putting("b", "1"));

        other.installer().install(REGION, B_TO_D, exported(B_TO_D), 1, METADATA, () -> {});

        for (int opened = 0; opened < 2; opened++) {
            assertThat(other.applyState(REGION).versionFloor()).isZero();
            assertThat(checksumOf(other)).isEqualTo(checksumOf(engine));
            other.close();
            other = StorageEngine.open(otherDir, SMALL);
        }
    }

    private static RegionChecksum checksumOf(StorageEngine engine) {
        return engine.exporter()
                .checksum(REGION, B_TO_D, Canonicalizer.AS_STORED, () -> false, Runnable::run)
                .join();
    }

    @Test
    void installsEmptySnapshot() {
        apply(other, 1, putting("b", "old"));
        other.installer().install(REGION, B_TO_D, exported(B_TO_D), 3, METADATA, () -> {});
        assertThat(other.get(Bytes.utf8("b"))).isNull();
        assertThat(other.appliedIndex(REGION)).isEqualTo(3);
    }

    @Test
    void transfersManyEntriesIntact() {
        for (int i = 0; i < 5_000; i++) {
            apply(engine, 2L * i + 1, putting("c" + i, "v" + i), putting("c" + i + "x", "w"));
        }
        other.installer().install(REGION, B_TO_D, exported(B_TO_D), 0, METADATA, () -> {});
        assertThat(raw(other)).hasSize(10_000).isEqualTo(raw(engine));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void ingestsManyFilesBelowLevel0(boolean hasOldData) throws Exception {
        if (hasOldData) {
            apply(other, 1, putting("c0", "old"), putting("c99", "old"));
            other.replicas().flush();
        }
        List<Path> files = new ArrayList<>();
        for (int i = 10; i < 50; i++) {
            apply(engine, i, putting("c" + i, "v"));
            KeyRange one = new KeyRange(Bytes.utf8("c" + i), Bytes.utf8("c" + (i + 1)));
            Path directory = engine.staging("out" + i);
            files.addAll(
                    engine.exporter()
                            .export(REGION, one, directory, () -> false)
                            .of(ColumnFamily.RAW));
        }
        assertThat(files).hasSize(40);

        SnapshotFiles all =
                new SnapshotFiles(
                        ApplyState.NONE.withAppliedIndex(50), Map.of(ColumnFamily.RAW, files));
        other.installer().install(REGION, B_TO_D, all, 0, METADATA, () -> {});

        assertThat(raw(other)).isEqualTo(raw(engine));
        other.close();
        // the ingested files are not rewritten
        assertThat(sstFilesBelowLevel0(otherDir)).isGreaterThanOrEqualTo(40);
        other = StorageEngine.open(otherDir, SMALL);
    }

    @Test
    void exportIsPointInTime() {
        apply(engine, 1, putting("b", "1"));
        SnapshotFiles files = exported(B_TO_D);
        apply(engine, 2, putting("b", "2"));
        other.installer().install(REGION, B_TO_D, files, 0, METADATA, () -> {});
        assertThat(other.get(Bytes.utf8("b"))).isEqualTo(Bytes.utf8("1"));
        assertThat(other.appliedIndex(REGION)).isEqualTo(1);
    }

    @Test
    void exportCanBeCancelled() {
        for (int i = 0; i < 2_000; i++) {
            apply(engine, i + 1, putting("c" + i, "v"));
        }
        Path directory = engine.staging("out");
        assertThatThrownBy(() -> engine.exporter().export(REGION, B_TO_D, directory, () -> true))
                .isInstanceOf(CancellationException.class);
    }

    @Test
    void checksumCanBeCancelled() {
        for (int i = 0; i < 2_000; i++) {
            apply(engine, i + 1, putting("c" + i, "v"));
        }
        AtomicInteger polls = new AtomicInteger();
        CompletableFuture<RegionChecksum> result =
                engine.exporter()
                        .checksum(
                                REGION,
                                B_TO_D,
                                Canonicalizer.AS_STORED,
                                () -> polls.incrementAndGet() == 2,
                                Runnable::run);
        assertThat(result).isCompletedExceptionally();
        assertThatThrownBy(result::join).isInstanceOf(CancellationException.class);
    }

    private void failInstall() {
        SnapshotFiles lost =
                new SnapshotFiles(
                        ApplyState.NONE.withAppliedIndex(1),
                        Map.of(ColumnFamily.RAW, List.of(otherDir.resolve("absent.table"))));
        assertThatThrownBy(() ->
                        other.installer().install(REGION, B_TO_D, lost, 0, METADATA, () -> {}))
                .isInstanceOf(StorageException.class);
    }

    @Test
    void rejectsExportDuringInstall() {
        apply(other, 1, putting("b", "old"));
        failInstall();

        Path directory = other.staging("out");
        assertThatThrownBy(() -> other.exporter().export(REGION, B_TO_D, directory, () -> false))
                .hasMessage("the data of region 7 is being replaced or deleted");
    }

    @Test
    void persistsCallerMetadataBeforeInstallCompletes() {
        apply(engine, 1, putting("b", "1"));
        AtomicBoolean installing = new AtomicBoolean();

        other.installer()
                .install(
                        REGION,
                        B_TO_D,
                        exported(B_TO_D),
                        0,
                        METADATA,
                        () -> installing.set(other.installStates().isInstalling(REGION)));

        assertThat(installing).isTrue();
    }

    @Test
    void interruptedInstallIsDetectedAndCanBeRetried() {
        apply(engine, 1, putting("b", "1"));
        apply(other, 1, putting("b", "old"));
        failInstall();
        other.close();
        other = StorageEngine.open(otherDir, SMALL);
        assertThat(other.installStates().isInstalling(REGION)).isTrue();
        other.installer().install(REGION, B_TO_D, exported(B_TO_D), 0, METADATA, () -> {});
        assertThat(other.installStates().isInstalling(REGION)).isFalse();
        assertThat(other.get(Bytes.utf8("b"))).isEqualTo(Bytes.utf8("1"));
    }

    @Test
    void quarantineKeepsOnlyTheLatestCopyOfARegion() {
        apply(engine, 1, putting("b", "1"));
        Path first = engine.exporter().quarantine(REGION, B_TO_D, () -> false);
        apply(engine, 2, swapIn("c", "2"));
        engine.raftLogs().log(REGION).append(1, List.of(new RaftLog.Entry(METADATA, true)));

        assertThat(engine.exporter().quarantine(REGION, B_TO_D, () -> false)).isEqualTo(first);

        reopen();
        assertThat(first.resolve("cas-0.table")).isNotEmptyFile();
    }

    @Test
    void deletingDataForASnapshotKeepsTheLogAndOtherRegions() {
        apply(engine, 1, putting("b", "right"));
        apply(other, 1, putting("a", "not mine"), putting("b", "wrong"));
        other.raftLogs().log(REGION).append(1, List.of(new RaftLog.Entry(METADATA, true)));

        other.installer().deleteDataAndRequireSnapshot(REGION, B_TO_D);

        other.close();
        other = StorageEngine.open(otherDir, SMALL);
        assertThat(other.installStates().isInstalling(REGION)).isTrue();
        assertThat(other.raftLogs().log(REGION).lastIndex()).isOne();
        assertThat(raw(other)).extracting(RawEntry::key).containsExactly(Bytes.utf8("a"));
        other.installer().install(REGION, B_TO_D, exported(B_TO_D), 0, METADATA, () -> {});
        assertThat(other.get(Bytes.utf8("b"))).isEqualTo(Bytes.utf8("right"));
    }

    @Test
    void destroyDeletesDataLogAndMetadata() {
        engine.putRegion(REGION, METADATA);
        engine.raftLogs().log(REGION).append(1, List.of(new RaftLog.Entry(METADATA, true)));
        engine.raftLogs().log(REGION).save(new HardState(3, "me"));
        apply(engine, 1, putting("a", "not mine"), putting("b", "1"));
        engine.destroyer().destroy(REGION, B_TO_D);
        reopen();
        assertThat(raw(engine)).hasSize(1);
        assertThat(engine.regions()).isEmpty();
        assertThat(engine.appliedIndex(REGION)).isZero();
        assertThat(engine.raftLogs().log(REGION).lastIndex()).isZero();
        assertThat(engine.raftLogs().log(REGION).hardState()).isEqualTo(HardState.NONE);
        assertThat(engine.installStates().isInstalling(REGION)).isFalse();
    }
}
