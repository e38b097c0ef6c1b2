package io.flaredb.cli.export;

import static io.flaredb.bytes.Bytes.utf8;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.cli.output.CommandException;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.KeyValue;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.RegionInfo;
import java.io.ByteArrayOutputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@SuppressWarnings("NullAway.Init")
class ExportImportTest {
    @TempDir private static Path directory;
    private static InProcessDaemon dev;
    private static FlareDb db;

    @BeforeAll
    static void startDev() {
        dev =
                InProcessDaemon.start(
                        "dev",
                        "--data-dir=" + directory.resolve("data"),
                        "--pd-addr=127.0.0.1:0",
                        "--addr=127.0.0.1:0",
                        "--etcd-addr=127.0.0.1:0",
                        "--initial-regions=m");
        db =
                FlareDb.connect(
                        dev.ready("pd"),
                        FlareDbOptions.defaults().withTimeout(InProcessDaemon.DEADLINE));
    }

    @AfterAll
    static void stopDev() throws Exception {
        db.close();
        dev.close();
    }

    @BeforeEach
    void deleteAllKeys() {
        db.raw().deleteRange(KeyRange.ALL);
        db.cas().deleteRange(KeyRange.ALL);
    }

    @Test
    void exportsAPrefixAsTextOrBase64() {
        db.raw().put(utf8("a/1"), utf8("grüß <\"x\">\n"));
        db.cas().put(utf8("a/\0"), Bytes.wrap(new byte[] {-1}));
        db.cas().put(utf8("b"), utf8("other"));
        CliRun run = run("", "export", "--prefix=a/");
        assertThat(run.out())
                .isEqualTo(
                        """
                        {"space":"raw","key":"a/1","value":"grüß <\\"x\\">\\n"}
                        {"space":"cas","key_base64":"YS8A","value_base64":"/w=="}
                        """);
    }

    /** The keys need two lookups, and the IDs of their leases are outside the prefix. */
    @Test
    void exportsLeasedKeysWithTheTimeThatTheirLeaseHasLeftButNoLock() throws Exception {
        Duration hour = Duration.ofHours(1);
        List<Expiry> expiries =
                List.of(
                        Expiry.lease(db.leases().grantUnmanaged(hour)),
                        Expiry.none(),
                        Expiry.lease(db.leases().grantUnmanaged(hour.multipliedBy(3))));
        Bytes value = utf8("x".repeat(200_000));
        for (int i = 0; i < 9; i++) {
            db.cas().put(utf8("app/" + i), value, expiries.get(i % 3));
        }
        CliRun run;
        try (var _ = db.recipes().lock("app/5/lock").acquire()) {
            run = run("", "export", "--prefix=app/");
        }

        List<ExportEntry> entries = EntryReaderTest.read(run.out().getBytes(UTF_8));
        assertThat(entries)
                .extracting(ExportEntry::key)
                .isEqualTo(IntStream.range(0, 9).mapToObj(i -> utf8("app/" + i)).toList());
        assertThat(entries.get(0).ttl().orElseThrow()).isBetween(hour.dividedBy(2), hour);
        assertThat(entries.get(1).ttl()).isEmpty();
        assertThat(entries.get(2).ttl().orElseThrow()).isGreaterThan(hour);
        for (int i = 3; i < 9; i++) {
            assertThat(entries.get(i).ttl()).isEqualTo(entries.get(i % 3).ttl());
        }
        assertThat(run.err()).contains("keys of locks and elections omitted: 1");
    }

    @Test
    void exportsAPrefixWhileAnotherRegionIsUnavailable(@TempDir Path data) throws Exception {
        try (var first =
                        InProcessDaemon.start(
                                "dev",
                                "--data-dir=" + data.resolve("first"),
                                "--pd-addr=127.0.0.1:0",
                                "--addr=127.0.0.1:0",
                                "--initial-regions=m");
                FlareDb client =
                        FlareDb.connect(
                                first.ready("pd"),
                                FlareDbOptions.defaults().withTimeout(InProcessDaemon.DEADLINE))) {
            String endpoint = "--endpoints=" + first.ready("pd");
            Cluster cluster = client.cluster();
            cluster.schedulers().forEach(each -> cluster.pauseScheduler(each.name()));
            client.cas().put(utf8("z/1"), utf8("x"));
            try (var second =
                    InProcessDaemon.start(
                            "server",
                            "--data-dir=" + data.resolve("second"),
                            "--addr=127.0.0.1:0",
                            endpoint)) {
                RegionInfo lost = cluster.regions().getFirst();
                cluster.addPeer(lost.id(), Long.parseLong(second.ready("store")));
                cluster.removePeer(lost.id(), lost.peerStoreIds().getFirst());
            }

            CliRun run = CliRun.flaredb(Map.of(), new byte[0], "export", "--prefix=z/", endpoint);

            assertThat(run.out()).as(run.err()).contains("z/1");
        }
    }

    @Test
    void exportAndRegionListNameTheEtcdKeySpaces() {
        await().until(() -> db.cluster().regions().size() == 3);
        db.cluster()
                .splitRegion(
                        Namespace.of("etcd", "default")
                                .range()
                                .endExclusive()); // as a restore does
        await().until(() -> db.cluster().regions().size() == 4);

        assertThat(run("", "export").err()).contains("etcd key spaces omitted: default");
        assertThat(run("", "region", "list").out())
                .contains("(etcd:default)", "(after-etcd:default)");
        assertThat(run("", "region", "list", "--output=json").out())
                .contains("\"etcd_key_space\":\"default\"");
    }

    @Test
    void restoresBinaryValuesAndTtlsAcrossRegionsWithNewVersions() {
        byte[] largest = new byte[SizeLimits.MAX_VALUE_BYTES];
        new Random(1).nextBytes(largest);
        db.raw().put(utf8("a"), Bytes.wrap(largest));
        long version = db.cas().put(utf8("a"), Bytes.EMPTY, Expiry.after(Duration.ofHours(1)));
        db.cas().put(utf8("z"), utf8("permanent"));
        String file = directory.resolve("all.jsonl").toString();
        assertThat(run("", "export", file).out()).isEqualTo("entries exported: 3\n");
        deleteAllKeys();
        db.cas().put(utf8("z"), utf8("newer"), Expiry.after(Duration.ofHours(1)));
        assertThat(run("", "export", file).err()).contains("already exists");

        assertThat(run("", "import", file)).isEqualTo(new CliRun(0, "entries imported: 3\n", ""));

        assertThat(db.raw().get(utf8("a"))).contains(Bytes.wrap(largest));
        VersionedValue expiring = db.cas().get(utf8("a")).orElseThrow();
        assertThat(expiring.version()).isGreaterThan(version);
        assertThat(expiring.ttl().orElseThrow())
                .isBetween(Duration.ofMinutes(50), Duration.ofHours(1));
        VersionedValue permanent = db.cas().get(utf8("z")).orElseThrow();
        assertThat(permanent.value()).isEqualTo(utf8("permanent"));
        assertThat(permanent.ttl()).isEmpty();
    }

    @Test
    void exportIgnoresWritesThatHappenWhileItRuns() {
        db.raw().put(utf8("a"), utf8("x".repeat(100_000))); // exceeds the output buffer
        db.cas().put(utf8("z"), utf8("before"));
        ByteArrayOutputStream out =
                new ByteArrayOutputStream() {
                    @Override
                    public synchronized void write(byte[] bytes, int offset, int length) {
                        db.cas().put(utf8("z"), utf8("during"));
                        super.write(bytes, offset, length);
                    }
                };

        assertThat(CliRun.writingTo(out, Map.of(), withOptions("export")).exitCode()).isZero();
        assertThat(out.toString(UTF_8)).endsWith(line("cas", "z", "before"));
    }

    @Test
    void laterLineWinsWithinABatchAndAcrossBatches() {
        // The first batch writes its raw keys first, so the short second batch could overtake it.
        String filler =
                IntStream.range(1, 1_000)
                        .mapToObj(i -> line("raw", "k" + i, ""))
                        .collect(Collectors.joining());
        String input =
                line("cas", "a", "1")
                        + filler
                        + line("cas", "a", "2")
                        + line("cas", "a", "3").strip();
        assertThat(run(input, "import", "-o", "json").out()).isEqualTo("{\"imported\":1002}\n");
        assertThat(db.cas().get(utf8("a")).orElseThrow().value()).isEqualTo(utf8("3"));
        assertThat(db.raw().count(KeyRange.ALL)).isEqualTo(999);
    }

    @Test
    void importsExactlyTheLinesBeforeABadOne() {
        CliRun run =
                run(line("raw", "a", "1") + "\r\n{\"space\n" + line("raw", "b", "2"), "import");
        assertThat(run.exitCode()).isEqualTo(1);
        assertThat(run.err())
                .contains("line 3: invalid JSON", "everything up to line 1 was imported");
        assertThat(db.raw().scan(KeyRange.ALL)).map(KeyValue::key).containsExactly(utf8("a"));
    }

    @Test
    void namesTheLinesOfAFailedBatch() {
        try (FlareDb unreachable =
                FlareDb.connect(
                        "127.0.0.1:1",
                        FlareDbOptions.defaults().withTimeout(Duration.ofMillis(50)))) {
            ImportPipeline pipeline = new ImportPipeline(unreachable, () -> true);
            pipeline.add(new ExportEntry(true, utf8("a"), Bytes.EMPTY, Optional.empty()), 7);
            assertThatThrownBy(pipeline::finish)
                    .isInstanceOf(CommandException.class)
                    .hasMessageContaining("lines 1 to 7 may be partly imported");
        }
    }

    @Test
    void importsExactlyTheEntriesOfAnArrayBeforeABadOne() {
        String array =
                "[%s,%s,%s]"
                        .formatted(
                                line("raw", "a", "1"),
                                line("cass", "b", "2"),
                                line("raw", "c", "3"));

        CliRun run = run(array.replace("\n", ""), "import");

        assertThat(run.exitCode()).isEqualTo(1);
        assertThat(run.err())
                .contains("line 1, entry 2: space is", "everything up to entry 1 was imported");
        assertThat(db.raw().scan(KeyRange.ALL)).map(KeyValue::key).containsExactly(utf8("a"));
    }

    @Test
    void importsNothingOfAnExportFromANewerRelease() {
        assertThat(run("{\"format\":2}\n" + line("raw", "a", "1"), "import").err())
                .contains("from a newer release", "nothing was imported");
        assertThat(db.raw().count(KeyRange.ALL)).isZero();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "{'space':'cas','key':'k','key_base64':null,'value':'v','ttl_ms':3600000}",
                "{'space':'cas','key':'k','value':'v','ttl_ms':3600000.0}",
                "{\n  'space': 'cas',\n  'key': 'k',\n  'value': 'v',\n  'ttl_ms': 3600000\n}\n",
                "[{'space':'cas','key':'k','value':'v','ttl_ms':3600000}]"
            })
    void importsWhatJqAndDataFramesWrite(String input) {
        CliRun run = run(input.replace('\'', '"'), "import");

        assertThat(run.exitCode()).as(run.err()).isZero();
        assertThat(run("", "export").out()).contains("\"key\":\"k\",\"value\":\"v\",\"ttl_ms\":");
    }

    @Test
    void rejectsAnEndlessLine() {
        assertThat(run("", "import", "/dev/zero").err())
                .contains("line 1: the input is binary", "nothing was imported");
    }

    private static String line(String space, String key, String value) {
        return "{\"space\":\"%s\",\"key\":\"%s\",\"value\":\"%s\"}\n".formatted(space, key, value);
    }

    private static CliRun run(String stdin, String... args) {
        return CliRun.flaredb(Map.of(), stdin.getBytes(UTF_8), withOptions(args));
    }

    private static String[] withOptions(String... args) {
        return Stream.concat(
                        Stream.of(args), Stream.of("--endpoints", dev.ready("pd"), "--timeout=1m"))
                .toArray(String[]::new);
    }
}
