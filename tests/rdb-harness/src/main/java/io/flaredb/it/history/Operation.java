package io.flaredb.it.history;

import java.util.Optional;

/**
 * One client operation on one key, with the interval in which it may have taken effect.
 *
 * @param client number of the calling client; used only in reports
 * @param calledAt call time; unique among all events of the history
 * @param returnedAt return time, also unique and later than {@code calledAt}; {@link #NEVER} if the
 *     outcome is unknown
 * @param output the response; if empty, the operation may take effect at any time after its call,
 *     or never
 */
public record Operation<I, O>(
        int client, String key, long calledAt, long returnedAt, I input, Optional<O> output) {
    /** The return time of an operation with an unknown outcome. */
    public static final long NEVER = Long.MAX_VALUE;

    public Operation {
        if (returnedAt <= calledAt) {
            throw new IllegalArgumentException(
                    "called at " + calledAt + " and returned at " + returnedAt);
        }
        if (output.isEmpty() != (returnedAt == NEVER)) {
            throw new IllegalArgumentException(
                    "returned at " + returnedAt + " with output " + output);
        }
    }

    /** Creates a completed operation. */
    public static <I, O> Operation<I, O> returned(
            int client, String key, long calledAt, long returnedAt, I input, O output) {
        return new Operation<>(client, key, calledAt, returnedAt, input, Optional.of(output));
    }

    /** Creates an operation with an unknown outcome. */
    public static <I, O> Operation<I, O> unknown(int client, String key, long calledAt, I input) {
        return new Operation<>(client, key, calledAt, NEVER, input, Optional.empty());
    }

    /** Returns whether the client never received a response. */
    public boolean isUnknown() {
        return output.isEmpty();
    }

    @Override
    public String toString() {
        String ended =
                output.map(known -> " -> " + known + " at " + returnedAt).orElse(" -> unknown");
        return "client " + client + " at " + calledAt + ": " + input + ended;
    }
}
