package io.flaredb.client.internal.transaction;

import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.CounterFormat;
import io.flaredb.client.CasOperation;
import io.flaredb.client.Expiry;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.spi.ExpiryMapper;
import io.flaredb.proto.kv.CasDelete;
import java.util.Optional;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;

/**
 * What one run of a transaction has done with one key.
 *
 * @param stored null if the key was not read
 * @param write null if the key was not written
 */
record KeyState(Bytes key, @Nullable Read stored, @Nullable Write write) {
    record Read(Optional<VersionedValue> value) {}

    /**
     * @param value null for a delete or an increment
     * @param delta null unless the write is an increment of the stored value
     */
    record Write(@Nullable Bytes value, @Nullable Long delta, Expiry expiry) {}

    /** Returns whether the key was read or replaced, although it may keep an unread expiry. */
    boolean hasKnownValue() {
        return stored != null || (write != null && write.delta() == null);
    }

    /** Returns whether {@link #visible} needs no read. */
    boolean isKnown() {
        return stored != null
                || (write != null
                        && write.delta() == null
                        && !(write.expiry() instanceof Expiry.Keep)
                        && !(write.expiry() instanceof Expiry.AfterIfCreated));
    }

    boolean isDeleted() {
        return write != null && write.value() == null && write.delta() == null;
    }

    int writtenBytes() {
        return write == null || write.value() == null ? 0 : write.value().size();
    }

    /** Returns the value that the transaction sees. Throws if an increment cannot be applied. */
    Optional<VersionedValue> visible() {
        Optional<VersionedValue> before = stored == null ? Optional.empty() : stored.value();
        if (write == null) {
            return before;
        }
        Bytes value = write.delta() == null ? write.value() : sum(before, write.delta());
        return value == null
                ? Optional.empty()
                : Optional.of(ExpiryMapper.written(0, value, write.expiry(), before));
    }

    KeyState withStored(Optional<VersionedValue> value) {
        return new KeyState(key, new Read(value), write);
    }

    /** Adds a put, or a delete if the value is null. */
    KeyState withValue(@Nullable Bytes value, Expiry expiry) {
        return new KeyState(key, stored, new Write(value, null, combine(expiry)));
    }

    /** Adds an increment, which becomes a put if the value is known. */
    KeyState withIncrement(long delta, Expiry expiry) {
        if (hasKnownValue()) {
            return withValue(sum(visible(), delta), expiry);
        }
        long earlier = write == null || write.delta() == null ? 0 : write.delta();
        if (CounterFormat.overflows(earlier, delta)) {
            throw cannotIncrement(key);
        }
        return new KeyState(key, null, new Write(null, earlier + delta, combine(expiry)));
    }

    /**
     * Returns the expiry of one write that has the effect of the earlier writes and a later one.
     */
    private Expiry combine(Expiry later) {
        if (write == null) {
            return later;
        }
        if (later instanceof Expiry.AfterIfCreated after) {
            return isDeleted() ? Expiry.after(after.ttl()) : write.expiry();
        }
        return later instanceof Expiry.Keep ? write.expiry() : later;
    }

    private Bytes sum(Optional<VersionedValue> counter, long delta) {
        OptionalLong number =
                CounterFormat.parse(counter.map(VersionedValue::value).orElse(CounterFormat.ZERO));
        if (number.isEmpty() || CounterFormat.overflows(number.getAsLong(), delta)) {
            throw cannotIncrement(key);
        }
        return CounterFormat.format(number.getAsLong() + delta);
    }

    static InvalidRequestException cannotIncrement(Bytes key) {
        return new InvalidRequestException(
                "cannot increment key "
                        + key
                        + ": its value and the sum must be signed 64-bit decimal integers");
    }

    /** Returns the operation that validates the read and makes the write. */
    io.flaredb.proto.kv.CasOperation toOperation() {
        long version = stored == null ? 0 : stored.value().map(VersionedValue::version).orElse(0L);
        if (write == null) {
            return toProto(CasOperation.check(key, version));
        }
        var blind = io.flaredb.proto.kv.CasOperation.newBuilder().setKey(toProto(key));
        if (stored == null && write.delta() != null) {
            ExpiryMapper.ifChange(write.expiry(), blind::setExpiry);
            return blind.setIncrement(write.delta()).build();
        }
        if (isDeleted()) {
            return stored == null
                    ? blind.setRemove(CasDelete.getDefaultInstance()).build()
                    : toProto(CasOperation.delete(key, version));
        }
        Bytes value = visible().orElseThrow().value();
        return toProto(
                stored == null
                        ? CasOperation.put(key, value, write.expiry())
                        : CasOperation.swap(key, version, value, write.expiry()));
    }
}
