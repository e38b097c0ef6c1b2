package io.flaredb.proto.kv;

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
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Describes one key-value RPC of {@code kvrpc.proto} or {@code kvinternal.proto}. The constants of
 * this class are the table from which clients and stores send, bind and dispatch requests without
 * per-operation code.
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
            batched(
                    Kind.WRITE,
                    FlareKvGrpc.getRawPutMethod(),
                    RawPutRequest::getContext,
                    RawPutResponse::hasRegionError,
                    RawPutResponse::getRegionError,
                    new Batching<>(
                            RequestCase.RAW_PUT,
                            BatchCommand::getRawPut,
                            BatchCommand.Builder::setRawPut,
                            BatchResponse::getRawPut,
                            BatchResponse.Builder::setRawPut));

    public static final KvMethod<RawGetRequest, RawGetResponse> RAW_GET =
            batched(
                    Kind.READ,
                    FlareKvGrpc.getRawGetMethod(),
                    RawGetRequest::getContext,
                    RawGetResponse::hasRegionError,
                    RawGetResponse::getRegionError,
                    new Batching<>(
                            RequestCase.RAW_GET,
                            BatchCommand::getRawGet,
                            BatchCommand.Builder::setRawGet,
                            BatchResponse::getRawGet,
                            BatchResponse.Builder::setRawGet));

    public static final KvMethod<RawDeleteRequest, RawDeleteResponse> RAW_DELETE =
            batched(
                    Kind.WRITE,
                    FlareKvGrpc.getRawDeleteMethod(),
                    RawDeleteRequest::getContext,
                    RawDeleteResponse::hasRegionError,
                    RawDeleteResponse::getRegionError,
                    new Batching<>(
                            RequestCase.RAW_DELETE,
                            BatchCommand::getRawDelete,
                            BatchCommand.Builder::setRawDelete,
                            BatchResponse::getRawDelete,
                            BatchResponse.Builder::setRawDelete));

    public static final KvMethod<RawScanRequest, RawScanResponse> RAW_SCAN =
            unary(Kind.READ, FlareKvGrpc.getRawScanMethod());

    public static final KvMethod<RawBatchGetRequest, RawBatchGetResponse> RAW_BATCH_GET =
            unary(Kind.READ, FlareKvGrpc.getRawBatchGetMethod());

    public static final KvMethod<RawBatchPutRequest, RawBatchPutResponse> RAW_BATCH_PUT =
            unary(Kind.WRITE, FlareKvGrpc.getRawBatchPutMethod());

    public static final KvMethod<DeleteRangeRequest, DeleteRangeResponse> RAW_DELETE_RANGE =
            unary(Kind.WRITE, FlareKvGrpc.getRawDeleteRangeMethod());

    public static final KvMethod<CountRequest, CountResponse> RAW_COUNT =
            unary(Kind.READ, FlareKvGrpc.getRawCountMethod());

    public static final KvMethod<CompareAndSwapRequest, CompareAndSwapResponse> COMPARE_AND_SWAP =
            batched(
                    Kind.WRITE,
                    FlareKvGrpc.getCompareAndSwapMethod(),
                    CompareAndSwapRequest::getContext,
                    CompareAndSwapResponse::hasRegionError,
                    CompareAndSwapResponse::getRegionError,
                    new Batching<>(
                            RequestCase.COMPARE_AND_SWAP,
                            BatchCommand::getCompareAndSwap,
                            BatchCommand.Builder::setCompareAndSwap,
                            BatchResponse::getCompareAndSwap,
                            BatchResponse.Builder::setCompareAndSwap));

    public static final KvMethod<CompareAndDeleteRequest, CompareAndSwapResponse>
            COMPARE_AND_DELETE =
                    batched(
                            Kind.WRITE,
                            FlareKvGrpc.getCompareAndDeleteMethod(),
                            CompareAndDeleteRequest::getContext,
                            CompareAndSwapResponse::hasRegionError,
                            CompareAndSwapResponse::getRegionError,
                            new Batching<>(
                                    RequestCase.COMPARE_AND_DELETE,
                                    BatchCommand::getCompareAndDelete,
                                    BatchCommand.Builder::setCompareAndDelete,
                                    BatchResponse::getCompareAndDelete,
                                    BatchResponse.Builder::setCompareAndDelete));

    public static final KvMethod<CasPutRequest, CasPutResponse> CAS_PUT =
            batched(
                    Kind.WRITE,
                    FlareKvGrpc.getCasPutMethod(),
                    CasPutRequest::getContext,
                    CasPutResponse::hasRegionError,
                    CasPutResponse::getRegionError,
                    new Batching<>(
                            RequestCase.CAS_PUT,
                            BatchCommand::getCasPut,
                            BatchCommand.Builder::setCasPut,
                            BatchResponse::getCasPut,
                            BatchResponse.Builder::setCasPut));

    public static final KvMethod<CasIncrementRequest, CasIncrementResponse> CAS_INCREMENT =
            batched(
                    Kind.WRITE,
                    FlareKvGrpc.getCasIncrementMethod(),
                    CasIncrementRequest::getContext,
                    CasIncrementResponse::hasRegionError,
                    CasIncrementResponse::getRegionError,
                    new Batching<>(
                            RequestCase.CAS_INCREMENT,
                            BatchCommand::getCasIncrement,
                            BatchCommand.Builder::setCasIncrement,
                            BatchResponse::getCasIncrement,
                            BatchResponse.Builder::setCasIncrement));

    public static final KvMethod<CasExpireRequest, CompareAndSwapResponse> CAS_EXPIRE =
            batched(
                    Kind.WRITE,
                    FlareKvGrpc.getCasExpireMethod(),
                    CasExpireRequest::getContext,
                    CompareAndSwapResponse::hasRegionError,
                    CompareAndSwapResponse::getRegionError,
                    new Batching<>(
                            RequestCase.CAS_EXPIRE,
                            BatchCommand::getCasExpire,
                            BatchCommand.Builder::setCasExpire,
                            BatchResponse::getCasExpire,
                            BatchResponse.Builder::setCasExpire));

    public static final KvMethod<CasGetRequest, CasGetResponse> CAS_GET =
            batched(
                    Kind.READ,
                    FlareKvGrpc.getCasGetMethod(),
                    CasGetRequest::getContext,
                    CasGetResponse::hasRegionError,
                    CasGetResponse::getRegionError,
                    new Batching<>(
                            RequestCase.CAS_GET,
                            BatchCommand::getCasGet,
                            BatchCommand.Builder::setCasGet,
                            BatchResponse::getCasGet,
                            BatchResponse.Builder::setCasGet));

    public static final KvMethod<CasGetRequest, CasGetResponse> CAS_GET_VERSION =
            unary(Kind.READ, FlareKvGrpc.getCasGetVersionMethod());

    public static final KvMethod<CasScanRequest, CasScanResponse> CAS_SCAN =
            unary(Kind.READ, FlareKvGrpc.getCasScanMethod());

    public static final KvMethod<CasBatchGetRequest, CasBatchGetResponse> CAS_BATCH_GET =
            unary(Kind.READ, FlareKvGrpc.getCasBatchGetMethod());

    public static final KvMethod<CasBatchRequest, CasBatchResponse> CAS_BATCH =
            unary(Kind.WRITE, FlareKvGrpc.getCasBatchMethod());

    public static final KvMethod<CommitRequest, CommitResponse> COMMIT =
            batched(
                    Kind.WRITE,
                    FlareKvGrpc.getCommitMethod(),
                    CommitRequest::getContext,
                    CommitResponse::hasRegionError,
                    CommitResponse::getRegionError,
                    new Batching<>(
                            RequestCase.COMMIT,
                            BatchCommand::getCommit,
                            BatchCommand.Builder::setCommit,
                            BatchResponse::getCommit,
                            BatchResponse.Builder::setCommit));

    public static final KvMethod<TxnPrepareRequest, TxnPrepareResponse> TXN_PREPARE =
            batched(
                    Kind.WRITE,
                    FlareKvInternalGrpc.getTxnPrepareMethod(),
                    TxnPrepareRequest::getContext,
                    TxnPrepareResponse::hasRegionError,
                    TxnPrepareResponse::getRegionError,
                    new Batching<>(
                            RequestCase.TXN_PREPARE,
                            BatchCommand::getTxnPrepare,
                            BatchCommand.Builder::setTxnPrepare,
                            BatchResponse::getTxnPrepare,
                            BatchResponse.Builder::setTxnPrepare));

    public static final KvMethod<TxnFinishRequest, TxnFinishResponse> TXN_FINISH =
            batched(
                    Kind.REPEATABLE,
                    FlareKvInternalGrpc.getTxnFinishMethod(),
                    TxnFinishRequest::getContext,
                    TxnFinishResponse::hasRegionError,
                    TxnFinishResponse::getRegionError,
                    new Batching<>(
                            RequestCase.TXN_FINISH,
                            BatchCommand::getTxnFinish,
                            BatchCommand.Builder::setTxnFinish,
                            BatchResponse::getTxnFinish,
                            BatchResponse.Builder::setTxnFinish));

    public static final KvMethod<TxnStatusRequest, TxnStatusResponse> TXN_STATUS =
            unary(Kind.READ, FlareKvInternalGrpc.getTxnStatusMethod());

    public static final KvMethod<DeleteRangeRequest, DeleteRangeResponse> CAS_DELETE_RANGE =
            unary(Kind.WRITE, FlareKvGrpc.getCasDeleteRangeMethod());

    public static final KvMethod<CountRequest, CountResponse> CAS_COUNT =
            unary(Kind.READ, FlareKvGrpc.getCasCountMethod());

    public static final KvMethod<SnapshotOpenRequest, SnapshotOpenResponse> SNAPSHOT_OPEN =
            unary(Kind.REPEATABLE, FlareKvGrpc.getSnapshotOpenMethod());

    public static final KvMethod<SnapshotUpdateRequest, SnapshotUpdateResponse> SNAPSHOT_RENEW =
            unary(Kind.REPEATABLE, FlareKvGrpc.getSnapshotRenewMethod());

    public static final KvMethod<SnapshotUpdateRequest, SnapshotUpdateResponse> SNAPSHOT_RELEASE =
            unary(Kind.REPEATABLE, FlareKvGrpc.getSnapshotReleaseMethod());

    public static final KvMethod<SnapshotStepRequest, SnapshotStepResponse> SNAPSHOT_STEP =
            unary(Kind.REPEATABLE, FlareKvInternalGrpc.getSnapshotStepMethod());

    public static final KvMethod<GetRestoreStateRequest, GetRestoreStateResponse>
            GET_RESTORE_STATE = unary(Kind.READ, FlareKvInternalGrpc.getGetRestoreStateMethod());

    public static final KvMethod<ExportExtensionsRequest, ExportExtensionsResponse>
            EXPORT_EXTENSIONS = unary(Kind.READ, FlareKvInternalGrpc.getExportExtensionsMethod());

    public static final KvMethod<RestoreRegionRequest, RestoreRegionResponse> RESTORE_REGION =
            unary(Kind.REPEATABLE, FlareKvInternalGrpc.getRestoreRegionMethod());

    public static final KvMethod<LeaseGrantRequest, LeaseGrantResponse> LEASE_GRANT =
            unary(Kind.WRITE, FlareKvGrpc.getLeaseGrantMethod());

    public static final KvMethod<LeaseKeepAliveRequest, LeaseKeepAliveResponse> LEASE_KEEP_ALIVE =
            unary(Kind.REPEATABLE, FlareKvGrpc.getLeaseKeepAliveMethod());

    public static final KvMethod<LeaseRevokeRequest, LeaseRevokeResponse> LEASE_REVOKE =
            unary(Kind.WRITE, FlareKvGrpc.getLeaseRevokeMethod());

    public static final KvMethod<LeaseGetRequest, LeaseGetResponse> LEASE_GET =
            unary(Kind.READ, FlareKvGrpc.getLeaseGetMethod());

    public static final KvMethod<LeaseListRequest, LeaseListResponse> LEASE_LIST =
            unary(Kind.READ, FlareKvGrpc.getLeaseListMethod());

    public static final KvMethod<LeaseKeysRequest, LeaseKeysResponse> LEASE_KEYS =
            unary(Kind.READ, FlareKvGrpc.getLeaseKeysMethod());

    public static final KvMethod<LeaseReleaseRequest, LeaseReleaseResponse> LEASE_RELEASE =
            unary(Kind.REPEATABLE, FlareKvInternalGrpc.getLeaseReleaseMethod());
    public static final KvMethod<LeaseAddRangesRequest, LeaseAddRangesResponse> LEASE_ADD_RANGES =
            unary(Kind.REPEATABLE, FlareKvInternalGrpc.getLeaseAddRangesMethod());
    public static final KvMethod<LeaseDeleteKeysRequest, LeaseDeleteKeysResponse>
            LEASE_DELETE_KEYS =
                    unary(Kind.REPEATABLE, FlareKvInternalGrpc.getLeaseDeleteKeysMethod());

    public static final KvMethod<ResolveWriteRequest, ResolveWriteResponse> RESOLVE_WRITE =
            unary(Kind.RESOLVE, FlareKvGrpc.getResolveWriteMethod());

    public static final KvMethod<ExtensionRequest, ExtensionResponse> EXTENSION_GET =
            batched(
                    Kind.READ,
                    FlareKvInternalGrpc.getExtensionGetMethod(),
                    ExtensionRequest::getContext,
                    ExtensionResponse::hasRegionError,
                    ExtensionResponse::getRegionError,
                    new Batching<>(
                            RequestCase.EXTENSION_GET,
                            BatchCommand::getExtensionGet,
                            BatchCommand.Builder::setExtensionGet,
                            BatchResponse::getExtensionGet,
                            BatchResponse.Builder::setExtensionGet));

    public static final KvMethod<ExtensionRequest, ExtensionResponse> EXTENSION_SCAN =
            unary(Kind.READ, FlareKvInternalGrpc.getExtensionScanMethod());

    public static final KvMethod<ExtensionRequest, ExtensionResponse> EXTENSION_WRITE =
            batched(
                    Kind.WRITE,
                    FlareKvInternalGrpc.getExtensionWriteMethod(),
                    ExtensionRequest::getContext,
                    ExtensionResponse::hasRegionError,
                    ExtensionResponse::getRegionError,
                    new Batching<>(
                            RequestCase.EXTENSION_WRITE,
                            BatchCommand::getExtensionWrite,
                            BatchCommand.Builder::setExtensionWrite,
                            BatchResponse::getExtensionWrite,
                            BatchResponse.Builder::setExtensionWrite));

    public static final KvMethod<ExtensionRequest, ExtensionResponse> EXTENSION_RENEW =
            unary(Kind.REPEATABLE, FlareKvInternalGrpc.getExtensionRenewMethod());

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

    private final int ordinal;
    private final Kind kind;
    private final MethodDescriptor<Q, R> descriptor;
    private final String name;
    private final Function<Q, RegionContext> getContext;
    private final Function<R, @Nullable RegionError> getRegionError;
    private final @Nullable Batching<Q, R> batching;

    private KvMethod(
            Kind kind,
            MethodDescriptor<Q, R> descriptor,
            Function<Q, RegionContext> getContext,
            Function<R, @Nullable RegionError> getRegionError,
            @Nullable Batching<Q, R> batching) {
        this.ordinal = ALL.size();
        this.kind = kind;
        this.descriptor = descriptor;
        this.name = Objects.requireNonNull(descriptor.getBareMethodName());
        this.getContext = getContext;
        this.getRegionError = getRegionError;
        this.batching = batching;
        ALL.add(this);
    }

    private static <Q, R> KvMethod<Q, R> unary(Kind kind, MethodDescriptor<Q, R> descriptor) {
        return new KvMethod<>(
                kind, descriptor, MessageFields::context, MessageFields::regionError, null);
    }

    /** A request on the batch stream costs so little that it uses the generated accessors. */
    private static <Q, R> KvMethod<Q, R> batched(
            Kind kind,
            MethodDescriptor<Q, R> descriptor,
            Function<Q, RegionContext> getContext,
            Predicate<R> hasRegionError,
            Function<R, RegionError> getRegionError,
            Batching<Q, R> batching) {
        Function<R, @Nullable RegionError> findError =
                response -> hasRegionError.test(response) ? getRegionError.apply(response) : null;
        var method = new KvMethod<Q, R>(kind, descriptor, getContext, findError, batching);
        BATCHED.put(batching.requestCase, method);
        return method;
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
        return getContext.apply(request);
    }

    /** Returns the region error of a response, or null if the response contains a result. */
    public @Nullable RegionError regionError(R response) {
        return getRegionError.apply(response);
    }

    /** Creates a response that contains only a region error. */
    public R errorResponse(RegionError error) {
        return MessageFields.with(emptyResponse(), "region_error", error);
    }

    public R emptyResponse() {
        return MessageFields.empty(descriptor.getResponseMarshaller());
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
