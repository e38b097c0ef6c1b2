package io.flaredb.it.install;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.FlareProcess.ReadyLine;
import io.flaredb.it.process.Installation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests the release archive. It is unpacked into a path with a space, and started through a
 * symbolic link with an empty environment.
 */
@Tag("full")
class ArchiveIT {
    @TempDir private static Path directory;
    private static Path archive;
    private static Path unpacked;

    static Path findArchive() throws IOException {
        List<Path> archives =
                files(Installation.root().resolve("target")).stream()
                        .filter(file -> file.toString().endsWith(".tar.gz"))
                        .toList();
        if (archives.isEmpty()) {
            Prerequisites.skipOrFail("the archive that -Pdist or -Pfull builds");
        }
        return archives.getFirst();
    }

    @BeforeAll
    static void unpack() throws IOException {
        archive = findArchive();
        unpacked = Files.createDirectory(directory.resolve("flare db"));
        run(
                List.of(
                        "tar",
                        "-xzf",
                        archive.toString(),
                        "-C",
                        unpacked.toString(),
                        "--strip-components=1"));
        Files.createSymbolicLink(directory.resolve("link"), Path.of("flare db/bin/flaredb"));
    }

    @Test
    void isSmallerThan100MBAndHasOnlyThisPlatformsLibraries() throws IOException {
        assertThat(archive.getFileName().toString()).matches("flaredb-.+-linux-\\w+\\.tar\\.gz");
        assertThat(Files.size(archive)).isLessThan(100_000_000);
        assertThat(files(unpacked.resolve("native")))
                .filteredOn(file -> file.toString().contains("librocksdb"))
                .hasSize(1);
        for (Path file : files(unpacked.resolve("lib"))) {
            if (Files.isRegularFile(file)) {
                try (ZipFile jar = new ZipFile(file.toFile())) {
                    assertThat(jar.stream().map(ZipEntry::getName))
                            .noneMatch(name -> name.matches(".*\\.(so|dll|jnilib|dylib)"));
                }
            }
        }
    }

    @Test
    void hasEveryLicenseThatItsNoticeNames() throws IOException {
        assertThat(
                        Pattern.compile("licenses/[\\w-]+\\.txt")
                                .matcher(Files.readString(unpacked.resolve("NOTICE")))
                                .results()
                                .map(match -> unpacked.resolve(match.group())))
                .containsExactlyInAnyOrderElementsOf(files(unpacked.resolve("licenses")));
    }

    @Test
    void hasTheProtoFilesThatItsClientsAndDocumentsName() throws IOException {
        Path sources = Path.of("protocol/rdb-proto/src/main/protobuf");

        assertThat(unpacked.resolve("examples/nodejs/flaredb.js"))
                .content()
                .contains("../../" + sources);
        assertThat(files(unpacked.resolve(sources)).stream().map(Path::getFileName))
                .containsExactlyInAnyOrderElementsOf(
                        files(Installation.root().resolve(sources)).stream()
                                .map(Path::getFileName)
                                .toList());
    }

    @Test
    void loadsClassesFromItsCacheAfterUnpacking() throws IOException {
        Path log = directory.resolve("classes.log");

        run(flaredb("-Xlog:class+load:file=" + log, List.of("--version")));

        assertThat(Files.readString(log))
                .contains("io.flaredb.cli.Main source: shared objects file");
    }

    /** The agent uses the JDK's HTTP server, as exporters of metrics do. */
    @Test
    void runsAJavaAgent() throws IOException {
        Path source =
                Files.writeString(
                        directory.resolve("Agent.java"),
                        """
                        public class Agent {
                            public static void premain(String argument) {
                                System.err.println(com.sun.net.httpserver.HttpServer.class);
                            }
                        }
                        """);
        Path manifest = Files.writeString(directory.resolve("manifest"), "Premain-Class: Agent\n");
        String jar = directory.resolve("agent.jar").toString();
        Path tools = Path.of(System.getProperty("java.home"), "bin");
        run(List.of(tools + "/javac", source.toString()));
        run(
                List.of(
                        tools + "/jar",
                        "cfm",
                        jar,
                        manifest.toString(),
                        "-C",
                        directory.toString(),
                        "Agent.class"));

        ProcessResult help =
                FlareProcess.start(
                                flaredb("-javaagent:" + jar, List.of("node", "--help")), Map.of())
                        .awaitExit();

        assertThat(help.stderr()).isEqualTo("class com.sun.net.httpserver.HttpServer");
        assertThat(help.exitCode()).isZero();
    }

    /** Covers the JDK modules and native libraries that TLS, HTTP, metrics and logging need. */
    @Test
    void runsASecureServerWithoutATemporaryDirectory() throws IOException {
        List<String> findCurl = List.of("sh", "-c", "command -v curl");
        if (FlareProcess.start(findCurl, Map.of()).awaitExit().exitCode() != 0) {
            Prerequisites.skipOrFail("curl");
        }
        String certs = directory.resolve("certs").toString();
        run(flaredb("", List.of("cert", "create-ca", "--dir", certs)));
        run(flaredb("", List.of("cert", "create-node", "localhost", "--dir", certs)));
        run(flaredb("", List.of("cert", "create-client", "root", "--dir", certs)));
        Path config =
                Files.writeString(
                        directory.resolve("flaredb.toml"),
                        """
                        data-dir = "%1$s/data"
                        pd-addr = "127.0.0.1:0"
                        addr = "127.0.0.1:0"
                        http-addr = "127.0.0.1:0"
                        log-format = "json"
                        tls-ca = "%2$s/ca.crt"
                        tls-cert = "%2$s/node.crt"
                        tls-key = "%2$s/node.key"
                        """
                                .formatted(directory, certs));
        String ca = certs + "/ca.crt";
        String certificate = certs + "/client.root.crt";
        String key = certs + "/client.root.key";

        try (FlareProcess server =
                FlareProcess.start(
                        flaredb("-Djava.io.tmpdir=/proc", List.of("dev", "--config=" + config)),
                        Map.of())) {
            ReadyLine ready = server.awaitReady();
            List<String> put = new ArrayList<>(List.of("--endpoints", ready.after("pd")));
            put.addAll(List.of("--tls-ca", ca, "--tls-cert", certificate, "--tls-key", key));
            put.addAll(List.of("--timeout", "1m", "cas", "put", "key", "value", "--expect", "0"));
            String metrics = "https://" + ready.after("http") + "/metrics";

            assertThat(run(flaredb("", put))).isEqualTo("1");
            assertThat(
                            run(
                                    List.of(
                                            "curl",
                                            "-fsS",
                                            "--noproxy",
                                            "*",
                                            "--cacert",
                                            ca,
                                            "--cert",
                                            certificate,
                                            "--key",
                                            key,
                                            metrics)))
                    .contains("flaredb_tls_reloads_total", "jvm_gc_");
            ProcessResult stopped = server.terminate();
            assertThat(stopped.exitCode()).isZero();
            assertThat(stopped.stderr())
                    .contains("\"INFO\"")
                    .doesNotContain("\"WARN\"", "\"ERROR\"");
        }
    }

    private static List<String> flaredb(String javaOption, List<String> arguments) {
        List<String> command =
                new ArrayList<>(
                        List.of(
                                "env",
                                "-i",
                                "FLAREDB_JAVA_OPTS=" + javaOption,
                                "FLAREDB_CLI_JAVA_OPTS=" + javaOption));
        command.add(directory.resolve("link").toString());
        command.addAll(arguments);
        return command;
    }

    /** Runs a command that must succeed, and returns its standard output. */
    private static String run(List<String> command) {
        ProcessResult result = FlareProcess.start(command, Map.of()).awaitExit();
        assertThat(result.exitCode()).as("%s: %s", command, result).isZero();
        return result.stdout();
    }

    private static List<Path> files(Path parent) throws IOException {
        try (Stream<Path> files = Files.list(parent)) {
            return files.toList();
        }
    }
}
