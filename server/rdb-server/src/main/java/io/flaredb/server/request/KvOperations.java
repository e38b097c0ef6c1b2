package io.flaredb.server.request;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.proto.kv.CasBatchGetRequest;
import io.flaredb.proto.kv.CasBatchGetResponse;
import io.flaredb.proto.kv.CasExpireRequest;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CasGetResponse;
import io.flaredb.proto.kv.CasIncrementRequest;
import io.flaredb.proto.kv.CasIncrementResponse;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.CasPutResponse;
import io.flaredb.proto.kv.CasScanRequest;
import io.flaredb.proto.kv.CasScanResponse;
import io.flaredb.proto.kv.CompareAndDeleteRequest;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.CountRequest;
import io.flaredb.proto.kv.CountResponse;
import io.flaredb.proto.kv.DeleteRangeRequest;
import io.flaredb.proto.kv.DeleteRangeResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RawBatchGetRequest;
import io.flaredb.proto.kv.RawBatchGetResponse;
import io.flaredb.proto.kv.RawBatchPutRequest;
import io.flaredb.proto.kv.RawBatchPutResponse;
import io.flaredb.proto.kv.RawDeleteRequest;
import io.flaredb.proto.kv.RawDeleteResponse;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.kv.RawGetResponse;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.proto.kv.RawPutResponse;
import io.flaredb.proto.kv.RawScanRequest;
import io.flaredb.proto.kv.RawScanResponse;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.ResolveWriteResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.server.message.KvRequestValidator;
import io.flaredb.server.message.ResponseMapper;
import io.flaredb.server.readsnapshot.ReadSource;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.request.KvOperation.Read;
import io.flaredb.server.request.KvOperation.Resolve;
import io.flaredb.server.request.KvOperation.Write;
import io.flaredb.storage.CountPage;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.engine.RangeScan;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.engine.VersionFloorReader;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/**
 * The table of key-value operations. Each entry validates a request and returns a {@link
 * KvOperation} that declares its keys and how to execute it. To add an operation, register one
 * entry here for its {@link KvMethod}. Thread-safe.
 */
final class KvOperations {
    /** The approximate heap overhead of each key in a batch get. */
    private static final int KEY_OVERHEAD_BYTES = 48;

    /** The maximum number of keys that one count request visits. */
    private static final int COUNT_PAGE_KEYS = 100_000;

    private final Map<KvMethod<?, ?>, BiFunction<?, CallerIdentity, ?>> entries = new HashMap<>();
    private final StorageEngine engine;
    private final ReadSource source;
    private final int maxResponseBytes;

    /**
     * Creates the table.
     *
     * @param maxResponseBytes the size of keys and values at which a scan or batch get ends its
     *     page
     */
    KvOperations(StorageEngine engine, int maxResponseBytes) {
        this.engine = engine;
        this.source = new ReadSource(engine);
        this.maxResponseBytes = maxResponseBytes;
        register(KvMethod.RAW_PUT, KvOperations::rawPut);
        register(KvMethod.RAW_GET, this::rawGet);
        register(KvMethod.RAW_DELETE, KvOperations::rawDelete);
        register(KvMethod.RAW_SCAN, this::rawScan);
        register(KvMethod.RAW_BATCH_GET, this::rawBatchGet);
        register(KvMethod.RAW_BATCH_PUT, KvOperations::rawBatchPut);
        register(
                KvMethod.RAW_DELETE_RANGE,
                request -> deleteRange(request, Command.RawDeleteRange::new));
        register(KvMethod.RAW_COUNT, this::rawCount);
        register(KvMethod.COMPARE_AND_SWAP, this::compareAndSwap);
        register(KvMethod.COMPARE_AND_DELETE, KvOperations::compareAndDelete);
        register(KvMethod.CAS_PUT, this::casPut);
        register(KvMethod.CAS_INCREMENT, this::casIncrement);
        register(KvMethod.CAS_EXPIRE, KvOperations::casExpire);
        register(KvMethod.CAS_GET, this::casGet);
        register(KvMethod.CAS_GET_VERSION, this::casGetVersion);
        register(KvMethod.CAS_SCAN, this::casScan);
        register(KvMethod.CAS_BATCH_GET, this::casBatchGet);

        register(
                KvMethod.CAS_DELETE_RANGE,
                request -> deleteRange(request, Command.CasDeleteRange::new));
        register(KvMethod.CAS_COUNT, this::casCount);
        register(KvMethod.RESOLVE_WRITE, KvOperations::resolveWrite);
    }

    <Q, R> void register(KvMethod<Q, R> method, Function<Q, KvOperation<R>> entry) {
        entries.put(method, (Q request, CallerIdentity _) -> entry.apply(request));
    }

    /** Adds an entry that depends on the caller. Call it before {@link #prepare}. */
    <Q, R> void register(
            KvMethod<Q, R> method, BiFunction<Q, CallerIdentity, KvOperation<R>> entry) {
        entries.put(method, entry);
    }

    /**
     * Validates a request and returns its operation.
     *
     * @throws IllegalArgumentException if the request is invalid
     */
    <Q, R> KvOperation<R> prepare(KvMethod<Q, R> method, Q request, CallerIdentity caller) {
        @SuppressWarnings("unchecked") // register() pairs each method with an entry of its types
        var entry = (BiFunction<Q, CallerIdentity, KvOperation<R>>) entries.get(method);
        if (entry == null) {
            throw new IllegalStateException("no operation is registered for " + method);
        }
        ReadSource.validate(method, request);
        return entry.apply(request, caller);
    }

    private static KvOperation<RawPutResponse> rawPut(RawPutRequest request) {
        Bytes key = KvRequestValidator.key(request.getKey());
        return Write.blind(
                new Command.RawPut(key, KvRequestValidator.value(request.getValue())),
                request.getRequestId(),
                result -> ResponseMapper.written(result, RawPutResponse.getDefaultInstance()));
    }

    private KvOperation<RawGetResponse> rawGet(RawGetRequest request) {
        boolean isLive = request.getContext().getSnapshotTimestamp() == 0;
        Bytes key = KvRequestValidator.key(request.getKey());
        return new Read<>(
                KeyScope.of(key),
                key.size(),
                _ -> {
                    Bytes value = isLive ? engine.getFromMemory(key) : null;
                    return value == null ? null : ResponseMapper.rawGet(value);
                },
                source.bind(
                        request.getContext(), view -> ResponseMapper.rawGet(view.data().get(key))));
    }

    private static KvOperation<RawDeleteResponse> rawDelete(RawDeleteRequest request) {
        Bytes key = KvRequestValidator.key(request.getKey());
        return Write.blind(
                new Command.RawDelete(key),
                request.getRequestId(),
                result -> ResponseMapper.written(result, RawDeleteResponse.getDefaultInstance()));
    }

    private KvOperation<RawScanResponse> rawScan(RawScanRequest request) {
        KeyRange range = KvRequestValidator.range(request.getStartKey(), request.getEndKey());
        int limit = KvRequestValidator.scanLimit(request.getLimit());
        var scan =
                new RangeScan(
                        range,
                        limit,
                        maxResponseBytes,
                        request.getReverse(),
                        request.getKeysOnly());
        Function<RegionPeer, RawScanResponse> read =
                source.bind(
                        request.getContext(),
                        view -> ResponseMapper.rawScan(view.data().scan(view.clip(scan))));
        var scope = new KeyScope.ScanRange(range, scan.reverse());
        return new Read<>(scope, request.getSerializedSize(), null, read).scanning(limit);
    }

    private KvOperation<RawBatchGetResponse> rawBatchGet(RawBatchGetRequest request) {
        List<Bytes> keys = KvRequestValidator.keys(request.getKeysList());
        return new Read<>(
                new KeyScope.Keys(keys),
                request.getSerializedSize() + KEY_OVERHEAD_BYTES * keys.size(),
                null,
                source.bind(
                        request.getContext(),
                        view ->
                                ResponseMapper.rawBatchGet(
                                        view.data().getAll(keys, maxResponseBytes))));
    }

    private static KvOperation<RawBatchPutResponse> rawBatchPut(RawBatchPutRequest request) {
        List<RawEntry> entries = KvRequestValidator.entries(request.getEntriesList());
        return Write.blind(
                new Command.RawPutAll(entries),
                request.getRequestId(),
                result -> ResponseMapper.written(result, RawBatchPutResponse.getDefaultInstance()));
    }

    private KvOperation<CompareAndSwapResponse> compareAndSwap(CompareAndSwapRequest request) {
        Bytes key = KvRequestValidator.key(request.getKey());
        Bytes value = KvRequestValidator.value(request.getValue());
        boolean wantValue = request.getWantCurrentValue();
        return new Write<>(
                KeyAccess.READ_WRITE,
                new Command.CompareAndSwap(
                        key,
                        request.getExpectedVersion(),
                        value,
                        KvRequestValidator.expiry(request.hasExpiry(), request.getExpiry())),
                request.getRequestId(),
                (result, context) ->
                        ResponseMapper.compareAndSwap(
                                result, wantValue, context.hasResponseCapacity()));
    }

    private static KvOperation<CompareAndSwapResponse> compareAndDelete(
            CompareAndDeleteRequest request) {
        Bytes key = KvRequestValidator.key(request.getKey());
        boolean wantValue = request.getWantCurrentValue();
        long expected = request.getExpectedVersion();
        boolean anyVersion = request.getAnyVersion();
        if (anyVersion && expected != 0) {
            throw new IllegalArgumentException(
                    "expected_version is %s; with any_version it must be 0"
                            .formatted(Long.toUnsignedString(expected)));
        }
        return new Write<>(
                anyVersion ? KeyAccess.WRITE : KeyAccess.READ_WRITE,
                anyVersion
                        ? new Command.CasDelete(key)
                        : new Command.CompareAndDelete(key, expected),
                request.getRequestId(),
                (result, context) ->
                        ResponseMapper.compareAndSwap(
                                result, wantValue, context.hasResponseCapacity()));
    }

    private KvOperation<CasPutResponse> casPut(CasPutRequest request) {
        Bytes key = KvRequestValidator.key(request.getKey());
        return Write.blind(
                new Command.CasPut(
                        key,
                        KvRequestValidator.value(request.getValue()),
                        KvRequestValidator.expiryOfPut(
                                request.hasExpiry(), request.getExpiry(), request.getKeepExpiry())),
                request.getRequestId(),
                ResponseMapper::casPut);
    }

    private KvOperation<CasIncrementResponse> casIncrement(CasIncrementRequest request) {
        Bytes key = KvRequestValidator.key(request.getKey());
        return new Write<>(
                KeyAccess.READ_WRITE,
                new Command.CasIncrement(
                        key,
                        request.getDelta(),
                        KvRequestValidator.expiry(request.hasExpiry(), request.getExpiry())),
                request.getRequestId(),
                (result, _) -> ResponseMapper.casIncrement(result));
    }

    private static KvOperation<CompareAndSwapResponse> casExpire(CasExpireRequest request) {
        if (!request.hasExpiry() || request.getExpiry().hasTtlMsIfCreated()) {
            throw new IllegalArgumentException(
                    "the new expiry leaves an existing key unchanged; it must be a TTL, a lease or none");
        }
        return Write.blind(
                new Command.CasExpire(
                        KvRequestValidator.key(request.getKey()),
                        KvRequestValidator.expiry(true, request.getExpiry())),
                request.getRequestId(),
                result -> ResponseMapper.compareAndSwap(result, false, false));
    }

    private Read<CasGetResponse> casRead(
            CasGetRequest request, UnaryOperator<CasGetResponse> filter) {
        boolean isLive = request.getContext().getSnapshotTimestamp() == 0;
        Bytes key = KvRequestValidator.key(request.getKey());
        return new Read<>(
                KeyScope.of(key),
                key.size(),
                region -> {
                    CasValue value = isLive ? engine.getVersionedFromMemory(key) : null;
                    return value == null
                            ? null
                            : filter.apply(ResponseMapper.casGet(value, region.clock()::nowMillis));
                },
                source.bind(
                        request.getContext(),
                        view ->
                                filter.apply(
                                        ResponseMapper.casGet(
                                                view.data().getVersioned(key), view.timeMillis()))),
                Footprint.reading(List.of(key)));
    }

    private KvOperation<CasGetResponse> casGetVersion(CasGetRequest request) {
        return casRead(request, response -> response.toBuilder().clearValue().build());
    }

    private KvOperation<CasGetResponse> casGet(CasGetRequest request) {
        return casRead(request, UnaryOperator.identity());
    }

    private KvOperation<CasScanResponse> casScan(CasScanRequest request) {
        KeyRange range = KvRequestValidator.range(request.getStartKey(), request.getEndKey());
        int limit = KvRequestValidator.scanLimit(request.getLimit());
        var scan =
                new RangeScan(
                        range,
                        limit,
                        maxResponseBytes,
                        request.getReverse(),
                        request.getKeysOnly());
        Function<RegionPeer, CasScanResponse> read =
                source.bind(
                        request.getContext(),
                        (view, live) ->
                                ResponseMapper.casScan(
                                        live.scan(view.clip(scan)), view.timeMillis()),
                        view ->
                                ResponseMapper.casScan(
                                        view.data().scanVersioned(view.clip(scan)),
                                        view.timeMillis()));
        var scope = new KeyScope.ScanRange(range, scan.reverse());
        return new Read<>(scope, request.getSerializedSize(), null, read, Footprint.reading(range))
                .scanning(limit);
    }

    private KvOperation<CasBatchGetResponse> casBatchGet(CasBatchGetRequest request) {
        List<Bytes> keys = KvRequestValidator.keys(request.getKeysList());
        Function<RegionPeer, CasBatchGetResponse> read =
                source.bind(
                        request.getContext(),
                        (view, live) ->
                                ResponseMapper.casBatchGet(
                                        live.getAll(keys, maxResponseBytes), view.timeMillis()),
                        view ->
                                ResponseMapper.casBatchGet(
                                        view.data().getAllVersioned(keys, maxResponseBytes),
                                        view.timeMillis()));
        return new Read<>(
                new KeyScope.Keys(keys),
                request.getSerializedSize() + KEY_OVERHEAD_BYTES * keys.size(),
                null,
                request.getKeysOnly() ? read.andThen(ResponseMapper::withoutValues) : read,
                Footprint.reading(keys));
    }

    private static KvOperation<DeleteRangeResponse> deleteRange(
            DeleteRangeRequest request, Function<KeyRange, Command> command) {
        KeyRange range = KvRequestValidator.range(request.getStartKey(), request.getEndKey());
        return Write.blind(
                command.apply(range),
                request.getRequestId(),
                result -> ResponseMapper.written(result, DeleteRangeResponse.getDefaultInstance()));
    }

    private KvOperation<CountResponse> rawCount(CountRequest request) {
        KeyRange range = KvRequestValidator.range(request.getStartKey(), request.getEndKey());
        Function<RegionPeer, CountResponse> read =
                source.bind(
                        request.getContext(),
                        view ->
                                ResponseMapper.count(
                                        view.data().count(view.clip(range), COUNT_PAGE_KEYS)));
        var scope = new KeyScope.ScanRange(range, false);
        return new Read<>(scope, request.getSerializedSize(), null, read).scanning(COUNT_PAGE_KEYS);
    }

    private KvOperation<CountResponse> casCount(CountRequest request) {
        KeyRange range = KvRequestValidator.range(request.getStartKey(), request.getEndKey());
        Function<RegionPeer, CountResponse> read =
                source.bind(
                        request.getContext(),
                        (view, live) -> countLive(request, view.clip(range), live),
                        view ->
                                ResponseMapper.count(
                                        view.data()
                                                .countVersioned(
                                                        view.clip(range), COUNT_PAGE_KEYS)));
        var scope = new KeyScope.ScanRange(range, false);
        return new Read<>(scope, request.getSerializedSize(), null, read, Footprint.reading(range))
                .scanning(COUNT_PAGE_KEYS);
    }

    /**
     * A page that ends early is counted again with its versions. The client could not know that it
     * would have to validate it.
     */
    private CountResponse countLive(CountRequest request, KeyRange range, VersionFloorReader live) {
        boolean isStale = request.getContext().getStaleRead();
        if (isStale || !request.getSummarizeVersions()) {
            CountPage page = engine.countVersioned(range, COUNT_PAGE_KEYS);
            if (isStale || page.resumeKey() == null) {
                return ResponseMapper.count(page);
            }
        }
        return ResponseMapper.count(live.count(range, COUNT_PAGE_KEYS));
    }

    private static KvOperation<ResolveWriteResponse> resolveWrite(ResolveWriteRequest request) {
        if (!request.hasRequestId()) {
            throw new IllegalArgumentException(
                    "request ID is missing; set it to the ID of the write to resolve");
        }
        if (request.getCommit()) {
            return new Resolve<>(
                    new KeyScope.Routing(
                            KeyScope.of(KvRequestValidator.bound("the", request.getKey()))),
                    request.getRequestId(),
                    ResponseMapper::resolveCommit);
        }
        if (request.getLease()) {
            int size = request.getKey().size();
            if (size != ExpiryLimits.LEASE_ID_PREFIX_BYTES && size != ExpiryLimits.LEASE_ID_BYTES) {
                throw new IllegalArgumentException(
                        "key is %d bytes; with lease it must be the id_prefix of a grant or the lease_id of a revocation"
                                .formatted(size));
            }
            return new Resolve<>(
                    new KeyScope.Routing(KeyScope.of(KvRequestValidator.key(request.getKey()))),
                    request.getRequestId(),
                    ResponseMapper::resolveLeaseWrite);
        }
        if (!request.hasKey()) { // the request could fence any write in the region
            return new Resolve<>(
                    new KeyScope.ScanRange(KeyRange.ALL, false),
                    request.getRequestId(),
                    ResponseMapper::resolveWrite);
        }
        Bytes key = KvRequestValidator.key(request.getKey());
        return new Resolve<>(
                KeyScope.of(key),
                request.getRequestId(),
                result -> ResponseMapper.resolveWrite(outcomeAt(key, result)));
    }

    /** The resolution has fenced the parts of a multi-region write that its record lacks. */
    private static DedupResult outcomeAt(Bytes key, DedupResult result) {
        return result instanceof DedupResult.Duplicate(CommandResult.Written written)
                        && !written.covers(key)
                ? new DedupResult.Fenced()
                : result;
    }
}
