package io.flaredb.client.internal.transaction;

import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.ScanDigest;
import io.flaredb.client.CasOperation;
import io.flaredb.client.Expiry;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.operation.ArgumentValidator;
import io.flaredb.client.internal.spi.ExpiryMapper;
import io.flaredb.proto.kv.CasDelete;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.ScannedRange;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Records the reads and buffers the writes of one run of a transaction. A method that throws
 * changes nothing. Thread-safe.
 */
final class ReadWriteSet {
    /**
     * What the transaction has done with one key.
     *
     * @param stored null if the key was not read
     * @param write null if the key was not written
     */
    private record KeyState(@Nullable Read stored, @Nullable Write write) {
        static final KeyState UNUSED = new KeyState(null, null);

        /** Returns the value that the transaction sees. */
        Optional<VersionedValue> visible() {
            Optional<VersionedValue> before = stored == null ? Optional.empty() : stored.value();
            return write == null ? before : write.applyTo(before);
        }

        int writtenBytes() {
            return write == null || write.value() == null ? 0 : write.value().size();
        }
    }

    private record Read(Optional<VersionedValue> value) {
        long version() {
            return value.map(VersionedValue::version).orElse(0L);
        }
    }

    /**
     * @param value null for a delete
     */
    private record Write(@Nullable Bytes value, Expiry expiry) {
        Optional<VersionedValue> applyTo(Optional<VersionedValue> before) {
            return Optional.ofNullable(value)
                    .map(put -> ExpiryMapper.written(0, put, expiry, before));
        }

        /** Returns the expiry of one write that has the effect of this one and a later one. */
        Expiry followedBy(Expiry later) {
            if (later instanceof Expiry.AfterIfCreated after) {
                return value == null ? Expiry.after(after.ttl()) : expiry;
            }
            return ExpiryMapper.isChange(later) ? later : expiry;
        }
    }

    // Guarded by this.
    private final NavigableMap<Bytes, KeyState> keys = new TreeMap<>();
    private final List<ScannedRange> ranges = new ArrayList<>();
    private long scanDigest;
    private int scannedKeys;
    private long sizeBytes;
    private boolean closed;

    /** Returns the values of those keys that the transaction has already read or written. */
    synchronized Map<Bytes, Optional<VersionedValue>> known(Collection<Bytes> wanted) {
        checkOpen();
        Map<Bytes, Optional<VersionedValue>> known = new HashMap<>();
        for (Bytes key : wanted) {
            KeyState state = keys.get(key);
            if (state != null) {
                known.put(key, state.visible());
            }
        }
        return known;
    }

    /** Returns the values that the transaction has written in a range. */
    synchronized Map<Bytes, Optional<VersionedValue>> writtenIn(KeyRange range) {
        return known(
                keys.tailMap(range.startInclusive()).entrySet().stream()
                        .takeWhile(entry -> range.contains(entry.getKey()))
                        .filter(entry -> entry.getValue().write() != null)
                        .map(Map.Entry::getKey)
                        .toList());
    }

    /**
     * Records a read and returns its value, or that of a concurrent read that was recorded first.
     */
    synchronized Optional<VersionedValue> addRead(Bytes key, Optional<VersionedValue> value) {
        KeyState state = keys.getOrDefault(key, KeyState.UNUSED);
        Read read = Objects.requireNonNullElse(state.stored(), new Read(value));
        replace(key, state, new KeyState(read, state.write()));
        return read.value();
    }

    /** Buffers a put, or a delete if the value is null. */
    synchronized void addWrite(Bytes key, @Nullable Bytes value, Expiry expiry) {
        KeyState state = keys.getOrDefault(key, KeyState.UNUSED);
        Write earlier = state.write();
        Expiry effective = earlier == null ? expiry : earlier.followedBy(expiry);
        replace(key, state, new KeyState(state.stored(), new Write(value, effective)));
    }

    private void replace(Bytes key, KeyState before, KeyState after) {
        boolean isNew = before == KeyState.UNUSED;
        grow(
                isNew ? 1 : 0,
                0,
                (isNew ? key.size() : 0) + after.writtenBytes() - before.writtenBytes());
        keys.put(key, after);
    }

    /** Records that a range has exactly these stored entries. */
    synchronized void addScan(KeyRange range, List<VersionedEntry> stored) {
        if (scannedKeys + stored.size() > SizeLimits.MAX_TRANSACTION_SCANNED_KEYS) {
            throw new InvalidRequestException(
                    "transaction scans at least %s entries; the maximum is %s; read more from a snapshot"
                            .formatted(
                                    scannedKeys + stored.size(),
                                    SizeLimits.MAX_TRANSACTION_SCANNED_KEYS));
        }
        grow(0, 1, range.startInclusive().size() + range.endExclusive().size());
        ScanDigest digest = new ScanDigest();
        stored.forEach(entry -> digest.add(entry.key(), entry.version()));
        scanDigest += digest.value();
        scannedKeys += stored.size();
        ranges.add(
                ScannedRange.newBuilder()
                        .setStartKey(toProto(range.startInclusive()))
                        .setEndKey(toProto(range.endExclusive()))
                        .build());
    }

    private void grow(int moreKeys, int moreScans, int moreBytes) {
        checkOpen();
        ArgumentValidator.rejectIfInvalid(
                SizeLimits.transactionProblem(
                        keys.size() + moreKeys, ranges.size() + moreScans, sizeBytes + moreBytes));
        sizeBytes += moreBytes;
    }

    private void checkOpen() {
        if (closed) {
            throw new InvalidRequestException(
                    "the transaction has ended; use it only inside its body");
        }
    }

    /**
     * Rejects further use, and returns the request that validates the reads and optionally makes
     * the writes.
     */
    synchronized CommitRequest close(boolean withWrites) {
        closed = true;
        var request = CommitRequest.newBuilder().addAllRanges(ranges).setScanDigest(scanDigest);
        keys.forEach((key, state) -> {
            Read read = state.stored();
            Write write = withWrites ? state.write() : null;
            if (read != null) {
                request.addOperations(toProto(conditional(key, read.version(), write)));
            } else if (write != null && write.value() != null) {
                request.addOperations(
                        toProto(CasOperation.put(key, write.value(), write.expiry())));
            } else if (write != null) {
                request.addOperationsBuilder()
                        .setKey(toProto(key))
                        .setRemove(CasDelete.getDefaultInstance());
            }
        });
        return request.build();
    }

    private static CasOperation conditional(Bytes key, long version, @Nullable Write write) {
        if (write == null) {
            return CasOperation.check(key, version);
        }
        return write.value() == null
                ? CasOperation.delete(key, version)
                : CasOperation.swap(key, version, write.value(), write.expiry());
    }
}
