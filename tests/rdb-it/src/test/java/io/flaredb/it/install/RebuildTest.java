package io.flaredb.it.install;

import static java.nio.file.StandardCopyOption.COPY_ATTRIBUTES;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.io.TempDirFactory;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests when {@code bin/flaredb} rebuilds a checkout. A real build takes a minute, so scripts stand
 * in for Maven and Java: the build copies a source file to the jar, and the JVM prints the jar.
 */
class RebuildTest {
    private static final String SOURCE = "cli/rdb-cli/src/main/Main.java";
    private static final String OTHER_SOURCE = "engine/rdb-kv/src/main/Other.java";

    @TempDir(factory = TempDirFactory.Standard.class) // shared memory may be mounted noexec
    private Path directory;

    private Path checkout;

    @BeforeEach
    void createAndBuildCheckout() throws IOException {
        checkout = directory.resolve("my checkout");
        for (String script :
                List.of(
                        "bin/flaredb",
                        "scripts/java.sh",
                        "scripts/checkout.sh",
                        "scripts/source-checksum.sh")) {
            Files.createDirectories(checkout.resolve(script).getParent());
            Files.copy(
                    Installation.root().resolve(script), checkout.resolve(script), COPY_ATTRIBUTES);
        }
        for (String file :
                List.of(
                        "pom.xml",
                        "cli/rdb-cli/pom.xml",
                        "cli/rdb-bench/pom.xml",
                        "cli/rdb-bench/src/main/Bench.java",
                        OTHER_SOURCE,
                        SOURCE)) {
            write(file, "first");
        }
        write("../jdk/release", "JAVA_VERSION=\"25\"\n");
        writeProgram("javac", "");
        writeProgram("java", "for last; do :; done; cat -- \"$last\"");
        writeProgram(
                "mvn",
                """
                echo build >>../builds
                echo "$JAVA_HOME $MAVEN_OPTS" >../environment
                echo '[INFO] Building rdb-kv 0.1.0     [7/21]'
                echo '[INFO] noise'
                ! grep -q broken %1$s || { echo '[ERROR] cannot compile' && exit 1; }
                mkdir -p cli/rdb-cli/target/lib
                cat %1$s >cli/rdb-cli/target/lib/library.jar
                cat %1$s >cli/rdb-cli/target/flaredb.jar
                scripts/source-checksum.sh >cli/rdb-cli/target/sources.checksum
                """
                        .formatted(SOURCE));

        assertThat(run().stdout()).isEqualTo("first");
    }

    @Test
    void runsNewCodeAfterAnEditAndBuildsItOnce() throws IOException {
        write(SOURCE, "later");

        ProcessResult rebuilt = run();

        assertThat(rebuilt.stdout()).isEqualTo("later");
        assertThat(rebuilt.stderr())
                .contains("the sources have changed", "[7/21] rdb-kv")
                .doesNotContain("noise");
        assertThat(run().stderr()).isEmpty();
        assertThat(builds()).isEqualTo(2);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "pom.xml",
                "cli/rdb-cli/pom.xml",
                "protocol/rdb-proto/src/main/protobuf/new.proto"
            })
    void rebuildsAfterAChangeOf(String file) throws IOException {
        write(file, "later");

        run();

        assertThat(builds()).isEqualTo(2);
    }

    @Test
    void runsMavenOnTheNewJdkWithTheCertificatesOfTheDefaultJvm() throws IOException {
        Path certificates = write("../old/lib/security/cacerts", "").normalize();
        writeProgram("java", "echo '    java.home = " + directory.resolve("old") + "'");
        write(SOURCE, "later");

        run();

        assertThat(directory.resolve("environment"))
                .content()
                .startsWith(
                        directory.resolve("jdk") + " -Djavax.net.ssl.trustStore=" + certificates);
    }

    @Test
    void rebuildsAfterASourceIsDeleted() throws IOException {
        Files.delete(checkout.resolve(OTHER_SOURCE));

        run();

        assertThat(builds()).isEqualTo(2);
    }

    @Test
    void ignoresTestsDocumentsAndEditorFiles() throws IOException {
        write("cli/rdb-cli/src/test/MainTest.java", "later");
        write("README.md", "later");
        write("cli/rdb-cli/src/main/.Main.java.swp", "later");

        run();

        assertThat(builds()).isOne();
    }

    @Test
    void runsPreviousBuildOnRequest() throws IOException {
        write(SOURCE, "later");

        assertThat(start("no").awaitExit().stdout()).isEqualTo("first");
    }

    @Test
    void neverRunsOldCodeAfterAFailedBuild() throws IOException {
        write(SOURCE, "broken");

        for (int attempt = 0; attempt < 2; attempt++) {
            ProcessResult failed = run();
            assertThat(failed.exitCode()).isOne();
            assertThat(failed.stderr()).contains("[ERROR] cannot compile");
            assertThat(failed.errorLine()).contains("the build failed");
        }
        write(SOURCE, "first");
        assertThat(run().stdout()).isEqualTo("first");
    }

    @Test
    void leavesOpenJarsOfARunningServerUnchanged() throws IOException {
        Path target = checkout.resolve("cli/rdb-cli/target");
        try (InputStream jar = Files.newInputStream(target.resolve("flaredb.jar"));
                InputStream library = Files.newInputStream(target.resolve("lib/library.jar"))) {
            write(SOURCE, "later");

            run();

            assertThat(jar).hasContent("first");
            assertThat(library).hasContent("first");
        }
    }

    @Test
    void concurrentCommandsShareOneBuild() throws IOException {
        var _ = Prerequisites.program("flock");
        write(SOURCE, "later");

        for (FlareProcess command : List.of(start(""), start(""), start(""))) {
            assertThat(command.awaitExit().stdout()).isEqualTo("later");
        }

        assertThat(builds()).isEqualTo(2);
    }

    private ProcessResult run() {
        return start("").awaitExit();
    }

    private FlareProcess start(String rebuild) {
        return FlareProcess.start(
                List.of(checkout.resolve("bin/flaredb").toString()),
                Map.of(
                        "FLAREDB_REBUILD",
                        rebuild,
                        "FLAREDB_JAVA_HOME",
                        directory.resolve("jdk").toString(),
                        "JAVA_HOME",
                        "",
                        "PATH",
                        directory.resolve("jdk/bin") + ":" + System.getenv("PATH")));
    }

    private int builds() throws IOException {
        return Files.readAllLines(directory.resolve("builds")).size();
    }

    private void writeProgram(String name, String script) throws IOException {
        Path program = write("../jdk/bin/" + name, "#!/bin/sh\n" + script);
        Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwx------"));
    }

    private Path write(String name, String content) throws IOException {
        Path file = checkout.resolve(name).normalize();
        Files.createDirectories(file.getParent());
        return Files.writeString(file, content);
    }
}
