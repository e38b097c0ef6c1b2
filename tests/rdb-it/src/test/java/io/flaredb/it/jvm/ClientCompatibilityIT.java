package io.flaredb.it.jvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import io.flaredb.it.process.OneJar;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testlog.PortAllocator;
import java.io.File;
import java.io.IOException;
import java.lang.module.ModuleFinder;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.spi.ToolProvider;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the client and the shaded client in applications with other libraries and packaging. */
class ClientCompatibilityIT {
    private static final Path MODULE = Installation.root().resolve("tests/rdb-it");
    private static final Path SHADED =
            Installation.root()
                    .resolve(
                            "client/rdb-client-shaded/target/rdb-client-shaded-%s.jar"
                                    .formatted(System.getProperty("flaredb.it.version")));
    private static final String SHADED_NATIVE_TLS = "libio_flaredb_client_internal_shaded_";

    // Patterns for the names of jars.
    private static final String CLIENT = "rdb-(bytes|runtime|proto|net|client)";
    private static final String GRPC = "grpc-(api|core|netty|protobuf|stub|util)|protobuf-java-\\d";
    private static final String GRPC_DEPENDENCIES = "guava|failureaccess|gson|perfmark";

    @TempDir static Path directory;
    private static final List<FlareProcess> servers = new ArrayList<>();
    private static final List<String> sessionArguments = new ArrayList<>();

    /** The application reaches one server by IP address, and one by host name and with TLS. */
    @BeforeAll
    static void startServersAndCompileTheApplications() {
        var certificates = new TestCertificates(directory.resolve("certs"));
        var root = certificates.client("root");
        sessionArguments.add(startServer("plain", List.of()));
        sessionArguments.add(
                startServer("tls", certificates.node().flags()).replace("127.0.0.1", "localhost"));
        Stream.of(root.ca(), root.cert(), root.key())
                .map(Path::toString)
                .forEach(sessionArguments::add);
        int exitCode =
                ToolProvider.findFirst("javac")
                        .orElseThrow()
                        .run(
                                System.out,
                                System.err,
                                "-cp",
                                classPath(shadedWithUnsupportedGrpc()),
                                "-d",
                                directory.resolve("classes").toString(),
                                MODULE.resolve("src/test/client-applications/Session.java")
                                        .toString(),
                                MODULE.resolve("src/test/client-applications/GrpcApplication.java")
                                        .toString());
        assertThat(exitCode).isZero();
        servers.forEach(FlareProcess::awaitReady);
    }

    private static String startServer(String name, List<String> flags) {
        String address = PortAllocator.address();
        List<String> arguments =
                new ArrayList<>(
                        List.of(
                                "dev",
                                "--data-dir=" + directory.resolve(name),
                                "--addr=" + PortAllocator.address(),
                                "--pd-addr=" + address));
        arguments.addAll(flags);
        servers.add(FlareProcess.flaredb(arguments.toArray(String[]::new)));
        return address;
    }

    @AfterAll
    static void stopServers() {
        servers.forEach(FlareProcess::close);
    }

    @Test
    void runsWithOnlyItsOwnDependencies() {
        assertSucceeds(run(jars(CLIENT, GRPC, GRPC_DEPENDENCIES), "Session"));
    }

    @Test
    void namesTheShadedClientIfGrpcIsTooOld() {
        assertThat(run(withUnsupportedGrpc(CLIENT, GRPC_DEPENDENCIES), "Session").stderr())
                .contains("has gRPC 1.58.0", "io.flaredb:rdb-client-shaded", "FlareDb.connect");
    }

    @Test
    @Tag("full")
    void runsInOneJarThatHasLostTheServiceFilesOfGrpcCore() throws IOException {
        List<Path> jars = jars(CLIENT, GRPC, GRPC_DEPENDENCIES);
        jars.sort(Comparator.comparing(jar -> jar.toString().contains("grpc-core")));

        assertSucceeds(run(List.of(OneJar.pack(jars, directory)), "Session"));
    }

    /** The session also checks that openEmbedded fails clearly although rdb-embedded is present. */
    @Test
    void shadedClientRunsInOneJarWithTheOldGrpcOfTheApplication() throws IOException {
        List<Path> jars = shadedWithUnsupportedGrpc();
        jars.addAll(jars("rdb-embedded"));

        ProcessResult result = run(List.of(OneJar.pack(jars, directory)), "GrpcApplication");

        assertSucceeds(result);
        assertThat(result.stdout()).contains(SHADED_NATIVE_TLS, "echo from the application");
    }

    @Test
    void shadedClientRunsAloneOnTheModulePath() {
        ProcessResult result =
                run(
                        List.of(),
                        "--module-path=" + SHADED,
                        "--add-modules=io.flaredb.client",
                        "--limit-modules=io.flaredb.client",
                        "--enable-native-access=io.flaredb.client",
                        "-Dsun.misc.unsafe.memory.access=allow",
                        "Session");

        assertSucceeds(result);
        assertThat(result.stdout()).contains(SHADED_NATIVE_TLS);
    }

    @Test
    void shadedClientExportsExactlyTheApi() {
        var module = ModuleFinder.of(SHADED).find("io.flaredb.client").orElseThrow().descriptor();

        assertThat(module.exports())
                .as("the exports in client/rdb-client-shaded/pom.xml")
                .extracting(exported -> exported.source())
                .containsExactlyInAnyOrderElementsOf(
                        module.packages().stream()
                                .filter(name ->
                                        !name.matches(
                                                "io\\.flaredb\\.(net|runtime|\\w+\\.internal)\\b.*"))
                                .toList());
    }

    @Test
    void shadedClientHasItsLicensesAndNoForeignNames() throws IOException {
        try (ZipFile jar = new ZipFile(SHADED.toFile())) {
            assertThat(
                            jar.stream()
                                    .map(ZipEntry::getName)
                                    .filter(name ->
                                            !name.matches(
                                                    ".*/|io/flaredb/.*|META-INF/(services/|native/(lib)?)io.flaredb.*")))
                    .contains(
                            "META-INF/LICENSE",
                            "META-INF/NOTICE",
                            "META-INF/license/LICENSE.protobuf.txt")
                    .allMatch(name ->
                            name.matches(
                                    "module-info.class|META-INF/(MANIFEST|LICENSE|NOTICE|license/).*"));
        }
    }

    private static void assertSucceeds(ProcessResult result) {
        assertThat(result.exitCode()).as(result.toString()).isZero();
        assertThat(result.stdout()).contains("done");
    }

    /** Runs an application with an empty common pool, on which the client must not depend. */
    private static ProcessResult run(List<Path> jars, String... arguments) {
        List<String> command =
                new ArrayList<>(
                        List.of(
                                Installation.java(),
                                Installation.DISABLE_C2,
                                "-Djava.util.concurrent.ForkJoinPool.common.parallelism=0",
                                "-cp",
                                classPath(jars)));
        command.addAll(List.of(arguments));
        command.addAll(sessionArguments);
        try (FlareProcess process = FlareProcess.start(command, Map.of())) {
            return process.awaitExit();
        }
    }

    private static String classPath(List<Path> jars) {
        return Stream.concat(Stream.of(directory.resolve("classes")), jars.stream())
                .map(Path::toString)
                .collect(Collectors.joining(File.pathSeparator));
    }

    private static List<Path> shadedWithUnsupportedGrpc() {
        List<Path> jars = withUnsupportedGrpc(GRPC_DEPENDENCIES, "micrometer-co");
        jars.addFirst(SHADED);
        return jars;
    }

    /** Returns {@link #jars} and, in name order, the old libraries that the POM copies. */
    private static List<Path> withUnsupportedGrpc(String... names) {
        List<Path> jars = jars(names);
        Stream.of(MODULE.resolve("target/unsupported-libraries").toFile().listFiles())
                .map(File::toPath)
                .sorted()
                .forEach(jars::add);
        return jars;
    }

    /** Returns the jars of this JVM whose names start with one of the patterns. */
    private static List<Path> jars(String... names) {
        return Arrays.stream(System.getProperty("java.class.path").split(File.pathSeparator))
                .filter(entry -> entry.matches(".*/(" + String.join("|", names) + ")[^/]*"))
                .map(Path::of)
                .collect(Collectors.toCollection(ArrayList::new));
    }
}
