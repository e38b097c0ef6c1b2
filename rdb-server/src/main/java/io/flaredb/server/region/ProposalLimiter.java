package io.flaredb.server.region;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * The entries of clients that are under way in a store, whichever regions they are of. Thread-safe.
 *
 * <p>A region that has the store to itself proposes at once. Where several are written to, all do
 * so in turns, also in a store that is idle: else the first of a message's regions would have the
 * disk for its few writes alone, and all others would wait for that sync before theirs.
 */
final class ProposalLimiter {
    /**
     * While one is gathered, others are on their way to the disks and being applied: so many keep a
     * store busy, and more would only be smaller.
     */
    private static final int MOST = 4;

    /** Entries of one region in a row, after which it is taken for the only one in use. */
    static final int SOLE_WRITER_THRESHOLD = 8;

    private final Executor turns;

    @GuardedBy("this")
    private int inFlight;

    @GuardedBy("this")
    private int waitingTurns;

    /** Whose the last entry was; null: there was none. */
    @GuardedBy("this")
    private @Nullable ProposalBatcher latest;

    /** How many more it has to propose until it has the store to itself. */
    @GuardedBy("this")
    private int untilAlone;

    /**
     * @param turns runs, soon, what regions propose that share the store; what comes together is
     *     best run together
     */
    ProposalLimiter(Executor turns) {
        this.turns = turns;
    }

    /**
     * Whether a region may have one more under way at once: it has the store to itself, which has
     * time for it, and none waits for its turn. Then it counts.
     */
    synchronized boolean tryAcquire(ProposalBatcher region) {
        boolean isAlone = latest == null || (latest == region && untilAlone == 0);
        if (!isAlone || !hasCapacity() || waitingTurns > 0) {
            return false;
        }
        acquire(region);
        return true;
    }

    /** Whether a region that has one under way may have another. */
    synchronized boolean hasCapacity() {
        return inFlight < MOST;
    }

    /**
     * Lets a region propose that may not at once. It waits for a thread, which may have to write
     * and sync entries of others first, but needs none of them committed.
     *
     * @param proposing calls {@link #acquire} for an entry
     */
    void schedule(Runnable proposing) {
        addWaitingTurns(1);
        turns.execute(() -> {
            addWaitingTurns(-1);
            proposing.run();
        });
    }

    private synchronized void addWaitingTurns(int more) {
        waitingTurns += more;
    }

    synchronized void acquire(ProposalBatcher region) {
        if (latest != null && latest != region) {
            untilAlone = SOLE_WRITER_THRESHOLD;
        }
        untilAlone = Math.max(0, untilAlone - 1);
        latest = region;
        inFlight++;
    }

    synchronized void release() {
        inFlight--;
    }

    synchronized int inFlight() {
        return inFlight;
    }
}
