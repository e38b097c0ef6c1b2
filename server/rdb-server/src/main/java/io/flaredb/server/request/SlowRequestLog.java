package io.flaredb.server.request;

import io.flaredb.rpc.auth.AuditLog;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.logging.LogBurstLimiter;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.event.Level;

/** Logs remote requests that take a second or longer. It never logs keys or values. Thread-safe. */
final class SlowRequestLog {
    private static final long THRESHOLD_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** Marks an embedded request, for which reading the clock would be a significant cost. */
    private static final long NOT_TIMED = Long.MIN_VALUE;

    private final LogBurstLimiter log;
    private final LongSupplier nanoClock;

    SlowRequestLog(Logger log, LongSupplier nanoClock) {
        this.log = new LogBurstLimiter(log, Level.WARN, "slow requests");
        this.nanoClock = nanoClock;
    }

    /** Returns the start time to pass to {@link #finish}. */
    long start(CallerIdentity caller) {
        return caller.kind() == CallerIdentity.Kind.EMBEDDED ? NOT_TIMED : nanoClock.getAsLong();
    }

    /**
     * Logs a completed request if it was slow.
     *
     * @param regionId 0 if this store has forwarded the request
     * @param error the kind of region error or the failure code, or null after a success
     */
    void finish(
            long startNanos,
            String operation,
            long regionId,
            RequestContext context,
            @Nullable Enum<?> error) {
        long nanos = startNanos == NOT_TIMED ? 0 : nanoClock.getAsLong() - startNanos;
        if (nanos < THRESHOLD_NANOS) {
            return;
        }
        CallerIdentity caller = context.caller();
        log.log(
                "slow request: {} {} took {} ms; result {}; sent by {}{}",
                AuditLog.printable(operation),
                regionId == 0 ? "(forwarded)" : "in region " + Long.toUnsignedString(regionId),
                TimeUnit.NANOSECONDS.toMillis(nanos),
                error == null ? "ok" : error.name().toLowerCase(Locale.ROOT),
                caller,
                caller.address() == null
                        ? ""
                        : " at " + caller.address().toString().replaceFirst("^/", ""));
    }
}
