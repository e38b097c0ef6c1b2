package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;

/** The condition under which a stored CAS key is deleted. A permanent key has none. */
public sealed interface KeyExpiry {

    /**
     * The key expires after a point in region time.
     *
     * @param regionTimeMillis not negative
     */
    record Deadline(long regionTimeMillis) implements KeyExpiry {
        public Deadline {
            if (regionTimeMillis < 0) {
                throw new IllegalArgumentException(
                        "deadline is " + regionTimeMillis + " ms; it must be at least 0");
            }
        }

        /** Returns the deadline that is {@code ttlMillis} after {@code nowMillis}. */
        public static Deadline after(long nowMillis, long ttlMillis) {
            return new Deadline(nowMillis + Math.min(ttlMillis, Long.MAX_VALUE - nowMillis));
        }

        /**
         * Returns whether the deadline is before {@code nowMillis}. An equal time is not
         * sufficient, because region time is rounded down to milliseconds.
         */
        public boolean hasPassed(long nowMillis) {
            return nowMillis > regionTimeMillis;
        }

        /** Returns the time from {@code nowMillis} to the deadline, or 0 if it has passed. */
        public long remainingMillis(long nowMillis) {
            return Math.max(0, regionTimeMillis - nowMillis);
        }

        /** Converts this deadline to another region's time, given the same instant in both. */
        public Deadline rebased(long fromMillis, long toMillis) {
            return after(toMillis, remainingMillis(fromMillis));
        }
    }

    /**
     * The key expires when a lease ends. The lease may belong to any region.
     *
     * @param leaseId {@link ExpiryLimits#LEASE_ID_BYTES} bytes
     */
    record Attached(Bytes leaseId) implements KeyExpiry {

        public Attached {
            checkLeaseId(leaseId);
        }

        /** Throws {@link IllegalArgumentException} unless the ID has the right size. */
        public static void checkLeaseId(Bytes leaseId) {
            String problem = ExpiryLimits.leaseIdProblem(leaseId.size());
            if (problem != null) {
                throw new IllegalArgumentException(problem);
            }
        }
    }
}
