package io.flaredb.it.simulation.etcd;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.it.simulation.world.World;
import java.util.NavigableSet;
import java.util.TreeSet;

/** One lease, from its grant to its end. A later grant of the same ID is another lease. */
final class ModelLease {
    private static final long MIN_GRACE_MILLIS = 5_000;
    private static final int MAX_GRACE_PERIODS = 3;

    private final World world;
    private final long id;
    private final long ttlSeconds;

    /** The ends of the outages since the last renewal, in region time. */
    private final NavigableSet<Long> outages = new TreeSet<>();

    private long renewedAtMillis;
    private long promisedUntilNanos;
    private long expiredAtNanos = Long.MAX_VALUE;

    ModelLease(World world, long id, long ttlSeconds) {
        this.world = world;
        this.id = id;
        this.ttlSeconds = ttlSeconds;
    }

    long ttlSeconds() {
        return ttlSeconds;
    }

    /** Returns the time before which clients may rely on the lease. */
    long promisedUntilNanos() {
        return promisedUntilNanos;
    }

    void onRenewed(long regionMillis) {
        if (renewedAtMillis != 0 && regionMillis >= renewedAtMillis + 1_000 * ttlSeconds) {
            world.reached("etcd lease is renewed after its deadline");
        }
        renewedAtMillis = regionMillis;
        outages.clear();
    }

    /** Learns the last outage of a leader that wants to end the lease. */
    void onDue(long outageEndMillis) {
        if (outageEndMillis > renewedAtMillis) {
            world.reached("etcd lease is due after an outage");
            outages.add(outageEndMillis);
        }
    }

    /** The TTL of an acknowledged grant or renewal counts from the time when it was sent. */
    void onAcknowledged(long sentNanos) {
        // The region time is rounded to milliseconds.
        promisedUntilNanos =
                Math.max(promisedUntilNanos, sentNanos + ttlSeconds * SECOND - MILLISECOND);
        check();
    }

    void onExpired(long regionMillis) {
        if (!outages.isEmpty()
                && outages.size() <= MAX_GRACE_PERIODS
                && regionMillis < outages.last() + MIN_GRACE_MILLIS) {
            world.fail("the etcd lease " + id + " expired in its grace period");
        }
        world.reached("etcd lease expired");
        expiredAtNanos = world.nowNanos();
        check();
    }

    private void check() {
        if (expiredAtNanos < promisedUntilNanos) {
            world.fail(
                    "the etcd lease %d expired %d ms early"
                            .formatted(id, (promisedUntilNanos - expiredAtNanos) / MILLISECOND));
        }
    }
}
