package io.flaredb.it.durability;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonParser;
import io.flaredb.it.process.Cli;
import io.flaredb.it.process.DirectoryTree;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.FlareProcess.ReadyLine;
import io.flaredb.it.process.Installation;
import io.flaredb.it.process.SingleNodeCluster;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.DBOptions;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

/**
 * Tests that a process rejects an unusable data directory: it prints a one-line error, exits and
 * leaves the data intact.
 */
@Tag("full")
class DataDirectoryIT {
    @SuppressWarnings("NullAway.Init")
    private static SingleNodeCluster cluster;

    @TempDir Path directory;

    @BeforeAll
    static void start(@TempDir Path clusterDirectory) {
        cluster = SingleNodeCluster.started(clusterDirectory);
        assertThat(cluster.cli().run("raw", "put", "k", "v").exitCode()).isZero();
    }

    @AfterAll
    static void stop() {
        cluster.close();
    }

    private static void assertDataIntact() {
        cluster.start();
        assertThat(cluster.cli().run("raw", "get", "k").stdout()).isEqualTo("v");
    }

    @Test
    void reportsNativeLibraryThatCannotBeExtracted() throws IOException {
        Path notADirectory = Files.createFile(directory.resolve("file"));
        Path data = directory.resolve("data");
        String options = "-Djava.library.path=%1$s -Djava.io.tmpdir=%1$s".formatted(notADirectory);
        ProcessResult pd =
                FlareProcess.start(
                                Installation.flaredb(
                                        "pd",
                                        "--data-dir",
                                        data.toString(),
                                        "--addr",
                                        "127.0.0.1:0"),
                                Map.of(
                                        "FLAREDB_JAVA_OPTS",
                                        options,
                                        "ROCKSDB_SHAREDLIB_DIR",
                                        notADirectory.toString()))
                        .awaitExit();

        assertThat(pd.exitCode()).as(pd.toString()).isEqualTo(1);
        assertThat(pd.stderr())
                .contains("data directory " + data + " cannot be opened: RocksDB's native library")
                .contains("ROCKSDB_SHAREDLIB_DIR");
    }

    @Test
    void rejectsDirectoryInUseByAnotherProcess() {
        assertRejected(
                server(cluster.serverData(), cluster.pdAddress()), "in use", cluster.serverData());
        assertRejected(pd(cluster.pdData()), "in use", cluster.pdData());

        assertDataIntact();
    }

    @Test
    void rejectsDirectoryOfAnotherCluster() {
        try (FlareProcess otherPd = pd(directory)) {
            ReadyLine other = otherPd.awaitReady();
            cluster.killServer();

            ProcessResult rejected =
                    server(cluster.serverData(), other.after("ready:")).awaitExit();

            assertThat(rejected.exitCode()).as(rejected.toString()).isEqualTo(1);
            assertThat(rejected.errorLine())
                    .contains(other.after("ready:"))
                    .contains("cluster " + other.after("cluster"))
                    .contains("belongs to cluster " + cluster.pd().awaitReady().after("cluster"));
            assertThat(rejected.stdout()).isEmpty();
            ProcessResult stores =
                    new Cli(other.after("ready:")).run("-o", "json", "store", "list");
            assertThat(stores.exitCode()).as(stores.toString()).isZero();
            assertThat(stores.stdout()).doesNotContain("127.0.0.1");
        }
        assertDataIntact();
    }

    @Test
    void rejectsRolledBackDirectoryUnlessDataLossIsAllowed() {
        Path older = directory.resolve("older");
        Path newest = directory.resolve("newest");
        cluster.killServer();
        DirectoryTree.copy(cluster.serverData(), older);
        cluster.start();
        assertThat(cluster.cli().run("raw", "put", "later", "v").exitCode()).isZero();
        awaitHeartbeat(Instant.now());
        cluster.killServer();
        DirectoryTree.copy(cluster.serverData(), newest);
        DirectoryTree.restore(older, cluster.serverData());

        assertRejected(
                server(cluster.serverData(), cluster.pdAddress()),
                "restored from an older copy",
                cluster.serverData());
        try (FlareProcess accepting =
                server(cluster.serverData(), cluster.pdAddress(), "--unsafe-allow-data-loss")) {
            accepting.awaitReady();
            assertThat(cluster.cli().run("raw", "get", "later").exitCode()).isEqualTo(4);
        }

        DirectoryTree.restore(newest, cluster.serverData());
        assertDataIntact();
        assertThat(cluster.cli().run("raw", "get", "later").stdout()).isEqualTo("v");
    }

    /** Waits until the PD has received a store heartbeat after the given time. */
    private static void awaitHeartbeat(Instant after) {
        await().atMost(Duration.ofMinutes(1))
                .until(() -> {
                    String stores = cluster.cli().run("-o", "json", "store", "list").stdout();
                    String last =
                            JsonParser.parseString(stores)
                                    .getAsJsonObject()
                                    .getAsJsonArray("stores")
                                    .get(0)
                                    .getAsJsonObject()
                                    .get("last_heartbeat")
                                    .getAsString();
                    return Instant.parse(last).isAfter(after);
                });
    }

    @Test
    void rejectsDirectoryOfTheOtherRole() {
        cluster.killServer();
        assertRejected(pd(cluster.serverData()), "belongs to a store", cluster.serverData());
        assertDataIntact();

        cluster.killPd();
        assertRejected(
                server(cluster.pdData(), cluster.pdAddress()),
                "belongs to a placement driver",
                cluster.pdData());
        assertDataIntact();
    }

    @Test
    void rejectsUnknownColumnFamily() throws RocksDBException {
        cluster.killServer();
        addColumnFamily(cluster.serverData(), "from_the_future");

        assertRejected(
                server(cluster.serverData(), cluster.pdAddress()),
                "from_the_future",
                cluster.serverData());

        dropColumnFamily(cluster.serverData(), "from_the_future");
        assertDataIntact();
    }

    @Test
    void rejectsDirectoryWithUnrelatedFilesAndKeepsThem() throws IOException {
        Path thesis = Files.writeString(directory.resolve("thesis.tex"), "chapter 1");

        assertRejected(pd(directory), "thesis.tex", directory);
        assertRejected(server(directory, PortAllocator.address()), "thesis.tex", directory);

        assertThat(directory).isDirectoryContaining(file -> file.equals(thesis));
        assertThat(thesis).hasContent("chapter 1");
    }

    @Test
    void rejectsUnrelatedRocksDbAndKeepsItsData() throws RocksDBException {
        byte[] key = "foreign".getBytes(StandardCharsets.UTF_8);
        try (Options options = new Options().setCreateIfMissing(true);
                RocksDB foreign = RocksDB.open(options, directory.toString())) {
            foreign.put(key, key);
        }

        assertRejected(pd(directory), "data directory", directory);

        try (RocksDB foreign = RocksDB.openReadOnly(directory.toString())) {
            assertThat(foreign.get(key)).isEqualTo(key);
        }
    }

    @Test
    void rejectsRegularFile() throws IOException {
        Path file = Files.writeString(directory.resolve("file"), "text");

        assertRejected(pd(file), "not a directory", file);

        assertThat(file).hasContent("text");
    }

    private static FlareProcess pd(Path data) {
        return FlareProcess.flaredb("pd", "--data-dir", data.toString(), "--addr", "127.0.0.1:0");
    }

    private static FlareProcess server(Path data, String pdAddress, String... extraArguments) {
        List<String> arguments = new ArrayList<>(List.of("server", "--data-dir", data.toString()));
        arguments.addAll(List.of("--addr", "127.0.0.1:0", "--endpoints", pdAddress));
        arguments.addAll(List.of(extraArguments));
        return FlareProcess.flaredb(arguments.toArray(String[]::new));
    }

    private static void assertRejected(FlareProcess process, String reason, Path data) {
        ProcessResult finished = process.awaitExit();

        assertThat(finished.exitCode()).as(finished.toString()).isEqualTo(1);
        assertThat(finished.errorLine()).contains(reason).contains(data.toString());
        assertThat(finished.stdout()).isEmpty();
    }

    private static void addColumnFamily(Path data, String name) throws RocksDBException {
        changeColumnFamilies(
                data,
                (db, handles) -> {
                    byte[] bytes = name.getBytes(StandardCharsets.UTF_8);
                    db.createColumnFamily(new ColumnFamilyDescriptor(bytes)).close();
                });
    }

    private static void dropColumnFamily(Path data, String name) throws RocksDBException {
        changeColumnFamilies(
                data,
                (db, handles) -> {
                    for (ColumnFamilyHandle handle : handles) {
                        if (new String(handle.getName(), StandardCharsets.UTF_8).equals(name)) {
                            db.dropColumnFamily(handle);
                        }
                    }
                });
    }

    private static void changeColumnFamilies(Path data, Change change) throws RocksDBException {
        List<ColumnFamilyDescriptor> families;
        try (Options options = new Options()) {
            families =
                    RocksDB.listColumnFamilies(options, data.toString()).stream()
                            .map(ColumnFamilyDescriptor::new)
                            .toList();
        }
        List<ColumnFamilyHandle> handles = new ArrayList<>();
        try (DBOptions options = new DBOptions();
                RocksDB db = RocksDB.open(options, data.toString(), families, handles)) {
            change.apply(db, handles);
            handles.forEach(ColumnFamilyHandle::close);
        }
    }

    /** A modification that another program makes to the database. */
    private interface Change {
        void apply(RocksDB db, List<ColumnFamilyHandle> handles) throws RocksDBException;
    }
}
