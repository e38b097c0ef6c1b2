package io.flaredb.net.flow;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;

class TimerTest {
    private final AtomicInteger runs = new AtomicInteger();

    @Test
    void runsAnActionLater() {
        try (Timer timer = new Timer("test-timer")) {
            timer.after(1, runs::incrementAndGet);
            await().until(() -> runs.get() == 1);
        }
        assertThat(runs).hasValue(1);
    }

    @Test
    void doesNotRunCancelledAction() {
        Timer timer = new Timer("test-timer");
        timer.after(TimeUnit.DAYS.toNanos(1), runs::incrementAndGet).run();
        timer.close();
        assertThat(runs).hasValue(0);
    }

    @Test
    void runsPendingActionsOnClose() {
        Timer timer = new Timer("test-timer");
        timer.after(TimeUnit.DAYS.toNanos(1), runs::incrementAndGet);
        timer.close();
        assertThat(runs).hasValue(1);

        timer.after(TimeUnit.DAYS.toNanos(1), runs::incrementAndGet);
        assertThat(runs).hasValue(2);
        timer.close();
        assertThat(runs).hasValue(2);
    }

    @Test
    void logsFailedActionsAndRunsTheOthersOnClose() {
        RuntimeException failure = new IllegalStateException("thrown by this test");
        Logger log = Logger.getLogger(Timer.class.getName());
        List<Throwable> logged = new CopyOnWriteArrayList<>();
        log.setFilter(entry -> logged.add(entry.getThrown()));
        try (Timer timer = new Timer("test-timer")) {
            Runnable failing =
                    () -> {
                        throw failure;
                    };
            timer.after(1, failing);
            await().until(() -> !logged.isEmpty());
            timer.after(TimeUnit.DAYS.toNanos(1), failing);
            timer.after(TimeUnit.DAYS.toNanos(1), failing);
        } finally {
            log.setFilter(null);
        }

        assertThat(logged).containsExactly(failure, failure, failure);
    }
}
