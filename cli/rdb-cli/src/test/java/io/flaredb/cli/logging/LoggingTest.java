package io.flaredb.cli.logging;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.spi.LoggingEvent;
import ch.qos.logback.classic.spi.ThrowableProxy;
import io.flaredb.cli.InProcessDaemon;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Instant;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.slf4j.LoggerFactory;

@Isolated // the logging configuration is global
class LoggingTest {
    @AfterEach
    void disableLogging() {
        Logging.configure(LogLevel.OFF, System.err);
    }

    @Test
    void writesOneLinePerEvent() {
        assertThat(new LineLayout(false).doLayout(failure()))
                .isEqualTo(
                        "2026-11-22T07:38:00.123Z WARN io.flaredb.x: two | lines:"
                                + " java.lang.IllegalStateException: outer: java.io.IOException:"
                                + " inner\n");
    }

    @Test
    void addsTheStackTraceWhenDebugging() {
        assertThat(new LineLayout(true).doLayout(failure()))
                .contains("outer: java.io.IOException: inner\n")
                .contains("\tat ")
                .contains("Caused by: java.io.IOException: inner");
    }

    @Test
    void limitsLibrariesToWarningsAndBridgesJavaUtilLogging() {
        String log = logAt(LogLevel.INFO);
        assertThat(log)
                .contains("INFO io.flaredb.x: own info\n", "WARN io.grpc.x: grpc warning\n")
                .doesNotContain("own debug", "grpc info", "jraft warning");
    }

    @Test
    void showsJRaftWarningsOnlyWhenDebugging() {
        assertThat(logAt(LogLevel.DEBUG))
                .contains("DEBUG io.flaredb.x: own debug\n", "jraft warning")
                .doesNotContain("grpc info");
    }

    @Test
    void neverLogsTheProxyThatTheAwsSdkCannotParse() {
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        Logging.configure(LogLevel.DEBUG, new PrintStream(err, true, UTF_8));

        LoggerFactory.getLogger("software.amazon.awssdk.utils.internal.proxy.Parser")
                .warn("no protocol: user:password@proxy");

        assertThat(err.toString(UTF_8)).doesNotContain("password");
    }

    @Test
    void writesNothingWhenOff() {
        assertThat(logAt(LogLevel.OFF)).isEmpty();
    }

    @Test
    void inProcessDaemonDoesNotCaptureTheLogOfOtherTests(@TempDir Path directory) throws Exception {
        try (InProcessDaemon pd =
                InProcessDaemon.start("pd", "--addr=127.0.0.1:0", "--data-dir=" + directory)) {
            LoggerFactory.getLogger("io.flaredb.x").warn("warning of another test");

            assertThat(pd.out()).contains("ready");
            assertThat(pd.err()).isEmpty();
        }
    }

    private static String logAt(LogLevel level) {
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        Logging.configure(level, new PrintStream(err, true, UTF_8));
        LoggerFactory.getLogger("io.flaredb.x").info("own info");
        LoggerFactory.getLogger("io.flaredb.x").debug("own debug");
        LoggerFactory.getLogger("io.flaredb.shaded.jraft.x").warn("jraft warning");
        java.util.logging.Logger.getLogger("io.grpc.x").info("grpc info");
        java.util.logging.Logger.getLogger("io.grpc.x").warning("grpc warning");
        return err.toString(UTF_8);
    }

    private static LoggingEvent failure() {
        LoggingEvent event = new LoggingEvent();
        event.setLevel(Level.WARN);
        event.setMessage("two\n  lines\n");
        event.setInstant(Instant.parse("2026-11-22T07:38:00.123456Z"));
        event.setLoggerName("io.flaredb.x");
        event.setThrowableProxy(
                new ThrowableProxy(new IllegalStateException("outer", new IOException("inner"))));
        return event;
    }
}
