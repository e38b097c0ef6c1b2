package io.flaredb.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.flaredb.rpc.version.ClusterVersion;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the client commands against a PD and a store in this process. */
class ClientCommandsTest {
    @TempDir private static Path directory;

    private static InProcessDaemon dev;
    private static Map<String, String> env;

    @BeforeAll
    static void startDev() {
        dev =
                InProcessDaemon.start(
                        "dev",
                        "--data-dir",
                        directory.resolve("data").toString(),
                        "--pd-addr",
                        "127.0.0.1:0",
                        "--addr",
                        "127.0.0.1:0");
        env = Map.of("FLAREDB_ENDPOINTS", dev.ready("pd"));
    }

    @AfterAll
    static void stopDev() throws Exception {
        assertThat(dev.stop()).isZero();
        assertThat(dev.err()).matches("flaredb: web console at \\S+\n");
    }

    @Test
    void rawCommandsPrintText() {
        assertSucceeds("", "raw", "put", "t/a", "hello, wörld");
        assertSucceeds("hello, wörld\n", "raw", "get", "t/a");
        assertSucceeds("", "raw", "put", "t/empty", "");
        assertSucceeds("\n", "raw", "get", "t/empty");
        assertSucceeds("", "raw", "delete", "t/a");
        assertResult(4, "", "flaredb: not found: key \"t/a\"\n", "raw", "get", "t/a");
        assertSucceeds("", "raw", "delete", "t/a");
    }

    @Test
    void rawCommandsPrintJson() {
        assertSucceeds("{\"written\":true}\n", "-o", "json", "raw", "put", "j/<a>", "say \"hi\"");
        assertSucceeds(
                "{\"found\":true,\"key\":\"j/<a>\",\"value\":\"say \\\"hi\\\"\"}\n",
                "raw",
                "get",
                "j/<a>",
                "-o",
                "json");
        assertSucceeds("{\"deleted\":true}\n", "raw", "-o", "json", "delete", "j/<a>");
        assertResult(
                4, "{\"found\":false,\"key\":\"j/<a>\"}\n", "", "raw", "get", "j/<a>", "-o=json");
    }

    @Test
    void casCommandsPrintText() {
        long first = Long.parseLong(text("cas put c/k one --expect 0"));
        long second = first + 1;
        assertSucceeds(second + "\n", "cas", "put", "c/k", "two", "--expect=" + first);
        assertSucceeds(second + "\ntwo\n", "cas", "get", "c/k");
        assertResult(
                3,
                "",
                "flaredb: conflict: key \"c/k\" is at version "
                        + second
                        + ", expected "
                        + first
                        + "\n",
                words("cas put c/k late --expect " + first));
        assertResult(
                3,
                "",
                "flaredb: conflict: key \"c/none\" is at version 0 (absent), expected"
                        + " 18446744073709551615\n",
                "cas",
                "delete",
                "c/none",
                "--expect",
                "18446744073709551615");
        assertSucceeds("0\n", words("cas delete c/k --expect " + second));
        assertResult(4, "", "flaredb: not found: key \"c/k\"\n", "cas", "get", "c/k");
    }

    @Test
    void casCommandsPrintJson() {
        String created = text("-o json cas put !first v --expect 0");
        assertThat(created).matches("\\{\"swapped\":true,\"version\":\"[1-9]\\d*\"}");
        String version = created.replaceAll("\\D", "");
        assertSucceeds(
                "{\"found\":true,\"key\":\"!first\",\"version\":\""
                        + version
                        + "\",\"value\":\"v\"}\n",
                "-o",
                "json",
                "cas",
                "get",
                "!first");
        assertResult(
                3,
                "{\"swapped\":false,\"current_version\":\""
                        + version
                        + "\",\"current_value\":\"v\"}\n",
                "",
                "-o",
                "json",
                "cas",
                "delete",
                "!first",
                "--expect",
                "777");
        assertResult(
                3,
                "{\"swapped\":false,\"current_version\":\"0\",\"current_value\":null}\n",
                "",
                "-o",
                "json",
                "cas",
                "put",
                "!none",
                "v",
                "--expect",
                "777");
        assertResult(
                4,
                "{\"found\":false,\"key\":\"!none\"}\n",
                "",
                "-o",
                "json",
                "cas",
                "get",
                "!none");
        assertSucceeds(
                "{\"entries\":[{\"key\":\"!first\",\"version\":\""
                        + version
                        + "\",\"value\":\"v\"}],\"count\":1}\n",
                "-o",
                "json",
                "cas",
                "scan",
                "--from",
                "!",
                "--to",
                "\"");
        assertSucceeds("!first\t" + version + "\tv\n", "cas", "scan", "--to", "\"", "--limit", "5");
        assertSucceeds("!first\t" + version + "\tv\n", "cas", "scan", "--prefix", "!f");
        assertSucceeds("", "cas", "scan", "--prefix", "!first/");
    }

    @Test
    void reportsConflictWhenTheCurrentValueIsNotUtf8() {
        String version = text("--encoding hex cas put 62696e617279 fe --expect 0");
        String conflict = "{\"swapped\":false,\"current_version\":\"" + version + '"';
        assertResult(
                3,
                conflict + ",\"current_value\":\"fe\"}\n",
                "",
                words("-o json --encoding hex cas put 62696e617279 00 --expect 777"));
        for (String command : List.of("cas put binary v", "cas delete binary")) {
            assertResult(
                    3,
                    conflict + ",\"current_value\":null}\n",
                    "flaredb: the current value is not valid UTF-8; use --encoding hex or base64,"
                            + " which also applies to the arguments\n",
                    words("-o json " + command + " --expect 777"));
        }
    }

    /** The version of a new key depends on the keys that other tests have deleted. */
    @Test
    void casBatchPrintsText() {
        long first = Long.parseLong(text("cas put b/1 one --expect 0"));
        String[] versions =
                text("cas batch --check b/none 0 --put b/1 " + first + " uno --put b/2 0 due")
                        .split("[\t\n]");
        assertThat(versions)
                .containsExactly("b/1", "" + (first + 1), "b/2", versions[3], "b/none", "0");
        assertSucceeds(versions[3] + "\ndue\n", words("cas get b/2"));
        assertResult(
                3,
                "",
                "flaredb: conflict: key \"b/2\" is at version "
                        + versions[3]
                        + ", expected 777\n"
                        + "flaredb: conflict: key \"b/none\" is at version 0 (absent), expected"
                        + " 1\n",
                words(
                        "cas batch --delete b/1 "
                                + (first + 1)
                                + " --delete b/2 777 --check b/none 1"));
        assertSucceeds(
                "b/1\t0\nb/2\t0\n",
                words("cas batch --delete b/1 " + (first + 1) + " --delete b/2 " + versions[3]));
        assertResult(4, "", "flaredb: not found: key \"b/1\"\n", "cas", "get", "b/1");
    }

    @Test
    void casBatchPrintsJson() {
        long version = Long.parseLong(text("cas put bj v --expect 0"));
        assertSucceeds(
                "{\"swapped\":true,\"versions\":[{\"key\":\"bj\",\"version\":\""
                        + (version + 1)
                        + "\"},{\"key\":\"bk\",\"version\":\"0\"}]}\n",
                words("-o json cas batch --put bj " + version + " w --check bk 0"));
        assertResult(
                3,
                "{\"swapped\":false,\"current_versions\":[{\"key\":\"bj\",\"version\":\""
                        + (version + 1)
                        + "\"},{\"key\":\"bk\",\"version\":\"0\"}]}\n",
                "",
                words("-o json cas batch --put bj 0 v --check bk 0"));
    }

    private static String text(String line) {
        CliRun run = CliRun.flaredb(env, new byte[0], words(line));
        assertThat(run.exitCode()).as(run.err()).isZero();
        return run.out().strip();
    }

    private static String[] words(String line) {
        return line.split(" ");
    }

    @Test
    void scansInKeyOrderUpToTheLimit() {
        assertSucceeds("", "raw", "batch-put", "s/3", "c", "s/1", "a", "s/2", "b");
        assertSucceeds("s/1\ta\ns/2\tb\ns/3\tc\n", "raw", "scan", "--from", "s/", "--to", "s0");
        assertSucceeds("s/2\tb\n", "raw", "scan", "--from", "s/2", "--to", "s/3");
        assertSucceeds("s/1\ta\ns/2\tb\n", "raw", "scan", "--from", "s/", "--limit", "2");
        assertSucceeds(
                "{\"entries\":[{\"key\":\"s/2\",\"value\":\"b\"}],\"count\":1}\n",
                "raw",
                "scan",
                "--from",
                "s/2",
                "--limit",
                "1",
                "-o",
                "json");
        assertSucceeds(
                "{\"entries\":[],\"count\":0}\n", "raw", "scan", "--from", "~", "-o", "json");
        assertSucceeds("s/3\tc\ns/1\ta\n", "raw", "batch-get", "s/3", "s/none", "s/1");
    }

    @Test
    void supportsHexAndBase64() {
        assertSucceeds("", "--encoding", "hex", "raw", "put", "00ff", "fe00");
        assertSucceeds("fe00\n", "raw", "get", "00FF", "--encoding", "hex");
        assertSucceeds("/gA=\n", "raw", "get", "AP8=", "--encoding", "base64");
        assertSucceeds("00ff\tfe00\n", "raw", "scan", "--to", "01", "--encoding", "hex");
        assertResult(
                1,
                "",
                "flaredb: the result is not valid UTF-8 (0x00ff); use --encoding hex or base64,"
                        + " which also applies to the arguments\n",
                "raw",
                "scan",
                "--limit",
                "1");
    }

    @Test
    void readsValuesFromFilesAndStdin() throws IOException {
        byte[] bytes = {1, 2, (byte) 0xff, '\n'};
        Path file = Files.write(directory.resolve("value"), bytes);
        assertSucceeds("", "raw", "put", "f/file", "--value-file", file.toString());
        assertSucceeds("AQL/Cg==\n", "raw", "get", "Zi9maWxl", "--encoding", "base64");
        CliRun run =
                CliRun.flaredb(
                        env, "from stdin".getBytes(UTF_8), "raw", "put", "f/in", "--value-file=-");
        assertThat(run.exitCode()).isZero();
        assertSucceeds("from stdin\n", "raw", "get", "f/in");
    }

    @Test
    void takesDashesAtSignsAndQuotesLiterally() {
        assertSucceeds("", "raw", "put", "--", "-o", "--encoding");
        assertSucceeds("--encoding\n", "raw", "get", "--", "-o");
        assertSucceeds("", "raw", "put", "@file", "\"quoted\" ${x}");
        assertSucceeds("\"quoted\" ${x}\n", "raw", "get", "@file");
    }

    @Test
    void timestampsIncrease() {
        CliRun run = CliRun.flaredb(env, new byte[0], "tso", "--count", "3");
        List<BigInteger> first = run.out().lines().map(BigInteger::new).toList();
        assertThat(first).hasSize(3).isSorted().doesNotHaveDuplicates();
        JsonObject json = json("tso", "--count", "100");
        assertThat(json.keySet()).containsExactly("first", "last", "count");
        assertThat(json.get("first").getAsBigInteger()).isGreaterThan(first.getLast());
        assertThat(json.get("last").getAsBigInteger())
                .isEqualTo(json.get("first").getAsBigInteger().add(BigInteger.valueOf(99)));
        assertThat(json.get("count").toString()).isEqualTo("100");
        assertThat(json.get("first").toString()).matches("\"\\d+\"");
        assertThat(json.get("last").toString()).matches("\"\\d+\"");
    }

    @Test
    void healthSucceedsOnAWorkingCluster() {
        assertThat(json("health").get("health").getAsString()).isEqualTo("healthy");
    }

    @Test
    void showsTheCluster() {
        JsonObject status = json("status");
        assertThat(status.get("pd").getAsString()).isEqualTo(dev.ready("pd"));
        assertThat(status.get("cluster_id").toString()).isEqualTo('"' + dev.ready("cluster") + '"');
        JsonObject store = status.getAsJsonArray("stores").get(0).getAsJsonObject();
        assertThat(store.get("id").toString()).isEqualTo("\"1\"");
        assertThat(store.get("address").getAsString()).isEqualTo(dev.ready("store"));
        assertThat(store.get("state").getAsString()).isEqualTo("up");
        assertThat(status.getAsJsonArray("regions")).hasSize(1);
        assertThat(json("store", "list").getAsJsonArray("stores")).hasSize(1);
        JsonObject region =
                json("region", "list").getAsJsonArray("regions").get(0).getAsJsonObject();
        assertThat(region.get("leader_store").toString()).isEqualTo("\"1\"");
        assertThat(region.get("stores").toString()).isEqualTo("[\"1\"]");
        assertThat(region.get("term").toString()).matches("\\d+");
        assertThat(region.get("start_key").getAsString()).isEmpty();

        CliRun text = CliRun.flaredb(env, new byte[0], "status");
        assertThat(text.out())
                .contains("cluster  " + dev.ready("cluster") + "\n")
                .contains("stores   1 (1 up)\n")
                .contains("version  " + ClusterVersion.LATEST + "\n")
                .contains("regions  1\n");
        assertThat(status.get("cluster_version").getAsInt()).isEqualTo(ClusterVersion.LATEST);
        assertThat(store.getAsJsonObject("version").get("max_cluster_version").getAsInt())
                .isEqualTo(ClusterVersion.LATEST);
        assertThat(CliRun.flaredb(env, new byte[0], "store", "list").out()).hasLineCount(2);
        assertThat(CliRun.flaredb(env, new byte[0], "region", "list").out()).hasLineCount(2);
    }

    @Test
    void listsEventsAsTextAndJson() {
        JsonObject first = json("events").getAsJsonArray("events").get(0).getAsJsonObject();
        assertThat(first.keySet()).containsExactly("time", "severity", "message");
        assertThat(CliRun.flaredb(env, new byte[0], "events").out())
                .containsPattern("Z +info +PD member 1 .*was elected PD leader");
    }

    @Test
    void storeCompactPrintsSizesOfEveryStore() {
        JsonObject store =
                json("store", "compact").getAsJsonArray("stores").get(0).getAsJsonObject();
        assertThat(store.keySet()).containsExactly("id", "bytes_before", "bytes_after");
        assertThat(CliRun.flaredb(env, new byte[0], "store", "compact", "1").out())
                .matches("STORE +BEFORE +AFTER\n1 .*B .*B\n");
    }

    @Test
    void staleReadsAreCurrentWithOneReplica() {
        assertSucceeds("", "raw", "put", "stale", "r");
        String version = text("cas put stale c --expect 0");
        assertSucceeds("r\n", "raw", "get", "stale", "--stale");
        assertSucceeds("stale\tr\n", "raw", "scan", "--from", "stale", "--limit", "1", "--stale");
        assertSucceeds(version + "\nc\n", "cas", "get", "--stale", "stale");
        assertSucceeds(
                "stale\t" + version + "\tc\n",
                "cas",
                "scan",
                "--from",
                "stale",
                "--to",
                "stale~",
                "--stale");
        assertResult(
                4, "", "flaredb: not found: key \"~none\"\n", "raw", "get", "~none", "--stale");
    }

    @Test
    void administersRegions() {
        JsonObject region =
                json("region", "list").getAsJsonArray("regions").get(0).getAsJsonObject();
        String id = region.get("id").getAsString();
        assertThat(region.get("term").getAsLong()).isPositive();
        JsonObject check = json("region", "check-consistency");
        assertThat(check.get("consistent").getAsBoolean()).isTrue();
        assertThat(check.getAsJsonArray("regions")).hasSize(1);
        assertThat(json("region", "check-consistency", id).get("consistent").getAsBoolean())
                .isTrue();
        assertThat(CliRun.flaredb(env, new byte[0], "region", "check-consistency").out())
                .hasLineCount(2);
        assertSucceeds("", "region", "transfer-leader", id, "--to", "1");
        assertRejected("region", "check-consistency", "4711");
        assertRejected("region", "transfer-leader", id, "--to", "4711");
        assertSucceeds("", "region", "add-peer", id, "--store", "1");
        assertSucceeds("{\"added\":true}\n", "region", "add-peer", id, "--store=1", "-o=json");
        assertRejected("region", "remove-peer", id, "--store", "1");
    }

    @Test
    void changesTheRegionSettings() {
        assertSucceeds("", "config", "set", "region-max-size", "2GiB");
        assertSucceeds("", "config", "set", "region-merge-delay", "20m");
        assertSucceeds("", "config", "protect-prefix", "orders/");
        assertThat(json("config", "show").toString()).contains("2147483648", "1200000", "orders/");
        assertSucceeds("", "config", "unprotect-prefix", "orders/");
        assertThat(json("config", "show").getAsJsonArray("protected_prefixes")).isEmpty();
        assertRejected("config", "set", "region-max-size", "1KiB");
    }

    @Test
    void selectsTheRegionsToList() {
        assertThat(json("region", "list", "--prefix=a", "--sort=size", "--limit=1").toString())
                .contains("approximate_keys");
        assertThat(json("region", "list", "--from=b", "--to=a").getAsJsonArray("regions"))
                .isEmpty();
        assertRejected("region", "list", "--sort=color");
    }

    @Test
    void listsPausesAndResumesSchedulers() {
        assertSucceeds("", "scheduler", "pause", "balance-leaders");
        assertThat(CliRun.flaredb(env, new byte[0], "scheduler", "list").out())
                .containsPattern("repair +running +0")
                .containsPattern("balance-leaders +paused +0");
        assertSucceeds("{\"resumed\":true}\n", "scheduler", "resume", "-o=json");
        assertThat(json("scheduler", "list").toString()).doesNotContain("\"paused\":true");
        assertRejected("scheduler", "pause", "balance");
    }

    @Test
    void rejectsSettingsAndDecommissioningThatNeedMoreStores() {
        assertSucceeds("", "config", "set", "replicas", "1");
        assertRejected("config", "set", "replicas", "8");
        assertThat(CliRun.flaredb(env, new byte[0], "config", "set", "replicas", "3").err())
                .contains("3 replicas need 3 stores");
        assertThat(json("config", "show").get("replicas").getAsInt()).isEqualTo(1);
        assertThat(CliRun.flaredb(env, new byte[0], "store", "decommission", "1").err())
                .contains("add a store first");
        assertRejected("store", "decommission", "4711");
        assertSucceeds("", "store", "decommission", "1", "--cancel");
    }

    private static void assertRejected(String... args) {
        CliRun run = CliRun.flaredb(env, new byte[0], args);
        assertThat(run.exitCode()).as(run.err()).isEqualTo(2);
        assertThat(run.err()).startsWith("flaredb: ").hasLineCount(1);
        assertThat(run.out()).isEmpty();
    }

    @Test
    void theOptionClosestToTheSubcommandWins() {
        assertSucceeds("", "raw", "put", "near", "n");
        assertSucceeds("6e\n", "--encoding", "utf8", "raw", "get", "6e656172", "--encoding", "hex");
        assertSucceeds("bg==\n", "raw", "--encoding", "base64", "get", "bmVhcg==");
        String pd = dev.ready("pd");
        CliRun run =
                CliRun.flaredb(
                        "--endpoints", "127.0.0.1:1", "raw", "get", "near", "--endpoints", pd);
        assertThat(run.out()).isEqualTo("n\n");
    }

    @Test
    void casScanOfSeveralPagesPrintsOneState() {
        byte[] value = "v".repeat(2_200_000).getBytes(UTF_8); // two exceed a page
        for (String key : List.of("pages/a", "pages/b", "pages/c")) {
            assertThat(
                            CliRun.flaredb(
                                            env,
                                            value,
                                            "cas",
                                            "put",
                                            key,
                                            "--expect=any",
                                            "--value-file",
                                            "-")
                                    .err())
                    .isEmpty();
        }
        var out =
                new ByteArrayOutputStream() {
                    @Override
                    public synchronized void write(byte[] bytes, int offset, int length) {
                        if (size() == 0) {
                            text("cas delete --prefix pages/");
                        }
                        super.write(bytes, offset, length);
                    }
                };

        assertThat(CliRun.writingTo(out, env, words("cas scan --prefix pages/")).err()).isEmpty();

        assertThat(out.toString(UTF_8).lines().count()).isEqualTo(3);
        assertSucceeds("0\n", words("cas count --prefix pages/"));
    }

    @Test
    void reportsAnUnreachableCluster() {
        CliRun text = CliRun.words("--endpoints 127.0.0.1:1 --timeout 100ms raw put k v");
        assertThat(text.err()).startsWith("flaredb: ").contains("127.0.0.1:1").hasLineCount(1);
        assertThat(text.exitCode()).isEqualTo(5);
        CliRun json = CliRun.words("--endpoints 127.0.0.1:1 --timeout 100ms tso -o json");
        assertThat(json.out()).isEmpty();
        assertThat(json.err()).startsWith("{\"error\":\"unavailable\",\"message\":\"");
        assertThat(json.exitCode()).isEqualTo(5);
    }

    private static JsonObject json(String... args) {
        String[] all = new String[args.length + 2];
        System.arraycopy(args, 0, all, 0, args.length);
        all[args.length] = "-o";
        all[args.length + 1] = "json";
        CliRun run = CliRun.flaredb(env, new byte[0], all);
        assertThat(run.exitCode()).as(run.err()).isZero();
        assertThat(run.out()).hasLineCount(1);
        return JsonParser.parseString(run.out()).getAsJsonObject();
    }

    private static void assertSucceeds(String out, String... args) {
        assertResult(0, out, "", args);
    }

    private static void assertResult(int exitCode, String out, String err, String... args) {
        assertThat(CliRun.flaredb(env, new byte[0], args))
                .isEqualTo(new CliRun(exitCode, out, err));
    }

    @Test
    void invalidArgumentIsNamedByItsLabel() {
        CliRun run = CliRun.flaredb(env, new byte[0], "config", "set", "region-max-size", "1KiB");
        assertThat(run.err()).startsWith("flaredb: invalid value for SIZE: ").contains("1KiB");
    }
}
