package io.flaredb.storage.datadir;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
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

class SlowSyncLogTest {
    private final Queue<SubstituteLoggingEvent> events = new ArrayDeque<>();
    private final Logger logger =
            new EventRecordingLogger(new SubstituteLogger("test", events, false), events);
    private long nanos;

    @Test
    void logsSlowFsyncsOncePerMinuteWithTheirNumber() {
        SlowSyncLog log = new SlowSyncLog(logger, () -> nanos);
        sync(log, 999);
        assertThat(newLines()).isEmpty();

        sync(log, 1_500);
        sync(log, 2_000);
        sync(log, 2_000);
        assertThat(newLines())
                .singleElement()
                .asString()
                .startsWith("WARN slow fsync in log: took 1500 ms;");

        sync(log, 60_000);
        assertThat(newLines())
                .singleElement()
                .asString()
                .contains("60000 ms (2 more since the previous warning)");
    }

    private void sync(SlowSyncLog log, long millis) {
        log.run(Path.of("log"), () -> nanos += TimeUnit.MILLISECONDS.toNanos(millis));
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
