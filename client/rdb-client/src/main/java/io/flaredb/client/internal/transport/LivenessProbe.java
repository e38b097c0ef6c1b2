package io.flaredb.client.internal.transport;

import com.google.common.primitives.Longs;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.tunnel.CheckRouteRequest;
import io.flaredb.proto.tunnel.TunnelGrpc;
import io.grpc.Channel;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Distinguishes a slow store from a failed one, for all requests on one connection. Thread-safe.
 *
 * <p>While requests are late, one CheckRoute call at a time asks whether the store still leads
 * their regions. An overloaded store does not queue that call. An attempt times out only if the
 * connection is silent or the store does not confirm its leadership. Otherwise, another attempt
 * would only add to the store's load.
 */
public final class LivenessProbe {
    /**
     * Replaces the region ID of a request that needs no leader. Such a request waits only while the
     * store responds to other requests.
     */
    public static final long ANY_REPLICA = 0;

    /**
     * Replaces the region ID of a request that the store forwards. No store confirms it, because a
     * responsive store may be unable to reach the leader.
     */
    public static final long FORWARDED = -1;

    private static final long PROBE_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(10);
    private static final long PEAK_MEMORY_NANOS = TimeUnit.SECONDS.toNanos(15);
    private static final long SLOW_NANOS = TimeUnit.MILLISECONDS.toNanos(250);
    private static final long MAX_SLOW_NANOS = TimeUnit.SECONDS.toNanos(4);
    private static final int GRACE_FACTOR = 3;
    private static final int MAX_REGIONS_PER_PROBE = 1_024;

    private final Channel channel;
    private final ChannelActivityInterceptor activity;
    private volatile long reconnectedNanos = System.nanoTime();
    private volatile long succeededNanos = reconnectedNanos;

    @GuardedBy("this")
    private final Set<Long> nextRegions = new HashSet<>();

    /** When the store last failed to confirm its leadership, by region ID. */
    @GuardedBy("this")
    private final Map<Long, Long> unconfirmedNanos = new HashMap<>();

    @GuardedBy("this")
    private boolean probing;

    @GuardedBy("this")
    private long peakRoundTripNanos;

    @GuardedBy("this")
    private long peakNanos = reconnectedNanos;

    @GuardedBy("this")
    private long probedNanos = reconnectedNanos - PROBE_TIMEOUT_NANOS;

    LivenessProbe(Channel channel, ChannelActivityInterceptor activity) {
        this.channel = channel;
        this.activity = activity;
    }

    /** Returns how long an attempt waits before its first {@link #check}. */
    static long firstCheckNanos(long attemptTimeoutNanos) {
        return attemptTimeoutNanos / 4;
    }

    /** Runs an action if an attempt that starts now times out before it completes. */
    public void monitor(
            CompletableFuture<?> attempt,
            long regionId,
            long attemptTimeoutNanos,
            Timer timer,
            Runnable onTimeout) {
        long startNanos = System.nanoTime();
        timer.poll(
                attempt,
                firstCheckNanos(attemptTimeoutNanos),
                () ->
                        check(
                                regionId,
                                startNanos,
                                attemptTimeoutNanos,
                                predatesReconnect(startNanos)),
                onTimeout);
    }

    /**
     * Checks an attempt that has no response yet, and sends a probe if one is due.
     *
     * @param isUnprobed whether probes say nothing about the attempt, because its socket has been
     *     replaced or its stream has not connected
     * @return the time until the next check, or at most 0 if the attempt has timed out
     */
    long check(long regionId, long startNanos, long attemptTimeoutNanos, boolean isUnprobed) {
        long now = System.nanoTime();
        long silentNanos = Math.min(now - startNanos, activity.nanosSinceBulkRead());
        long toleratedNanos = attemptTimeoutNanos + graceNanos(now, attemptTimeoutNanos);
        if (isUnprobed) {
            return toleratedNanos - silentNanos;
        }
        if (regionId == ANY_REPLICA) {
            return attemptTimeoutNanos - Math.min(silentNanos, activity.nanosSinceResponse());
        }
        synchronized (this) {
            if (nextRegions.size() < MAX_REGIONS_PER_PROBE) {
                nextRegions.add(regionId);
            }
            long quietNanos = quietNanos(now, startNanos, attemptTimeoutNanos);
            if (quietNanos > 0 && !isUnconfirmedSince(regionId, startNanos)) {
                return quietNanos;
            }
        }
        probe(firstCheckNanos(attemptTimeoutNanos));
        long halfNanos = attemptTimeoutNanos / 2;
        synchronized (this) {
            if (!isUnconfirmedSince(regionId, startNanos)) {
                // The probe gets half of the timeout even if this client was late in sending it.
                silentNanos =
                        Longs.min(
                                silentNanos,
                                activity.nanosSinceRead(),
                                halfNanos + now - probedNanos);
                return Math.min(halfNanos, toleratedNanos - silentNanos);
            }
        }
        return Math.min(halfNanos, attemptTimeoutNanos - silentNanos);
    }

    /**
     * Returns for how much longer an attempt needs no probe. The probes of many clients would
     * otherwise outnumber their requests.
     */
    private synchronized long quietNanos(long now, long startNanos, long attemptTimeoutNanos) {
        boolean isConfirmed = succeededNanos - startNanos > 0;
        long slownessNanos =
                isConfirmed ? succeededNanos - startNanos : isSlow() ? peakRoundTripNanos : 0;
        return Math.min(GRACE_FACTOR * slownessNanos, 2 * attemptTimeoutNanos)
                - (now - (isConfirmed ? succeededNanos : startNanos));
    }

    private synchronized boolean isUnconfirmedSince(long regionId, long nanoTime) {
        Long unconfirmed = unconfirmedNanos.get(regionId);
        return unconfirmed != null && unconfirmed - nanoTime >= 0;
    }

    /**
     * Returns whether the server's recent slowness explains its silence, so that a new connection
     * would not help.
     */
    synchronized boolean isSlow() {
        long now = System.nanoTime();
        return peakRoundTripNanos > SLOW_NANOS
                && now - peakNanos < PEAK_MEMORY_NANOS
                && !(probing
                        && now - probedNanos
                                > Math.min(2 * GRACE_FACTOR * peakRoundTripNanos, MAX_SLOW_NANOS));
    }

    /** A server that has recently been slow to respond to a probe may be silent for longer. */
    private synchronized long graceNanos(long now, long attemptTimeoutNanos) {
        long excessNanos = peakRoundTripNanos - firstCheckNanos(attemptTimeoutNanos);
        return excessNanos <= 0 || now - peakNanos > PEAK_MEMORY_NANOS
                ? 0
                : Math.min(GRACE_FACTOR * excessNanos, 2 * attemptTimeoutNanos);
    }

    private synchronized void recordRoundTrip(long nanos) {
        if (nanos > peakRoundTripNanos || succeededNanos - peakNanos > PEAK_MEMORY_NANOS) {
            peakRoundTripNanos = nanos;
            peakNanos = succeededNanos;
        }
    }

    /** Sends a probe, unless one is in flight or was sent within this interval. */
    public void probe(long intervalNanos) {
        long now = System.nanoTime();
        CheckRouteRequest request;
        synchronized (this) {
            if (probing || now - probedNanos < intervalNanos) {
                return;
            }
            request = CheckRouteRequest.newBuilder().addAllRegionIds(nextRegions).build();
            nextRegions.clear();
            probing = true;
            probedNanos = now;
        }
        Futures.started(() ->
                        UnaryCall.start(
                                        channel,
                                        TunnelGrpc.getCheckRouteMethod(),
                                        request,
                                        PROBE_TIMEOUT_NANOS)
                                .result())
                .whenComplete((response, error) -> {
                    if (error == null) {
                        succeededNanos = System.nanoTime();
                        recordRoundTrip(succeededNanos - now);
                    }
                    onProbed(
                            now,
                            request.getRegionIdsList(),
                            error == null ? response.getLedRegionIdsList() : List.of());
                });
    }

    /** Returns whether the server has responded to a probe since a time. */
    public boolean hasSucceededSince(long nanoTime) {
        return succeededNanos - nanoTime > 0;
    }

    private synchronized void onProbed(long sentNanos, List<Long> asked, List<Long> led) {
        if (sentNanos == probedNanos) {
            long now = System.nanoTime();
            probing = false;
            unconfirmedNanos.values().removeIf(time -> now - time > PROBE_TIMEOUT_NANOS);
            asked.forEach(regionId -> unconfirmedNanos.put(regionId, now));
            led.forEach(unconfirmedNanos::remove);
        }
    }

    /** Records that new calls use a new socket. The probe in flight may never complete. */
    synchronized void onReconnect() {
        reconnectedNanos = System.nanoTime();
        probing = false;
    }

    boolean predatesReconnect(long nanoTime) {
        return nanoTime - reconnectedNanos < 0;
    }
}
