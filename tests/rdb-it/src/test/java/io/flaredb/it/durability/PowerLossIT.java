package io.flaredb.it.durability;

import static io.flaredb.it.durability.PositionalWriteProgram.SYNC;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.it.fault.FileIdentity;
import io.flaredb.it.fault.PowerLoss;
import io.flaredb.it.fault.SyncWatch;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

/** Tests that the power-loss simulation keeps synced data and discards unsynced data. */
@Tag("full")
class PowerLossIT {
    private static final int PUTS = 500;

    @TempDir Path directory;

    /** RocksDB alone can refuse scattered sectors. */
    @ParameterizedTest
    @EnumSource(names = {"CLEAN", "TORN"})
    void keepsSyncedWrites(PowerLoss loss) throws Exception {
        int completed = putUntilKilled(true);

        loss.simulate(directory.resolve("db"), watch(), new Random(1));

        assertThat(countSurvivingKeys(completed)).isEqualTo(completed);
    }

    @Test
    void discardsUnsyncedWrites() throws Exception {
        int completed = putUntilKilled(false);
        assertThat(completed).isGreaterThanOrEqualTo(PUTS);

        PowerLoss.CLEAN.simulate(directory.resolve("db"), watch(), new Random(1));

        assertThat(countSurvivingKeys(completed)).isZero();
    }

    @Test
    void discardsUnsyncedOverwritesAndAppends() throws IOException {
        write("0:one two", SYNC, "0:ONE", SYNC, "4:TWO three");

        assertThat(contentAfter(PowerLoss.CLEAN)).isEqualTo("ONE two");
    }

    @Test
    void revertsOverlappingUnsyncedOverwrites() throws IOException {
        write("0:abcdef", SYNC, "0:1234", "2:56", "1:7");

        assertThat(contentAfter(PowerLoss.CLEAN)).isEqualTo("abcdef");
    }

    @ParameterizedTest
    @EnumSource
    void keepsOverwritesSyncedByALaterProcess(PowerLoss loss) throws IOException {
        write("0:old", SYNC, "0:new");
        write(SYNC);

        assertThat(contentAfter(loss)).isEqualTo("new");
    }

    @Test
    void tracksFilesAcrossRenames() throws IOException {
        write("0:old", SYNC, "0:new");
        Path renamed = Files.move(file(), data().resolve("renamed"));

        PowerLoss.CLEAN.simulate(data(), watch(), new Random(1));

        assertThat(renamed).hasContent("old");
    }

    @Test
    void tearsOverwritesAtSectorBoundariesAndKeepsPersistedSectors() throws IOException {
        int sector = 512;
        int sectors = 64;
        List<String> steps = new ArrayList<>(List.of("0:" + "o".repeat(sectors * sector), SYNC));
        for (int i = 0; i < sectors; i += 8) {
            steps.add(i * sector + ":" + "n".repeat(8 * sector));
        }
        write(steps.toArray(String[]::new));

        String torn = contentAfter(PowerLoss.TORN);

        assertThat(torn.split("(?<=\\G.{" + sector + "})"))
                .hasSize(sectors)
                .containsOnly("o".repeat(sector), "n".repeat(sector));
        assertThat(contentAfter(PowerLoss.CLEAN)).isEqualTo(torn);
    }

    @Test
    void zeroesAndReordersOnlyUnsyncedSectors() throws IOException {
        List<String> sectors =
                IntStream.range(0, 128).mapToObj(i -> "%04d".formatted(i).repeat(128)).toList();
        write("0:" + sectors.getFirst(), SYNC, "0:" + String.join("", sectors));

        PowerLoss.SCATTERED.simulate(data(), watch(), new Random(2)); // loses many sectors
        List<String> after = List.of(Files.readString(file()).split("(?<=\\G.{512})"));

        String zeros = "\0".repeat(512);
        assertThat(after).hasSameSizeAs(sectors).startsWith(sectors.getFirst()).contains(zeros);
        assertThat(IntStream.range(1, 128).filter(i -> !after.get(i).equals(zeros)))
                .anyMatch(i -> after.get(i).equals(sectors.get(i)))
                .anyMatch(i -> !after.get(i).equals(sectors.get(i)));
    }

    @Test
    void distinguishesFilesThatReuseAnInode() throws IOException {
        Path file = Files.writeString(directory.resolve("file"), "synced");
        FileIdentity first = FileIdentity.of(file);
        Files.delete(file);
        FileIdentity second = FileIdentity.of(Files.writeString(file, "not synced"));

        assertThat(second).isNotEqualTo(first);
    }

    private SyncWatch watch() {
        return SyncWatch.compile(directory);
    }

    private Path data() {
        return directory.resolve("data");
    }

    private Path file() {
        return data().resolve("file");
    }

    /** Executes the steps in a separate {@link PositionalWriteProgram} process. */
    private void write(String... steps) throws IOException {
        Files.createDirectories(data());
        List<String> command =
                new ArrayList<>(
                        Installation.program(
                                PositionalWriteProgram.class.getName(), file().toString()));
        command.addAll(List.of(steps));
        ProcessResult writer = FlareProcess.start(command, watch().environment()).awaitExit();
        assertThat(writer.exitCode()).as(writer.stderr()).isZero();
    }

    private String contentAfter(PowerLoss loss) throws IOException {
        loss.simulate(data(), watch(), new Random(1));
        return Files.readString(file());
    }

    /** Returns the number of puts that completed before the process was killed. */
    private int putUntilKilled(boolean sync) {
        List<String> command =
                Installation.program(
                        "--enable-native-access=ALL-UNNAMED",
                        RocksDbPutProgram.class.getName(),
                        directory.resolve("db").toString(),
                        Boolean.toString(sync));
        try (FlareProcess writer = FlareProcess.start(command, watch().environment())) {
            await("puts of " + writer)
                    .atMost(FlareProcess.DEADLINE)
                    .until(() -> !writer.isAlive() || writer.stdoutLines() >= PUTS);
            writer.kill();
            return writer.stdoutLines();
        }
    }

    private int countSurvivingKeys(int keyCount) throws RocksDBException {
        int found = 0;
        try (Options options = new Options().setCreateIfMissing(true);
                RocksDB db = RocksDB.open(options, directory.resolve("db").toString())) {
            for (int i = 0; i < keyCount; i++) {
                if (db.get(Integer.toString(i).getBytes(StandardCharsets.US_ASCII)) != null) {
                    found++;
                }
            }
        }
        return found;
    }
}
