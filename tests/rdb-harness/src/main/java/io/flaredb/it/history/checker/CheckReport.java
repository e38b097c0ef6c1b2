package io.flaredb.it.history.checker;

import java.util.List;
import java.util.stream.Collectors;

/**
 * The result of a linearizability check.
 *
 * @param violations one entry for each key whose history is not linearizable
 * @param undecided one entry for each key whose search exceeded the limits
 */
public record CheckReport(
        int keys, int operations, List<Violation> violations, List<Undecided> undecided) {
    /** The overall result. */
    public enum Verdict {
        LINEARIZABLE,
        VIOLATION,
        UNDECIDED
    }

    /**
     * A key whose history is not linearizable.
     *
     * <p>The shortest invalid prefix of the history ends with the return of {@code unplaced}.
     *
     * @param placed length of the longest valid linearization
     * @param lastPlaced the last operations of that linearization, in order
     * @param states possible register states when {@code unplaced} returned
     * @param unplaced the operation whose response is impossible in all of those states
     * @param open other operations that were in flight or had an unknown outcome at that time
     */
    public record Violation(
            String key,
            int placed,
            List<String> lastPlaced,
            List<String> states,
            String unplaced,
            List<String> open) {
        @Override
        public String toString() {
            return "key %s: history is not linearizable\n".formatted(key)
                    + "  the longest valid order has %d operations and ends with\n"
                            .formatted(placed)
                    + lines(lastPlaced)
                    + "  the key is then in one of these states\n"
                    + lines(states)
                    + "  this response is impossible in all of them\n"
                    + lines(List.of(unplaced))
                    + (open.isEmpty()
                            ? ""
                            : "  concurrent operations that do not explain it\n" + lines(open));
        }

        private static String lines(List<String> each) {
            return each.stream().map(line -> "    " + line + "\n").collect(Collectors.joining());
        }
    }

    /** A key whose search exceeded a limit. */
    public record Undecided(String key, Reason reason) {
        /** The limit that was exceeded. */
        public enum Reason {
            TIMEOUT,
            MEMORY
        }
    }

    /** Returns the overall result. A violation takes precedence over undecided keys. */
    public Verdict verdict() {
        if (!violations.isEmpty()) {
            return Verdict.VIOLATION;
        }
        return undecided.isEmpty() ? Verdict.LINEARIZABLE : Verdict.UNDECIDED;
    }

    /** Returns a summary line followed by the violations and undecided keys. */
    @Override
    public String toString() {
        String summary =
                "%s: keys=%d operations=%d violations=%d undecided=%d\n"
                        .formatted(
                                verdict(), keys, operations, violations.size(), undecided.size());
        return summary
                + violations.stream().map(Violation::toString).collect(Collectors.joining())
                + undecided.stream()
                        .map(each -> "key " + each.key() + ": undecided, " + each.reason() + "\n")
                        .collect(Collectors.joining());
    }
}
