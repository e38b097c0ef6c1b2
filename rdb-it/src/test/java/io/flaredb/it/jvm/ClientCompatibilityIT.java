package io.flaredb.it.jvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import io.flaredb.it.process.SingleNodeCluster;
import java.io.File;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the client in applications that use older versions of Java, gRPC and protobuf. */
class ClientCompatibilityIT {
    private static final Pattern OLDER_JAVA_VERSION =
            Pattern.compile("version \"(1[7-9]|2[0-4])\\b");
    private static final String SOURCE = "rdb-it/src/test/java17/Session.java";

    /**
     * Matches the server-side modules, RocksDB and Micrometer, which an application need not have.
     */
    private static final String SERVER_SIDE_JARS =
            ".*(rdb-(storage|pd|server|rpc|embedded|cli|it)\\b|rocksdbjni|micrometer).*";

    @TempDir Path directory;

    /**
     * The client supports Java 17 and later. This test uses the {@code java} on the {@code PATH}.
     */
    @Test
    void runsOnOlderJava() {
        Assumptions.assumeTrue(
                OLDER_JAVA_VERSION.matcher(versionOnThePath()).find(),
                "requires Java 17 to 24 on the PATH; found: " + versionOnThePath());

        assertSampleApplicationSucceeds("java", classPathWithout(SERVER_SIDE_JARS));
    }

    private static String versionOnThePath() {
        try {
            return FlareProcess.start(List.of("java", "-version"), Map.of()).awaitExit().stderr();
        } catch (UncheckedIOException e) {
            return "no java executable";
        }
    }

    /** Application frameworks often pin these versions for all dependencies. */
    @Test
    void runsWithOlderGrpcAndProtobuf() {
        Path older = Installation.root().resolve("rdb-it/target/older-libraries");
        assertThat(older).isNotEmptyDirectory();

        assertSampleApplicationSucceeds(
                Installation.java(),
                classPathWithout(SERVER_SIDE_JARS + "|.*/(grpc-|protobuf-java)[^/]*")
                        + File.pathSeparator
                        + older
                        + "/*");
    }

    /**
     * Runs the sample application with an empty common pool, on which the client must not depend.
     */
    private void assertSampleApplicationSucceeds(String java, String classPath) {
        try (SingleNodeCluster cluster = SingleNodeCluster.started(directory)) {
            List<String> command =
                    List.of(
                            java,
                            Installation.DISABLE_C2,
                            "-Djava.util.concurrent.ForkJoinPool.common.parallelism=0",
                            "-cp",
                            classPath,
                            Installation.root().resolve(SOURCE).toString(),
                            cluster.pdAddress());
            ProcessResult session = FlareProcess.start(command, Map.of()).awaitExit();

            assertThat(session.exitCode()).as(session.toString()).isZero();
            assertThat(session.stdout()).endsWith("done");
        }
    }

    private static String classPathWithout(String pattern) {
        return Arrays.stream(System.getProperty("java.class.path").split(File.pathSeparator))
                .filter(entry -> Files.exists(Path.of(entry)) && !entry.matches(pattern))
                .collect(Collectors.joining(File.pathSeparator));
    }
}
