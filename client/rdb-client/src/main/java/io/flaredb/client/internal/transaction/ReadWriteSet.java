package io.flaredb.client.internal.transaction;

import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.ScanDigest;
import io.flaredb.client.Expiry;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.operation.ArgumentValidator;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.ScannedRange;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Records the reads and buffers the writes of one run of a transaction. A write that throws changes
 * nothing. Thread-safe.
 */
final class ReadWriteSet {
    // Guarded by this.
    private final NavigableMap<Bytes, KeyState> keys = new TreeMap<>();
    private final List<KeyRange> ranges = new ArrayList<>();
    private long scanDigest;
    private int scannedKeys;
    private long sizeBytes;
    private boolean closed;

    synchronized KeyState stateOf(Bytes key) {
        checkOpen();
        return keys.getOrDefault(key, new KeyState(key, null, null));
    }

    /** Returns whether the transaction has read or scanned a key, or has already replaced it. */
    synchronized boolean isValidated(Bytes key) {
        return stateOf(key).hasKnownValue()
                || ranges.stream().anyMatch(range -> range.contains(key));
    }

    /** Returns whether the transaction has scanned a key of a range. */
    synchronized boolean hasScanned(KeyRange range) {
        return ranges.stream().anyMatch(scanned -> !scanned.intersect(range).isEmpty());
    }

    /**
     * What a run has read so far.
     *
     * @param versions 0 for an absent key
     */
    record Reads(Map<Bytes, Long> versions, List<KeyRange> ranges, long scanDigest) {}

    synchronized Reads reads() {
        Map<Bytes, Long> versions = new HashMap<>();
        for (KeyState state : keys.values()) {
            if (state.stored() != null) {
                versions.put(
                        state.key(),
                        state.stored().value().map(VersionedValue::version).orElse(0L));
            }
        }
        return new Reads(versions, List.copyOf(ranges), scanDigest);
    }

    static long digestOf(List<VersionedEntry> entries) {
        ScanDigest digest = new ScanDigest();
        entries.forEach(entry -> digest.add(entry.key(), entry.version()));
        return digest.value();
    }

    /** Returns the keys that the transaction has written in a range. */
    synchronized List<KeyState> writtenIn(KeyRange range) {
        checkOpen();
        return keys.tailMap(range.startInclusive()).values().stream()
                .takeWhile(state -> range.contains(state.key()))
                .filter(state -> state.write() != null)
                .toList();
    }

    /**
     * Records a read, unless a concurrent one was recorded first.
     *
     * @param atStart the key's state when the read began
     * @return the value after the increments in that state
     */
    synchronized Optional<VersionedValue> addRead(
            KeyState atStart, Optional<VersionedValue> value) {
        KeyState state = stateOf(atStart.key());
        Optional<VersionedValue> first = state.stored() == null ? value : state.stored().value();
        replace(state.withStored(first));
        return atStart.withStored(first).visible();
    }

    /** Buffers a put, or a delete if the value is null. */
    synchronized void addWrite(Bytes key, @Nullable Bytes value, Expiry expiry) {
        replace(stateOf(key).withValue(value, expiry));
    }

    synchronized void addIncrement(Bytes key, long delta, Expiry expiry) {
        replace(stateOf(key).withIncrement(delta, expiry));
    }

    private void replace(KeyState after) {
        KeyState before = keys.get(after.key());
        grow(
                before == null ? 1 : 0,
                0,
                after.writtenBytes()
                        + (before == null ? after.key().size() : -before.writtenBytes()));
        keys.put(after.key(), after);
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
        scanDigest += digestOf(stored);
        scannedKeys += stored.size();
        ranges.add(range);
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
        var request = CommitRequest.newBuilder().setScanDigest(scanDigest);
        for (KeyRange range : ranges) {
            request.addRanges(
                    ScannedRange.newBuilder()
                            .setStartKey(toProto(range.startInclusive()))
                            .setEndKey(toProto(range.endExclusive())));
        }
        for (KeyState state : keys.values()) {
            if (withWrites) {
                request.addOperations(state.toOperation());
            } else if (state.stored() != null) {
                request.addOperations(
                        new KeyState(state.key(), state.stored(), null).toOperation());
            }
        }
        return request.build();
    }
}
