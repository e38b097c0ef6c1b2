package io.flaredb.it;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.process.Cluster;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.Finished;
import io.flaredb.it.process.Installation;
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

/** The client inside a program that has chosen older versions of what FlareDB itself runs on. */
class OlderSurroundingsIT {
    private static final Pattern OLDER = Pattern.compile("version \"(1[7-9]|2[0-4])\\b");
    private static final String SOURCE = "rdb-it/src/test/java17/Session.java";

    /** Of the modules, and of RocksDB: a user of the client doesn't have them. */
    private static final String NOT_THE_CLIENTS =
            ".*(rdb-(storage|pd|server|rpc|embedded|cli|it)\\b|rocksdbjni).*";

    @TempDir Path folder;

    /** Java 17 is the oldest; tried with the {@code java} on the path. */
    @Test
    void theClientRunsOnAnOlderJava() {
        Assumptions.assumeTrue(
                OLDER.matcher(versionOnThePath()).find(),
                "the java on the path is none of 17 to 24: " + versionOnThePath());

        assertDoesEverything("java", classPathWithout(NOT_THE_CLIENTS));
    }

    private static String versionOnThePath() {
        try {
            return FlareProcess.start(List.of("java", "-version"), Map.of()).awaitExit().stderr();
        } catch (UncheckedIOException e) {
            return "there is none";
        }
    }

    /** As a framework chooses them for all that an application is made of. */
    @Test
    void theClientWorksWithOlderVersionsOfGrpcAndProtobuf() {
        Path older = Installation.root().resolve("rdb-it/target/older-libraries");
        assertThat(older).isNotEmptyDirectory();

        assertDoesEverything(
                Installation.java(),
                classPathWithout(NOT_THE_CLIENTS + "|.*/(grpc-|protobuf-java)[^/]*")
                        + File.pathSeparator
                        + older
                        + "/*");
    }

    /** Java's common pool has no threads there: futures must be completed all the same. */
    private void assertDoesEverything(String java, String classPath) {
        try (Cluster cluster = Cluster.started(folder)) {
            List<String> command =
                    List.of(
                            java,
                            Installation.QUICKLY_COMPILED,
                            "-Djava.util.concurrent.ForkJoinPool.common.parallelism=0",
                            "-cp",
                            classPath,
                            Installation.root().resolve(SOURCE).toString(),
                            cluster.pdAddress());
            Finished session = FlareProcess.start(command, Map.of()).awaitExit();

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
