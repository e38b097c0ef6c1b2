package io.flaredb.client.internal.spi;

import com.google.common.math.LongMath;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.Expiry;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.proto.kv.ExpiryChange;
import io.flaredb.proto.kv.LeaseGrantResponse;
import io.flaredb.proto.kv.NoExpiry;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Converts TTLs and lease IDs between the types of the API and protobuf fields. */
public final class ExpiryMapper {

    private ExpiryMapper() {}

    /** Sets the field of a request, unless the key keeps its expiry. */
    public static void ifChange(Expiry expiry, Consumer<ExpiryChange> field) {
        if (!(expiry instanceof Expiry.Keep)) {
            field.accept(toProto(expiry));
        }
    }

    private static ExpiryChange toProto(Expiry expiry) {
        ExpiryChange.Builder change = ExpiryChange.newBuilder();
        switch (expiry) {
            case Expiry.After after -> change.setTtlMs(toMillis(after.ttl()));
            case Expiry.AfterIfCreated after -> change.setTtlMsIfCreated(toMillis(after.ttl()));
            case Expiry.WithLease lease -> change.setLeaseId(toProto(lease.id()));
            default -> change.setNone(NoExpiry.getDefaultInstance());
        }
        return change.build();
    }

    /** Returns the state in which a write with this expiry leaves a key. */
    public static VersionedValue written(
            long version, Bytes value, Expiry expiry, Optional<VersionedValue> before) {
        Optional<Duration> ttl = Optional.empty();
        Optional<LeaseId> lease = Optional.empty();
        if (expiry instanceof Expiry.After after) {
            ttl = Optional.of(after.ttl());
        } else if (expiry instanceof Expiry.AfterIfCreated after && before.isEmpty()) {
            ttl = Optional.of(after.ttl());
        } else if (expiry instanceof Expiry.WithLease attached) {
            lease = Optional.of(attached.id());
        } else if (!(expiry instanceof Expiry.None)) {
            ttl = before.flatMap(VersionedValue::ttl);
            lease = before.flatMap(VersionedValue::lease);
        }
        return new VersionedValue(version, value, ttl, lease);
    }

    public static ByteString toProto(LeaseId id) {
        return UnsafeByteOperations.unsafeWrap(id.bytes().unsafeArray());
    }

    /** Rounds a TTL up, because expiry must not be early. Saturates instead of overflowing. */
    public static long toMillis(Duration ttl) {
        long millis = TimeUnit.MILLISECONDS.convert(ttl);
        boolean hasFraction = ttl.compareTo(Duration.ofMillis(millis)) > 0;
        return hasFraction ? LongMath.saturatedAdd(millis, 1) : millis;
    }

    static Optional<Duration> toTtl(boolean present, long ttlMs) {
        return present ? Optional.of(Duration.ofMillis(ttlMs)) : Optional.empty();
    }

    static Optional<LeaseId> toLease(ByteString id) {
        return id.isEmpty() ? Optional.empty() : Optional.of(toLeaseId(id));
    }

    public static LeaseId toLeaseId(ByteString id) {
        return new LeaseId(KvMessageMapper.toBytes(id));
    }

    /** Converts the result of a grant that was resolved or has arrived after the deadline. */
    public static WriteOutcome toOutcome(LeaseGrantResponse response) {
        return response.hasLeaseId()
                ? new WriteOutcome.LeaseGranted(toLeaseId(response.getLeaseId()))
                : new WriteOutcome.NotApplied();
    }

    /** Returns the failure of a request for an ended lease. */
    public static LeaseEndedException leaseEnded(LeaseId id) {
        return new LeaseEndedException(
                "lease " + id + " has ended or never existed; grant a new lease");
    }

    /** Returns the failure of a write that attaches a key to an ended lease. */
    public static LeaseEndedException cannotAttach() {
        return new LeaseEndedException(
                "nothing was written because the lease has ended or never existed; grant a new lease");
    }
}
