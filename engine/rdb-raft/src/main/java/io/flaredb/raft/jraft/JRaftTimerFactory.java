package io.flaredb.raft.jraft;

import io.flaredb.raft.RaftTiming;
import io.flaredb.shaded.jraft.core.Scheduler;
import io.flaredb.shaded.jraft.util.NamedThreadFactory;
import io.flaredb.shaded.jraft.util.SPI;
import io.flaredb.shaded.jraft.util.timer.DefaultRaftTimerFactory;
import io.flaredb.shaded.jraft.util.timer.HashedWheelTimer;
import io.flaredb.shaded.jraft.util.timer.Timeout;
import io.flaredb.shaded.jraft.util.timer.Timer;
import io.flaredb.shaded.jraft.util.timer.TimerTask;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;

/**
 * A JRaft timer factory with a coarser tick and bounded delays. JRaft loads it as a service in
 * preference to the default.
 *
 * <p>The default ReadIndex timeout timer wakes up every millisecond, permanently, after the first
 * request. This factory uses a 50 ms tick.
 *
 * <p>JRaft computes delays from two wall clock readings. If the clock is set back between them,
 * replication to a follower would pause for the same amount of time. This factory caps the delay.
 */
@SPI(name = "flaredb", priority = 100)
public final class JRaftTimerFactory extends DefaultRaftTimerFactory {
    private static final long TICK_MILLIS = 50;
    private static final int TICKS_PER_WHEEL = 512;
    private static final ThreadLocal<Boolean> DETECTING_FAILURE =
            ThreadLocal.withInitial(() -> false);

    /** JRaft never intends to wait longer than an election timeout. */
    static final Duration MAX_DELAY = RaftTiming.MAX_TIMEOUT;

    @Override
    public Timer createTimer(String name) {
        return new HashedWheelTimer(
                new NamedThreadFactory(name, true),
                TICK_MILLIS,
                TimeUnit.MILLISECONDS,
                TICKS_PER_WHEEL);
    }

    @Override
    public Timer getElectionTimer(boolean shared, String name) {
        return new FailureTimer(super.getElectionTimer(shared, name));
    }

    @Override
    public Timer getStepDownTimer(boolean shared, String name) {
        return new FailureTimer(super.getStepDownTimer(shared, name));
    }

    /** Returns whether the calling thread is deciding whether a leader or its quorum has failed. */
    public static boolean isDetectingFailure() {
        return DETECTING_FAILURE.get();
    }

    @Override
    public Scheduler getRaftScheduler(boolean shared, int workers, String name) {
        return new BoundedDelayScheduler(super.getRaftScheduler(shared, workers, name));
    }

    /**
     * Rounds a delay to the nearest tick, so that the heartbeats of many groups are due together.
     */
    static long alignToTick(long nowNanos, long delayNanos) {
        long tick = TimeUnit.MILLISECONDS.toNanos(TICK_MILLIS);
        return delayNanos < tick
                ? delayNanos
                : delayNanos + tick / 2 - Math.floorMod(nowNanos + delayNanos + tick / 2, tick);
    }

    private record FailureTimer(Timer delegate) implements Timer {
        @Override
        public Timeout newTimeout(TimerTask task, long delay, TimeUnit unit) {
            return delegate.newTimeout(
                    timeout -> {
                        DETECTING_FAILURE.set(true);
                        try {
                            task.run(timeout);
                        } finally {
                            DETECTING_FAILURE.remove();
                        }
                    },
                    delay,
                    unit);
        }

        @Override
        public Set<Timeout> stop() {
            return delegate.stop();
        }
    }

    private record BoundedDelayScheduler(Scheduler delegate) implements Scheduler {
        @Override
        public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
            long nanos = Math.min(unit.toNanos(delay), MAX_DELAY.toNanos());
            if (JRaftRpcTasks.isFromReplicator(task)) {
                nanos = alignToTick(System.nanoTime(), nanos);
            }
            return delegate.schedule(task, nanos, TimeUnit.NANOSECONDS);
        }

        @Override
        public ScheduledFuture<?> scheduleAtFixedRate(
                Runnable task, long delay, long period, TimeUnit unit) {
            return delegate.scheduleAtFixedRate(task, delay, period, unit);
        }

        @Override
        public ScheduledFuture<?> scheduleWithFixedDelay(
                Runnable task, long delay, long interval, TimeUnit unit) {
            return delegate.scheduleWithFixedDelay(task, delay, interval, unit);
        }

        @Override
        public void shutdown() {
            delegate.shutdown();
        }
    }
}
