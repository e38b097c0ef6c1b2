package io.flaredb.cli.logging;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.Layout;
import io.flaredb.rpc.auth.AuditLog;
import java.io.PrintStream;
import java.nio.file.Path;
import org.slf4j.LoggerFactory;

/** The log and the audit log of a running server. Logging never blocks. Thread-safe. */
public final class ServerLog implements AutoCloseable {
    private final LogFormat format;
    private final QueuedAppender stderr;
    private final QueuedAppender audit;
    private final Logger auditLogger;

    /** Replaces the configuration of the process's log. */
    ServerLog(LogLevel level, LogFormat format, PrintStream err, Path auditLog) {
        this.format = format;
        boolean stackTraces = level == LogLevel.DEBUG;
        Layout<ILoggingEvent> layout =
                switch (format) {
                    case TEXT -> new LineLayout(stackTraces);
                    case JSON -> new JsonLayout(stackTraces);
                };
        stderr = new QueuedAppender("stderr", event -> Logging.print(err, layout.doLayout(event)));
        Logging.configure(level, stderr);

        AuditFile file = new AuditFile(auditLog, AuditFile.MAX_BYTES);
        JsonLayout json = new JsonLayout(false);
        audit = new QueuedAppender("audit", event -> file.append(json.doLayout(event)));
        auditLogger = Logging.awaitContext().getLogger(AuditLog.LOGGER);
        audit.setContext(auditLogger.getLoggerContext());
        auditLogger.setLevel(Level.INFO);
        auditLogger.setAdditive(false);
        auditLogger.addAppender(audit);
    }

    /**
     * Prepares for the plain-text message that ends a failed process. A JSON log receives the error
     * as an event too, because a collector may discard other lines.
     */
    public void beforeErrorMessage(Throwable failure) {
        if (format == LogFormat.JSON) {
            LoggerFactory.getLogger(ServerLog.class).error("fatal error: {}", failure.getMessage());
        }
        flush();
    }

    /** Waits until the queued events are written, for at most two seconds per log. */
    public void flush() {
        audit.flush();
        stderr.flush();
    }

    /** Flushes both logs and stops them. */
    @Override
    public void close() {
        auditLogger.detachAppender(audit);
        flush();
        audit.stop();
        stderr.stop();
    }
}
