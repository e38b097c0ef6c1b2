package io.flaredb.cli.logging;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.common.util.concurrent.Uninterruptibles;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.rpc.auth.AuditLog;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

@Isolated // the logging configuration is global
class ServerLogTest {
    private final Logger log = LoggerFactory.getLogger("io.flaredb.x");
    private final ByteArrayOutputStream err = new ByteArrayOutputStream();
    private final Path directory;
    private final Path audit;

    ServerLogTest(@TempDir Path directory) {
        this.directory = directory;
        audit = directory.resolve("audit/audit.log");
    }

    @AfterEach
    void disableLogging() {
        Logging.configure(LogLevel.OFF, System.err);
    }

    @Test
    void writesOneJsonObjectPerEventAndFlushesOnClose() {
        try (ServerLog server =
                new ServerLog(LogLevel.INFO, LogFormat.JSON, new PrintStream(err), audit)) {
            log.atWarn()
                    .addKeyValue("count", 3L)
                    .setCause(new IOException("inner"))
                    .log("two \"lines\"\n{}", "é");
            server.beforeErrorMessage(new IllegalStateException("disk failed"));
        }

        List<JsonObject> events = parse(err.toString(UTF_8));
        assertThat(events).hasSize(2);
        JsonObject first = events.getFirst();
        assertThat(Instant.parse(first.remove("time").getAsString())).isAfter(Instant.EPOCH);
        assertThat(first.toString())
                .isEqualTo(
                        """
                        {"level":"WARN","logger":"io.flaredb.x","message":"two \\"lines\\"\\né","count":3,\
                        "error":"java.io.IOException: inner"}\
                        """);
        assertThat(events.getLast().get("message").getAsString())
                .isEqualTo("fatal error: disk failed");
        assertThat(directory).isEmptyDirectory();
    }

    @Test
    void dropsAndCountsEventsInsteadOfBlockingWhileStderrIsStalled() {
        CountDownLatch writing = new CountDownLatch(1);
        CountDownLatch resumed = new CountDownLatch(1);
        PrintStream stalled =
                new PrintStream(err) {
                    @Override
                    public void flush() {
                        writing.countDown();
                        Uninterruptibles.awaitUninterruptibly(resumed);
                    }
                };
        try (ServerLog ignored = new ServerLog(LogLevel.INFO, LogFormat.TEXT, stalled, audit)) {
            log.info("first");
            Uninterruptibles.awaitUninterruptibly(writing);
            for (int i = 0; i < QueuedAppender.CAPACITY + 7; i++) {
                log.info("more");
            }
            resumed.countDown();

            await().untilAsserted(() ->
                    assertThat(err.toString(UTF_8))
                            .contains("event=entries_dropped count=7\n")
                            .hasLineCount(QueuedAppender.CAPACITY + 2));
        }
    }

    @Test
    void writesAuditEntriesOnlyToAPrivateFileAtAnyLogLevel() throws IOException {
        for (LogLevel level : List.of(LogLevel.OFF, LogLevel.DEBUG)) {
            try (ServerLog ignored =
                    new ServerLog(level, LogFormat.TEXT, new PrintStream(err), audit)) {
                LoggerFactory.getLogger(AuditLog.LOGGER)
                        .atInfo()
                        .addKeyValue("user", "app")
                        .log("access denied");
            }
        }

        assertThat(parse(Files.readString(audit)))
                .extracting(entry -> entry.get("user").getAsString())
                .containsExactly("app", "app");
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(audit)))
                .isEqualTo("rw-------");
        assertThat(err.toString(UTF_8)).doesNotContain("access denied");
    }

    @Test
    void rotatesTheAuditLogAndKeepsFourOlderFiles() throws IOException {
        AuditFile file = new AuditFile(audit, 6);
        for (int i = 10; i < 30; i++) {
            file.append(i + "\n");
        }

        assertThat(audit).hasContent("28\n29\n");
        assertThat(Path.of(audit + ".4")).hasContent("20\n21\n");
        try (Stream<Path> files = Files.list(audit.getParent())) {
            assertThat(files.toList())
                    .hasSize(1 + AuditFile.ROTATED_FILES)
                    .allSatisfy(each ->
                            assertThat(Files.getPosixFilePermissions(each))
                                    .isEqualTo(PosixFilePermissions.fromString("rw-------")));
        }
    }

    @Test
    void reportsOnceThatTheAuditLogCannotBeWrittenAndRecovers() throws IOException {
        Logging.configure(LogLevel.INFO, new PrintStream(err));
        Path obstacle = Files.createFile(directory.resolve("audit"));
        AuditFile file = new AuditFile(audit, AuditFile.MAX_BYTES);

        file.append("a\n");
        file.append("b\n");
        Files.delete(obstacle);
        file.append("c\n");

        assertThat(audit).hasContent("c\n");
        assertThat(err.toString(UTF_8))
                .containsOnlyOnce("cannot write the audit log")
                .contains("2 entries were lost");
    }

    @Test
    void rejectsAnUnusableAuditLogAtStartup() {
        for (Path file : List.of(directory, Path.of("/dev/null/audit.log"))) {
            CliRun run = CliRun.flaredb("dev", "--data-dir=" + directory, "--audit-log=" + file);
            assertThat(run.exitCode()).isEqualTo(1);
            assertThat(run.err()).contains("cannot use --audit-log " + file);
        }
    }

    @Test
    void healthyDevLogsItsVersionConfigurationAndLeadersAndNoWarning() throws Exception {
        try (InProcessDaemon dev =
                InProcessDaemon.startLoggingTo(
                        new PrintStream(err),
                        "dev",
                        "--data-dir=" + directory,
                        "--addr=127.0.0.1:0",
                        "--pd-addr=127.0.0.1:0",
                        "--http-addr=127.0.0.1:0")) {
            await().atMost(InProcessDaemon.DEADLINE)
                    .until(() ->
                            err.toString(UTF_8).contains("is the leader of region 1 in term 1"));
            assertThat(dev.stop()).isZero();
        }

        assertThat(err.toString(UTF_8))
                .contains(
                        "starting dev: flaredb ",
                        "configuration: flags: ",
                        "data-dir=" + directory,
                        "; defaults: ",
                        "serving: pd ")
                .endsWith("stopped\n");
        assertThat(err.toString(UTF_8).lines())
                // These warnings describe the machine.
                .filteredOn(line ->
                        !line.matches(".*(file descriptor limit|slow fsync|slow request).*"))
                .allMatch(line -> line.contains(" INFO "));
    }

    /** The test's JVM has a heap of 1 GiB. */
    @Test
    void warnsIfTheHeapIsTooLargeForTheConfiguredMemory() throws Exception {
        try (InProcessDaemon pd =
                InProcessDaemon.startLoggingTo(
                        new PrintStream(err),
                        "pd",
                        "--data-dir=" + directory,
                        "--addr=127.0.0.1:0",
                        "--http-addr=127.0.0.1:0",
                        "--memory=512MiB")) {
            await().atMost(InProcessDaemon.DEADLINE)
                    .until(() -> err.toString(UTF_8).contains("serving: "));
            assertThat(pd.stop()).isZero();
        }

        assertThat(err.toString(UTF_8)).contains("the maximum heap is more than half of --memory");
    }

    private static List<JsonObject> parse(String log) {
        return log.lines().map(line -> JsonParser.parseString(line).getAsJsonObject()).toList();
    }
}
