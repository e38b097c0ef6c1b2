package io.flaredb.raft.jraft;

import io.flaredb.raft.RaftTiming;
import io.flaredb.shaded.jraft.core.Scheduler;
import io.flaredb.shaded.jraft.util.NamedThreadFactory;
import io.flaredb.shaded.jraft.util.SPI;
import io.flaredb.shaded.jraft.util.timer.DefaultRaftTimerFactory;
import io.flaredb.shaded.jraft.util.timer.HashedWheelTimer;
import io.flaredb.shaded.jraft.util.timer.Timer;
import java.time.Duration;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;

/**
 * The library's timers, found by it as a service before its own, but for two things. The one that
 * ends read-index questions without an answer would wake up a thousand times a second, for good,
 * from the first question on. And nothing is put off for longer than the library can mean: it
 * reckons delays from two looks at the wall clock, and if that is set back in between it would not
 * turn to a follower again for as long.
 */
@SPI(name = "flaredb", priority = 100)
public final class JRaftTimerFactory extends DefaultRaftTimerFactory {
    private static final long TICK_MILLIS = 50;
    private static final int TICKS_PER_WHEEL = 512;

    /** It waits for an election timeout at most. */
    static final Duration LONGEST_DELAY = RaftTiming.LONGEST;

    @Override
    public Timer createTimer(String name) {
        return new HashedWheelTimer(
                new NamedThreadFactory(name, true),
                TICK_MILLIS,
                TimeUnit.MILLISECONDS,
                TICKS_PER_WHEEL);
    }

    @Override
    public Scheduler getRaftScheduler(boolean shared, int workers, String name) {
        return new Bounded(super.getRaftScheduler(shared, workers, name));
    }

    private record Bounded(Scheduler timers) implements Scheduler {
        @Override
        public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
            long nanos = Math.min(unit.toNanos(delay), LONGEST_DELAY.toNanos());
            return timers.schedule(task, nanos, TimeUnit.NANOSECONDS);
        }

        @Override
        public ScheduledFuture<?> scheduleAtFixedRate(
                Runnable task, long delay, long period, TimeUnit unit) {
            return timers.scheduleAtFixedRate(task, delay, period, unit);
        }

        @Override
        public ScheduledFuture<?> scheduleWithFixedDelay(
                Runnable task, long delay, long pause, TimeUnit unit) {
            return timers.scheduleWithFixedDelay(task, delay, pause, unit);
        }

        @Override
        public void shutdown() {
            timers.shutdown();
        }
    }
}
