package io.flaredb.raft.jraft;

import io.flaredb.raft.RaftTiming;
import io.flaredb.raft.scheduler.LimitedExecutor;
import io.flaredb.raft.scheduler.RaftTimer;
import io.flaredb.runtime.TickExecutor;
import io.flaredb.shaded.jraft.core.Scheduler;
import io.flaredb.shaded.jraft.util.SPI;
import io.flaredb.shaded.jraft.util.timer.DefaultRaftTimerFactory;
import io.flaredb.shaded.jraft.util.timer.Timeout;
import io.flaredb.shaded.jraft.util.timer.Timer;
import io.flaredb.shaded.jraft.util.timer.TimerTask;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;

/**
 * Runs JRaft's timers on the {@link RaftTimer}, so that they need no threads of their own. JRaft
 * loads this factory as a service in preference to the default.
 *
 * <p>JRaft computes delays from two wall clock readings. If the clock is set back between them,
 * replication to a follower would pause for the same amount of time. This factory caps the delay.
 */
@SPI(name = "flaredb", priority = 100)
public final class JRaftTimerFactory extends DefaultRaftTimerFactory {
    private static final long TICK_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    /** Heartbeats are due on multiples of this, times a power of two. */
    private static final long HEARTBEAT_TICK_NANOS = TickExecutor.TICK.toNanos() / 8;

    /** JRaft's delays are in whole milliseconds, and may end just before the intended tick. */
    private static final long TOLERANCE_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    /** JRaft never intends to wait longer than an election timeout. */
    static final Duration MAX_DELAY = RaftTiming.MAX_TIMEOUT;

    private static final ScopedValue<Boolean> DETECTING_FAILURE = ScopedValue.newInstance();

    // A timer's task waits for the lock of its group, which is held while a vote is saved.
    private final Executor elections = newSharedExecutor();
    private final Executor votes = newSharedExecutor();
    private final Executor stepDowns = newSharedExecutor();
    private final Executor transfers = newSharedExecutor();

    private static Executor newSharedExecutor() {
        return LimitedExecutor.blocking(Runtime.getRuntime().availableProcessors());
    }

    private static Executor choose(boolean isShared, Executor shared) {
        return isShared ? shared : LimitedExecutor.blocking(1);
    }

    @Override
    public Timer getElectionTimer(boolean shared, String name) {
        return new GroupTimer(choose(shared, elections), /* detectsFailures= */ true);
    }

    @Override
    public Timer getVoteTimer(boolean shared, String name) {
        return new GroupTimer(choose(shared, votes), /* detectsFailures= */ false);
    }

    @Override
    public Timer getStepDownTimer(boolean shared, String name) {
        return new GroupTimer(choose(shared, stepDowns), /* detectsFailures= */ true);
    }

    /** Returns whether the calling thread is deciding whether a leader or its quorum has failed. */
    public static boolean isDetectingFailure() {
        return DETECTING_FAILURE.orElse(false);
    }

    @Override
    public Scheduler getRaftScheduler(boolean shared, int workers, String name) {
        return new GroupScheduler(choose(shared, transfers));
    }

    /** Shortens a replicator's delay, so that the heartbeats of all groups are due together. */
    static long alignHeartbeat(long delayNanos) {
        long nanos = delayNanos + TOLERANCE_NANOS;
        long ticks = Long.highestOneBit(nanos / HEARTBEAT_TICK_NANOS);
        return ticks <= 0
                ? delayNanos
                : TickExecutor.roundDown(nanos, ticks * HEARTBEAT_TICK_NANOS);
    }

    private record GroupTimer(Executor executor, boolean detectsFailures) implements Timer {
        @Override
        public Timeout newTimeout(TimerTask task, long delay, TimeUnit unit) {
            return new GroupTimeout(
                    this,
                    task,
                    TickExecutor.roundDown(unit.toNanos(delay) + TICK_NANOS, TICK_NANOS));
        }

        @Override
        public Set<Timeout> stop() {
            return Set.of(); // JRaft has cancelled the last timeout
        }
    }

    private static final class GroupTimeout implements Timeout {
        private final GroupTimer timer;
        private final TimerTask task;

        /** A cancelled task must not run even if it is due, because it would restart the timer. */
        private final FutureTask<Boolean> run = new FutureTask<>(this::runTask);

        private final ScheduledFuture<?> due;

        GroupTimeout(GroupTimer timer, TimerTask task, long delayNanos) {
            this.timer = timer;
            this.task = task;
            this.due = RaftTimer.schedule(run, delayNanos, timer.executor());
        }

        private boolean runTask() throws Exception {
            return ScopedValue.where(DETECTING_FAILURE, timer.detectsFailures())
                    .call(() -> {
                        task.run(this);
                        return true;
                    });
        }

        @Override
        public Timer timer() {
            return timer;
        }

        @Override
        public TimerTask task() {
            return task;
        }

        @Override
        public boolean isExpired() {
            return run.isDone() && !isCancelled();
        }

        @Override
        public boolean isCancelled() {
            return run.isCancelled();
        }

        @Override
        public boolean cancel() {
            due.cancel(false);
            return run.cancel(false);
        }
    }

    private record GroupScheduler(Executor executor) implements Scheduler {
        @Override
        public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
            long nanos = Math.min(unit.toNanos(delay), MAX_DELAY.toNanos());
            if (!JRaftRpcTasks.isFromReplicator(task)) {
                return RaftTimer.schedule(task, nanos, executor);
            }
            return RaftTimer.schedule(task, alignHeartbeat(nanos), RaftTimer.BATCHES);
        }

        @Override
        public ScheduledFuture<?> scheduleAtFixedRate(
                Runnable task, long delay, long period, TimeUnit unit) {
            throw new UnsupportedOperationException("JRaft has no periodic tasks");
        }

        @Override
        public ScheduledFuture<?> scheduleWithFixedDelay(
                Runnable task, long delay, long interval, TimeUnit unit) {
            throw new UnsupportedOperationException("JRaft has no periodic tasks");
        }

        @Override
        public void shutdown() {
            // The tasks of a stopped group do nothing.
        }
    }
}
