package io.flaredb.client.scripted;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.internal.factory.DefaultFlareDb;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.net.flow.Deadline;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Lets a test decide when the attempts and the operations of its clients time out. By default an
 * attempt outlasts any pause of the JVM, so a pause adds no call. Thread-safe.
 */
public final class ScriptedDeadlines {
    private static final Duration PATIENT_ATTEMPT = Duration.ofSeconds(15);

    private final AtomicBoolean expired = new AtomicBoolean();
    private volatile @Nullable BooleanSupplier expiry;
    private volatile BooleanSupplier hedges = () -> false;
    private volatile Duration minAttempt = PATIENT_ATTEMPT;
    private volatile @Nullable Duration timeout;

    /** Creates a client. {@link #expireAtRetryAfter} needs options without metrics. */
    public FlareDb connect(String endpoints, FlareDbOptions options) {
        ClientMetrics retries =
                new ClientMetrics() {
                    @Override
                    public void requestRetried() {
                        BooleanSupplier condition = expiry;
                        if (condition != null && condition.getAsBoolean()) {
                            expire();
                        }
                    }
                };
        return DefaultFlareDb.connect(
                endpoints,
                options.metrics() == ClientMetrics.NONE ? options.withMetrics(retries) : options,
                this::after);
    }

    /** Returns the deadline of an operation that starts now. */
    public Deadline after(Duration configured) {
        Duration fixed = timeout;
        Duration total = fixed == null ? configured : fixed;
        return (expiry == null ? Deadline.after(total) : Deadline.after(total, expired::get))
                .withMinAttemptNanos(() -> hedges.getAsBoolean() ? 0 : minAttempt.toNanos());
    }

    /** Gives all further attempts the client's real per-attempt timeout. */
    public void hedge() {
        hedgeWhile(() -> true);
    }

    /** Gives the real per-attempt timeout to the attempts that start while a condition holds. */
    public void hedgeWhile(BooleanSupplier condition) {
        hedges = condition;
    }

    /** Lets further attempts time out after this time, which should exceed a pause. */
    public void hedgeAfter(Duration attempt) {
        minAttempt = attempt;
    }

    /** Gives further operations a real timeout, and their attempts the real per-attempt timeout. */
    public void timeOutAfter(Duration total) {
        timeout = total;
        hedge();
    }

    /** Lets further operations reach their deadline at the first retry that finds a condition. */
    public void expireAtRetryAfter(BooleanSupplier condition) {
        expiry = condition;
    }

    /** Expires the operations that have started since {@link #expireAtRetryAfter}. */
    public void expire() {
        expired.set(true);
    }

    /** Restores the defaults. */
    public void reset() {
        expiry = null;
        expired.set(false);
        hedges = () -> false;
        minAttempt = PATIENT_ATTEMPT;
        timeout = null;
    }

    /** Returns the pattern of the message after a real timeout, which also reports a pause. */
    public static String gaveUp(String reason, String timeoutText) {
        return Pattern.quote(reason + " (gave up after " + timeoutText)
                + "(; the client itself was paused or busy until \\d+ s after the deadline)?\\)";
    }
}
