package io.flaredb.rpc.logging;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.event.Level;

/**
 * Logs the first ten events of one kind within a minute, and then only the number of the others. An
 * event that affects many regions or requests therefore cannot flood the log. The debug level shows
 * every event. Thread-safe.
 */
public final class LogBurstLimiter {
    static final int MAX_EVENTS = 10;

    private final Logger log;
    private final Level level;
    private final String kind;
    private final Executor afterOneMinute;
    private long events; // in the current minute; guarded by this

    /**
     * @param kind names the events in the summary, for example "slow requests"
     */
    public LogBurstLimiter(Logger log, Level level, String kind) {
        this(log, level, kind, CompletableFuture.delayedExecutor(1, TimeUnit.MINUTES));
    }

    LogBurstLimiter(Logger log, Level level, String kind, Executor afterOneMinute) {
        this.log = log;
        this.level = level;
        this.kind = kind;
        this.afterOneMinute = afterOneMinute;
    }

    /** Logs an event, whose format has SLF4J's syntax. */
    public void log(String format, @Nullable Object... arguments) {
        if (log.isEnabledForLevel(level)) {
            log.atLevel(admit() ? level : Level.DEBUG).log(format, arguments);
        }
    }

    private synchronized boolean admit() {
        if (events++ == 0) {
            afterOneMinute.execute(this::summarize);
        }
        return events <= MAX_EVENTS;
    }

    private synchronized void summarize() {
        if (events > MAX_EVENTS) {
            log.atLevel(level)
                    .log(
                            "{} more {} in the last minute were not logged",
                            events - MAX_EVENTS,
                            kind);
        }
        events = 0;
    }
}
