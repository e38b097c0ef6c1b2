package io.flaredb.raft.transport;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.slf4j.Logger;
import org.slf4j.event.EventRecordingLogger;
import org.slf4j.event.SubstituteLoggingEvent;
import org.slf4j.helpers.MessageFormatter;
import org.slf4j.helpers.SubstituteLogger;

class ReachabilityLogTest {
    private final Queue<SubstituteLoggingEvent> events = new ArrayDeque<>();
    private final Logger logger =
            new EventRecordingLogger(new SubstituteLogger("test", events, false), events);
    private long nanos;
    private final ReachabilityLog log = new ReachabilityLog(logger, "store 2", () -> nanos);

    @Test
    void logsAnOutageAndItsEndOnce() {
        log.onResponse();
        failFor(2);
        log.onResponse();
        assertThat(newLines()).isEmpty();

        failFor(300);
        log.onResponse();
        log.onResponse();

        assertThat(newLines())
                .containsExactly(
                        "WARN store 2 is unreachable; Raft requests have failed for 3 s: Connection refused",
                        "INFO store 2 is reachable again");
    }

    @Test
    void waitsLongerForAServerThatMayBeStarting() {
        failFor(14);
        assertThat(newLines()).isEmpty();
        failFor(1);
        assertThat(newLines()).hasSize(1);
    }

    @Test
    void reportsASecondOutageIfItDidNotSeeTheFirstEnd() {
        log.onResponse();
        failFor(3);
        nanos += TimeUnit.HOURS.toNanos(1);
        failFor(3);
        assertThat(newLines()).hasSize(2);
    }

    private void failFor(int seconds) {
        for (int i = 0; i <= seconds; i++) {
            log.onFailure(
                    new IllegalStateException(
                            "call failed", new IOException("Connection refused")));
            nanos += TimeUnit.SECONDS.toNanos(1);
        }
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
