package io.flaredb.net.flow;

import com.google.common.collect.Comparators;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/** The time at which an operation times out. Thread-safe. */
public final class Deadline {
    private final long atNanos; // based on System.nanoTime
    private final Duration timeout;
    private final @Nullable BooleanSupplier cancelled;
    private final LongSupplier minAttemptNanos;
    private final @Nullable LongSupplier restartNanos;

    private Deadline(
            Duration timeout, @Nullable BooleanSupplier cancelled, LongSupplier minAttemptNanos) {
        this.minAttemptNanos = minAttemptNanos;
        this.atNanos = System.nanoTime() + timeout.toNanos();
        this.timeout = timeout;
        this.cancelled = cancelled;
        this.restartNanos = null;
    }

    private Deadline(Deadline original, LongSupplier restartNanos) {
        this.minAttemptNanos = original.minAttemptNanos;
        this.atNanos = original.atNanos;
        this.timeout = original.timeout;
        this.cancelled = original.cancelled;
        this.restartNanos = restartNanos;
    }

    /** Returns a deadline that expires {@code timeout} from now. */
    public static Deadline after(Duration timeout) {
        return new Deadline(timeout, null, () -> 0);
    }

    /**
     * Returns a deadline that also expires when the operation is cancelled. The operation then
     * starts no further attempt, and abandons the current one.
     *
     * @param cancelled must be thread-safe and must not block
     */
    public static Deadline after(Duration timeout, BooleanSupplier cancelled) {
        return new Deadline(timeout, cancelled, () -> 0);
    }

    /** Returns the remaining time, which is zero or negative once the deadline has expired. */
    public long remainingNanos() {
        if (isCancelled()) {
            return 0;
        }
        long now = System.nanoTime();
        return restartNanos == null
                ? atNanos - now
                : Math.max(atNanos - now, timeout.toNanos() - (now - restartNanos.getAsLong()));
    }

    /** Returns whether the deadline can expire early. */
    public boolean isCancellable() {
        return cancelled != null;
    }

    public boolean isCancelled() {
        return cancelled != null && cancelled.getAsBoolean();
    }

    public boolean isExpired() {
        return remainingNanos() <= 0;
    }

    /** Returns a new deadline with the same timeout, starting now. */
    public Deadline renewed() {
        return new Deadline(timeout, cancelled, minAttemptNanos);
    }

    /**
     * Returns a deadline whose timeout starts again at a time that can advance. It is never earlier
     * than this one.
     *
     * @param nanoTime must be thread-safe and must not block
     */
    public Deadline restartingAt(LongSupplier nanoTime) {
        return new Deadline(this, nanoTime);
    }

    /** Returns this deadline, or one that expires after the limit if that is earlier. */
    public Deadline atMost(Duration limit) {
        return remainingNanos() < limit.toNanos() ? this : after(limit);
    }

    /** Like {@link #renewed}, but at least a second, so that an unknown outcome can be resolved. */
    public Deadline forResolution() {
        return new Deadline(
                Comparators.max(timeout, Duration.ofSeconds(1)), cancelled, minAttemptNanos);
    }

    /** Like {@link #renewed}, with a lower limit for the per-attempt timeout. For tests. */
    public Deadline withMinAttemptNanos(LongSupplier nanos) {
        return new Deadline(timeout, cancelled, nanos);
    }

    /** Returns the lower limit for the timeout of an attempt that starts now. */
    public long minAttemptNanos() {
        return minAttemptNanos.getAsLong();
    }

    /** Returns the total timeout. */
    public long timeoutNanos() {
        return timeout.toNanos();
    }

    /** Formats the total timeout, such as "5 s" or "250 ms". */
    public String timeoutText() {
        long millis = timeout.toMillis();
        return millis % 1_000 == 0 ? millis / 1_000 + " s" : millis + " ms";
    }

    /** Returns the suffix for timeout messages, such as " (gave up after 5 s)". */
    public String timeoutSuffix() {
        return " (gave up after " + timeoutText() + ")";
    }

    /**
     * Like {@link #timeoutSuffix}, for a timeout that would be attributed to a server. If the
     * client noticed the deadline late, it was not running and may have missed a response.
     */
    public String remoteTimeoutSuffix() {
        long lateSeconds = Duration.ofNanos(-remainingNanos()).toSeconds();
        return lateSeconds < 1
                ? timeoutSuffix()
                : " (gave up after "
                        + timeoutText()
                        + "; the client itself was paused or busy until "
                        + lateSeconds
                        + " s after the deadline)";
    }
}
