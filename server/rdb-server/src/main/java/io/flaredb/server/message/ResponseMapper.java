package io.flaredb.server.message;

import static io.flaredb.rpc.bytes.ByteStrings.toProto;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.kv.lease.StoredLease;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.proto.kv.CasBatchGetResponse;
import io.flaredb.proto.kv.CasBatchResponse;
import io.flaredb.proto.kv.CasBatchVersions;
import io.flaredb.proto.kv.CasGetResponse;
import io.flaredb.proto.kv.CasIncrementResponse;
import io.flaredb.proto.kv.CasPutResponse;
import io.flaredb.proto.kv.CasScanResponse;
import io.flaredb.proto.kv.CommitResponse;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.Conflict;
import io.flaredb.proto.kv.CountResponse;
import io.flaredb.proto.kv.Incremented;
import io.flaredb.proto.kv.IntegerOverflow;
import io.flaredb.proto.kv.KeyValue;
import io.flaredb.proto.kv.LeaseEnded;
import io.flaredb.proto.kv.LeaseGrantResponse;
import io.flaredb.proto.kv.LeaseKeepAliveResponse;
import io.flaredb.proto.kv.LeaseKeysResponse;
import io.flaredb.proto.kv.LeaseListResponse;
import io.flaredb.proto.kv.LeaseRevokeResponse;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.proto.kv.NotAnInteger;
import io.flaredb.proto.kv.NotApplied;
import io.flaredb.proto.kv.RawBatchGetResponse;
import io.flaredb.proto.kv.RawGetResponse;
import io.flaredb.proto.kv.RawPutResponse;
import io.flaredb.proto.kv.RawScanResponse;
import io.flaredb.proto.kv.ResolveWriteResponse;
import io.flaredb.proto.kv.Swapped;
import io.flaredb.proto.kv.TooManyLeases;
import io.flaredb.proto.kv.VersionedEntry;
import io.flaredb.server.clock.RegionClock;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.CountPage;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.engine.VersionFloorReader.FlooredPage;
import io.flaredb.storage.engine.VersionFloorReader.VersionCount;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Converts the results of reads and writes to response messages.
 *
 * <p>The methods for writes throw {@link IllegalArgumentException} if the result belongs to a
 * different kind of write. That happens when a client reuses a request ID.
 */
public final class ResponseMapper {
    private static final LeaseEnded LEASE_ENDED = LeaseEnded.getDefaultInstance();

    private ResponseMapper() {}

    public static RawGetResponse rawGet(@Nullable Bytes value) {
        var response = RawGetResponse.newBuilder();
        if (value != null) {
            response.setValue(toProto(value));
        }
        return response.build();
    }

    public static RawScanResponse rawScan(ScanPage<RawEntry> page) {
        var response = RawScanResponse.newBuilder();
        page.entries().forEach(entry -> response.addEntries(entry(entry)));
        if (page.resumeKey() != null) {
            response.setResumeKey(toProto(page.resumeKey()));
        }
        return response.build();
    }

    public static RawBatchGetResponse rawBatchGet(BatchPage<RawEntry> page) {
        var response = RawBatchGetResponse.newBuilder().setKeysDone(page.keysDone());
        page.entries().forEach(entry -> response.addEntries(entry(entry)));
        return response.build();
    }

    public static CasGetResponse casGet(@Nullable CasValue value, LongSupplier clock) {
        var response = CasGetResponse.newBuilder();
        if (value != null) {
            response.setVersion(value.version()).setValue(toProto(value.value()));
            switch (value.expiry()) {
                case null -> {}
                case KeyExpiry.Deadline deadline ->
                        response.setTtlMs(deadline.remainingMillis(clock.getAsLong()));
                case KeyExpiry.Attached(Bytes leaseId) -> response.setLeaseId(toProto(leaseId));
            }
        }
        return response.build();
    }

    public static CasScanResponse casScan(ScanPage<CasEntry> page, LongSupplier clock) {
        var response = CasScanResponse.newBuilder();
        page.entries().forEach(entry -> response.addEntries(entry(entry, clock)));
        if (page.resumeKey() != null) {
            response.setResumeKey(toProto(page.resumeKey()));
        }
        return response.build();
    }

    public static CasBatchGetResponse casBatchGet(BatchPage<CasEntry> page, LongSupplier clock) {
        var response = CasBatchGetResponse.newBuilder().setKeysDone(page.keysDone());
        page.entries().forEach(entry -> response.addEntries(entry(entry, clock)));
        return response.build();
    }

    public static CountResponse count(CountPage page) {
        var response = CountResponse.newBuilder().setCount(page.count());
        if (page.resumeKey() != null) {
            response.setResumeKey(toProto(page.resumeKey()));
        }
        return response.build();
    }

    public static CasScanResponse casScan(
            FlooredPage<ScanPage<CasEntry>> read, LongSupplier clock) {
        return casScan(read.page(), clock).toBuilder().setVersionFloor(read.versionFloor()).build();
    }

    public static CasBatchGetResponse casBatchGet(
            FlooredPage<BatchPage<CasEntry>> read, LongSupplier clock) {
        return casBatchGet(read.page(), clock).toBuilder()
                .setVersionFloor(read.versionFloor())
                .build();
    }

    public static CasBatchGetResponse withoutValues(CasBatchGetResponse page) {
        var response = page.toBuilder();
        response.getEntriesBuilderList().forEach(entry -> entry.clearValue());
        return response.build();
    }

    public static CountResponse count(FlooredPage<VersionCount> read) {
        var response = count(read.page().count()).toBuilder();
        response.getVersionsBuilder()
                .setVersionFloor(read.versionFloor())
                .setVersionSum(read.page().versionSum())
                .setKeysAboveFloor(read.page().keysAboveFloor());
        return response.build();
    }

    public static CasPutResponse casPut(CommandResult result) {
        if (result instanceof CommandResult.LeaseEnded) {
            return CasPutResponse.newBuilder().setLeaseEnded(LEASE_ENDED).build();
        }
        // Version 0 is the result of a delete.
        if (!(result instanceof CommandResult.Swapped(long version)) || version == 0) {
            throw reusedRequestId(result);
        }
        return CasPutResponse.newBuilder().setVersion(version).build();
    }

    public static CasIncrementResponse casIncrement(CommandResult result) {
        var response = CasIncrementResponse.newBuilder();
        if (result instanceof CommandResult.LeaseEnded) {
            return response.setLeaseEnded(LEASE_ENDED).build();
        }
        switch (expect(CommandResult.IncrementResult.class, result)) {
            case CommandResult.Incremented(long version, long value) ->
                    response.setIncremented(
                            Incremented.newBuilder().setVersion(version).setValue(value));
            case CommandResult.NotAnInteger() ->
                    response.setNotAnInteger(NotAnInteger.getDefaultInstance());
            case CommandResult.Overflow(long currentValue) ->
                    response.setOverflow(
                            IntegerOverflow.newBuilder().setCurrentValue(currentValue));
        }
        return response.build();
    }

    /** Returns {@code response} for a write whose result carries no data. */
    public static <R> R written(CommandResult result, R response) {
        if (!(result instanceof CommandResult.Written)) {
            throw reusedRequestId(result);
        }
        return response;
    }

    /**
     * Converts the result of a compare-and-swap or compare-and-delete.
     *
     * @param wantValue whether the caller asked for the current value in a conflict
     * @param hasCapacity whether the transport can buffer that value
     */
    public static CompareAndSwapResponse compareAndSwap(
            CommandResult result, boolean wantValue, boolean hasCapacity) {
        var response = CompareAndSwapResponse.newBuilder();
        if (result instanceof CommandResult.LeaseEnded) {
            return response.setLeaseEnded(LEASE_ENDED).build();
        }
        switch (expect(CommandResult.SwapResult.class, result)) {
            case CommandResult.Swapped swapped ->
                    response.setSwapped(Swapped.newBuilder().setVersion(swapped.version()));
            case CommandResult.Conflict conflict ->
                    response.setConflict(
                            conflict(hasCapacity ? conflict : conflict.withoutValue(), wantValue));
        }
        return response.build();
    }

    public static CasBatchResponse casBatch(CommandResult result) {
        var response = CasBatchResponse.newBuilder();
        if (result instanceof CommandResult.LeaseEnded) {
            return response.setLeaseEnded(LEASE_ENDED).build();
        }
        switch (expect(CommandResult.BatchResult.class, result)) {
            case CommandResult.BatchSwapped(var versions) ->
                    response.setSwapped(CasBatchVersions.newBuilder().addAllVersions(versions));
            case CommandResult.BatchConflict(var versions) ->
                    response.setConflict(CasBatchVersions.newBuilder().addAllVersions(versions));
        }
        return response.build();
    }

    public static CommitResponse commit(CommandResult result) {
        var response = CommitResponse.newBuilder();
        if (result instanceof CommandResult.Committed(long timestamp)) {
            response.setTimestamp(timestamp);
        } else if (result instanceof CommandResult.Aborted) {
            response.setConflict(NotApplied.getDefaultInstance());
        } else if (result instanceof CommandResult.IncrementFailed(Bytes key)) {
            response.setIncrementFailed(toProto(key));
        } else if (result instanceof CommandResult.LeaseEnded) {
            response.setLeaseEnded(LEASE_ENDED);
        } else {
            throw reusedRequestId(result);
        }
        return response.build();
    }

    /**
     * Rejects the result of any other write, because the caller's key permissions were not checked.
     */
    public static ResolveWriteResponse resolveCommit(DedupResult resolution) {
        return resolution instanceof DedupResult.Fenced
                ? resolveWrite(resolution)
                : ResolveWriteResponse.newBuilder().setCommit(commit(resultOf(resolution))).build();
    }

    public static LeaseGrantResponse leaseGrant(CommandResult result) {
        if (result instanceof CommandResult.LeaseGranted(Bytes leaseId)) {
            return LeaseGrantResponse.newBuilder().setLeaseId(toProto(leaseId)).build();
        }
        if (!(result instanceof CommandResult.TooManyLeases(boolean ofOwner, int limit))) {
            throw reusedRequestId(result);
        }
        String reason =
                "%s already has the maximum of %d leases; revoke unused leases, or attach several keys to one lease"
                        .formatted(ofOwner ? "in one region, the user" : "the region", limit);
        return LeaseGrantResponse.newBuilder()
                .setTooManyLeases(TooManyLeases.newBuilder().setReason(reason))
                .build();
    }

    public static LeaseKeepAliveResponse leaseKeepAlive(CommandResult result) {
        if (!(result instanceof CommandResult.LeasesRenewed(var ttlsMillis))) {
            throw reusedRequestId(result);
        }
        return LeaseKeepAliveResponse.newBuilder().addAllTtlMs(ttlsMillis).build();
    }

    public static LeaseRevokeResponse leaseRevoke(CommandResult result) {
        return result instanceof CommandResult.LeaseEnded
                ? LeaseRevokeResponse.newBuilder().setLeaseEnded(LEASE_ENDED).build()
                : written(result, LeaseRevokeResponse.getDefaultInstance());
    }

    /** Converts a live lease. */
    public static LeaseStatus leaseStatus(LeaseRecord lease, long nowMillis) {
        return LeaseStatus.newBuilder()
                .setTtlMs(lease.ttlMillis())
                .setRemainingMs(
                        Math.min(lease.ttlMillis(), lease.deadline().remainingMillis(nowMillis)))
                .setOwner(lease.owner())
                .build();
    }

    /** Converts the stored leases of one owner, or all of them if the owner is null. */
    public static LeaseListResponse leaseList(
            ScanPage<RawEntry> page, @Nullable String owner, RegionClock clock) {
        var response = LeaseListResponse.newBuilder();
        for (RawEntry entry : page.entries()) {
            StoredLease lease = StoredLease.decodeLive(entry.value());
            if (lease != null && (owner == null || owner.equals(lease.terms().owner()))) {
                response.addLeasesBuilder()
                        .setLeaseId(toProto(entry.key()))
                        .setStatus(leaseStatus(lease.terms(), clock.nowMillis()));
            }
        }
        if (page.resumeKey() != null) {
            response.setResumeKey(toProto(page.resumeKey()));
        }
        return response.build();
    }

    public static LeaseKeysResponse leaseKeys(ScanPage<Bytes> page) {
        var response = LeaseKeysResponse.newBuilder();
        page.entries().forEach(key -> response.addKeys(toProto(key)));
        if (page.resumeKey() != null) {
            response.setResumeKey(toProto(page.resumeKey()));
        }
        return response.build();
    }

    /**
     * Rejects the result of a key's write, because the caller's key permissions were not checked.
     */
    public static ResolveWriteResponse resolveLeaseWrite(DedupResult resolution) {
        ResolveWriteResponse response = resolveWrite(resolution);
        if (response.hasSwap() || response.hasBatch() || response.hasIncrement()) {
            throw new IllegalArgumentException(
                    "the request ID belongs to the write of a key; resolve it without the lease flag");
        }
        return response;
    }

    public static ResolveWriteResponse resolveWrite(DedupResult resolution) {
        var response = ResolveWriteResponse.newBuilder();
        if (resolution instanceof DedupResult.Fenced) {
            return response.setNotApplied(NotApplied.getDefaultInstance()).build();
        }
        CommandResult result = resultOf(resolution);
        switch (result) {
            case CommandResult.Written _ ->
                    response.setWritten(RawPutResponse.getDefaultInstance());
            case CommandResult.SwapResult swap ->
                    response.setSwap(compareAndSwap(swap, true, true));
            case CommandResult.BatchResult batch -> response.setBatch(casBatch(batch));
            case CommandResult.IncrementResult sum -> response.setIncrement(casIncrement(sum));
            case CommandResult.LeaseGranted granted -> response.setLeaseGrant(leaseGrant(granted));
            case CommandResult.TooManyLeases leases -> response.setLeaseGrant(leaseGrant(leases));
            case CommandResult.LeaseDenied _ ->
                    response.setNotApplied(NotApplied.getDefaultInstance());
            case CommandResult.Committed committed -> response.setCommit(commit(committed));
            case CommandResult.Aborted() -> response.setCommit(commit(result));
            case CommandResult.IncrementFailed failed -> response.setCommit(commit(failed));
            case CommandResult.LeasesRenewed other -> throw reusedRequestId(other);
            case CommandResult.Prepared other -> throw reusedRequestId(other);
            case CommandResult.Opaque other -> throw reusedRequestId(other);
            case CommandResult.LeaseEnded _ -> response.setLeaseEnded(LEASE_ENDED);
        }
        return response.build();
    }

    /** Returns the result of an extension's write. */
    public static CommandResult.Opaque opaque(CommandResult result) {
        return expect(CommandResult.Opaque.class, result);
    }

    /** Rejects the result of another kind of write. */
    private static <T extends CommandResult> T expect(Class<T> kind, CommandResult result) {
        if (!kind.isInstance(result)) {
            throw reusedRequestId(result);
        }
        return kind.cast(result);
    }

    /** Returns the result of a write that was applied, by this request or by an earlier attempt. */
    public static CommandResult resultOf(DedupResult applied) {
        return switch (applied) {
            case DedupResult.Applied(CommandResult result) -> result;
            case DedupResult.Duplicate(CommandResult result) -> result;
            case DedupResult.Fenced() -> throw reusedRequestId(applied);
            case DedupResult.Expired other -> throw reusedRequestId(other);
        };
    }

    private static Conflict conflict(CommandResult.Conflict conflict, boolean wantValue) {
        var message = Conflict.newBuilder().setCurrentVersion(conflict.currentVersion());
        Bytes value = conflict.currentValue();
        if (wantValue && value != null) {
            message.setCurrentValue(toProto(value));
        }
        return message.setValueOmitted(wantValue && conflict.lacksValue()).build();
    }

    private static KeyValue entry(RawEntry entry) {
        return KeyValue.newBuilder()
                .setKey(toProto(entry.key()))
                .setValue(toProto(entry.value()))
                .build();
    }

    private static VersionedEntry entry(CasEntry entry, LongSupplier clock) {
        var message =
                VersionedEntry.newBuilder()
                        .setKey(toProto(entry.key()))
                        .setVersion(entry.version())
                        .setValue(toProto(entry.value()));
        switch (entry.expiry()) {
            case null -> {}
            case KeyExpiry.Deadline deadline ->
                    message.setTtlMs(deadline.remainingMillis(clock.getAsLong()));
            case KeyExpiry.Attached(Bytes leaseId) -> message.setLeaseId(toProto(leaseId));
        }
        return message.build();
    }

    private static IllegalArgumentException reusedRequestId(Object storedResult) {
        return new IllegalArgumentException(
                "the request ID belongs to another request, whose result was %s; use a new ID for each write"
                        .formatted(storedResult.getClass().getSimpleName()));
    }
}
