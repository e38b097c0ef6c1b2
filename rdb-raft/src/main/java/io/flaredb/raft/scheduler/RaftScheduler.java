package io.flaredb.raft.scheduler;

import io.flaredb.rpc.poll.BusyPoll;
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
 * Runs the queues of all groups of the process, each on one thread at a time.
 *
 * <p>A write passes three queues of the Raft library: proposals, log, state machine. With a thread
 * for each, as the library has it, three threads are woken one after the other, which takes longer
 * than what they do. Here a thread that makes work for a queue does it itself once it is done with
 * its own: no other is woken. If by then there is more, say the next entries to be logged while
 * these are applied, another thread takes that.
 *
 * <p>So it is with sending entries to followers. That comes before the next queue, which is the
 * log's: it waits for the disk.
 *
 * <p>There are as many threads as have something to do at the same time, those that wait for the
 * disk included; never more than queues. One that has been idle for half a minute ends. Work that a
 * thread has set aside for itself while it is held up is given to another within {@value
 * #RELIEF_MILLIS} ms, so a queue waits for another one's handler no longer than that. Only logs
 * that are written together wait for each other: for the same disk, unless a callback of one
 * embedded store writes to another.
 */
public final class RaftScheduler {
    private static final Logger LOG = LoggerFactory.getLogger(RaftScheduler.class);
    private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(30);
    private static final long RELIEF_MILLIS = 50;

    /** That share a sync with the first one; each takes some of the thread's stack. */
    private static final int MOST_LOGS = 32;

    private static final Queue<Runnable> READY = new ConcurrentLinkedQueue<>();
    private static final ConcurrentLinkedDeque<Worker> IDLE = new ConcurrentLinkedDeque<>();
    private static final Set<Worker> ALL = ConcurrentHashMap.newKeySet();
    private static final AtomicLong MADE = new AtomicLong();

    /**
     * Whether a thread is on its way to what is ready. It wakes the next one if it finds more than
     * it can take, so many that come at once wake no more threads than are needed.
     */
    private static final AtomicBoolean WAKING = new AtomicBoolean();

    /** What the calling thread hands over, while that is collected. */
    private static final ThreadLocal<@Nullable List<Runnable>> COLLECTED = new ThreadLocal<>();

    private static final AtomicBoolean RELIEVING = new AtomicBoolean();

    /** For when there is no thread to be had; its own is there from the start. */
    private static final Executor LATER =
            CompletableFuture.delayedExecutor(RELIEF_MILLIS, TimeUnit.MILLISECONDS, Runnable::run);

    static {
        LATER.execute(() -> {});
    }

    private RaftScheduler() {}

    /**
     * Runs what waits in a queue, soon. Never blocks.
     *
     * @param queue must not be handed over again before it runs
     */
    public static void run(Runnable queue) {
        List<Runnable> collected = COLLECTED.get();
        if (collected != null) {
            collected.add(queue);
        } else {
            runNow(queue);
        }
    }

    private static void runNow(Runnable queue) {
        if (Thread.currentThread() instanceof Worker worker && worker.takes()) {
            worker.next.add(queue);
        } else {
            runElsewhere(queue);
        }
    }

    /**
     * Runs a task now, and collects the queues that it hands over instead of running them: to be
     * run by the caller, also if the task fails.
     */
    static void collect(Runnable task, List<Runnable> into) {
        COLLECTED.set(into);
        try {
            task.run();
        } finally {
            COLLECTED.remove();
        }
    }

    /**
     * Runs a task that makes work for the queues of several groups, soon. The thread that runs it
     * does all of that itself, whatever it leads to, so that no other is woken and the groups'
     * entries share a sync.
     *
     * @param whenDone run then; or once the thread is held up, with its work given to others
     */
    static void runTogether(Runnable task, Runnable whenDone) {
        runNow(() -> {
            ((Worker) Thread.currentThread()).together.add(whenDone);
            task.run();
        });
    }

    /** Whether the calling thread does such work, and will run this when it is done. */
    static boolean isToRun(Runnable whenDone) {
        return Thread.currentThread() instanceof Worker worker
                && worker.together.contains(whenDone);
    }

    /**
     * Lets the calling thread run another one of its queues that writes to a log, if there is one.
     * To be called by such a queue when it has written, and is about to wait for the disk: the last
     * one that is called so waits for all.
     */
    public static void runNextLog() {
        if (Thread.currentThread() instanceof Worker worker) {
            worker.runNextLog();
        }
    }

    /**
     * Runs a short task on the calling thread, once the queue that it runs now is done, with the
     * locks of its handler released, and before any other queue. If it is held up, another thread
     * runs it.
     *
     * @return false if the caller is none of these threads: then nothing runs the task
     */
    public static boolean runAfterwards(Runnable task) {
        return Thread.currentThread() instanceof Worker worker && worker.afterwards.add(task);
    }

    /**
     * Runs a short task on the calling thread when it has done what several groups have waiting,
     * but before it waits for the disk, and as soon as it has. If it is held up, another thread
     * runs it.
     *
     * @return false if the caller does not work for several groups: then nothing runs the task
     */
    public static boolean putOff(Runnable task) {
        return Thread.currentThread() instanceof Worker worker
                && !worker.together.isEmpty()
                && worker.putOff.add(task);
    }

    /** Runs a task soon, on another of these threads. */
    public static void runElsewhere(Runnable task) {
        READY.add(task);
        wake();
    }

    private static void wake() {
        if (WAKING.get() || !WAKING.compareAndSet(false, true)) {
            return; // who is on its way looks again afterwards
        }
        try {
            wakeWorker();
        } catch (Error e) { // no more threads to be had, or the caller's stack is full
            WAKING.set(false);
            wakeLater(e);
        }
    }

    private static void wakeLater(Error why) {
        try {
            LATER.execute(RaftScheduler::wake);
            LOG.error("no thread for the queues of Raft groups", why);
        } catch (Error e) { // neither here: who looks after those that are held up sees it
        }
    }

    private static void wakeWorker() {
        Worker worker = IDLE.pollFirst(); // the last to have worked: its caches are warm
        if (worker == null) {
            new Worker().start();
        } else {
            worker.woken = true;
            LockSupport.unpark(worker);
        }
    }

    private static final class Worker extends Thread {
        /** To be run after what is running, before {@link #next}; any thread may take them away. */
        private final Queue<Runnable> afterwards = new ConcurrentLinkedQueue<>();

        /**
         * The queue to be run after that, or all those that it has made work for while it does
         * things {@link #together}; any thread may take them away.
         */
        private final Queue<Runnable> next = new ConcurrentLinkedQueue<>();

        /** To be run when it has done all that; any thread may take them away. */
        private final Queue<Runnable> together = new ConcurrentLinkedQueue<>();

        /** To be run once there is no next, or a log waits; any thread may take them away. */
        private final Queue<Runnable> putOff = new ConcurrentLinkedQueue<>();

        private final List<Queue<Runnable>> inOrder =
                List.of(afterwards, next, putOff, together, READY);

        private final BusyPoll poll = new BusyPoll();
        private int logsRunning; // one called by the other
        private volatile boolean woken = true;

        Worker() {
            super("raft-queues-" + MADE.incrementAndGet());
            setDaemon(true);
        }

        @Override
        public void run() {
            ALL.add(this);
            relieve();
            while (woken) {
                Runnable queue = READY.poll();
                WAKING.set(false);
                if (!READY.isEmpty()) {
                    wake();
                }
                while (queue != null) {
                    run(queue);
                    if (queue instanceof GroupQueue known && known.isOfLog()) {
                        runPutOff(); // perhaps that it is written: before it is applied
                    }
                    queue = following();
                }
                rest();
            }
            ALL.remove(this);
        }

        private void runPutOff() {
            for (Runnable task = putOff.poll(); task != null; task = putOff.poll()) {
                run(task);
            }
        }

        @SuppressWarnings("ModifyCollectionInEnhancedForLoop") // a concurrent queue
        private void runNextLog() {
            runPutOff();
            if (logsRunning == MOST_LOGS) {
                return;
            }
            for (Runnable queue : next) {
                if (queue instanceof GroupQueue known && known.writesOnce() && next.remove(queue)) {
                    logsRunning++;
                    try {
                        run(queue);
                    } finally {
                        logsRunning--;
                    }
                    return;
                }
            }
        }

        /** Whether it does itself what it makes work for now. */
        private boolean takes() {
            return next.isEmpty() || !together.isEmpty();
        }

        private @Nullable Runnable following() {
            for (Queue<Runnable> tasks : inOrder) {
                Runnable following = tasks.poll();
                if (following != null) {
                    return following;
                }
            }
            return null;
        }

        /** Lets others run what it has set aside for itself. */
        private void giveAway() {
            for (Queue<Runnable> tasks : List.of(putOff, afterwards, next, together)) {
                for (Runnable task = tasks.poll(); task != null; task = tasks.poll()) {
                    runElsewhere(task);
                }
            }
        }

        private static void run(Runnable queue) {
            try {
                queue.run();
            } catch (RuntimeException | Error e) { // other groups need this thread
                LOG.error("a queue of a Raft group failed", e);
            }
        }

        /** Returns once it is woken, or has been idle for long: then {@link #woken} is false. */
        private void rest() {
            woken = false;
            IDLE.addFirst(this);
            if (!READY.isEmpty()) {
                wake(); // it may have come before this one could be seen
            }
            poll.poll(() -> woken || IDLE.peekFirst() != this); // only who is woken next
            long sinceNanos = System.nanoTime();
            while (!woken) {
                long leftNanos = IDLE_NANOS - (System.nanoTime() - sinceNanos);
                if (leftNanos > 0) {
                    LockSupport.parkNanos(RaftScheduler.class, leftNanos);
                } else if (IDLE.remove(this)) {
                    return;
                } else {
                    Thread.onSpinWait(); // somebody is about to wake it
                }
            }
        }
    }

    /** Starts the thread that looks after those who are held up, unless it runs. */
    private static void relieve() {
        if (RELIEVING.compareAndSet(false, true)) {
            try {
                Thread.ofPlatform()
                        .daemon()
                        .name("raft-queues-relief")
                        .start(RaftScheduler::relieveAll);
            } catch (OutOfMemoryError e) { // the next thread tries again
                RELIEVING.set(false);
            }
        }
    }

    private static void relieveAll() {
        do {
            while (!ALL.isEmpty()) {
                LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(RELIEF_MILLIS));
                for (Worker worker : ALL) {
                    worker.giveAway();
                }
                if (!READY.isEmpty()) {
                    wake();
                }
            }
            RELIEVING.set(false);
        } while (!ALL.isEmpty() && RELIEVING.compareAndSet(false, true)); // one came just now
    }
}
