package io.flaredb.it.torture.verdict;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import java.util.HashSet;
import java.util.Set;

/**
 * Checks a counter that starts absent, is never deleted and grows by 1 with each write.
 * Thread-safe.
 *
 * <p>Each acknowledged write must return a distinct value, above every value that was acknowledged
 * before the write started. The version must advance with the value. The final value must count
 * every acknowledged write once, and every write with an unknown outcome at most once.
 */
public final class CounterAudit {
    private final String key;
    private final ProblemLog problems;

    @GuardedBy("this")
    private final Set<Long> values = new HashSet<>();

    @GuardedBy("this")
    private long acknowledged;

    @GuardedBy("this")
    private long unknown;

    @GuardedBy("this")
    private long highestValue;

    @GuardedBy("this")
    private long versionMinusValue;

    public CounterAudit(String key, ProblemLog problems) {
        this.key = key;
        this.problems = problems;
    }

    /** Returns the highest acknowledged value. Call it before a write starts. */
    public synchronized long highestValue() {
        return highestValue;
    }

    /**
     * Records an acknowledged write.
     *
     * @param highestBefore the result of {@link #highestValue} before the write started
     */
    public synchronized void recordAcknowledged(long highestBefore, long version, long value) {
        if (!values.add(value)) {
            problems.report(Kind.LOST, "%s: two writes returned %d".formatted(key, value));
        } else if (value <= highestBefore) {
            problems.report(
                    Kind.VIOLATION,
                    "%s: a write returned %d after %d was acknowledged"
                            .formatted(key, value, highestBefore));
        }
        if (acknowledged++ == 0) {
            versionMinusValue = version - value;
        } else if (version - value != versionMinusValue) {
            problems.report(
                    Kind.VIOLATION,
                    "%s: value %d has version %d instead of %d"
                            .formatted(key, value, version, value + versionMinusValue));
        }
        highestValue = Math.max(highestValue, value);
    }

    /** Records a write whose outcome is unknown. */
    public synchronized void recordUnknown() {
        unknown++;
    }

    /** Checks the value that the recovered cluster returned, which is 0 if the key is absent. */
    public synchronized void checkFinalValue(long value) {
        String summary =
                "%s: the final value is %d after %d acknowledged and %d unknown writes"
                        .formatted(key, value, acknowledged, unknown);
        if (value < Math.max(acknowledged, highestValue)) {
            problems.report(Kind.LOST, summary);
        } else if (value > acknowledged + unknown) {
            problems.report(Kind.DOUBLED, summary);
        }
    }
}
