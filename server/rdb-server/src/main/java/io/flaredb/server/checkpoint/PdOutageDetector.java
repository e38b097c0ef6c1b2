package io.flaredb.server.checkpoint;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.placement.GrpcPdClient;
import io.flaredb.server.placement.PdException;
import java.time.Duration;
import java.util.concurrent.CancellationException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/**
 * Distinguishes a lost placement driver (PD) from one that is electing a leader. Thread-safe.
 *
 * <p>An outage starts with a failed probe. It ends with any successful call to PD, such as a
 * heartbeat. Only the first request of a rebuild therefore has to wait.
 */
final class PdOutageDetector {
    /** Ten election timeouts of PD. */
    private static final Duration MIN_OUTAGE = Duration.ofSeconds(5);

    private static final Duration PROBE_INTERVAL = Duration.ofMillis(100);

    private final GrpcPdClient pd;
    private final TimeSource clock;

    @GuardedBy("this")
    private long successfulCallsAtOutageStart = -1;

    @GuardedBy("this")
    private long outageStartNanos;

    PdOutageDetector(GrpcPdClient pd, TimeSource clock) {
        this.pd = pd;
        this.clock = clock;
    }

    /**
     * Probes PD at least once, and blocks until the result is known.
     *
     * @return true if the outage has lasted for {@link #MIN_OUTAGE}, false if a leader responds
     * @throws CancellationException if the request is cancelled first
     */
    boolean confirmOutage(long clusterId, BooleanSupplier isCancelled) {
        while (!reachesLeader(clusterId)) {
            if (isCancelled.getAsBoolean()) {
                throw new CancellationException("the request was cancelled");
            }
            if (recordFailedProbe() >= MIN_OUTAGE.toNanos()) {
                return true;
            }
            LockSupport.parkNanos(PROBE_INTERVAL.toNanos());
        }
        return false;
    }

    private boolean reachesLeader(long clusterId) {
        try {
            pd.stores(clusterId);
            return true;
        } catch (PdException e) {
            return false;
        }
    }

    /** Returns the duration of the current outage in nanoseconds. */
    private synchronized long recordFailedProbe() {
        long successfulCalls = pd.successfulCalls();
        long nowNanos = clock.nanoTime();
        if (successfulCalls != successfulCallsAtOutageStart) {
            successfulCallsAtOutageStart = successfulCalls;
            outageStartNanos = nowNanos;
        }
        return nowNanos - outageStartNanos;
    }
}
