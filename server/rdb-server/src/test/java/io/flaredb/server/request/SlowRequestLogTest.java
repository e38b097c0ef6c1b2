package io.flaredb.server.request;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.rpc.auth.CallerIdentity;
import java.net.InetSocketAddress;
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

class SlowRequestLogTest {
    private final Queue<SubstituteLoggingEvent> events = new ArrayDeque<>();
    private final Logger logger =
            new EventRecordingLogger(new SubstituteLogger("test", events, false), events);
    private long nanos;

    @Test
    void logsARequestOfOneSecondWithItsRegionResultAndCaller() {
        SlowRequestLog log = new SlowRequestLog(logger, () -> nanos);
        CallerIdentity caller =
                CallerIdentity.user("app").from(new InetSocketAddress("127.0.0.1", 5));
        long start = log.start(caller);

        nanos += TimeUnit.MILLISECONDS.toNanos(999);
        log.finish(start, "RawGet", 7, () -> caller, null);
        nanos += TimeUnit.MILLISECONDS.toNanos(1);
        log.finish(start, "RawPut", 7, () -> caller, RequestFailure.Code.UNAVAILABLE);

        assertThat(newLines())
                .containsExactly(
                        "WARN slow request: RawPut in region 7 took 1000 ms; result unavailable; sent by user \"app\" at 127.0.0.1:5");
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
