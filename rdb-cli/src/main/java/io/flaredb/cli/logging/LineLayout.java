package io.flaredb.cli.logging;

import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.IThrowableProxy;
import ch.qos.logback.classic.spi.ThrowableProxyUtil;
import ch.qos.logback.core.LayoutBase;
import io.flaredb.cli.output.Diagnostics;
import java.time.temporal.ChronoUnit;

/**
 * Formats a log event as one line: {@code 2026-11-22T07:38:00.123Z WARN logger: message: cause}.
 *
 * <p>Logback's pattern layout has no conversion that puts a chain of causes on one line.
 * Thread-safe.
 */
final class LineLayout extends LayoutBase<ILoggingEvent> {
    private final boolean stackTraces;

    /**
     * @param stackTraces whether to append the stack trace after the line
     */
    LineLayout(boolean stackTraces) {
        this.stackTraces = stackTraces;
    }

    @Override
    public String doLayout(ILoggingEvent event) {
        StringBuilder line = new StringBuilder(160);
        line.append(event.getInstant().truncatedTo(ChronoUnit.MILLIS));
        line.append(' ').append(event.getLevel()).append(' ').append(event.getLoggerName());
        line.append(": ").append(Diagnostics.oneLine(event.getFormattedMessage()));
        IThrowableProxy thrown = event.getThrowableProxy();
        for (IThrowableProxy cause = thrown; cause != null; cause = cause.getCause()) {
            line.append(": ").append(cause.getClassName());
            if (cause.getMessage() != null) {
                line.append(": ").append(Diagnostics.oneLine(cause.getMessage()));
            }
        }
        line.append('\n');
        if (stackTraces && thrown != null) {
            line.append(ThrowableProxyUtil.asString(thrown));
        }
        return line.toString();
    }
}
