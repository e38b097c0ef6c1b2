package io.flaredb.proto.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.flaredb.proto.kv.BatchCommand.RequestCase;
import io.flaredb.proto.meta.RegionEpoch;
import io.grpc.MethodDescriptor;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Describes one key-value RPC of {@code kvrpc.proto} or {@code kvinternal.proto}. The constants of
 * this class are the table from which clients and stores send, bind and dispatch requests without
 * per-operation code.
 *
 * <p>A constant lists the accessors of the fields that routing, retries and paging need. Its
 * request has a {@code context}, and its response a {@code region_error}.
 *
 * <p>Instances are immutable and are compared by identity.
 *
 * @param <Q> the request message
 * @param <R> the response message
 */
public final class KvMethod<Q, R> {
    /**
     * The region ID of a request that a store only validates and authorizes. No region has it, so
     * the response to a permitted request is RegionNotFound.
     */
    public static final long AUTHORIZE_ONLY = -1;

    /**
     * The epoch of a gap, which is the route between boundaries that its user may not see. Version
     * 0 lets every region replace the gap in a client's cache.
     */
    public static final RegionEpoch GAP_EPOCH = RegionEpoch.newBuilder().setConfVersion(-1).build();

    // Filled by the constructor during class initialization, so these must precede the constants.
    private static final List<KvMethod<?, ?>> ALL = new ArrayList<>();
    private static final Map<RequestCase, KvMethod<?, ?>> BATCHED =
            new EnumMap<>(RequestCase.class);

    public static final KvMethod<RawPutRequest, RawPutResponse> RAW_PUT =
            define(Kind.WRITE, FlareKvGrpc.getRawPutMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .batched(
                            RequestCase.RAW_PUT,
                            BatchCommand::getRawPut,
                            BatchCommand.Builder::setRawPut,
                            BatchResponse::getRawPut,
                            BatchResponse.Builder::setRawPut);

    public static final KvMethod<RawGetRequest, RawGetResponse> RAW_GET =
            define(Kind.READ, FlareKvGrpc.getRawGetMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .batched(
                            RequestCase.RAW_GET,
                            BatchCommand::getRawGet,
                            BatchCommand.Builder::setRawGet,
                            BatchResponse::getRawGet,
                            BatchResponse.Builder::setRawGet);

    public static final KvMethod<RawDeleteRequest, RawDeleteResponse> RAW_DELETE =
            define(Kind.WRITE, FlareKvGrpc.getRawDeleteMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .batched(
                            RequestCase.RAW_DELETE,
                            BatchCommand::getRawDelete,
                            BatchCommand.Builder::setRawDelete,
                            BatchResponse::getRawDelete,
                            BatchResponse.Builder::setRawDelete);

    public static final KvMethod<RawScanRequest, RawScanResponse> RAW_SCAN =
            define(Kind.READ, FlareKvGrpc.getRawScanMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .startKey(q -> q.getStartKey(), (q, v) -> q.toBuilder().setStartKey(v))
                    .endKey(q -> q.getEndKey(), (q, v) -> q.toBuilder().setEndKey(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<RawBatchGetRequest, RawBatchGetResponse> RAW_BATCH_GET =
            define(Kind.READ, FlareKvGrpc.getRawBatchGetMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<RawBatchPutRequest, RawBatchPutResponse> RAW_BATCH_PUT =
            define(Kind.WRITE, FlareKvGrpc.getRawBatchPutMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<DeleteRangeRequest, DeleteRangeResponse> RAW_DELETE_RANGE =
            define(Kind.WRITE, FlareKvGrpc.getRawDeleteRangeMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .startKey(q -> q.getStartKey(), (q, v) -> q.toBuilder().setStartKey(v))
                    .endKey(q -> q.getEndKey(), (q, v) -> q.toBuilder().setEndKey(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<CountRequest, CountResponse> RAW_COUNT =
            define(Kind.READ, FlareKvGrpc.getRawCountMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .startKey(q -> q.getStartKey(), (q, v) -> q.toBuilder().setStartKey(v))
                    .endKey(q -> q.getEndKey(), (q, v) -> q.toBuilder().setEndKey(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<CompareAndSwapRequest, CompareAndSwapResponse> COMPARE_AND_SWAP =
            define(Kind.WRITE, FlareKvGrpc.getCompareAndSwapMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .batched(
                            RequestCase.COMPARE_AND_SWAP,
                            BatchCommand::getCompareAndSwap,
                            BatchCommand.Builder::setCompareAndSwap,
                            BatchResponse::getCompareAndSwap,
                            BatchResponse.Builder::setCompareAndSwap);

    public static final KvMethod<CompareAndDeleteRequest, CompareAndSwapResponse>
            COMPARE_AND_DELETE =
                    define(Kind.WRITE, FlareKvGrpc.getCompareAndDeleteMethod())
                            .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                            .requestId(
                                    q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                            .key(q -> q.getKey())
                            .error(
                                    r -> r.hasRegionError() ? r.getRegionError() : null,
                                    (r, v) -> r.toBuilder().setRegionError(v))
                            .batched(
                                    RequestCase.COMPARE_AND_DELETE,
                                    BatchCommand::getCompareAndDelete,
                                    BatchCommand.Builder::setCompareAndDelete,
                                    BatchResponse::getCompareAndDelete,
                                    BatchResponse.Builder::setCompareAndDelete);

    public static final KvMethod<CasPutRequest, CasPutResponse> CAS_PUT =
            define(Kind.WRITE, FlareKvGrpc.getCasPutMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .batched(
                            RequestCase.CAS_PUT,
                            BatchCommand::getCasPut,
                            BatchCommand.Builder::setCasPut,
                            BatchResponse::getCasPut,
                            BatchResponse.Builder::setCasPut);

    public static final KvMethod<CasIncrementRequest, CasIncrementResponse> CAS_INCREMENT =
            define(Kind.WRITE, FlareKvGrpc.getCasIncrementMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .batched(
                            RequestCase.CAS_INCREMENT,
                            BatchCommand::getCasIncrement,
                            BatchCommand.Builder::setCasIncrement,
                            BatchResponse::getCasIncrement,
                            BatchResponse.Builder::setCasIncrement);

    public static final KvMethod<CasExpireRequest, CompareAndSwapResponse> CAS_EXPIRE =
            define(Kind.WRITE, FlareKvGrpc.getCasExpireMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .batched(
                            RequestCase.CAS_EXPIRE,
                            BatchCommand::getCasExpire,
                            BatchCommand.Builder::setCasExpire,
                            BatchResponse::getCasExpire,
                            BatchResponse.Builder::setCasExpire);

    public static final KvMethod<CasGetRequest, CasGetResponse> CAS_GET =
            define(Kind.READ, FlareKvGrpc.getCasGetMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .batched(
                            RequestCase.CAS_GET,
                            BatchCommand::getCasGet,
                            BatchCommand.Builder::setCasGet,
                            BatchResponse::getCasGet,
                            BatchResponse.Builder::setCasGet);

    public static final KvMethod<CasGetRequest, CasGetResponse> CAS_GET_VERSION =
            define(Kind.READ, FlareKvGrpc.getCasGetVersionMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<CasScanRequest, CasScanResponse> CAS_SCAN =
            define(Kind.READ, FlareKvGrpc.getCasScanMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .startKey(q -> q.getStartKey(), (q, v) -> q.toBuilder().setStartKey(v))
                    .endKey(q -> q.getEndKey(), (q, v) -> q.toBuilder().setEndKey(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<CasBatchGetRequest, CasBatchGetResponse> CAS_BATCH_GET =
            define(Kind.READ, FlareKvGrpc.getCasBatchGetMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<CasBatchRequest, CasBatchResponse> CAS_BATCH =
            define(Kind.WRITE, FlareKvGrpc.getCasBatchMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<CommitRequest, CommitResponse> COMMIT =
            define(Kind.WRITE, FlareKvGrpc.getCommitMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .batched(
                            RequestCase.COMMIT,
                            BatchCommand::getCommit,
                            BatchCommand.Builder::setCommit,
                            BatchResponse::getCommit,
                            BatchResponse.Builder::setCommit);

    public static final KvMethod<TxnPrepareRequest, TxnPrepareResponse> TXN_PREPARE =
            define(Kind.WRITE, FlareKvInternalGrpc.getTxnPrepareMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .batched(
                            RequestCase.TXN_PREPARE,
                            BatchCommand::getTxnPrepare,
                            BatchCommand.Builder::setTxnPrepare,
                            BatchResponse::getTxnPrepare,
                            BatchResponse.Builder::setTxnPrepare);

    public static final KvMethod<TxnFinishRequest, TxnFinishResponse> TXN_FINISH =
            define(Kind.REPEATABLE, FlareKvInternalGrpc.getTxnFinishMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .batched(
                            RequestCase.TXN_FINISH,
                            BatchCommand::getTxnFinish,
                            BatchCommand.Builder::setTxnFinish,
                            BatchResponse::getTxnFinish,
                            BatchResponse.Builder::setTxnFinish);

    public static final KvMethod<TxnStatusRequest, TxnStatusResponse> TXN_STATUS =
            define(Kind.READ, FlareKvInternalGrpc.getTxnStatusMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<DeleteRangeRequest, DeleteRangeResponse> CAS_DELETE_RANGE =
            define(Kind.WRITE, FlareKvGrpc.getCasDeleteRangeMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .startKey(q -> q.getStartKey(), (q, v) -> q.toBuilder().setStartKey(v))
                    .endKey(q -> q.getEndKey(), (q, v) -> q.toBuilder().setEndKey(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<CountRequest, CountResponse> CAS_COUNT =
            define(Kind.READ, FlareKvGrpc.getCasCountMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .startKey(q -> q.getStartKey(), (q, v) -> q.toBuilder().setStartKey(v))
                    .endKey(q -> q.getEndKey(), (q, v) -> q.toBuilder().setEndKey(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<SnapshotOpenRequest, SnapshotOpenResponse> SNAPSHOT_OPEN =
            define(Kind.REPEATABLE, FlareKvGrpc.getSnapshotOpenMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .startKey(q -> q.getStartKey(), (q, v) -> q.toBuilder().setStartKey(v))
                    .endKey(q -> q.getEndKey(), (q, v) -> q.toBuilder().setEndKey(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<SnapshotUpdateRequest, SnapshotUpdateResponse> SNAPSHOT_RENEW =
            define(Kind.REPEATABLE, FlareKvGrpc.getSnapshotRenewMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .startKey(q -> q.getStartKey(), (q, v) -> q.toBuilder().setStartKey(v))
                    .endKey(q -> q.getEndKey(), (q, v) -> q.toBuilder().setEndKey(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<SnapshotUpdateRequest, SnapshotUpdateResponse> SNAPSHOT_RELEASE =
            define(Kind.REPEATABLE, FlareKvGrpc.getSnapshotReleaseMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .startKey(q -> q.getStartKey(), (q, v) -> q.toBuilder().setStartKey(v))
                    .endKey(q -> q.getEndKey(), (q, v) -> q.toBuilder().setEndKey(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<SnapshotStepRequest, SnapshotStepResponse> SNAPSHOT_STEP =
            define(Kind.REPEATABLE, FlareKvInternalGrpc.getSnapshotStepMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<GetRestoreStateRequest, GetRestoreStateResponse>
            GET_RESTORE_STATE =
                    define(Kind.READ, FlareKvInternalGrpc.getGetRestoreStateMethod())
                            .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                            .error(
                                    r -> r.hasRegionError() ? r.getRegionError() : null,
                                    (r, v) -> r.toBuilder().setRegionError(v))
                            .unary();

    public static final KvMethod<ExportExtensionsRequest, ExportExtensionsResponse>
            EXPORT_EXTENSIONS =
                    define(Kind.READ, FlareKvInternalGrpc.getExportExtensionsMethod())
                            .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                            .error(
                                    r -> r.hasRegionError() ? r.getRegionError() : null,
                                    (r, v) -> r.toBuilder().setRegionError(v))
                            .unary();

    public static final KvMethod<RestoreRegionRequest, RestoreRegionResponse> RESTORE_REGION =
            define(Kind.REPEATABLE, FlareKvInternalGrpc.getRestoreRegionMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<LeaseGrantRequest, LeaseGrantResponse> LEASE_GRANT =
            define(Kind.WRITE, FlareKvGrpc.getLeaseGrantMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<LeaseKeepAliveRequest, LeaseKeepAliveResponse> LEASE_KEEP_ALIVE =
            define(Kind.REPEATABLE, FlareKvGrpc.getLeaseKeepAliveMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<LeaseRevokeRequest, LeaseRevokeResponse> LEASE_REVOKE =
            define(Kind.WRITE, FlareKvGrpc.getLeaseRevokeMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<LeaseGetRequest, LeaseGetResponse> LEASE_GET =
            define(Kind.READ, FlareKvGrpc.getLeaseGetMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<LeaseListRequest, LeaseListResponse> LEASE_LIST =
            define(Kind.READ, FlareKvGrpc.getLeaseListMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .startKey(q -> q.getStartKey(), (q, v) -> q.toBuilder().setStartKey(v))
                    .endKey(q -> q.getEndKey(), (q, v) -> q.toBuilder().setEndKey(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<LeaseKeysRequest, LeaseKeysResponse> LEASE_KEYS =
            define(Kind.READ, FlareKvGrpc.getLeaseKeysMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .startKey(q -> q.getStartKey(), (q, v) -> q.toBuilder().setStartKey(v))
                    .endKey(q -> q.getEndKey(), (q, v) -> q.toBuilder().setEndKey(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<LeaseReleaseRequest, LeaseReleaseResponse> LEASE_RELEASE =
            define(Kind.REPEATABLE, FlareKvInternalGrpc.getLeaseReleaseMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .startKey(q -> q.getStartKey(), (q, v) -> q.toBuilder().setStartKey(v))
                    .endKey(q -> q.getEndKey(), (q, v) -> q.toBuilder().setEndKey(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<LeaseAddRangesRequest, LeaseAddRangesResponse> LEASE_ADD_RANGES =
            define(Kind.REPEATABLE, FlareKvInternalGrpc.getLeaseAddRangesMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<LeaseDeleteKeysRequest, LeaseDeleteKeysResponse>
            LEASE_DELETE_KEYS =
                    define(Kind.REPEATABLE, FlareKvInternalGrpc.getLeaseDeleteKeysMethod())
                            .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                            .startKey(q -> q.getStartKey(), (q, v) -> q.toBuilder().setStartKey(v))
                            .endKey(q -> q.getEndKey(), (q, v) -> q.toBuilder().setEndKey(v))
                            .error(
                                    r -> r.hasRegionError() ? r.getRegionError() : null,
                                    (r, v) -> r.toBuilder().setRegionError(v))
                            .unary();

    public static final KvMethod<ResolveWriteRequest, ResolveWriteResponse> RESOLVE_WRITE =
            define(Kind.RESOLVE, FlareKvGrpc.getResolveWriteMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<ExtensionRequest, ExtensionResponse> EXTENSION_GET =
            define(Kind.READ, FlareKvInternalGrpc.getExtensionGetMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .batched(
                            RequestCase.EXTENSION_GET,
                            BatchCommand::getExtensionGet,
                            BatchCommand.Builder::setExtensionGet,
                            BatchResponse::getExtensionGet,
                            BatchResponse.Builder::setExtensionGet);

    public static final KvMethod<ExtensionRequest, ExtensionResponse> EXTENSION_SCAN =
            define(Kind.READ, FlareKvInternalGrpc.getExtensionScanMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    public static final KvMethod<ExtensionRequest, ExtensionResponse> EXTENSION_WRITE =
            define(Kind.WRITE, FlareKvInternalGrpc.getExtensionWriteMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .requestId(q -> q.getRequestId(), (q, v) -> q.toBuilder().setRequestId(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .batched(
                            RequestCase.EXTENSION_WRITE,
                            BatchCommand::getExtensionWrite,
                            BatchCommand.Builder::setExtensionWrite,
                            BatchResponse::getExtensionWrite,
                            BatchResponse.Builder::setExtensionWrite);

    public static final KvMethod<ExtensionRequest, ExtensionResponse> EXTENSION_RENEW =
            define(Kind.REPEATABLE, FlareKvInternalGrpc.getExtensionRenewMethod())
                    .context(q -> q.getContext(), (q, v) -> q.toBuilder().setContext(v))
                    .key(q -> q.getKey())
                    .error(
                            r -> r.hasRegionError() ? r.getRegionError() : null,
                            (r, v) -> r.toBuilder().setRegionError(v))
                    .unary();

    /** The effect of a method, which determines when a client may retry it. */
    public enum Kind {
        /** Changes nothing. Always safe to retry. */
        READ,
        /** Changes keys. Safe to retry with the same request ID. */
        WRITE,
        /** Changes state, but has no request ID because it is always safe to retry. */
        REPEATABLE,
        /** Resolves and fences an earlier write. Changes no keys and is always safe to retry. */
        RESOLVE
    }

    /**
     * Wraps and unwraps the messages of a method that the {@code BatchCommands} stream can carry.
     */
    public record Batching<Q, R>(
            RequestCase requestCase,
            Function<BatchCommand, Q> getRequest,
            BiConsumer<BatchCommand.Builder, Q> setRequest,
            Function<BatchResponse, R> getResponse,
            BiConsumer<BatchResponse.Builder, R> setResponse) {

        public BatchCommand wrapRequest(long id, Q request, int timeoutMs) {
            BatchCommand.Builder command =
                    BatchCommand.newBuilder().setId(id).setTimeoutMs(timeoutMs);
            setRequest.accept(command, request);
            return command.build();
        }

        /** Returns the request of a command for which {@link KvMethod#of} returned this method. */
        public Q unwrapRequest(BatchCommand command) {
            return getRequest.apply(command);
        }

        public BatchResponse wrapResponse(long id, R response) {
            BatchResponse.Builder envelope = BatchResponse.newBuilder().setId(id);
            setResponse.accept(envelope, response);
            return envelope.build();
        }

        /**
         * Returns the response, or null if the envelope has an error or another method's response.
         */
        public @Nullable R unwrapResponse(BatchResponse envelope) {
            return envelope.getResponseCase().getNumber() == requestCase.getNumber()
                    ? getResponse.apply(envelope)
                    : null;
        }
    }

    /** Reads a field of a message, or copies the message with another value. */
    private record Field<M, V>(Function<M, V> getter, BiFunction<M, V, Message.Builder> setter) {
        @SuppressWarnings("unchecked") // the builder comes from the message
        M with(M message, V value) {
            return (M) setter.apply(message, value).build();
        }
    }

    /** Collects the accessors of one constant. */
    private static final class Definition<Q, R> {
        private final Kind kind;
        private final MethodDescriptor<Q, R> descriptor;
        private @Nullable Field<Q, RegionContext> context;
        private @Nullable Field<Q, RequestId> requestId;
        private @Nullable Function<Q, ByteString> key;
        private @Nullable Field<Q, ByteString> startKey;
        private @Nullable Field<Q, ByteString> endKey;
        private @Nullable Function<R, @Nullable RegionError> findError;
        private @Nullable BiFunction<R, RegionError, Message.Builder> setError;

        Definition(Kind kind, MethodDescriptor<Q, R> descriptor) {
            this.kind = kind;
            this.descriptor = descriptor;
        }

        Definition<Q, R> context(
                Function<Q, RegionContext> get, BiFunction<Q, RegionContext, Message.Builder> set) {
            context = new Field<>(get, set);
            return this;
        }

        Definition<Q, R> requestId(
                Function<Q, RequestId> get, BiFunction<Q, RequestId, Message.Builder> set) {
            requestId = new Field<>(get, set);
            return this;
        }

        Definition<Q, R> key(Function<Q, ByteString> get) {
            key = get;
            return this;
        }

        Definition<Q, R> startKey(
                Function<Q, ByteString> get, BiFunction<Q, ByteString, Message.Builder> set) {
            startKey = new Field<>(get, set);
            return key(get);
        }

        Definition<Q, R> endKey(
                Function<Q, ByteString> get, BiFunction<Q, ByteString, Message.Builder> set) {
            endKey = new Field<>(get, set);
            return this;
        }

        Definition<Q, R> error(
                Function<R, @Nullable RegionError> find,
                BiFunction<R, RegionError, Message.Builder> set) {
            findError = find;
            setError = set;
            return this;
        }

        /** Ends the definition of a method that is only available as a unary RPC. */
        KvMethod<Q, R> unary() {
            return new KvMethod<>(this, null);
        }

        /** Ends the definition of a method that the batch stream can also carry. */
        KvMethod<Q, R> batched(
                RequestCase requestCase,
                Function<BatchCommand, Q> getRequest,
                BiConsumer<BatchCommand.Builder, Q> setRequest,
                Function<BatchResponse, R> getResponse,
                BiConsumer<BatchResponse.Builder, R> setResponse) {
            var method =
                    new KvMethod<>(
                            this,
                            new Batching<>(
                                    requestCase, getRequest, setRequest, getResponse, setResponse));
            BATCHED.put(requestCase, method);
            return method;
        }
    }

    private final int ordinal;
    private final Kind kind;
    private final MethodDescriptor<Q, R> descriptor;
    private final String name;
    private final Field<Q, RegionContext> context;
    private final @Nullable Field<Q, RequestId> requestId;
    private final @Nullable Function<Q, ByteString> key;
    private final @Nullable Field<Q, ByteString> startKey;
    private final @Nullable Field<Q, ByteString> endKey;
    private final Function<R, @Nullable RegionError> findError;
    private final BiFunction<R, RegionError, Message.Builder> setError;
    private final @Nullable Batching<Q, R> batching;

    private KvMethod(Definition<Q, R> definition, @Nullable Batching<Q, R> batching) {
        this.ordinal = ALL.size();
        this.kind = definition.kind;
        this.descriptor = definition.descriptor;
        this.name = Objects.requireNonNull(descriptor.getBareMethodName());
        this.context = required(definition.context, "context");
        this.requestId = definition.requestId;
        this.key = definition.key;
        this.startKey = definition.startKey;
        this.endKey = definition.endKey;
        this.findError = required(definition.findError, "error");
        this.setError = required(definition.setError, "error");
        this.batching = batching;
        ALL.add(this);
    }

    private static <Q, R> Definition<Q, R> define(Kind kind, MethodDescriptor<Q, R> descriptor) {
        return new Definition<>(kind, descriptor);
    }

    private <T> T required(@Nullable T accessor, String field) {
        if (accessor == null) {
            throw new IllegalStateException("the KvMethod %s defines no %s".formatted(name, field));
        }
        return accessor;
    }

    /** Returns all methods, ordered by {@link #ordinal()}. */
    public static List<KvMethod<?, ?>> values() {
        return Collections.unmodifiableList(ALL);
    }

    /** Returns the method of a stream command, or null if its request is missing or unknown. */
    public static @Nullable KvMethod<?, ?> of(BatchCommand command) {
        return BATCHED.get(command.getRequestCase());
    }

    /** Returns the index of this method in {@link #values()}. It may change between releases. */
    public int ordinal() {
        return ordinal;
    }

    /** Returns the name of the RPC, for example {@code RawPut}. */
    public String name() {
        return name;
    }

    /** Returns the name of a request in logs. An extension names the call of its own client. */
    public String logName(Q request) {
        return request instanceof ExtensionRequest call && !call.getLogName().isEmpty()
                ? call.getLogName()
                : name;
    }

    public Kind kind() {
        return kind;
    }

    /** Returns whether this method renews leases, which must succeed under overload. */
    public boolean isRenewal() {
        return this == LEASE_KEEP_ALIVE || this == EXTENSION_RENEW;
    }

    /** Returns the descriptor of the unary RPC. */
    public MethodDescriptor<Q, R> descriptor() {
        return descriptor;
    }

    /**
     * Returns the batch stream accessors, or null if the method is only available as a unary RPC.
     */
    public @Nullable Batching<Q, R> batching() {
        return batching;
    }

    public RegionContext context(Q request) {
        return context.getter().apply(request);
    }

    public Q withContext(Q request, RegionContext value) {
        return context.with(request, value);
    }

    /** Returns the ID of a {@link Kind#WRITE}, which is empty if it has none. */
    public RequestId requestId(Q write) {
        return required(requestId, "requestId").getter().apply(write);
    }

    public Q withRequestId(Q write, RequestId value) {
        return required(requestId, "requestId").with(write, value);
    }

    /** Returns the key of a request that has one, or the start of its range. */
    public ByteString key(Q request) {
        return required(key, "key").apply(request);
    }

    /** Returns the end of the range of a request that has one. */
    public ByteString endKey(Q request) {
        return required(endKey, "endKey").getter().apply(request);
    }

    public Q withRange(Q request, ByteString start, ByteString end) {
        return required(endKey, "endKey")
                .with(required(startKey, "startKey").with(request, start), end);
    }

    /** Returns the region error of a response, or null if the response contains a result. */
    public @Nullable RegionError regionError(R response) {
        return findError.apply(response);
    }

    /** Creates a response that contains only a region error. */
    @SuppressWarnings("unchecked") // the builder comes from the response
    public R errorResponse(RegionError error) {
        return (R) setError.apply(emptyResponse(), error).build();
    }

    public R emptyResponse() {
        return EmptyMessages.responseOf(descriptor);
    }

    @Override
    public String toString() {
        return name();
    }

    /** Returns whether a request follows the route of a gap. */
    public static boolean isInGap(RegionContext context) {
        return context.getRegionId() == 0 && context.getRegionEpoch().equals(GAP_EPOCH);
    }
}
