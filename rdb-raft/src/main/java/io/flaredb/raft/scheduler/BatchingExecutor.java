package io.flaredb.raft.scheduler;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;

/**
 * The turns in which a busy store does what comes for its groups, say from one other store: what
 * waits together is done on one thread, with all that it leads to. So the entries of many groups
 * share a sync, the messages about them leave together, and one thread is woken instead of one for
 * each. What comes during a turn waits for the next.
 *
 * <p>Thread-safe; never blocks.
 */
public final class BatchingExecutor implements Executor {
    private final LimitedExecutor lane;

    /** Turns take half of the processors: the others are busy with requests and answers. */
    public BatchingExecutor() {
        this(Math.max(1, Runtime.getRuntime().availableProcessors() / 2));
    }

    /**
     * @param mostAtOnce how many threads at a time are at it; others take over from those that are
     *     held up
     */
    public BatchingExecutor(int mostAtOnce) {
        lane = LimitedExecutor.ofGroups(mostAtOnce);
    }

    /** Runs a short task that makes work for groups, say proposes an entry, in a turn. */
    @Override
    public void execute(Runnable task) {
        lane.execute(task);
    }

    /**
     * Runs a task now, and in a turn what it gives to groups' queues and lanes. Unless that is one
     * alone while no turn is under way: it is done at once, on a thread of its own.
     *
     * @param task only puts things there
     */
    public void handOver(Runnable task) {
        List<Runnable> queues = new ArrayList<>();
        try {
            RaftScheduler.collect(task, queues);
        } finally { // else those that it has come to would never be run again
            if (queues.size() == 1 && !lane.isBusy()) {
                RaftScheduler.run(queues.get(0));
            } else if (!queues.isEmpty()) {
                lane.execute(() -> queues.forEach(RaftScheduler::run));
            }
        }
    }
}
