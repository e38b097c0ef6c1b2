package io.flaredb.client.internal.spi;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.Expiry;
import io.flaredb.client.IncrementResult;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.KeyValue;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.WriteOutcome;
import io.flaredb.proto.kv.CasBatchResponse;
import io.flaredb.proto.kv.CasBatchVersions;
import io.flaredb.proto.kv.CasCheck;
import io.flaredb.proto.kv.CasDelete;
import io.flaredb.proto.kv.CasGetResponse;
import io.flaredb.proto.kv.CasIncrementResponse;
import io.flaredb.proto.kv.CasPutResponse;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.CommitResponse;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.Incremented;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.ResolveWriteResponse;
import io.flaredb.proto.kv.ScannedRange;
import io.flaredb.proto.meta.Region;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** Converts between the types of the API and the protobuf messages of the key-value service. */
public final class KvMessageMapper {
    private KvMessageMapper() {}

    /** Wraps the bytes without copying them, which is safe because both types are immutable. */
    public static ByteString toProto(Bytes bytes) {
        return UnsafeByteOperations.unsafeWrap(bytes.unsafeArray());
    }

    public static io.flaredb.proto.kv.KeyValue toProto(KeyValue entry) {
        return io.flaredb.proto.kv.KeyValue.newBuilder()
                .setKey(toProto(entry.key()))
                .setValue(toProto(entry.value()))
                .build();
    }

    public static io.flaredb.proto.kv.CasOperation toProto(CasOperation operation) {
        var message =
                io.flaredb.proto.kv.CasOperation.newBuilder().setKey(toProto(operation.key()));
        if (operation instanceof CasOperation.Conditional conditional) {
            message.setExpectedVersion(conditional.expectedVersion());
        }
        ExpiryMapper.ifChange(expiryOf(operation), message::setExpiry);
        switch (operation) {
            case CasOperation.Swap swap -> message.setSwap(toProto(swap.value()));
            case CasOperation.Put put ->
                    message.setPut(toProto(put.value()))
                            .setKeepExpiry(put.expiry() instanceof Expiry.Keep);
            case CasOperation.Delete _ -> message.setDelete(CasDelete.getDefaultInstance());
            default -> message.setCheck(CasCheck.getDefaultInstance());
        }
        return message.build();
    }

    /** Returns the expiry that a batch operation gives its key. */
    public static Expiry expiryOf(CasOperation operation) {
        if (operation instanceof CasOperation.Swap swap) {
            return swap.expiry();
        }
        return operation instanceof CasOperation.Put put ? put.expiry() : Expiry.keep();
    }

    public static Bytes toBytes(ByteString bytes) {
        return bytes.isEmpty() ? Bytes.EMPTY : Bytes.wrap(bytes.toByteArray());
    }

    public static KeyRange toRange(Region region) {
        return toRange(region.getStartKey(), region.getEndKey());
    }

    public static KeyRange toRange(ByteString start, ByteString end) {
        return new KeyRange(toBytes(start), toBytes(end));
    }

    /** Returns a copy of a request with another range. */
    public static <Q> Q withRange(KvMethod<Q, ?> method, Q request, KeyRange range) {
        return method.withRange(
                request, toProto(range.startInclusive()), toProto(range.endExclusive()));
    }

    public static KeyValue toEntry(io.flaredb.proto.kv.KeyValue entry) {
        return new KeyValue(toBytes(entry.getKey()), toBytes(entry.getValue()));
    }

    public static VersionedEntry toEntry(io.flaredb.proto.kv.VersionedEntry entry) {
        return new VersionedEntry(
                toBytes(entry.getKey()),
                entry.getVersion(),
                toBytes(entry.getValue()),
                ExpiryMapper.toTtl(entry.hasTtlMs(), entry.getTtlMs()),
                ExpiryMapper.toLease(entry.getLeaseId()));
    }

    public static VersionedValue toValue(io.flaredb.proto.kv.VersionedEntry entry) {
        return new VersionedValue(
                entry.getVersion(),
                toBytes(entry.getValue()),
                ExpiryMapper.toTtl(entry.hasTtlMs(), entry.getTtlMs()),
                ExpiryMapper.toLease(entry.getLeaseId()));
    }

    public static Optional<VersionedValue> toValue(CasGetResponse response) {
        return response.getVersion() == 0
                ? Optional.empty()
                : Optional.of(
                        new VersionedValue(
                                response.getVersion(),
                                toBytes(response.getValue()),
                                ExpiryMapper.toTtl(response.hasTtlMs(), response.getTtlMs()),
                                ExpiryMapper.toLease(response.getLeaseId())));
    }

    /** Returns the new version from the response to an unconditional put. */
    public static long toVersion(CasPutResponse response) {
        if (response.hasLeaseEnded()) {
            throw ExpiryMapper.cannotAttach();
        }
        return response.getVersion();
    }

    public static CasResult toResult(CompareAndSwapResponse response) {
        return switch (response.getResultCase()) {
            case LEASE_ENDED -> throw ExpiryMapper.cannotAttach();
            case SWAPPED -> new CasResult.Swapped(response.getSwapped().getVersion());
            case CONFLICT -> {
                var conflict = response.getConflict();
                yield new CasResult.Conflict(
                        conflict.getCurrentVersion(),
                        conflict.hasCurrentValue()
                                ? Optional.of(toBytes(conflict.getCurrentValue()))
                                : Optional.empty());
            }
            case RESULT_NOT_SET -> throw missingResult();
        };
    }

    /** Converts the response to a CAS batch, given the batch's keys in request order. */
    public static CasBatchResult toResult(List<Bytes> keys, CasBatchResponse response) {
        return switch (response.getResultCase()) {
            case LEASE_ENDED -> throw ExpiryMapper.cannotAttach();
            case SWAPPED -> new CasBatchResult.Swapped(versionsByKey(keys, response.getSwapped()));
            case CONFLICT ->
                    new CasBatchResult.Conflict(versionsByKey(keys, response.getConflict()));
            case RESULT_NOT_SET -> throw missingResult();
        };
    }

    /**
     * Converts the response to an increment.
     *
     * @throws InvalidRequestException if the increment failed because of the key's value
     */
    public static IncrementResult toResult(Bytes key, long delta, CasIncrementResponse response) {
        return switch (response.getResultCase()) {
            case INCREMENTED -> toResult(response.getIncremented());
            case LEASE_ENDED -> throw ExpiryMapper.cannotAttach();
            case NOT_AN_INTEGER ->
                    throw new InvalidRequestException(
                            "cannot increment key "
                                    + key
                                    + ": its value is not a signed 64-bit decimal integer;"
                                    + " whitespace, a newline and leading zeros are not allowed;"
                                    + " overwrite or delete the key");
            case OVERFLOW ->
                    throw new InvalidRequestException(
                            "cannot increment key "
                                    + key
                                    + ": adding "
                                    + delta
                                    + " to "
                                    + response.getOverflow().getCurrentValue()
                                    + " overflows a signed 64-bit integer");
            case RESULT_NOT_SET -> throw missingResult();
        };
    }

    private static IncrementResult toResult(Incremented incremented) {
        return new IncrementResult(incremented.getVersion(), incremented.getValue());
    }

    private static Map<Bytes, Long> versionsByKey(List<Bytes> keys, CasBatchVersions versions) {
        if (versions.getVersionsCount() != keys.size()) {
            throw new CorruptionException(
                    "the store returned "
                            + versions.getVersionsCount()
                            + " versions for a batch of "
                            + keys.size()
                            + " keys");
        }
        Map<Bytes, Long> byKey = new LinkedHashMap<>();
        for (int i = 0; i < keys.size(); i++) {
            byKey.put(keys.get(i), versions.getVersions(i));
        }
        return byKey;
    }

    /** Converts the outcome of a resolved write, given the write's keys in request order. */
    public static WriteOutcome toOutcome(List<Bytes> keys, ResolveWriteResponse response) {
        return switch (response.getOutcomeCase()) {
            case NOT_APPLIED, LEASE_ENDED -> new WriteOutcome.NotApplied();
            case WRITTEN -> new WriteOutcome.Written();
            case SWAP ->
                    response.getSwap().hasLeaseEnded()
                            ? new WriteOutcome.NotApplied()
                            : new WriteOutcome.Swap(toResult(response.getSwap()));
            case COMMIT -> toOutcome(response.getCommit());
            case BATCH -> toOutcome(keys, response.getBatch());
            case INCREMENT -> toOutcome(response.getIncrement());
            case LEASE_GRANT -> ExpiryMapper.toOutcome(response.getLeaseGrant());
            case OUTCOME_NOT_SET -> throw missingResult();
        };
    }

    /** Converts the response to a CAS batch that has arrived after the deadline. */
    public static WriteOutcome toOutcome(List<Bytes> keys, CasBatchResponse response) {
        return response.hasLeaseEnded()
                ? new WriteOutcome.NotApplied()
                : new WriteOutcome.Batch(toResult(keys, response));
    }

    public static WriteOutcome toOutcome(CommitResponse response) {
        return switch (response.getResultCase()) {
            case TIMESTAMP -> new WriteOutcome.Commit(response.getTimestamp());
            case CONFLICT, LEASE_ENDED, INCREMENT_FAILED -> new WriteOutcome.NotApplied();
            case RESULT_NOT_SET -> throw missingResult();
        };
    }

    private static WriteOutcome toOutcome(CasIncrementResponse response) {
        return switch (response.getResultCase()) {
            case INCREMENTED -> new WriteOutcome.Increment(toResult(response.getIncremented()));
            case NOT_AN_INTEGER, OVERFLOW, LEASE_ENDED -> new WriteOutcome.NotApplied();
            case RESULT_NOT_SET -> throw missingResult();
        };
    }

    /** Returns the lowest key or range start of a transaction, which selects its region. */
    public static Bytes anchorOf(CommitRequest request) {
        return toBytes(
                Stream.concat(
                                request.getOperationsList().stream()
                                        .map(operation -> operation.getKey()),
                                request.getRangesList().stream().map(ScannedRange::getStartKey))
                        .min(ByteString.unsignedLexicographicalComparator())
                        .orElseThrow());
    }

    private static CorruptionException missingResult() {
        return new CorruptionException("the store's response to a write contains no result");
    }
}
