package io.flaredb.it.torture.verdict;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import java.util.HashSet;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;

/**
 * Checks the fencing tokens of one lock, and the guarded writes of its holders to one key.
 * Thread-safe.
 *
 * <p>Each acquisition must return a distinct token, above every token that was returned before the
 * acquisition started. A guarded write must fail if it started after a later acquisition. In the
 * order of the key's versions, the tokens of the guarded writes must never decrease.
 */
public final class FencingAudit {
    private final String lock;
    private final ProblemLog problems;

    @GuardedBy("this")
    private final Set<Long> tokens = new HashSet<>();

    @GuardedBy("this")
    private final NavigableMap<Long, Long> tokensByVersion = new TreeMap<>();

    @GuardedBy("this")
    private long highestToken;

    @GuardedBy("this")
    private long fencedWrites;

    public FencingAudit(String lock, ProblemLog problems) {
        this.lock = lock;
        this.problems = problems;
    }

    /** Returns the highest token so far. Call it before the operation that is to be recorded. */
    public synchronized long highestToken() {
        return highestToken;
    }

    /** Records an acquisition. */
    public synchronized void recordAcquired(long highestBefore, long token) {
        if (!tokens.add(token)) {
            report("two acquisitions returned token %d".formatted(token));
        } else if (token <= highestBefore) {
            report("an acquisition returned token %d after %d".formatted(token, highestBefore));
        }
        highestToken = Math.max(highestToken, token);
    }

    /** Records that the client told a holder that it still holds the lock. */
    public void recordHeld(long highestBefore, long token) {
        if (token < highestBefore) {
            report("token %d was reported as held after %d".formatted(token, highestBefore));
        }
    }

    /** Records a guarded write that succeeded and gave the key this version. */
    public synchronized void recordWritten(long highestBefore, long token, long version) {
        Map.Entry<Long, Long> earlier = tokensByVersion.lowerEntry(version);
        Map.Entry<Long, Long> later = tokensByVersion.higherEntry(version);
        tokensByVersion.put(version, token);
        long newer = Math.max(highestBefore, earlier == null ? 0 : earlier.getValue());
        if (token < newer) {
            reportStaleWrite(token, newer);
        } else if (later != null && later.getValue() < token) {
            reportStaleWrite(later.getValue(), token);
        }
    }

    /**
     * Records a guarded write that was rejected.
     *
     * @param stillHeld whether the client reported the lock as held after the rejection
     */
    public synchronized void recordFenced(long token, boolean stillHeld) {
        fencedWrites++;
        if (stillHeld) {
            report("token %d was rejected but is still reported as held".formatted(token));
        }
    }

    public synchronized long acquisitions() {
        return tokens.size();
    }

    public synchronized long fencedWrites() {
        return fencedWrites;
    }

    private void reportStaleWrite(long token, long newer) {
        report("a write with token %d succeeded after token %d was issued".formatted(token, newer));
    }

    private void report(String text) {
        problems.report(Kind.FENCING, lock + ": " + text);
    }
}
