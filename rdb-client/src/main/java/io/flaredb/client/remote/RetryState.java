package io.flaredb.client.remote;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.client.retry.AttemptTimeouts;
import io.flaredb.client.retry.Deadline;
import io.flaredb.client.retry.RetryLoop;
import io.flaredb.client.retry.RetryableException;
import io.flaredb.client.routing.Route;
import io.flaredb.client.session.SessionExpiredException;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * What one operation went through so far: how long its next attempt may take, and what each store
 * had to say. Its attempts begin one after the other; the parts of a batch have one each.
 */
final class RetryState {
    /** On a slow line a large request takes long to send, and as long again if sent elsewhere. */
    private static final long SLOW_BYTES_PER_SECOND = 1 << 20;

    private static final int LARGE_PART = 2; // of the timeout, at most

    private final Deadline deadline;
    private final Function<SessionExpiredException, RuntimeException> ifForgotten;
    private @Nullable Map<Long, String> failures; // by store; null: none, as nearly always
    private int hanging;

    @GuardedBy("this") // one that was overtaken ends beside the others
    private int unanswered;

    private RetryLoop.@Nullable AttemptContext turn; // null: they do not overlap

    RetryState(Deadline deadline) {
        this(deadline, forgotten -> forgotten);
    }

    /**
     * @param ifForgotten says what an attempt fails with whose number a region has forgotten
     */
    RetryState(Deadline deadline, Function<SessionExpiredException, RuntimeException> ifForgotten) {
        this.deadline = deadline;
        this.ifForgotten = ifForgotten;
    }

    /** To be called for each, with what the loop tells it. */
    RetryState bind(RetryLoop.AttemptContext turn) {
        this.turn = turn;
        return this;
    }

    /** Lets the next one begin while the last one may still be answered. */
    void goOn(RetryableException why) {
        Objects.requireNonNull(turn).goOn(why);
    }

    /** Runs an action once the operation has ended, if they may overlap. */
    void whenOver(Runnable action) {
        if (turn != null) {
            turn.whenOver(action);
        }
    }

    Deadline deadline() {
        return deadline;
    }

    /**
     * How long to wait for one store before another is asked.
     *
     * @param bytes to be sent until then
     */
    long patienceNanos(long bytes) {
        long nanos = AttemptTimeouts.nanos(deadline, hanging);
        long sendingNanos = TimeUnit.SECONDS.toNanos(bytes) / SLOW_BYTES_PER_SECOND;
        return Math.max(
                nanos, Math.min(nanos + sendingNanos, deadline.timeoutNanos() / LARGE_PART));
    }

    /** Whether the timeout is too short for a second store to be asked. */
    boolean isOnlyOne() {
        return deadline.timeoutNanos() <= AttemptTimeouts.MIN_NANOS;
    }

    /** The last attempt was cut short. */
    void wasCut() {
        hanging++;
    }

    /** An attempt has no answer and may have been carried out, or may still be. Once for each. */
    synchronized void mayHaveBeenSent() {
        unanswered++;
    }

    /** One of those, which went on while others were made, was answered with a region error. */
    synchronized void wasRefusedAfterAll() {
        unanswered--;
    }

    RuntimeException forgotten(SessionExpiredException forgotten) {
        return ifForgotten.apply(forgotten);
    }

    /** False: the operation has surely had no effect, whatever its last attempt came to. */
    synchronized boolean mayHaveBeenApplied() {
        return unanswered > 0;
    }

    /**
     * Notes why an attempt failed.
     *
     * @param what to be read behind the store's name
     * @return why the operation failed so far, for a person
     */
    String note(Route route, String what) {
        Map<Long, String> noted = failures;
        if (noted == null) {
            noted = new LinkedHashMap<>();
            failures = noted;
        }
        noted.remove(route.storeId()); // to the end
        noted.put(route.storeId(), route.store() + " " + what);
        if (noted.size() == 1) {
            return route.store() + " " + what;
        }
        return (route.isStaleRead() ? "no replica of region " : "no leader of region ")
                + Long.toUnsignedString(route.regionId())
                + " answers: "
                + String.join("; ", noted.values());
    }
}
