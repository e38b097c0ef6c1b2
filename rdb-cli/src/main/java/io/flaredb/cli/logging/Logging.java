package io.flaredb.cli.logging;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.OutputStreamAppender;
import ch.qos.logback.core.encoder.LayoutWrappingEncoder;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.slf4j.LoggerFactory;
import org.slf4j.helpers.SubstituteLoggerFactory;

/** Sets the log levels of the process and directs its log to stderr. */
public final class Logging {
    private static final String APPENDER = "stderr";

    /** Loggers whose warnings are redundant, and are therefore shown only at the debug level. */
    private static final List<String> DEBUG_ONLY =
            List.of(
                    // FlareDB logs the elections and lost connections that matter to an operator.
                    "io.flaredb.shaded.jraft",
                    // Warns about each rejected request, although the client receives the error.
                    "io.grpc.netty.shaded.io.grpc.netty.NettyServerStream",
                    // Warns about each failed name lookup, although the caller reports the unknown
                    // host.
                    "io.grpc.internal.ManagedChannelImpl");

    private Logging() {}

    /**
     * Replaces the previous configuration.
     *
     * @param level the level of FlareDB's loggers; libraries never log below {@code WARN}
     */
    public static synchronized void configure(LogLevel level, PrintStream err) {
        LoggerContext context = awaitContext();
        boolean debug = level == LogLevel.DEBUG;
        Level threshold = Level.toLevel(level.name());
        Logger root = context.getLogger(Logger.ROOT_LOGGER_NAME);
        root.setLevel(threshold.isGreaterOrEqual(Level.WARN) ? threshold : Level.WARN);
        context.getLogger("io.flaredb").setLevel(threshold);
        DEBUG_ONLY.forEach(
                name -> context.getLogger(name).setLevel(debug ? Level.WARN : Level.OFF));
        root.detachAppender(APPENDER); // stopping the appender would close its stream
        root.addAppender(appender(context, err, debug));
    }

    /** SLF4J returns a substitute factory while another thread is initializing it. */
    private static LoggerContext awaitContext() {
        while (LoggerFactory.getILoggerFactory() instanceof SubstituteLoggerFactory) {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(1));
        }
        return (LoggerContext) LoggerFactory.getILoggerFactory();
    }

    private static OutputStreamAppender<ILoggingEvent> appender(
            LoggerContext context, PrintStream err, boolean stackTraces) {
        LayoutWrappingEncoder<ILoggingEvent> encoder = new LayoutWrappingEncoder<>();
        encoder.setLayout(new LineLayout(stackTraces));
        encoder.setCharset(StandardCharsets.UTF_8);
        OutputStreamAppender<ILoggingEvent> appender = new OutputStreamAppender<>();
        appender.setName(APPENDER);
        appender.setContext(context);
        appender.setEncoder(encoder);
        appender.setOutputStream(err);
        appender.start();
        return appender;
    }
}
