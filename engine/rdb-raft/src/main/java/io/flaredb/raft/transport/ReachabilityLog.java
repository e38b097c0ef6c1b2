package io.flaredb.raft.transport;

import com.google.common.base.Throwables;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.slf4j.Logger;

/**
 * Logs once when another server stops responding to Raft heartbeats and vote requests, and once
 * when it responds again. This needs no placement driver. Thread-safe.
 */
final class ReachabilityLog {
    /** Shorter outages are normal, for example while the servers of a cluster stop together. */
    private static final long GRACE_NANOS = TimeUnit.SECONDS.toNanos(3);

    /** Applies to a server that has never responded, which may still be starting. */
    private static final long FIRST_CONTACT_GRACE_NANOS = TimeUnit.SECONDS.toNanos(15);

    /**
     * Exceeds the longest interval between vote requests. A follower sends no requests, so it does
     * not see an outage end, and a later failure begins a new outage.
     */
    private static final long MAX_GAP_NANOS = TimeUnit.MINUTES.toNanos(2);

    private final Logger log;
    private final String server;
    private final LongSupplier nanoClock;

    private volatile boolean responding;

    // Guarded by this.
    private boolean hasResponded;
    private boolean failing;
    private boolean reported;
    private long firstFailureNanos;
    private long lastFailureNanos;

    /**
     * @param server names the other server and its address
     */
    ReachabilityLog(Logger log, String server, LongSupplier nanoClock) {
        this.log = log;
        this.server = server;
        this.nanoClock = nanoClock;
    }

    void onResponse() {
        if (responding) {
            return;
        }
        synchronized (this) {
            if (reported) {
                log.info("{} is reachable again", server);
            }
            responding = true;
            hasResponded = true;
            failing = false;
            reported = false;
        }
    }

    synchronized void onFailure(Throwable cause) {
        long now = nanoClock.getAsLong();
        if (!failing || now - lastFailureNanos > MAX_GAP_NANOS) {
            responding = false;
            failing = true;
            reported = false;
            firstFailureNanos = now;
        }
        lastFailureNanos = now;
        long outageNanos = now - firstFailureNanos;
        if (!reported && outageNanos >= (hasResponded ? GRACE_NANOS : FIRST_CONTACT_GRACE_NANOS)) {
            reported = true;
            Throwable root = Throwables.getRootCause(cause);
            String reason = root.getMessage() == null ? root.toString() : root.getMessage();
            log.warn(
                    "{} is unreachable; Raft requests have failed for {} s: {}",
                    server,
                    TimeUnit.NANOSECONDS.toSeconds(outageNanos),
                    reason.replace(server + ": ", ""));
        }
    }
}
