package io.flaredb.server.heartbeat;

import io.flaredb.rpc.time.CoalescingTrigger;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.server.placement.PdException;
import java.time.Duration;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the store's periodic heartbeat to the placement driver. It logs once when heartbeats start
 * failing and once when they recover. The store keeps serving in the meantime.
 */
public final class HeartbeatScheduler implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(HeartbeatScheduler.class);

    /** A shorter outage is normal during an election of the PD, and while a cluster shuts down. */
    private static final long GRACE_NANOS = TimeUnit.SECONDS.toNanos(5);

    private final TaskScheduler scheduler;
    private final Duration interval;
    private final ScheduledExecutorService executor;
    private final Runnable extraHeartbeat;

    // Heartbeat thread only.
    private @Nullable Long failingSinceNanos;
    private @Nullable String reportedProblem;

    private volatile @Nullable Runnable task; // null until started

    public HeartbeatScheduler(TaskScheduler scheduler, Duration interval) {
        this.executor = scheduler.newSerialExecutor("heartbeats");
        this.extraHeartbeat = new CoalescingTrigger(executor, this::runHeartbeat);
        this.interval = interval;
        this.scheduler = scheduler;
    }

    /**
     * Starts the schedule, and sends the first heartbeat immediately.
     *
     * @param heartbeat sends one heartbeat. It may block, and throws {@link PdException} on
     *     failure.
     */
    public void start(Runnable heartbeat) {
        task = heartbeat;
        executor.scheduleWithFixedDelay(
                this::runHeartbeat, 0, interval.toMillis(), TimeUnit.MILLISECONDS);
    }

    /** Schedules an extra heartbeat as soon as possible. Concurrent triggers are coalesced. */
    public void trigger() {
        try {
            extraHeartbeat.run();
        } catch (RejectedExecutionException e) {
            log.debug("heartbeat skipped because the scheduler is closed", e);
        }
    }

    private void runHeartbeat() {
        Runnable heartbeat = task;
        if (heartbeat == null) {
            return;
        }
        try {
            heartbeat.run();
            if (reportedProblem != null) {
                log.info("heartbeats to the placement driver have recovered");
            }
            failingSinceNanos = null;
            reportedProblem = null;
        } catch (RuntimeException | Error e) {
            // An uncaught exception would silently cancel the schedule.
            if (!executor.isShutdown()) { // close() interrupts a running heartbeat
                onFailure(e);
            }
        }
    }

    private void onFailure(Throwable failure) {
        long now = scheduler.nanoTime();
        if (failingSinceNanos == null) {
            failingSinceNanos = now;
        }
        boolean isOutage =
                failure instanceof PdException e && e.isRetryable() && !e.isAddressTaken();
        String problem =
                isOutage ? "cannot send heartbeats to the placement driver" : "heartbeat failed";
        if (!problem.equals(reportedProblem)
                && (!isOutage || now - failingSinceNanos >= GRACE_NANOS)) {
            log.warn(
                    "{}; the store keeps serving: {}{}",
                    problem,
                    failure.getMessage(),
                    isOutage ? "; if this persists, run 'flaredb health'" : "");
            reportedProblem = problem;
        }
    }

    /** Stops the schedule and waits for a running heartbeat. */
    @Override
    public void close() {
        executor.shutdownNow();
        executor.close();
    }
}
