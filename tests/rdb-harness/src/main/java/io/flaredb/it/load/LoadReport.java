package io.flaredb.it.load;

import io.flaredb.client.FlareDbException;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.LongAdder;

/**
 * Collects the operation counts of a load and the consistency violations that it detects. This
 * class is thread-safe.
 */
public final class LoadReport {
    /** The kind of a violation. */
    public enum Kind {
        /** An acknowledged write was lost, or a read returned data that was never written. */
        LOST_WRITE,
        /** A version decreased or was reused for a different value. */
        WRONG_VERSION,
        /**
         * A timestamp was issued twice, or did not exceed one that was issued before the request.
         */
        WRONG_TIMESTAMP,
        /** An operation threw an exception that the API does not allow. */
        UNEXPECTED_ERROR
    }

    /** A single violation. */
    public record Violation(Kind kind, String description) {}

    private static final int MAX_RECORDED_FAILURES = 20;

    private final Queue<Violation> violations = new ConcurrentLinkedQueue<>();
    private final Queue<String> failures = new ConcurrentLinkedQueue<>();
    private final LongAdder acknowledged = new LongAdder();
    private final LongAdder unknown = new LongAdder();
    private final LongAdder rejected = new LongAdder();
    private final LongAdder timestamps = new LongAdder();

    void addViolation(Kind kind, String description) {
        violations.add(new Violation(kind, description));
    }

    void acknowledged() {
        acknowledged.increment();
    }

    void unknown(FlareDbException failure) {
        unknown.increment();
        recordFailure(failure);
    }

    void rejected(FlareDbException failure) {
        rejected.increment();
        recordFailure(failure);
    }

    private void recordFailure(FlareDbException failure) {
        if (failures.size() < MAX_RECORDED_FAILURES) {
            failures.add(failure.toString());
        }
    }

    /** Returns the exceptions of the first failed operations. */
    public List<String> firstFailures() {
        return List.copyOf(failures);
    }

    void timestamps(int count) {
        timestamps.add(count);
    }

    public List<Violation> violations() {
        return List.copyOf(violations);
    }

    /** Returns the number of acknowledged writes. */
    public long acknowledgedWrites() {
        return acknowledged.sum();
    }

    /** Returns the number of operations that were rejected, timed out or had an unknown outcome. */
    public long failedOperations() {
        return unknown.sum() + rejected.sum();
    }

    public long timestampsReceived() {
        return timestamps.sum();
    }

    /** Returns a one-line summary of all counts. */
    public String summary() {
        Map<Kind, Integer> counts = new EnumMap<>(Kind.class);
        violations.forEach(violation -> counts.merge(violation.kind(), 1, Integer::sum));
        return "acknowledged=%d unknown=%d rejected=%d timestamps=%d lost=%d wrong-versions=%d"
                        .formatted(
                                acknowledged.sum(),
                                unknown.sum(),
                                rejected.sum(),
                                timestamps.sum(),
                                counts.getOrDefault(Kind.LOST_WRITE, 0),
                                counts.getOrDefault(Kind.WRONG_VERSION, 0))
                + " repeated-timestamps=%d unexpected-errors=%d"
                        .formatted(
                                counts.getOrDefault(Kind.WRONG_TIMESTAMP, 0),
                                counts.getOrDefault(Kind.UNEXPECTED_ERROR, 0));
    }
}
