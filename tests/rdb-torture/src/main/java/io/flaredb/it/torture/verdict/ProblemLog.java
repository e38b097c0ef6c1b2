package io.flaredb.it.torture.verdict;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.net.flow.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;

/** Collects the invariant violations and unexpected errors of a run. Thread-safe. */
public final class ProblemLog {
    /** The kinds of problem. */
    public enum Kind {
        /** A key's history is not linearizable. */
        VIOLATION,
        /** An acknowledged write is missing. */
        LOST,
        /** A write was applied twice. */
        DOUBLED,
        /** Two writes of a key got the same version. */
        REUSED_VERSION,
        /** A timestamp was repeated or did not increase. */
        REPEATED_TIMESTAMP,
        /** A watcher's events differ from the acknowledged history. */
        WATCH_MISMATCH,
        /** A key or a lease ended before its time to live was over. */
        EARLY_EXPIRY,
        /** A key outlived its time to live or its lease. */
        NOT_EXPIRED,
        /** A fencing token did not increase, or a former holder of a lock was not fenced. */
        FENCING,
        /** The history of the lists is not strictly serializable. */
        ANOMALY,
        /** A snapshot of the bank has a wrong total or a negative balance. */
        WRONG_TOTAL,
        /** A key that transactions used cannot be written in the recovered cluster. */
        STILL_LOCKED,
        /** An operation type never succeeded, so its checks have no meaning. */
        NO_PROGRESS,
        /** The replicas of a region have different checksums. */
        REPLICAS_DIFFER,
        /** A response or error that no injected fault explains. */
        UNEXPECTED_ERROR,
        /** A node exited without a fault that explains it. */
        UNEXPECTED_EXIT,
        /** The cluster did not recover in time after all faults were healed. */
        NOT_RECOVERED,
        /** Writes or timestamps did not resume while only one node was faulty. */
        NO_FAILOVER
    }

    /** Bounds the memory and the size of the report. */
    private static final int MAX_MESSAGES_PER_KIND = 20;

    private static final int MAX_THREAD_DUMPS = 3;

    @GuardedBy("this")
    private final Map<Kind, Integer> counts = new EnumMap<>(Kind.class);

    @GuardedBy("this")
    private final List<String> messages = new ArrayList<>();

    @GuardedBy("this")
    private final List<String> threadDumps = new ArrayList<>();

    public synchronized void report(Kind kind, String text) {
        int count = counts.merge(kind, 1, Integer::sum);
        if (count <= MAX_MESSAGES_PER_KIND) {
            messages.add(kind + ": " + text);
        }
    }

    /**
     * Reports a thread that makes no progress, with its last error and a dump of all threads.
     *
     * @param text follows the thread's name
     */
    public synchronized void reportStall(Kind kind, Thread thread, String text) {
        String stall = thread.getName() + " " + text;
        report(kind, stall + "; " + ThreadDiagnostics.describe(thread));
        if (threadDumps.size() < MAX_THREAD_DUMPS) {
            threadDumps.add(stall + ", " + ThreadDiagnostics.dump());
        }
    }

    /** Waits for threads, and reports a stall for each that is still alive at the deadline. */
    public void joinOrReport(List<Thread> threads, Deadline deadline, Kind kind, String text)
            throws InterruptedException {
        for (Thread thread : threads) {
            if (!thread.join(Duration.ofNanos(deadline.remainingNanos()))) {
                reportStall(kind, thread, text);
            }
        }
    }

    public synchronized int count(Kind kind) {
        return counts.getOrDefault(kind, 0);
    }

    /** Returns the number of problems of all kinds. */
    public synchronized int count() {
        return counts.values().stream().mapToInt(Integer::intValue).sum();
    }

    public synchronized boolean none() {
        return counts.isEmpty();
    }

    /** Returns the first messages of each kind, in the order in which they were reported. */
    public synchronized List<String> all() {
        return List.copyOf(messages);
    }

    /** Returns the report's lines about the problems, or none if there is no problem. */
    public synchronized List<String> markdown() {
        List<String> lines = new ArrayList<>();
        if (!none()) {
            lines.addAll(List.of("", "## Problems", "", "```", String.join("\n", messages), "```"));
        }
        for (String dump : threadDumps) {
            lines.addAll(List.of("", "### Thread dump", "", "```", dump, "```"));
        }
        return lines;
    }
}
