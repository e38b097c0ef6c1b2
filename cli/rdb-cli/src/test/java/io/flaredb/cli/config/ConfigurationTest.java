package io.flaredb.cli.config;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ConfigurationTest {
    private final Path directory;
    private final Path file;

    ConfigurationTest(@TempDir Path directory) {
        this.directory = directory;
        file = directory.resolve("flaredb.toml");
    }

    @Test
    void flagsOverrideVariablesWhichOverrideTheFile() throws IOException {
        Files.writeString(
                file,
                """
                session-ttl = "1m"
                election-timeout = "2s"
                snapshot-count = 7
                replace = true
                """);
        Map<String, String> variables =
                Map.of(
                        "FLAREDB_CONFIG", file.toString(),
                        "FLAREDB_SESSION_TTL", "2m",
                        "FLAREDB_ELECTION_TIMEOUT", "3s",
                        "FLAREDB_SNAPSHOT_COUNT", "",
                        "FLAREDB_PORT", "tcp://10.0.0.1:2379");

        assertThat(lines(run(variables, "config print --session-ttl 3m --replace=false")))
                .contains(
                        "session-ttl = \"3m\" # --session-ttl",
                        "replace = false # --replace",
                        "election-timeout = \"3s\" # FLAREDB_ELECTION_TIMEOUT",
                        "snapshot-count = 7 # " + file,
                        "read-mode = \"read-index\" # default",
                        "# labels is not set");
    }

    @Test
    void startsAServerFromTheFileAndAFlag() throws Exception {
        Path data = directory.resolve("data");
        Files.writeString(file, "data-dir = '" + data + "'\naddr = '192.0.2.1:1'\n");

        try (InProcessDaemon pd =
                InProcessDaemon.start("pd", "--config=" + file, "--addr=127.0.0.1:0")) {
            assertThat(pd.ready("ready:")).startsWith("127.0.0.1:");
            assertThat(pd.ready(" data")).isEqualTo(data.toString());
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            textBlock =
                    """
                    data_dir = "d"          | unknown key 'data_dir' for 'flaredb node'; did you mean 'data-dir'?
                    loglevel = "info"       | did you mean 'log-level'?
                    listen = "a:1"          | did you mean 'listen-addr'?
                    nodes = 3               | unknown key 'nodes' for 'flaredb node'
                    stop-with-parent = true | unknown key 'stop-with-parent'
                    config = "other.toml"   | unknown key 'config'
                    [log];level = "info"    | unknown key 'log.level' for 'flaredb node'; did you mean 'log-level'?
                    [node];data-dir = "d"   | unknown table [node]; put 'data-dir' at the top level
                    [labels];addr = "a:1"   | 'addr' is inside the table [labels]
                    session-ttl = 5         | invalid value for 'session-ttl': '5' is not a duration
                    snapshot-count = 1.5    | invalid value for 'snapshot-count': '1.5' is not an integer
                    replace = "yes"         | invalid value for 'replace': 'yes' is not true or false
                    data-dir = ""           | invalid value for 'data-dir': '' is not a file
                    data-dir = ["a", "b"]   | invalid value for 'data-dir': ["a","b"] is an array
                    join = ["a:1,b:1"]      | invalid value for 'join': "a:1,b:1" is not a single value
                    join = [["a:1"]]        | invalid value for 'join': ["a:1"] is not a single value
                    ;;data-dir = /d         | invalid TOML near line 3
                    addr="a:1";addr="a:1"   | invalid TOML near line 2: Duplicate key
                    """)
    void rejectsAnInvalidFileEvenIfFlagsOverrideIt(String content, String message)
            throws IOException {
        Files.writeString(file, content.replace(';', '\n'));

        for (String command : List.of("node", "config check")) {
            CliRun run = run(Map.of(), command + " --session-ttl=1m --config=" + file);
            assertThat(run.err())
                    .startsWith("flaredb: " + file + ": ")
                    .contains(message)
                    .hasLineCount(1);
            assertThat(run.exitCode()).isEqualTo(2);
        }
    }

    @Test
    void rejectsAMissingOrOversizedFile() throws IOException {
        assertThat(run(Map.of(), "dev --config=" + file).err()).contains(file + ": no such file");

        Files.writeString(file, "#".repeat(ConfigFile.MAX_BYTES + 1));
        assertThat(run(Map.of(), "dev --config=" + file).err()).contains("maximum of 1 MiB");
    }

    @Test
    void namesTheSourceOfAnInvalidValue() throws IOException {
        assertThat(run(Map.of("FLAREDB_NODES", "9"), "dev").err())
                .contains("invalid value for FLAREDB_NODES: '9' is not an integer between 1 and 7");

        Files.writeString(file, "data-dir = 'd'\njoin = ['no-port']");
        assertThat(run(Map.of(), "config check --config=" + file).err())
                .contains("invalid value for --join", "no-port", "join is set in " + file);
    }

    @Test
    void takesRequiredOptionsFromAnyLayerAndChecksWithoutCreatingFiles() throws IOException {
        Files.writeString(file, "join = ['127.0.0.1:1', '127.0.0.1:2']");
        Path data = directory.resolve("data");

        assertThat(run(Map.of(), "config check --config " + file).err())
                .contains("missing required option: '--data-dir=DIR'", "FLAREDB_DATA_DIR");
        assertThat(
                        run(
                                Map.of("FLAREDB_DATA_DIR", data.toString()),
                                "config check --config " + file))
                .isEqualTo(new CliRun(0, "the configuration is valid for 'flaredb node'\n", ""));
        assertThat(data).doesNotExist();
    }

    @Test
    void checkRunsTheStartupChecks() throws IOException {
        Files.writeString(file, "listen-addr = '0.0.0.0:2379'");

        assertThat(run(Map.of(), "config check pd --data-dir=d --config=" + file).err())
                .contains("add --advertise-addr", "listen-addr is set in " + file);
        for (String command : List.of("dev", "node --join=a:1", "pd", "server")) {
            CliRun run = run(Map.of(), "config check " + command + " --data-dir=" + directory);
            assertThat(run.exitCode()).as(command).isEqualTo(1);
            assertThat(run.err()).contains("contains flaredb.toml");
            assertThat(run(Map.of(), "config check " + command + " --data-dir=" + file).err())
                    .contains("is not a directory");
        }
    }

    @Test
    void addrSetsBothAddressesAcrossLayers() throws IOException {
        Files.writeString(file, "listen-addr = '0.0.0.0:1'\nadvertise-addr = 'a:1'");
        assertThat(lines(run(Map.of("FLAREDB_ADDR", "b:2"), "config print --config=" + file)))
                .contains(
                        "addr = \"b:2\" # FLAREDB_ADDR",
                        "# listen-addr is not set",
                        "# advertise-addr is not set");

        assertThat(
                        lines(
                                run(
                                        Map.of("FLAREDB_ADDR", "b:2"),
                                        "config print --listen-addr=0.0.0.0:2")))
                .contains("# addr is not set", "advertise-addr = \"b:2\" # FLAREDB_ADDR");

        Files.writeString(file, "listen-addr = '127.0.0.1:1'\naddr = '127.0.0.1:1'");
        assertThat(run(Map.of(), "config check pd --data-dir=d --config=" + file).err())
                .contains("--addr sets both addresses");
    }

    @Test
    void aFlagBeforeTheCommandOverridesTheLowerLayers() throws IOException {
        Files.writeString(file, "endpoints = ['a:1']");
        Map<String, String> variables =
                Map.of("FLAREDB_ENDPOINTS", "b:1", "FLAREDB_CONFIG", file.toString());

        assertThat(lines(run(variables, "config print server")))
                .contains("endpoints = [\"b:1\"] # FLAREDB_ENDPOINTS");
        assertThat(lines(run(variables, "--endpoints c:1 config print server")))
                .contains("endpoints = [\"c:1\"] # --endpoints");
        assertThat(
                        run(
                                        variables,
                                        "config check server --endpoints c:1 --data-dir="
                                                + directory.resolve("d"))
                                .err())
                .isEmpty();
    }

    @Test
    void aSettingNamedPdIsRejectedInsteadOfSelectingAnotherCluster() throws IOException {
        Map<String, String> variable = Map.of("FLAREDB_PD", "b:1");
        String check = "config check server --data-dir=" + directory.resolve("d");
        Files.writeString(file, "endpoints = ['a:1']");

        for (String command :
                List.of(
                        check,
                        check + " --config=" + file,
                        "status --endpoints=127.0.0.1:1 --timeout=1ms")) {
            assertThat(run(variable, command).err()).contains("rename it to FLAREDB_ENDPOINTS");
        }
        assertThat(run(Map.of("FLAREDB_PD", "b:1", "FLAREDB_ENDPOINTS", "b:1"), check).err())
                .isEmpty();

        Files.writeString(file, "pd = ['a:1']");
        assertThat(run(Map.of(), check + " --config=" + file).err()).contains("unknown key 'pd'");
    }

    @Test
    void aListReplacesTheListOfALowerLayer() throws IOException {
        Files.writeString(file, "tls-node-names = ['a', 'b']");
        assertThat(
                        lines(
                                run(
                                        Map.of(),
                                        "config print --tls-node-names=c --tls-node-names=d --config="
                                                + file)))
                .contains("tls-node-names = [\"c\", \"d\"] # --tls-node-names");
        assertThat(run(Map.of(), "config check pd --data-dir=d --config=" + file).err())
                .contains("--tls-ca is missing");
    }

    @Test
    void checkRequiresTlsOrInsecureOffLoopback() throws IOException {
        Files.writeString(file, "addr = '192.0.2.1:1'");
        String check = "config check pd --data-dir=d --config=" + file;
        assertThat(run(Map.of(), check).err()).contains("requires TLS");
        assertThat(run(Map.of("FLAREDB_INSECURE", "true"), check).exitCode()).isZero();
        assertThat(
                        run(Map.of(), check + " --tls-ca=no.crt --tls-cert=no.crt --tls-key=no.key")
                                .err())
                .contains("no.crt");
    }

    @Test
    void acceptsLabelsAsATable() throws IOException {
        Files.writeString(file, "join = []\n[labels]\nzone = 'a'\nrack = 7\n");

        assertThat(run(Map.of(), "-o json config print --config=" + file).out())
                .contains("{\"key\":\"labels\",\"value\":\"zone=a,rack=7\",\"layer\":\"file\"")
                .doesNotContain("join");
    }

    @ParameterizedTest
    @ValueSource(strings = {"dev", "node --join=a:1,b:2 --labels=zone=a", "pd", "server"})
    void printedConfigurationIsAnEquivalentFile(String command) throws IOException {
        CliRun first =
                run(Map.of("FLAREDB_DATA_DIR", "a \"b\"\\${user.name}"), "config print " + command);
        Files.writeString(file, first.out());

        CliRun second =
                run(Map.of(), "config print " + command.split(" ")[0] + " --config=" + file);

        assertThat(lines(second).map(ConfigurationTest::withoutSource))
                .containsExactlyElementsOf(
                        lines(first).map(ConfigurationTest::withoutSource).toList());
    }

    private static String withoutSource(String line) {
        return line.replaceFirst(" # .*", "");
    }

    private static Stream<String> lines(CliRun run) {
        assertThat(run.err()).isEmpty();
        return run.out().lines().map(line -> line.replaceFirst(" +#", " #"));
    }

    private static CliRun run(Map<String, String> variables, String words) {
        return CliRun.flaredb(variables, new byte[0], words.split(" "));
    }
}
