package io.flaredb.cli.logging;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.Appender;
import ch.qos.logback.core.AppenderBase;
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
                    // Warns about each watch that its client cancels while events are in flight.
                    "io.grpc.netty.shaded.io.grpc.netty.NettyServerHandler",
                    // Warns about each failed name lookup, although the caller reports the unknown
                    // host.
                    "io.grpc.internal.ManagedChannelImpl",
                    // Warns about cookies and authentication schemes that S3 does not need.
                    "org.apache.hc");

    /** Quotes a proxy's URL, with its password, if the AWS SDK cannot parse it. */
    private static final String SDK_PROXY_PARSER = "software.amazon.awssdk.utils.internal.proxy";

    private Logging() {}

    /**
     * Replaces the previous configuration with a text log that the logging threads write directly.
     *
     * @param level the level of FlareDB's loggers; libraries never log below {@code WARN}
     */
    public static void configure(LogLevel level, PrintStream err) {
        LineLayout layout = new LineLayout(level == LogLevel.DEBUG);
        Appender<ILoggingEvent> appender =
                new AppenderBase<>() {
                    @Override
                    protected void append(ILoggingEvent event) {
                        print(err, layout.doLayout(event));
                    }
                };
        appender.start();
        configure(level, appender);
    }

    static void print(PrintStream err, String line) {
        err.writeBytes(line.getBytes(StandardCharsets.UTF_8));
        err.flush();
    }

    static synchronized void configure(LogLevel level, Appender<ILoggingEvent> appender) {
        LoggerContext context = awaitContext();
        boolean debug = level == LogLevel.DEBUG;
        Level threshold = Level.toLevel(level.name());
        Logger root = context.getLogger(Logger.ROOT_LOGGER_NAME);
        root.setLevel(threshold.isGreaterOrEqual(Level.WARN) ? threshold : Level.WARN);
        context.getLogger("io.flaredb").setLevel(threshold);
        DEBUG_ONLY.forEach(
                name -> context.getLogger(name).setLevel(debug ? Level.WARN : Level.OFF));
        context.getLogger(SDK_PROXY_PARSER).setLevel(Level.OFF);
        appender.setName(APPENDER);
        appender.setContext(context);
        root.detachAppender(APPENDER);
        root.addAppender(appender);
    }

    /** SLF4J returns a substitute factory while another thread is initializing it. */
    static LoggerContext awaitContext() {
        while (LoggerFactory.getILoggerFactory() instanceof SubstituteLoggerFactory) {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(1));
        }
        return (LoggerContext) LoggerFactory.getILoggerFactory();
    }
}
