package io.flaredb.it.simulation.etcd;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.it.simulation.world.World;

/** One lease, from its grant to its end. A later grant of the same ID is another lease. */
final class ModelLease {
    private final World world;
    private final long id;
    private final long ttlSeconds;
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

    /** The TTL of an acknowledged grant or renewal counts from the time when it was sent. */
    void onAcknowledged(long sentNanos) {
        // The region time is rounded to milliseconds.
        promisedUntilNanos =
                Math.max(promisedUntilNanos, sentNanos + ttlSeconds * SECOND - MILLISECOND);
        check();
    }

    void onExpired() {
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
