package io.flaredb.rpc.logging;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import org.junit.jupiter.api.Test;
import org.slf4j.Logger;
import org.slf4j.event.EventRecordingLogger;
import org.slf4j.event.Level;
import org.slf4j.event.SubstituteLoggingEvent;
import org.slf4j.helpers.MessageFormatter;
import org.slf4j.helpers.SubstituteLogger;

class LogBurstLimiterTest {
    private final Queue<SubstituteLoggingEvent> events = new ArrayDeque<>();
    private final Logger logger =
            new EventRecordingLogger(new SubstituteLogger("test", events, false), events);

    @Test
    void logsTenEventsPerMinuteAndCountsTheOthers() {
        Queue<Runnable> timers = new ArrayDeque<>();
        LogBurstLimiter limiter = new LogBurstLimiter(logger, Level.WARN, "failures", timers::add);
        for (int i = 1; i <= 25; i++) {
            limiter.log("failure {}", i);
        }
        assertThat(newLines())
                .filteredOn(line -> line.startsWith("WARN"))
                .hasSize(10)
                .endsWith("WARN failure 10");

        timers.remove().run();
        limiter.log("failure {}", 26);
        timers.remove().run();

        assertThat(newLines())
                .containsExactly(
                        "WARN 15 more failures in the last minute were not logged",
                        "WARN failure 26");
        assertThat(timers).isEmpty();
    }

    /** Returns the lines that were logged since the previous call. */
    private List<String> newLines() {
        List<String> lines =
                events.stream()
                        .map(event ->
                                event.getLevel()
                                        + " "
                                        + MessageFormatter.basicArrayFormat(
                                                event.getMessage(), event.getArgumentArray()))
                        .toList();
        events.clear();
        return lines;
    }
}
