package io.flaredb.it.jvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests which JVM flags {@code bin/flaredb} gives to servers and to client commands. */
class LauncherIT {
    private static final String HEAP_OF_1_GIB = "MaxHeapSize += " + (288 << 20);

    @TempDir private Path directory;

    @Test
    void sizesTheHeapBesideOtherFlags() throws IOException {
        Path config = Files.writeString(directory.resolve("node.toml"), "\uFEFF'memory' = '1GiB'");
        String flags =
                "-XX:+PrintFlagsFinal -XshowSettings:properties -Dteam=ops@example.com"
                        + " -Dnote=\"it's $(no) RAM\"";

        ProcessResult help =
                run(Map.of("FLAREDB_JAVA_OPTS", flags), "node", "--config=" + config, "--help");

        assertThat(help.stderr()).containsPattern(HEAP_OF_1_GIB).contains("note = it's $(no) RAM");
    }

    @Test
    void sizesTheHeapFromAPipeThatAlsoConfiguresTheServer() {
        String script = "exec \"$@\" dev --config <(printf '%s\\n' \"$TOML\")";
        String toml =
                """
                memory = "1GiB"
                pd-addr = "127.0.0.1:0"
                http-addr = "off"
                data-dir = "%s"
                """
                        .formatted(directory);
        List<String> command = new ArrayList<>(List.of("bash", "-c", script, "bash"));
        command.addAll(Installation.flaredb());
        Map<String, String> variables =
                Map.of("TOML", toml, "FLAREDB_JAVA_OPTS", "-XX:+PrintFlagsFinal");

        try (FlareProcess dev = FlareProcess.start(command, variables)) {
            assertThat(dev.awaitReady().after("data")).isEqualTo(directory.toString());
            assertThat(dev.terminate().stderr()).containsPattern(HEAP_OF_1_GIB);
        }
    }

    @Test
    void keepsTheGcLogThatTheJvmsOwnVariableRequests() {
        Path log = directory.resolve("gc.log");

        run(Map.of("JAVA_TOOL_OPTIONS", "-Xlog:gc:file=" + log), "node", "--help");

        assertThat(log).content().contains("Using ");
        assertThat(directory).isDirectoryNotContaining(file -> !file.equals(log));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "FLAREDB_JAVA_OPTS",
                "JAVA_TOOL_OPTIONS",
                "JDK_JAVA_OPTIONS",
                "_JAVA_OPTIONS"
            })
    void clientCommandsIgnoreThePortsOfTheNode(String variable) throws IOException {
        try (ServerSocket node = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            String flags =
                    """
                    -Dcom.sun.management.jmxremote.port=%1$d
                    -Dcom.sun.management.jmxremote.host=127.0.0.1
                    -agentlib:jdwp=transport=dt_socket,server=y,suspend=n,address=127.0.0.1:%1$d
                    """
                            .formatted(node.getLocalPort());

            assertThat(run(Map.of(variable, flags), "--version").stderr()).isEmpty();
            assertThat(run(Map.of(variable, flags), "pd", "member", "--help").stderr()).isEmpty();
        }
    }

    @Test
    void clientCommandsTakeTheirOwnFlagsAndThePropertiesOfEveryJvm() {
        Map<String, String> variables =
                Map.of(
                        "FLAREDB_CLI_JAVA_OPTS", "-XshowSettings:properties",
                        "FLAREDB_JAVA_OPTS", "-Dserver.only=1",
                        "JAVA_TOOL_OPTIONS", "-Xmx1k '-Dtrust.store=my store' -Xms1t");

        assertThat(run(variables, "--version").stderr())
                .contains("trust.store = my store")
                .doesNotContain("server.only");
    }

    private static ProcessResult run(Map<String, String> variables, String... arguments) {
        ProcessResult result =
                FlareProcess.start(Installation.flaredb(arguments), variables).awaitExit();
        assertThat(result.exitCode()).as(result.toString()).isZero();
        return result;
    }
}
