package io.flaredb.raft.scheduler;

import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs tasks on the {@link RaftScheduler}, so many at a time; one at a time runs them in the order
 * in which they come. Has no thread while there is nothing to do. Thread-safe; never blocks.
 */
public final class LimitedExecutor implements Executor {
    private static final Logger LOG = LoggerFactory.getLogger(LimitedExecutor.class);

    private final int mostAtOnce;
    private final boolean ofGroups;
    private final Queue<Runnable> waiting = new ArrayDeque<>(); // guarded by this
    private int running; // guarded by this
    private final Runnable endTurn = this::endTurn;

    public LimitedExecutor(int mostAtOnce) {
        this(mostAtOnce, false);
    }

    private LimitedExecutor(int mostAtOnce, boolean ofGroups) {
        this.mostAtOnce = mostAtOnce;
        this.ofGroups = ofGroups;
    }

    /** One for {@link BatchingExecutor}. */
    static LimitedExecutor ofGroups(int mostAtOnce) {
        return new LimitedExecutor(mostAtOnce, true);
    }

    @Override
    public void execute(Runnable task) {
        synchronized (this) {
            waiting.add(task);
            if (running == mostAtOnce || RaftScheduler.isToRun(endTurn)) {
                return; // a turn that ends looks again
            }
            running++;
        }
        try {
            takeTurn();
        } catch (Error e) { // the caller's stack is full, say: the next one takes the turn
            synchronized (this) {
                running--;
            }
            throw e;
        }
    }

    synchronized boolean isBusy() {
        return running > 0;
    }

    private void takeTurn() {
        if (ofGroups) {
            RaftScheduler.runTogether(this::runWaiting, endTurn);
        } else {
            RaftScheduler.run(() -> {
                runWaiting();
                endTurn();
            });
        }
    }

    /** Not more than waits now: what a task has made work for has its turn then. */
    private void runWaiting() {
        for (int left = waitingNow(); left > 0; left--) {
            Runnable next = next();
            if (next != null) { // else another turn was faster
                run(next);
            }
        }
    }

    private void endTurn() {
        if (!isOver()) {
            takeTurn();
        }
    }

    private static void run(Runnable task) {
        try {
            task.run();
        } catch (RuntimeException | Error e) { // those behind it need this turn
            LOG.error("a task of a Raft group failed", e);
        }
    }

    private synchronized int waitingNow() {
        return waiting.size();
    }

    private synchronized @Nullable Runnable next() {
        return waiting.poll();
    }

    private synchronized boolean isOver() {
        if (waiting.isEmpty()) {
            running--;
            return true;
        }
        return false;
    }
}
