package io.flaredb.server.apply;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Delays the snapshots of a store that was frozen or partitioned, until the placement driver (PD)
 * has accepted a heartbeat again. The cluster's history may have forked meanwhile, and a snapshot
 * would then replace the only copy of acknowledged writes. The delay is bounded, because replicas
 * must catch up during a PD outage too. Thread-safe.
 */
public final class InstallGate {
    private static final long MAX_HEARTBEAT_AGE_NANOS = Duration.ofSeconds(5).toNanos();
    private static final long MAX_DELAY_NANOS = Duration.ofSeconds(10).toNanos();

    private final LongSupplier nanoTime;

    @GuardedBy("this")
    private long heartbeatNanos;

    @GuardedBy("this")
    private @Nullable Long delayingSinceNanos;

    /** Creates the gate of a store that has just registered. */
    public InstallGate(LongSupplier nanoTime) {
        this.nanoTime = nanoTime;
        this.heartbeatNanos = nanoTime.getAsLong();
    }

    /** Records the time at which an accepted heartbeat was sent. */
    public synchronized void onHeartbeatAccepted(long sentNanos) {
        heartbeatNanos = sentNanos;
        delayingSinceNanos = null;
    }

    /** Throws {@link IllegalStateException} if the leader must offer its snapshot again later. */
    synchronized void check() {
        long nowNanos = nanoTime.getAsLong();
        if (nowNanos - heartbeatNanos <= MAX_HEARTBEAT_AGE_NANOS) {
            return;
        }
        if (delayingSinceNanos == null) {
            delayingSinceNanos = nowNanos;
        }
        if (nowNanos - delayingSinceNanos < MAX_DELAY_NANOS) {
            throw new IllegalStateException(
                    "the store is waiting for the placement driver to accept a heartbeat");
        }
    }
}
