package io.flaredb.client;

import io.flaredb.client.lease.LeaseId;
import java.time.Duration;
import java.util.Objects;

/**
 * Specifies when the CAS key that a write changes is deleted. A key has a TTL, a lease or neither.
 * A write that has a conflict does not change the expiry.
 *
 * <p>A key is not deleted early, unless most servers start with clocks that are ahead. It remains
 * visible until its region has deleted it, which is late while the region has no leader. Downtime
 * counts for a TTL, but not for a lease. The version of an expired key is never reused.
 */
public sealed interface Expiry {
    /** Keeps the key's deadline or lease. */
    record Keep() implements Expiry {}

    /** Removes the key's TTL or lease. */
    record None() implements Expiry {}

    /** Deletes the key {@code ttl} after the write. */
    record After(Duration ttl) implements Expiry {
        public After {
            Objects.requireNonNull(ttl, "ttl");
        }
    }

    /** Deletes the key {@code ttl} after the write, if the write creates it. */
    record AfterIfCreated(Duration ttl) implements Expiry {
        public AfterIfCreated {
            Objects.requireNonNull(ttl, "ttl");
        }
    }

    /** Deletes the key when the lease ends. */
    record WithLease(LeaseId id) implements Expiry {
        public WithLease {
            Objects.requireNonNull(id, "id");
        }
    }

    /**
     * Returns an expiry that keeps the key's deadline or lease. The TTL does not restart. A key
     * that the write creates does not expire. This is the default of a compare-and-swap, an update
     * and an increment.
     */
    static Expiry keep() {
        return new Keep();
    }

    /**
     * Returns an expiry that removes the key's TTL or lease. This is the default of a put without a
     * version.
     */
    static Expiry none() {
        return new None();
    }

    /**
     * Returns an expiry that deletes the key after a time to live.
     *
     * @param ttl between 1 ms and 10 years, rounded up to milliseconds. Otherwise the write fails
     *     with {@link InvalidRequestException}.
     */
    static Expiry after(Duration ttl) {
        return new After(ttl);
    }

    /**
     * Like {@link #after} if the write creates the key, and like {@link #keep} otherwise. A key
     * whose TTL has passed is deleted before the write. A fixed-window rate limiter is therefore
     * one call:
     *
     * <pre>{@code
     * boolean allowed = cas.increment(user, 1, Expiry.afterIfCreated(window)).value() <= limit;
     * }</pre>
     */
    static Expiry afterIfCreated(Duration ttl) {
        return new AfterIfCreated(ttl);
    }

    /**
     * Returns an expiry that attaches the key to a lease. The write fails with {@link
     * LeaseEndedException} if the lease has ended.
     */
    static Expiry lease(LeaseId id) {
        return new WithLease(id);
    }
}
