package io.flaredb.it.commands;

import static io.flaredb.bytes.Bytes.utf8;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.backup.BackupOptions;
import io.flaredb.client.backup.BackupStorage;
import io.flaredb.it.fault.FlakyHttpProxy;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.it.process.SeaweedFs;
import io.flaredb.s3.S3BackupStorage;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Runs the backup commands against three nodes and a real S3 server that checks credentials. */
@Isolated("CPU starvation would make operations time out")
@Tag("full")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
class S3BackupIT {
    private static final String METRIC = "flaredb_backup_last_success_timestamp_seconds ";
    private static final FlareDbOptions OPTIONS =
            FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(60));

    private final List<String> httpAddresses =
            Stream.generate(PortAllocator::address).limit(3).toList();
    @TempDir static Path root;
    @AutoClose private SeaweedFs s3;
    @AutoClose private NodeCluster source;
    private FlareDb db;

    @BeforeAll
    void startAndLoadTwoFilesOfData() throws IOException {
        s3 = new SeaweedFs(root.resolve("s3"));
        List<NodeSpec> specs =
                IntStream.range(0, 3)
                        .mapToObj(i ->
                                NodeSpec.local(root.resolve("node-" + i))
                                        .with(Map.of("FLAREDB_HTTP_ADDR", httpAddresses.get(i))))
                        .toList();
        source = new NodeCluster(root, specs).init();
        db = source.client(OPTIONS);
        Random random = new Random(1);
        for (int i = 0; i < 100; i++) {
            byte[] value = new byte[128 << 10];
            random.nextBytes(value);
            db.raw().put(utf8("raw/" + i), Bytes.wrap(value));
        }
        assertThat(lastBackupSeconds()).isZero();
    }

    @Test
    void restoresAFullAndAnIncrementalBackupIntoAnEmptyCluster() throws IOException {
        succeed(backup("create s3://backups/daily/full"));
        db.raw().delete(utf8("raw/0"));
        long version = db.cas().put(utf8("new"), utf8("value"));
        succeed(backup("create s3://backups/daily/next/ --base s3://backups/daily/full"));

        Map<String, String> reader = credentials("reader", "reader-secret");
        assertThat(succeed(backup("verify s3://backups/daily/next", reader)))
                .contains("99 raw and 1 CAS keys");
        assertThat(succeed(backup("show s3://backups/daily/next", reader)))
                .contains("base       s3://backups/daily/full")
                .containsPattern("files +\\d+ B");
        try (NodeCluster target =
                new NodeCluster(Files.createDirectory(root.resolve("target")), 1)
                        .init("--replicas=1", "--pd-members=1")) {
            succeed(
                    backup(
                            "restore s3://backups/daily/next --endpoints=" + target.endpoints(),
                            reader));

            FlareDb restored = target.client(OPTIONS);
            assertThat(restored.raw().scan(KeyRange.ALL))
                    .containsExactlyElementsOf(db.raw().scan(KeyRange.ALL));
            assertThat(restored.cas().get(utf8("new")).orElseThrow().version()).isEqualTo(version);
        }

        storage("s3://backups/daily/full").delete(names("s3://backups/daily/full").getFirst());
        assertFails(backup("verify s3://backups/daily/next"), 1, "is missing");
        assertFails(backup("create s3://backups/daily"), 1, "is not an empty directory");
        assertFails(backup("create s3://backups/mixed --base " + root), 1, "in the same bucket");
        assertThat(names("s3://backups/mixed")).isEmpty();
    }

    @Test
    void restoresAnEncryptedChainWithARotatedKeyOverBrokenDownloads() throws IOException {
        String oldKey = " --key-file=" + Files.writeString(root.resolve("old"), "01".repeat(32));
        String newKey = " --key-file=" + Files.writeString(root.resolve("new"), "02".repeat(32));
        String full = "s3://backups/encrypted/full";
        String next = "s3://backups/encrypted/next";
        succeed(backup("create " + full + oldKey));
        db.raw().put(utf8("raw/1"), utf8("changed"));
        succeed(backup("create " + next + " --base " + full + newKey + oldKey));

        for (String url : List.of(full, next)) {
            for (String name : names(url)) {
                try (InputStream in = storage(url).read(name)) {
                    assertThat(in.readNBytes(8)).asString(UTF_8).isEqualTo("FLAREENC");
                }
            }
        }
        try (FlakyHttpProxy proxy = new FlakyHttpProxy(s3.port());
                NodeCluster target =
                        new NodeCluster(Files.createDirectory(root.resolve("decrypted")), 1)
                                .init("--replicas=1", "--pd-members=1")) {
            String restore = "restore " + next + " --endpoints=" + target.endpoints();
            assertFails(backup(restore), 1, "next/MANIFEST is encrypted; pass its key");
            assertFails(backup(restore + newKey), 1, "full/MANIFEST is encrypted with the key");
            succeed(
                    backup(
                            restore + newKey + oldKey,
                            Map.of("AWS_ENDPOINT_URL", proxy.endpoint())));

            assertThat(target.client(OPTIONS).raw().scan(KeyRange.ALL))
                    .containsExactlyElementsOf(db.raw().scan(KeyRange.ALL));
        }
    }

    /** At this rate, a command that reads a key before it fails does not end in time. */
    @ParameterizedTest
    @CsvSource({
        "s3://backups/denied, admin,  wrong,         7, rejected the credentials",
        "s3://backups/denied, absent, admin-secret,  7, rejected the credentials",
        "s3://backups/denied, reader, reader-secret, 7, cannot write s3://backups/denied/STARTED",
        "s3://missing/denied, admin,  admin-secret,  1, the bucket missing does not exist"
    })
    void failsBeforeReadingKeys(String url, String user, String secret, int code, String message)
            throws IOException {
        assertFails(
                backup("create " + url + " --rate-limit=1KiB", credentials(user, secret)),
                code,
                message);
        assertThat(names("s3://backups/denied")).isEmpty();
    }

    @Test
    void trustsAPrivateCaOnlyFromTheBundle() {
        String create = "create s3://backups/https";
        Map<String, String> https =
                new HashMap<>(
                        Map.of("AWS_ENDPOINT_URL", s3.httpsEndpoint(), "AWS_MAX_ATTEMPTS", "2"));
        assertFails(backup(create, https), 5, "set AWS_CA_BUNDLE");

        https.put("AWS_CA_BUNDLE", "absent.crt");
        assertFails(backup(create, https), 1, "AWS_CA_BUNDLE is \"absent.crt\"");

        https.put("AWS_CA_BUNDLE", s3.ca().toString());
        succeed(backup(create, https));
        succeed(backup("verify s3://backups/https", https));
    }

    @Test
    void explainsWhyAProfileHasNoCredentials() {
        assertFails(
                backup(
                        "show s3://backups/any",
                        Map.of(
                                "AWS_ACCESS_KEY_ID",
                                "",
                                "AWS_PROFILE",
                                "misspelled",
                                "AWS_EC2_METADATA_DISABLED",
                                "true")),
                7,
                "misspelled");
    }

    @Test
    void reportsAnUnreachableServer() {
        String endpoint = "http://" + PortAllocator.address();
        assertFails(
                backup(
                        "create s3://backups/unreachable",
                        Map.of("AWS_ENDPOINT_URL_S3", endpoint, "AWS_MAX_ATTEMPTS", "2")),
                5,
                endpoint);
    }

    @Test
    void anInterruptedUploadIsNotABackup() throws IOException {
        String url = "s3://backups/killed";
        double before = lastBackupSeconds();
        try (FlareProcess upload = backup("create " + url + " --rate-limit=1MiB")) {
            await().atMost(FlareProcess.DEADLINE)
                    .until(() -> names(url).stream().anyMatch(name -> name.endsWith(".gz")));
            upload.kill();
        }

        for (String command : List.of("show ", "verify ", "restore ")) {
            assertFails(backup(command + url), 1, "the backup is incomplete");
        }
        assertFails(backup("create s3://backups/on-killed --base " + url), 1, "is incomplete");
        assertFails(backup("create " + url), 1, "is not an empty directory");
        assertThat(lastBackupSeconds()).isEqualTo(before);
    }

    @Test
    void onlyOneWriterCanCreateAFile() throws IOException {
        BackupStorage storage = storage("s3://backups/contended");
        storage.create("STARTED", new byte[] {1});

        assertThatThrownBy(() -> storage.create("STARTED", new byte[] {2}))
                .isInstanceOf(FileAlreadyExistsException.class);
    }

    @Test
    void survivesErrorsLostResponsesAndBrokenDownloads() throws IOException {
        try (FlakyHttpProxy proxy = new FlakyHttpProxy(s3.port())) {
            Map<String, String> flaky = Map.of("AWS_ENDPOINT_URL", proxy.endpoint());
            succeed(backup("create s3://backups/flaky", flaky));
            succeed(backup("verify s3://backups/flaky", flaky));
        }
    }

    @Test
    void theTimeOfTheLastBackupSurvivesALeaderChangeAndARestart() {
        double start = System.currentTimeMillis() / 1e3;
        db.backups().create(storage("s3://backups/java"), BackupOptions.DEFAULT);
        double recorded = lastBackupSeconds();
        assertThat(recorded).isBetween(start, System.currentTimeMillis() / 1e3);

        source.awaitPdLeader().kill();
        assertThat(lastBackupSeconds()).isEqualTo(recorded);
        source.nodes().stream().filter(Node::isStarted).forEach(Node::kill);
        source.startAll();
        assertThat(lastBackupSeconds()).isEqualTo(recorded);
    }

    private double lastBackupSeconds() {
        return await().atMost(FlareProcess.DEADLINE)
                .ignoreExceptions()
                .until(this::scrapePdLeader, seconds -> true);
    }

    private double scrapePdLeader() throws IOException {
        String address = httpAddresses.get(source.nodes().indexOf(source.awaitPdLeader()));
        try (InputStream in = URI.create("http://" + address + "/metrics").toURL().openStream()) {
            return new String(in.readAllBytes(), UTF_8)
                    .lines()
                    .filter(line -> line.startsWith(METRIC))
                    .mapToDouble(line -> Double.parseDouble(line.substring(METRIC.length())))
                    .findAny()
                    .orElseThrow();
        }
    }

    private BackupStorage storage(String url) {
        return S3BackupStorage.of(s3.client(), url);
    }

    private List<String> names(String url) throws IOException {
        return storage(url).list().map(BackupStorage.Entry::name).toList();
    }

    private static Map<String, String> credentials(String user, String secret) {
        return Map.of("AWS_ACCESS_KEY_ID", user, "AWS_SECRET_ACCESS_KEY", secret);
    }

    private FlareProcess backup(String arguments) {
        return backup(arguments, Map.of());
    }

    private FlareProcess backup(String arguments, Map<String, String> overrides) {
        Map<String, String> environment = new HashMap<>(credentials("admin", "admin-secret"));
        environment.put("AWS_ENDPOINT_URL", s3.endpoint());
        environment.put("FLAREDB_ENDPOINTS", source.endpoints());
        environment.putAll(overrides);
        return FlareProcess.start(
                Installation.flaredb(("backup --timeout=60s " + arguments).split(" ")),
                environment);
    }

    private static String succeed(FlareProcess command) {
        ProcessResult result = command.awaitExit();
        assertThat(result.exitCode()).as(result.stderr()).isZero();
        return result.stdout();
    }

    private static void assertFails(FlareProcess command, int exitCode, String message) {
        ProcessResult result = command.awaitExit();
        assertThat(result.stderr()).contains(message);
        assertThat(result.exitCode()).as(result.stderr()).isEqualTo(exitCode);
    }
}
