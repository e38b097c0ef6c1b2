package io.flaredb.raft.scheduler;

import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the event queues of all Raft groups in the process on a shared set of worker threads. Each
 * queue runs on one thread at a time.
 *
 * <p>A write passes through three JRaft queues: proposal, log and state machine. JRaft normally
 * dedicates a thread to each, and the three wake-ups take longer than the work itself. Here, a
 * worker that schedules a queue runs that queue itself after the current one. If it schedules more
 * than one, for example to append new entries while others are applied, another worker takes the
 * rest.
 *
 * <p>The same worker also sends entries to followers. It does so before it runs the log queue,
 * which blocks on the disk.
 *
 * <p>The pool grows to the number of queues that are running or blocked at the same time. A worker
 * exits after 30 s of idleness. If a worker blocks, a watchdog moves its local tasks to other
 * workers within {@value #WATCHDOG_INTERVAL_MILLIS} ms, which bounds how long one queue can delay
 * another. The exception is log queues that share an fsync. They wait for the same disk, unless a
 * callback of one embedded store writes to another store.
 */
public final class RaftScheduler {
    private static final Logger LOG = LoggerFactory.getLogger(RaftScheduler.class);
    private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(30);
    private static final long WATCHDOG_INTERVAL_MILLIS = 100;

    /**
     * The maximum number of additional logs that share one fsync. Each is a nested call and uses
     * stack space.
     */
    private static final int MAX_NESTED_LOGS = 32;

    private static final Queue<Runnable> READY = new ConcurrentLinkedQueue<>();
    private static final ConcurrentLinkedDeque<Worker> IDLE = new ConcurrentLinkedDeque<>();
    private static final Set<Worker> WORKERS = ConcurrentHashMap.newKeySet();
    private static final AtomicLong LAST_WORKER_ID = new AtomicLong();

    /**
     * Whether a worker is being woken. That worker wakes the next one if more tasks are ready, so a
     * burst of tasks wakes no more workers than necessary.
     */
    private static final AtomicBoolean WAKING = new AtomicBoolean();

    /** The queues scheduled by the current thread during {@link #collect}. */
    private static final ScopedValue<List<Runnable>> COLLECTED = ScopedValue.newInstance();

    private static final AtomicBoolean WATCHDOG_RUNNING = new AtomicBoolean();

    /** The watchdog moves tasks only under this lock, so a test can suspend it. */
    static final Object WATCHDOG_LOCK = new Object();

    /** Retries a wake-up after thread creation has failed. Its own thread is started eagerly. */
    private static final Executor RETRY_EXECUTOR =
            CompletableFuture.delayedExecutor(
                    WATCHDOG_INTERVAL_MILLIS, TimeUnit.MILLISECONDS, Runnable::run);

    static {
        RETRY_EXECUTOR.execute(() -> {});
    }

    private RaftScheduler() {}

    /**
     * Schedules a queue. Never blocks.
     *
     * @param queue the queue, which must not be scheduled again before it runs
     */
    public static void run(Runnable queue) {
        if (COLLECTED.isBound()) {
            COLLECTED.get().add(queue);
        } else {
            schedule(queue);
        }
    }

    private static void schedule(Runnable queue) {
        if (Thread.currentThread() instanceof Worker worker && worker.acceptsLocalTask()) {
            worker.next.add(queue);
        } else {
            runOnAnyWorker(queue);
        }
    }

    /**
     * Runs a task on the calling thread and collects the queues that it schedules instead of
     * running them. The caller must run those queues even if the task fails.
     */
    static void collect(Runnable task, List<Runnable> into) {
        ScopedValue.where(COLLECTED, into).run(task);
    }

    /**
     * Schedules a task that starts a scheduling batch. One worker runs the task and all queue work
     * that it triggers, so no other worker is woken and the groups share an fsync.
     *
     * @param onBatchEnd runs when the batch ends, or when the watchdog redistributes its tasks
     */
    static void runBatch(Runnable task, Runnable onBatchEnd) {
        schedule(() -> {
            ((Worker) Thread.currentThread()).batchCallbacks.add(onBatchEnd);
            task.run();
        });
    }

    /**
     * Runs a task that may wait for the queues that it schedules. Other workers therefore run
     * those.
     */
    static void runBlocking(Runnable task) {
        runOnAnyWorker(() -> {
            Worker worker = (Worker) Thread.currentThread();
            worker.isBlocking = true;
            try {
                task.run();
            } finally {
                worker.isBlocking = false;
                Thread.interrupted(); // JRaft interrupts the tasks that it cancels
            }
        });
    }

    /** Returns whether the calling thread is running a batch that ends with this callback. */
    static boolean isInBatch(Runnable onBatchEnd) {
        return Thread.currentThread() instanceof Worker worker
                && worker.batchCallbacks.contains(onBatchEnd);
    }

    /**
     * Runs another of the calling worker's pending log queues, if there is one. A log queue calls
     * this method between its write and its fsync, so the innermost fsync covers the writes of all
     * of them.
     */
    public static void runNextLog() {
        if (Thread.currentThread() instanceof Worker worker) {
            worker.runNextLog();
        }
    }

    /** Runs the calling worker's deferred tasks now, because it is about to start slow work. */
    public static void runDeferred() {
        if (Thread.currentThread() instanceof Worker worker) {
            worker.runDeferred();
        }
    }

    /**
     * Runs a short task on the calling worker after the current queue has finished and released its
     * locks, and before any other queue. If the worker blocks, another worker runs the task.
     *
     * @return false if the caller is not a worker, in which case the task is not run
     */
    public static boolean runAfterCurrentQueue(Runnable task) {
        return Thread.currentThread() instanceof Worker worker
                && !worker.isBlocking
                && worker.followUps.add(task);
    }

    /**
     * Defers a short task until the calling worker has run the queues of its scheduling batch.
     * Deferred tasks also run immediately before and after an fsync, and before entries are
     * applied. If the worker blocks, another worker runs the task.
     *
     * @return false if the caller is not running a scheduling batch, in which case the task is not
     *     run
     */
    public static boolean defer(Runnable task) {
        return Thread.currentThread() instanceof Worker worker
                && !worker.batchCallbacks.isEmpty()
                && worker.deferred.add(task);
    }

    /** Adds a task to the shared queue and wakes a worker for it. */
    public static void runOnAnyWorker(Runnable task) {
        READY.add(task);
        wake();
    }

    private static void wake() {
        if (WAKING.get() || !WAKING.compareAndSet(false, true)) {
            return; // the worker being woken checks the queue again
        }
        try {
            wakeWorker();
        } catch (Error e) { // thread creation failed or the stack overflowed
            WAKING.set(false);
            wakeLater(e);
        }
    }

    private static void wakeLater(Error cause) {
        try {
            RETRY_EXECUTOR.execute(RaftScheduler::wake);
            LOG.error("failed to start or wake a Raft worker thread; retrying", cause);
        } catch (Error e) {
            // The retry could not be scheduled either. The watchdog will find the ready tasks.
        }
    }

    private static void wakeWorker() {
        Worker worker = IDLE.pollFirst(); // the most recently active worker has warm CPU caches
        if (worker == null) {
            new Worker().start();
        } else {
            worker.woken = true;
            LockSupport.unpark(worker);
        }
    }

    private static final class Worker extends Thread {
        /**
         * Tasks to run after the current queue and before {@link #next}. The watchdog may steal
         * from this and the following queues.
         */
        private final Queue<Runnable> followUps = new ConcurrentLinkedQueue<>();

        /**
         * The next queue to run or, during a scheduling batch, all queues that the batch has
         * scheduled.
         */
        private final Queue<Runnable> next = new ConcurrentLinkedQueue<>();

        /**
         * Callbacks to run at the end of the scheduling batch. Non-empty while a batch is running.
         */
        private final Queue<Runnable> batchCallbacks = new ConcurrentLinkedQueue<>();

        /** Tasks to run when {@link #next} is empty, and before and after an fsync. */
        private final Queue<Runnable> deferred = new ConcurrentLinkedQueue<>();

        private final List<Queue<Runnable>> queuesByPriority =
                List.of(followUps, next, deferred, batchCallbacks, READY);

        private int nestedLogs; // the depth of nested log queue calls
        private boolean isBlocking; // see runBlocking
        private volatile boolean woken = true;

        Worker() {
            super("raft-worker-" + LAST_WORKER_ID.incrementAndGet());
            setDaemon(true);
        }

        @Override
        public void run() {
            WORKERS.add(this);
            startWatchdog();
            while (woken) {
                Runnable queue = READY.poll();
                WAKING.set(false);
                if (!READY.isEmpty()) {
                    wake();
                }
                while (queue != null) {
                    run(queue);
                    if (queue instanceof GroupQueue groupQueue && groupQueue.isLogQueue()) {
                        runDeferred(); // send append responses before applying the entries
                    }
                    queue = nextTask();
                }
                awaitWork();
            }
            WORKERS.remove(this);
        }

        private void runDeferred() {
            for (Runnable task = deferred.poll(); task != null; task = deferred.poll()) {
                run(task);
            }
        }

        @SuppressWarnings("ModifyCollectionInEnhancedForLoop") // the queue is concurrent
        private void runNextLog() {
            runDeferred();
            if (nestedLogs == MAX_NESTED_LOGS) {
                return;
            }
            for (Runnable queue : next) {
                if (queue instanceof GroupQueue groupQueue
                        && groupQueue.hasSingleLogWrite()
                        && next.remove(queue)) {
                    nestedLogs++;
                    try {
                        run(queue);
                    } finally {
                        nestedLogs--;
                    }
                    return;
                }
            }
        }

        /** Returns whether a newly scheduled queue should run on this worker. */
        private boolean acceptsLocalTask() {
            return !isBlocking && (next.isEmpty() || !batchCallbacks.isEmpty());
        }

        private @Nullable Runnable nextTask() {
            for (Queue<Runnable> tasks : queuesByPriority) {
                Runnable nextTask = tasks.poll();
                if (nextTask != null) {
                    return nextTask;
                }
            }
            return null;
        }

        /** Moves this worker's local tasks to the shared queue. */
        private void releaseLocalTasks() {
            for (Queue<Runnable> tasks : List.of(deferred, followUps, next, batchCallbacks)) {
                for (Runnable task = tasks.poll(); task != null; task = tasks.poll()) {
                    runOnAnyWorker(task);
                }
            }
        }

        private static void run(Runnable queue) {
            try {
                queue.run();
            } catch (RuntimeException | Error e) { // the worker must survive for other groups
                LOG.error("unexpected exception in a Raft event queue", e);
            }
        }

        /**
         * Parks until this worker is woken or its idle timeout expires. After a timeout, {@link
         * #woken} is false.
         */
        private void awaitWork() {
            woken = false;
            IDLE.addFirst(this);
            if (!READY.isEmpty()) {
                wake(); // A task may have arrived before this worker was visible as idle.
            }
            long sinceNanos = System.nanoTime();
            while (!woken) {
                long remainingNanos = IDLE_NANOS - (System.nanoTime() - sinceNanos);
                if (remainingNanos > 0) {
                    LockSupport.parkNanos(RaftScheduler.class, remainingNanos);
                } else if (IDLE.remove(this)) {
                    return;
                } else {
                    Thread.onSpinWait(); // another thread is about to wake this worker
                }
            }
        }
    }

    /** Starts the watchdog thread unless it is already running. */
    private static void startWatchdog() {
        if (WATCHDOG_RUNNING.compareAndSet(false, true)) {
            try {
                Thread.ofPlatform()
                        .daemon()
                        .name("raft-watchdog")
                        .start(RaftScheduler::runWatchdog);
            } catch (OutOfMemoryError e) { // the next new worker retries
                WATCHDOG_RUNNING.set(false);
            }
        }
    }

    private static void runWatchdog() {
        do {
            while (!WORKERS.isEmpty()) {
                LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(WATCHDOG_INTERVAL_MILLIS));
                synchronized (WATCHDOG_LOCK) {
                    WORKERS.forEach(Worker::releaseLocalTasks);
                }
                if (!READY.isEmpty()) {
                    wake();
                }
            }
            WATCHDOG_RUNNING.set(false);
            // Continue if a worker started while the watchdog was exiting.
        } while (!WORKERS.isEmpty() && WATCHDOG_RUNNING.compareAndSet(false, true));
    }
}
