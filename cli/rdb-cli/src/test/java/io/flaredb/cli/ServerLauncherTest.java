package io.flaredb.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.cli.jvm.MachineResources;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.StdoutWriter;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the choice of a server's JVM flags. {@code LauncherIT} starts JVMs with them. */
class ServerLauncherTest {
    private final ByteArrayOutputStream err = new ByteArrayOutputStream();

    @TempDir private Path directory;

    @ParameterizedTest
    @CsvSource({"server, 512, 176", "pd, 1024, 288", "node, 8192, 2048", "dev, 131072, 4096"})
    void sizesTheHeapByTheMachine(String command, long mebibytes, int heap) {
        assertThat(script(mebibytes, Map.of(), command)).contains(maxHeap(heap));
        assertThat(err.size()).isZero();
    }

    @Test
    void limitsTheCodeCacheAndTheCoresOfASmallContainer() {
        assertThat(script(512, Map.of("MALLOC_ARENA_MAX", "1"), "node"))
                .contains("ReservedCodeCacheSize=64m", "ActiveProcessorCount=4", "Tier3DelayOn")
                .contains("export MALLOC_MMAP_THRESHOLD_='131072'", "export MALLOC_ARENA_MAX='1'")
                .doesNotContain("HugePages");
    }

    @Test
    void leavesTheCodeCacheToAUserWhoSizesIt() {
        assertThat(withFlags("FLAREDB_JAVA_OPTS", "-XX:InitialCodeCacheSize=128m"))
                .doesNotContain("ReservedCodeCacheSize");
    }

    @Test
    void warnsAboutAContainerThatIsTooSmall() {
        script(256, Map.of(), "node");

        assertThat(err.toString(UTF_8))
                .contains("the memory limit is 256 MiB; a server needs at least 512 MiB");
    }

    @ParameterizedTest
    @CsvSource({
        "'', node, 288",
        "512MiB, node, 176",
        "512MiB, node --memory 4GiB, 1024",
        "512MiB, --endpoints db:1 server --memory=2097152KiB, 512",
        "'', node --memory=64GiB, 2048",
        "'', node --memory=lots, 2048"
    })
    void takesTheFigureFromTheFlagThenTheVariableThenTheFile(
            String variable, String command, int heap) throws IOException {
        String file = write("# memory = '3GiB'\nmemory = \"1GiB\" # each\n");
        Map<String, String> variables = Map.of("FLAREDB_MEMORY", variable, "FLAREDB_CONFIG", file);

        assertThat(script(8192, variables, command)).contains(maxHeap(heap));
    }

    @ParameterizedTest
    @CsvSource({
        "'memory = \"1GiB\"\n[labels]\nzone = \"a\"', 288",
        "'memory = \"1GiB\"\n[labels]\nmemory = \"4GiB\"', 288",
        "'memory = \"1GiB\"\nlabels = {memory = \"high\"}', 288",
        "'labels = [\n\"memory=1GiB\",\n]', 2048",
        "'\uFEFF\"memory\" = \"\"\"\r\n1GiB\"\"\"\r\n', 288"
    })
    void readsTheFileAsTheServerDoes(String toml, int heap) throws IOException {
        assertThat(script(8192, Map.of(), "node --config " + write(toml))).contains(maxHeap(heap));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "-XX:HeapDumpPath=/var/lib/flaredb@main",
                "-Dteam=PROGRAMMING -Dhint=-Xmx4g",
                "-Dnote='do not use -Xmx4g -XX:+UseZGC'",
                "-XX:G1HeapRegionSize=2m -XX:NonNMethodCodeHeapSize=8m -XX:MaxHeapFreeRatio=80",
                "-XX:+UseMaximumCompactionOnSystemGC",
                "-XX:+UseZGC -XX:-UseZGC",
                "-Xms128m",
                "-XX:InitialRAMPercentage=1",
                "@FILE",
                "@missing"
            })
    void keepsItsChoicesBesideOtherFlags(String flags) throws IOException {
        String file = write("# -Xmx4g isn't needed\n-Xss1m");

        assertThat(withFlags("FLAREDB_JAVA_OPTS", flags.replace("FILE", file)))
                .contains(maxHeap(288), "-XX:+UseG1GC")
                .doesNotContain("cache=");
    }

    @ParameterizedTest
    @CsvSource({
        "FLAREDB_JAVA_OPTS, '-Da=b\n-Xmx128m', ''",
        "FLAREDB_CALLER_JAVA_TOOL_OPTIONS, -XX:MaxHeapSize=128m, ''",
        "FLAREDB_CALLER_JDK_JAVA_OPTIONS, -XX:MaxRAMPercentage=3.125, ''",
        "FLAREDB_JAVA_OPTS, @FILE, '# the heap''s size\n\"-Xmx128m\"'",
        "FLAREDB_CALLER__JAVA_OPTIONS, -XX:VMOptionsFile=FILE, -Xmx128m",
        "FLAREDB_JAVA_OPTS, -XX:Flags=FILE, MaxHeapSize=128m"
    })
    void leavesTheHeapToAUserWhoLimitsIt(String variable, String flags, String file)
            throws IOException {
        assertThat(withFlags(variable, flags.replace("FILE", write(file))))
                .doesNotContain("HeapSize=")
                .contains("-XX:+UseG1GC");
    }

    @Test
    void raisesTheMaximumToTheUsersInitialHeap() {
        assertThat(withFlags("FLAREDB_JAVA_OPTS", "-Xms1G"))
                .contains(maxHeap(1024))
                .doesNotContain("InitialHeapSize");
    }

    @Test
    void yieldsToFlagsThatTheJvmReadsBeforeTheCommandLine() {
        String flags = "-XX:+UseZGC -XX:GCTimeRatio=9 -XX:ActiveProcessorCount=2 -Xshare:off";

        assertThat(withFlags("FLAREDB_CALLER_JAVA_TOOL_OPTIONS", flags))
                .doesNotContain("UseG1GC", "GCTimeRatio", "ActiveProcessorCount")
                .contains("Tier3DelayOn", "cache=\n");
    }

    private String withFlags(String variable, String flags) {
        return script(8192, Map.of(variable, flags), "node --memory 1GiB");
    }

    private String script(long mebibytes, Map<String, String> variables, String command) {
        PrintStream errors = new PrintStream(err, true, UTF_8);
        CliEnvironment environment =
                new CliEnvironment(
                        InputStream.nullInputStream(),
                        new StdoutWriter(OutputStream.nullOutputStream()),
                        errors,
                        errors,
                        variables);
        MachineResources machine =
                new MachineResources(mebibytes << 20, 16, /* hasHugePages= */ true);
        return ServerLauncher.script(environment, machine, command.split(" "));
    }

    private String write(String text) throws IOException {
        return Files.writeString(directory.resolve("file"), text).toString();
    }

    private static String maxHeap(int mebibytes) {
        return "'-XX:MaxHeapSize=" + mebibytes + "m'";
    }
}
