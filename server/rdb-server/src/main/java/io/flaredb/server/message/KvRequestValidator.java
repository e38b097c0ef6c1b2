package io.flaredb.server.message;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.proto.kv.CasOperation;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.KeyValue;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ScannedRange;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.contention.CommitPriority;
import io.flaredb.server.transaction.CommitPlan;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Checks the fields of a request against the size limits and converts them to storage types. Every
 * method throws {@link IllegalArgumentException} for invalid input, which the caller receives as
 * {@code INVALID_ARGUMENT}.
 */
public final class KvRequestValidator {
    /**
     * The tolerated clock skew of a session start, about 4,400 years. It accepts any clock that
     * counts milliseconds and rejects one that counts microseconds. A region that expires a session
     * requires later sessions to start after it, so an unbounded start would let one client exhaust
     * the range of valid starts.
     */
    private static final long MAX_SESSION_START_SKEW_MILLIS = 1L << 47;

    /** The heap of a node with 1 GiB of memory. */
    private static final long MIN_HEAP_FOR_ANY_REQUEST = 288L << 20;

    private static final int MAX_REQUEST_BYTES_OF_SMALL_HEAP = 9 << 20;

    private KvRequestValidator() {}

    /**
     * A write is copied about ten times on its way into the logs, which could exhaust a small heap.
     */
    public static void checkSize(int requestBytes, long heapBytes) {
        if (requestBytes > MAX_REQUEST_BYTES_OF_SMALL_HEAP
                && heapBytes < MIN_HEAP_FOR_ANY_REQUEST) {
            throw new IllegalArgumentException(
                    "the request has %d bytes; the maximum is %d with a heap below %d MiB; split it, or give the nodes 1 GiB of memory"
                            .formatted(
                                    requestBytes,
                                    MAX_REQUEST_BYTES_OF_SMALL_HEAP,
                                    MIN_HEAP_FOR_ANY_REQUEST >> 20));
        }
    }

    public static Bytes key(ByteString key) {
        rejectIfPresent(SizeLimits.keyProblem(key.size()));
        return Bytes.wrap(key.toByteArray());
    }

    public static Bytes value(ByteString value) {
        rejectIfPresent(SizeLimits.valueProblem(value.size()));
        return Bytes.wrap(value.toByteArray());
    }

    public static List<Bytes> keys(List<ByteString> keys) {
        rejectIfPresent(SizeLimits.batchProblem(keys.size(), 0));
        return keys.stream().map(KvRequestValidator::key).toList();
    }

    public static List<RawEntry> entries(List<KeyValue> entries) {
        long sizeBytes = 0;
        for (var entry : entries) {
            sizeBytes += (long) entry.getKey().size() + entry.getValue().size();
        }
        rejectIfPresent(SizeLimits.batchProblem(entries.size(), sizeBytes));
        return entries.stream()
                .map(entry -> new RawEntry(key(entry.getKey()), value(entry.getValue())))
                .toList();
    }

    public static List<CasStep> casOperations(List<CasOperation> operations) {
        rejectIfPresent(SizeLimits.casBatchProblem(operations.size(), sizeOf(operations)));
        if (operations.stream().anyMatch(CasOperation::hasIncrement)) {
            throw new IllegalArgumentException(
                    "a CAS batch cannot contain an increment; use Commit");
        }
        return steps(operations);
    }

    public static CommitPlan transaction(CommitRequest request) {
        long sizeBytes = sizeOf(request.getOperationsList());
        List<KeyRange> ranges = new ArrayList<>();
        for (ScannedRange scanned : request.getRangesList()) {
            KeyRange range = range(scanned.getStartKey(), scanned.getEndKey());
            if (range.isEmpty()) {
                throw new IllegalArgumentException(
                        "the range from %s to %s is empty; start_key must be below end_key"
                                .formatted(range.startInclusive(), range.endExclusive()));
            }
            sizeBytes += range.startInclusive().size() + range.endExclusive().size();
            ranges.add(range);
        }
        if (ranges.isEmpty() && request.getOperationsCount() == 0) {
            throw new IllegalArgumentException(
                    "transaction is empty; it must have an operation or a range");
        }
        rejectIfPresent(
                SizeLimits.transactionProblem(
                        request.getOperationsCount(), ranges.size(), sizeBytes));
        return new CommitPlan(
                steps(request.getOperationsList()),
                ranges,
                request.getScanDigest(),
                /* isBatch= */ false,
                CommitPriority.fromField(request.getPriority()));
    }

    private static long sizeOf(List<CasOperation> operations) {
        long sizeBytes = 0;
        for (var operation : operations) {
            sizeBytes +=
                    (long) operation.getKey().size()
                            + operation.getSwap().size()
                            + operation.getPut().size();
        }
        return sizeBytes;
    }

    private static List<CasStep> steps(List<CasOperation> operations) {
        List<CasStep> validated = new ArrayList<>(operations.size());
        Set<Bytes> keys = new HashSet<>();
        for (var operation : operations) {
            Bytes key = key(operation.getKey());
            if (!keys.add(key)) {
                throw new IllegalArgumentException("key " + key + " is in the batch twice");
            }
            long expected = operation.getExpectedVersion();
            ExpiryChange expiry =
                    operation.hasPut() || operation.getKeepExpiry()
                            ? expiryOfPut(
                                    operation.hasExpiry(),
                                    operation.getExpiry(),
                                    operation.getKeepExpiry())
                            : expiry(operation.hasExpiry(), operation.getExpiry());
            if (operation.hasExpiry()
                    && (operation.hasDelete() || operation.hasRemove() || operation.hasCheck())) {
                throw new IllegalArgumentException(
                        "the delete or check of key %s has an expiry; set it only on a swap, put or increment"
                                .formatted(key));
            }
            if ((operation.hasPut() || operation.hasIncrement()) && expected != 0) {
                throw new IllegalArgumentException(
                        "the %s of key %s expects version %s; use a swap to compare versions"
                                .formatted(
                                        operation.hasPut() ? "put" : "increment",
                                        key,
                                        Long.toUnsignedString(expected)));
            }
            if (operation.hasRemove() && expected != 0) {
                throw new IllegalArgumentException(
                        "the remove of key %s expects version %s; use a delete to compare versions"
                                .formatted(key, Long.toUnsignedString(expected)));
            }
            validated.add(
                    switch (operation.getChangeCase()) {
                        case SWAP ->
                                new CasStep.Swap(key, expected, value(operation.getSwap()), expiry);
                        case DELETE -> new CasStep.Delete(key, expected);
                        case REMOVE -> new CasStep.Remove(key);
                        case INCREMENT ->
                                new CasStep.Increment(key, operation.getIncrement(), expiry);
                        case CHECK -> new CasStep.Check(key, expected);
                        case PUT -> new CasStep.Put(key, value(operation.getPut()), expiry);
                        case CHANGE_NOT_SET ->
                                throw new IllegalArgumentException(
                                        "the operation on key %s has no change; set swap, put, delete or check"
                                                .formatted(key));
                    });
        }
        return validated;
    }

    /** Converts the expiry fields of a put without a version. Absent fields remove the expiry. */
    public static ExpiryChange expiryOfPut(
            boolean present, io.flaredb.proto.kv.ExpiryChange expiry, boolean keep) {
        if (present && keep) {
            throw new IllegalArgumentException(
                    "the write has expiry and keep_expiry; set only one");
        }
        return present || keep ? expiry(present, expiry) : ExpiryChange.CLEAR;
    }

    /**
     * Converts the optional expiry field of another write. An absent field keeps the key's expiry.
     */
    public static ExpiryChange expiry(boolean present, io.flaredb.proto.kv.ExpiryChange expiry) {
        if (!present) {
            return ExpiryChange.KEEP;
        }
        return switch (expiry.getKindCase()) {
            case TTL_MS -> {
                rejectIfPresent(ExpiryLimits.keyTtlProblem(expiry.getTtlMs()));
                yield new ExpiryChange.After(expiry.getTtlMs());
            }
            case TTL_MS_IF_CREATED -> {
                rejectIfPresent(ExpiryLimits.keyTtlProblem(expiry.getTtlMsIfCreated()));
                yield new ExpiryChange.After(expiry.getTtlMsIfCreated(), true);
            }
            case LEASE_ID -> new ExpiryChange.Attach(Bytes.wrap(expiry.getLeaseId().toByteArray()));
            case NONE -> ExpiryChange.CLEAR;
            case KIND_NOT_SET ->
                    throw new IllegalArgumentException(
                            "the expiry is empty; set ttl_ms, ttl_ms_if_created, lease_id or none, or omit it");
        };
    }

    /** Converts a range. An empty bound leaves that side unbounded. */
    public static KeyRange range(ByteString start, ByteString end) {
        return new KeyRange(bound("start", start), bound("end", end));
    }

    public static Bytes bound(String name, ByteString bound) {
        if (bound.size() > SizeLimits.MAX_BOUND_BYTES) {
            throw new IllegalArgumentException(
                    "%s key is %d bytes; the maximum is %d"
                            .formatted(name, bound.size(), SizeLimits.MAX_BOUND_BYTES));
        }
        return Bytes.wrap(bound.toByteArray());
    }

    public static int scanLimit(int limit) {
        if (limit < 1 || limit > SizeLimits.MAX_BATCH_ENTRIES) {
            throw new IllegalArgumentException(
                    "scan limit is %s; it must be between 1 and %d"
                            .formatted(
                                    Integer.toUnsignedString(limit), SizeLimits.MAX_BATCH_ENTRIES));
        }
        return limit;
    }

    /**
     * Converts a request ID.
     *
     * @param minSessionStartMillis supplies the earliest start that the region accepts for a new
     *     session, which is always valid. Called only if the session starts far in the future.
     */
    public static ClientRequestId requestId(
            RequestId id, long owner, TimeSource clock, LongSupplier minSessionStartMillis) {
        long start = id.getSessionStartMs();
        if (Long.compareUnsigned(start, MAX_SESSION_START_SKEW_MILLIS) > 0) {
            // The limit advances with the clock because a client adopts the latest start that any
            // region requires and then uses it for all regions.
            long max =
                    Math.max(
                            MAX_SESSION_START_SKEW_MILLIS + clock.currentTimeMillis(),
                            minSessionStartMillis.getAsLong());
            if (Long.compareUnsigned(start, max) > 0) {
                throw new IllegalArgumentException(
                        "session start of the request ID is %s ms; the maximum is %d"
                                .formatted(Long.toUnsignedString(start), max));
            }
        }
        return new ClientRequestId(
                id.getClientId(),
                start,
                id.getSequence(),
                id.getLowestInFlight(),
                owner,
                id.getFingerprint());
    }

    public static void rejectIfPresent(@Nullable String problem) {
        if (problem != null) {
            throw new IllegalArgumentException(problem);
        }
    }
}
