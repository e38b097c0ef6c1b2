package io.flaredb.it.simulation.cas;

import com.google.protobuf.ByteString;
import io.flaredb.proto.kv.ExpiryChange;
import org.jspecify.annotations.Nullable;

/** A put or a deletion of one key that a client has sent, and its outcome as far as it is known. */
final class Write {
    /** The expected version of an unconditional write. */
    static final long ANY = -1;

    /**
     * When a key may disappear without a deletion.
     *
     * @param deadlineNanos the earliest end of its TTL, or {@link Long#MAX_VALUE} without one
     */
    record Lifetime(long deadlineNanos, @Nullable LeaseHistory lease) {
        static final Lifetime PERMANENT = new Lifetime(Long.MAX_VALUE, null);

        boolean hasTtl() {
            return deadlineNanos != Long.MAX_VALUE;
        }

        boolean mustEnd() {
            return lease == null ? hasTtl() : lease.hasEnded();
        }

        boolean mayBeOver(long nowNanos) {
            return lease == null ? nowNanos >= deadlineNanos : lease.mayHaveEnded();
        }

        @Override
        public String toString() {
            return lease != null ? lease.toString() : hasTtl() ? "a TTL" : "no expiry";
        }
    }

    final KeyHistory key;
    final long sentNanos;
    final long expectedVersion;

    /** Unique, or null for a deletion. */
    final @Nullable ByteString value;

    final Lifetime lifetime;

    /** The change in the request. Without one, the write keeps the lifetime of its key. */
    final @Nullable ExpiryChange expiry;

    /** The version that a put has created, or 0 while that is unknown. */
    long version;

    long acknowledgedNanos = Long.MAX_VALUE;
    boolean rejected;

    Write(
            KeyHistory key,
            long sentNanos,
            long expectedVersion,
            @Nullable ByteString value,
            Lifetime lifetime,
            @Nullable ExpiryChange expiry) {
        this.key = key;
        this.sentNanos = sentNanos;
        this.expectedVersion = expectedVersion;
        this.value = value;
        this.lifetime = lifetime;
        this.expiry = expiry;
    }

    boolean isPut() {
        return value != null;
    }

    boolean isAcknowledged() {
        return acknowledgedNanos != Long.MAX_VALUE;
    }

    /** Returns the lease that the request names. */
    @Nullable LeaseHistory attachedLease() {
        return expiry != null && expiry.hasLeaseId() ? lifetime.lease() : null;
    }

    /** Returns a value without its padding. */
    static String nameOf(ByteString value) {
        return value.substring(0, Math.min(value.size(), 8)).toStringUtf8().strip();
    }

    @Override
    public String toString() {
        String target = key + (expectedVersion == ANY ? "" : "@" + expectedVersion);
        return value == null
                ? "delete " + target
                : "put " + target + "=" + nameOf(value) + " with " + lifetime;
    }
}
