package io.flaredb.server.watch;

import java.util.ArrayList;
import java.util.List;
import java.util.SequencedSet;
import java.util.function.Predicate;

/**
 * Spreads the progress responses of idle watches over their interval. Thousands of watches become
 * idle together after an event or a failover. A burst of their responses would delay Raft's
 * heartbeats on the same event loops.
 */
final class ProgressSweep {
    private static final int VISITS_PER_INTERVAL = 4;

    /** A burst of this size is harmless. */
    private static final int MIN_QUOTA = 64;

    private ProgressSweep() {}

    /**
     * Returns the idle streams that get a response now, and moves the visited ones to the end.
     *
     * @param elapsedIntervals the time since the previous call, as a fraction of the interval
     */
    static <S> List<S> next(SequencedSet<S> streams, double elapsedIntervals, Predicate<S> isIdle) {
        double share = streams.size() * elapsedIntervals;
        double visits = Math.min(streams.size(), share * VISITS_PER_INTERVAL);
        List<S> due = new ArrayList<>();
        for (int i = 0; i < visits && due.size() < Math.max(MIN_QUOTA, share); i++) {
            S stream = streams.getFirst();
            streams.addLast(stream);
            if (isIdle.test(stream)) {
                due.add(stream);
            }
        }
        return due;
    }
}
