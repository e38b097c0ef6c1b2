package io.flaredb.it.durability;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.KeyValue;
import io.flaredb.client.VersionedEntry;
import io.flaredb.it.fault.FileCorruption;
import io.flaredb.it.fault.FileCorruption.Flip;
import io.flaredb.it.process.DirectoryTree;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.process.ReplicatedCluster;
import io.flaredb.it.process.SingleNodeCluster;
import io.flaredb.testlog.TestSeed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests that a server never returns wrong data from corrupt files. It must fail at startup or exit
 * when it reads the corruption, unless it does not need the corrupt bytes.
 */
@Tag("full")
class CorruptionIT {
    private static final long SEED = TestSeed.get();
    private static final int ATTEMPTS_PER_FILE_KIND = Integer.getInteger("flaredb.it.flips", 1);
    private static final String NO_ERROR = "no error";
    private static final int RAW_KEYS = 500;
    private static final int CAS_KEYS = 50;
    private static final int SCAN_LIMIT = 10_000;
    private static final int VALUE_BYTES = 200;
    private static final int SERVERS = 3;
    private static final Duration OPERATION_TIMEOUT = Duration.ofSeconds(10);

    @TempDir Path directory;

    private final Random random = new Random(SEED);
    private final Map<Bytes, Bytes> written = new HashMap<>();

    /** Uses a single server, so no replica can repair it. Each attempt starts from intact data. */
    @Test
    void neverReturnsCorruptData() throws IOException {
        log("seed=" + SEED);
        int found = 0;
        Path intact = directory.resolve("intact");
        Path pd = directory.resolve("intact-pd");
        try (SingleNodeCluster cluster = SingleNodeCluster.started(directory)) {
            try (FlareDb db = connect(cluster)) {
                write(db);
            }
            cluster.terminateServer(); // flushes the first writes to SST files
            cluster.start();
            try (FlareDb db = connect(cluster)) {
                write(db);
            }
            cluster.killServer(); // leaves the later writes only in the log
            cluster.killPd();
            DirectoryTree.copy(cluster.serverData(), intact);
            DirectoryTree.copy(cluster.pdData(), pd);
            for (FileCorruption kind : FileCorruption.values()) {
                for (int i = 0; i < ATTEMPTS_PER_FILE_KIND; i++) {
                    restore(cluster, intact, pd);
                    Optional<Flip> flipped = kind.flip(cluster.serverData(), random);
                    if (flipped.isPresent()) { // the WAL may be empty
                        found += detectsCorruption(cluster, kind + ", " + flipped.get()) ? 1 : 0;
                    }
                }
            }
            // Corrupt the first block of each SST file: user data, log entries or the store
            // identity.
            for (Path sstFile : sstFiles(intact)) {
                restore(cluster, intact, pd);
                Path corrupted =
                        cluster.serverData().resolve(intact.relativize(sstFile).toString());
                byte[] bytes = Files.readAllBytes(corrupted);
                bytes[bytes.length / 20] ^= 1;
                Files.write(corrupted, bytes);
                found +=
                        detectsCorruption(cluster, "first block of " + sstFile.getFileName())
                                ? 1
                                : 0;
            }
        }
        // Some corruptions may be in obsolete files, but not all of them.
        assertThat(found).as("detected corruptions").isPositive();
    }

    private static void restore(SingleNodeCluster cluster, Path server, Path pd) {
        DirectoryTree.restore(server, cluster.serverData());
        DirectoryTree.restore(pd, cluster.pdData());
    }

    private boolean detectsCorruption(SingleNodeCluster cluster, String flipped) {
        log(flipped);
        String outcome = startAndRead(cluster, flipped);
        cluster.killPd();
        log(outcome);
        return !outcome.equals(NO_ERROR);
    }

    private String startAndRead(SingleNodeCluster cluster, String flipped) {
        if (!cluster.tryStartServer()) {
            ProcessResult failedStart = cluster.awaitServerExit();
            assertThat(failedStart.exitCode()).as(flipped + ": " + failedStart).isEqualTo(1);
            assertThat(failedStart.errorLine()).as(flipped).contains("is corrupt");
            return failedStart.errorLine();
        }
        try (FlareDb db = connect(cluster)) {
            assertThat(read(db)).as(flipped).isEqualTo(written);
        } catch (FlareDbException e) {
            ProcessResult exit = cluster.awaitServerExit();
            assertThat(exit.stderr()).as(flipped).contains("flaredb: fatal error: ");
            return e.getMessage() + "; then the server exited";
        }
        cluster.killServer();
        return NO_ERROR;
    }

    @Test
    void corruptServerIsRebuiltFromPeersAfterWipe() {
        try (ReplicatedCluster cluster = new ReplicatedCluster(directory, SERVERS)) {
            FlareDb db = cluster.client(Duration.ofSeconds(10));
            write(db);
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
            int victim = 1;
            cluster.kill(victim);
            Flip flipped = FileCorruption.MANIFEST.flip(cluster.data(victim), random).orElseThrow();

            Optional<ProcessResult> failedStart = cluster.tryStart(victim);

            assertThat(failedStart).as(flipped.toString()).isPresent();
            assertThat(failedStart.orElseThrow().errorLine()).contains("is corrupt");
            cluster.wipe(victim);
            cluster.start(victim);
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
            assertThat(read(db)).isEqualTo(written);
        }
    }

    private static FlareDb connect(SingleNodeCluster cluster) {
        return FlareDb.connect(
                cluster.pdAddress(), FlareDbOptions.defaults().withTimeout(OPERATION_TIMEOUT));
    }

    private void write(FlareDb db) {
        Map<Bytes, Bytes> raw = new HashMap<>();
        for (int i = 0; i < RAW_KEYS; i++) {
            raw.put(Bytes.utf8("raw " + written.size() + "-" + i), value());
        }
        db.raw().batchPut(raw);
        written.putAll(raw);
        for (int i = 0; i < CAS_KEYS; i++) {
            Bytes key = Bytes.utf8("swapped " + written.size());
            Bytes value = value();
            db.cas().put(key, 0, value);
            written.put(key, value);
        }
    }

    private Bytes value() {
        byte[] value = new byte[VALUE_BYTES];
        random.nextBytes(value);
        return Bytes.of(value);
    }

    private static Map<Bytes, Bytes> read(FlareDb db) {
        Map<Bytes, Bytes> found = new HashMap<>();
        for (KeyValue entry : db.raw().scan(KeyRange.ALL, SCAN_LIMIT)) {
            found.put(entry.key(), entry.value());
        }
        for (VersionedEntry entry : db.cas().scan(KeyRange.ALL, SCAN_LIMIT)) {
            found.put(entry.key(), entry.value());
        }
        return found;
    }

    private static List<Path> sstFiles(Path directory) {
        return DirectoryTree.tree(directory).stream()
                .filter(file -> file.toString().endsWith(".sst"))
                .toList();
    }

    @SuppressWarnings("SystemOut") // progress output
    private static void log(String line) {
        System.out.println("corruption: " + line);
    }
}
