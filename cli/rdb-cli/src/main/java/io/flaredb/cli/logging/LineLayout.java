package io.flaredb.cli.logging;

import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.IThrowableProxy;
import ch.qos.logback.classic.spi.ThrowableProxyUtil;
import ch.qos.logback.core.LayoutBase;
import io.flaredb.cli.output.Diagnostics;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.util.StringJoiner;

/**
 * Formats a log event as one line: {@code 2026-11-22T07:38:00.123Z WARN logger: message: cause}.
 *
 * <p>Logback's pattern layout has no conversion that puts a chain of causes on one line.
 * Thread-safe.
 */
final class LineLayout extends LayoutBase<ILoggingEvent> {
    /** Has a fixed width, unlike {@link java.time.Instant#toString}, so that lines sort by time. */
    static final DateTimeFormatter TIME =
            new DateTimeFormatterBuilder().appendInstant(3).toFormatter();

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
        line.append(TIME.format(event.getInstant()));
        line.append(' ').append(event.getLevel()).append(' ').append(event.getLoggerName());
        line.append(": ").append(Diagnostics.oneLine(event.getFormattedMessage()));
        if (event.getKeyValuePairs() != null) {
            event.getKeyValuePairs()
                    .forEach(pair ->
                            line.append(' ')
                                    .append(Diagnostics.oneLine(pair.key + '=' + pair.value)));
        }
        IThrowableProxy thrown = event.getThrowableProxy();
        if (thrown != null) {
            line.append(": ").append(causes(thrown));
        }
        line.append('\n');
        if (stackTraces && thrown != null) {
            line.append(ThrowableProxyUtil.asString(thrown));
        }
        return line.toString();
    }

    /** Describes an exception and its causes on one line. */
    static String causes(IThrowableProxy thrown) {
        StringJoiner chain = new StringJoiner(": ");
        for (IThrowableProxy cause = thrown; cause != null; cause = cause.getCause()) {
            chain.add(cause.getClassName());
            if (cause.getMessage() != null) {
                chain.add(Diagnostics.oneLine(cause.getMessage()));
            }
        }
        return chain.toString();
    }
}
