package io.flaredb.raft.jraft;

import io.flaredb.raft.scheduler.BatchingExecutor;
import io.flaredb.raft.scheduler.RaftScheduler;
import io.flaredb.shaded.jraft.Closure;
import io.flaredb.shaded.jraft.Status;
import io.flaredb.shaded.jraft.core.Replicator;
import io.flaredb.shaded.jraft.util.Utils;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * Replaces JRaft's {@code RpcUtils}, which wakes a thread for every periodic heartbeat. The
 * heartbeats that are due together run as one scheduling batch, so each store receives them in one
 * message. The heartbeats of a ReadIndex request do not pass through this class.
 *
 * <p>The build of rdb-jraft redirects JRaft's calls here. Thread-safe.
 */
@SuppressWarnings("deprecation") // the alternative to Utils' growing pool needs a group ID
public final class JRaftRpcTasks {
    /** The delay collects the tasks of the timers that {@link JRaftTimerFactory} has aligned. */
    private static final Executor BATCHES =
            CompletableFuture.delayedExecutor(2, TimeUnit.MILLISECONDS, new BatchingExecutor(1));

    /** Bounded, because a replicator starts its next timer only after the task has run. */
    private static final Queue<Runnable> DUE = new ConcurrentLinkedQueue<>();

    private static final AtomicBoolean BATCH_SCHEDULED = new AtomicBoolean();

    private JRaftRpcTasks() {}

    /** Runs a task on another thread. */
    public static Future<?> runInThread(Runnable task) {
        return isFromReplicator(task) ? runInNextBatch(task) : Utils.runInThread(task);
    }

    static boolean isFromReplicator(Runnable task) {
        return task.getClass().getNestHost() == Replicator.class;
    }

    static Future<?> runInNextBatch(Runnable task) {
        FutureTask<?> future = new FutureTask<>(task, null);
        DUE.add(future);
        if (BATCH_SCHEDULED.compareAndSet(false, true)) {
            try {
                BATCHES.execute(JRaftRpcTasks::runDue);
            } catch (OutOfMemoryError e) { // a lost batch would end all heartbeats
                runDue();
            }
        }
        return future;
    }

    /** The tasks are scheduled separately, so that one that blocks does not hold up the others. */
    private static void runDue() {
        BATCH_SCHEDULED.set(false);
        for (Runnable task = DUE.poll(); task != null; task = DUE.poll()) {
            RaftScheduler.run(task);
        }
    }

    /** Runs a callback on another thread. */
    public static @Nullable Future<?> runClosureInThread(@Nullable Closure done, Status status) {
        return Utils.runClosureInThread(done, status);
    }

    /** Runs a callback on an executor, or on any other thread if there is none. */
    public static void runClosureInExecutor(
            @Nullable Executor executor, @Nullable Closure done, Status status) {
        if (executor == null) {
            runClosureInThread(done, status);
        } else if (done != null) {
            executor.execute(() -> done.run(status));
        }
    }
}
