package io.flaredb.it.released;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.FlareDb;
import io.flaredb.client.VersionedValue;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Installation;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.migration.Format16Migration;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.engine.StoreFormat;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Opens a sample of each released format. Its release has crashed with unapplied log entries, a
 * prepared transaction and a large etcd write in progress. The commit 79307735 wrote the samples of
 * format 16, and ea00fd29 those of format 17. The commit that added a later format wrote its
 * samples.
 */
class ReleasedDirectoryIT {
    private static final Path SAMPLES =
            Installation.root().resolve("tests/rdb-it/src/test/resources/released/directories");
    private static final String LONGEST_HISTORY = "--watch-history-age=8760h";

    @TempDir Path sample;

    static IntStream formats() {
        return IntStream.rangeClosed(StoreFormat.FIRST_RELEASED, StoreFormat.VERSION);
    }

    @ParameterizedTest
    @MethodSource("formats")
    void devOpensEverythingThatTheDirectoryHolds(int format) throws IOException {
        unpack(format, 1);
        String etcd = PortAllocator.address();

        try (FlareProcess dev =
                        FlareProcess.flaredb(
                                "dev",
                                "--data-dir=" + node(1),
                                "--pd-addr=127.0.0.1:0",
                                "--addr=127.0.0.1:0",
                                "--etcd-addr=" + etcd,
                                LONGEST_HISTORY);
                FlareDb db = connect(dev)) {
            assertEtcdIsWhole(etcd);
            assertHistoryIsWhole(db);
            assertStoreIsWhole(db);
        }
    }

    @ParameterizedTest
    @MethodSource("formats")
    void embeddedStoreFinishesAnUpgradeThatEndedAfterThePd(int format) throws IOException {
        unpack(format, 1);
        try (StorageEngine pd = open(node(1).resolve("pd"))) {
            pd.raiseFormat(StoreFormat.BASELINE);
        }

        try (FlareDb db = FlareDb.openEmbedded(node(1), FlareProcess.CLIENT_OPTIONS)) {
            assertStoreIsWhole(db);
        }
        try (StorageEngine store = open(node(1).resolve("store"))) {
            assertThat(store.format()).isGreaterThanOrEqualTo(StoreFormat.BASELINE);
        }
    }

    @Test
    void repeatedMigrationWritesNothingAgain() throws IOException {
        unpack(16, 1);
        try (StorageEngine store = open(node(1).resolve("store"))) {
            long before = store.raftLogs().durablePosition();
            Format16Migration.run(store);
            long migrated = store.raftLogs().durablePosition();

            Format16Migration.run(store);

            assertThat(store.raftLogs().durablePosition()).isEqualTo(migrated).isNotEqualTo(before);
        }
    }

    @ParameterizedTest
    @MethodSource("formats")
    @Tag("ci")
    void majorityOfAClusterServesAndTheLateNodeAgreesWithIt(int format) throws IOException {
        unpack(format, 3);
        try (StorageEngine store = open(node(1).resolve("store"))) {
            Format16Migration.run(store); // This node crashes before it raises the format.
        }
        List<String> addresses = Stream.generate(PortAllocator::address).limit(3).toList();
        String etcd = PortAllocator.address();

        try (FlareProcess first = start(1, addresses, etcd);
                FlareProcess _ = start(2, addresses, PortAllocator.address());
                FlareDb db = connect(first)) {
            assertEtcdIsWhole(etcd);
            assertHistoryIsWhole(db);
            assertStoreIsWhole(db);

            try (FlareProcess late = start(3, addresses, PortAllocator.address())) {
                late.awaitReady();
                for (var region : db.cluster().regions()) {
                    var report = db.cluster().checkRegion(region.id());
                    assertThat(report.isConsistent()).as("%s", report).isTrue();
                }
            }
        }
    }

    private void assertStoreIsWhole(FlareDb db) throws IOException {
        assertThat(SampleContents.ofStore(db)).isEqualTo(expected("keys.txt"));
        assertThat(db.cas().get(SampleContents.SECOND_ACCOUNT).map(VersionedValue::value))
                .contains(utf8(SampleContents.DECIDED));
        assertThat(db.cluster().settings().clusterVersion())
                .isBetween(ClusterVersion.OLDEST, ClusterVersion.LATEST);

        String timestamp = SampleContents.string(db.raw().get(SampleContents.TIMESTAMP).get());
        assertThat(db.tso().next()).isGreaterThan(Long.parseLong(timestamp));
        long deletedVersion =
                expected("history.txt").stream()
                        .filter(line -> line.startsWith("Delete 'logged/deleted' "))
                        .mapToLong(line -> Long.parseLong(line.split("=", 2)[1]))
                        .max()
                        .orElseThrow();
        assertThat(db.cas().put(utf8("logged/deleted"), utf8("again")))
                .isGreaterThan(deletedVersion);
    }

    /** The store discards the history a year after the sample was written. */
    private void assertHistoryIsWhole(FlareDb db) throws IOException {
        boolean mayHaveExpired =
                Files.getLastModifiedTime(sample.resolve("history.txt"))
                        .toInstant()
                        .isBefore(Instant.now().minus(Duration.ofDays(360)));
        assertThat(SampleContents.ofHistory(db))
                .isIn(
                        expected("history.txt"),
                        mayHaveExpired ? SampleContents.EXPIRED_HISTORY : expected("history.txt"));
    }

    private void assertEtcdIsWhole(String address) throws IOException {
        try (EtcdGateway etcd = new EtcdGateway(address)) {
            assertThat(SampleContents.ofEtcd(etcd))
                    .isEqualTo(expected("etcd.txt"))
                    .contains("pending count=null");
        }
    }

    private List<String> expected(String file) throws IOException {
        return Files.readAllLines(sample.resolve(file));
    }

    private static StorageEngine open(Path directory) {
        return StorageEngine.open(directory, StorageOptions.defaults());
    }

    private Path node(int number) {
        return sample.resolve("node-" + number);
    }

    private FlareProcess start(int number, List<String> addresses, String etcd) {
        return FlareProcess.flaredb(
                "node",
                "--data-dir=" + node(number),
                "--addr=" + addresses.get(number - 1),
                "--join=" + String.join(",", addresses),
                "--etcd-addr=" + etcd,
                LONGEST_HISTORY);
    }

    private static FlareDb connect(FlareProcess process) {
        String ready = process.awaitReady().text();
        return FlareDb.connect(
                ready.replaceFirst("(?s).*?(127\\.0\\.0\\.1:\\d+).*", "$1"),
                FlareProcess.CLIENT_OPTIONS);
    }

    private void unpack(int format, int nodes) throws IOException {
        Path file = SAMPLES.resolve("format-%d-nodes-%d.zip".formatted(format, nodes));
        assertThat(file).as("see \"Change a format\" in CONTRIBUTING.md").exists();
        try (FileSystem zip = FileSystems.newFileSystem(file);
                Stream<Path> entries = Files.walk(zip.getPath(""))) {
            for (Path entry : entries.skip(1).toList()) {
                Path copy = Files.copy(entry, sample.resolve(entry.toString()));
                Files.setLastModifiedTime(copy, Files.getLastModifiedTime(entry));
            }
        }
    }
}
