package io.flaredb.client.scripted;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.proto.kv.BatchCommandsRequest;
import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.CasBatchRequest;
import io.flaredb.proto.kv.CasBatchResponse;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CasGetResponse;
import io.flaredb.proto.kv.CompareAndDeleteRequest;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.DeleteRangeRequest;
import io.flaredb.proto.kv.DeleteRangeResponse;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareKvInternalGrpc;
import io.flaredb.proto.kv.KeyValue;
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
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.ResolveWriteResponse;
import io.flaredb.proto.kv.Swapped;
import io.flaredb.runtime.RejectionReason;
import io.grpc.BindableService;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.NavigableMap;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * An in-memory store that handles each call according to the next step of a script. When the script
 * is empty, it uses a default step, which is initially to respond normally.
 */
public final class ScriptedStore extends FlareKvGrpc.FlareKvImplBase
        implements FlareKvInternalGrpc.AsyncService {
    /** The handling of one call. */
    public sealed interface Step {
        /** Rejects the call with a region error. */
        record Reject(RegionError error) implements Step {}

        /** Rejects the call with a region error after the event completes. */
        record RejectAfter(CompletableFuture<?> event, RegionError error) implements Step {}

        /** Fails the call without applying it. */
        record Fail(Status status) implements Step {}

        /** Rejects the call with a retry pushback. */
        record Pushback() implements Step {}

        /** Applies the call and then fails it, as if the response were lost. */
        record ApplyAndFail(Status status) implements Step {}

        /** Applies the call and never responds. */
        record ApplyAndHang() implements Step {}

        /** Applies the call and responds normally. */
        record Respond() implements Step {}

        /** Applies the call and responds after the event completes. */
        record RespondAfter(CompletableFuture<?> event) implements Step {}

        /** Responds as to a duplicate request, which omits the value of a conflict. */
        record RespondWithoutValue() implements Step {}
    }

    public final NavigableMap<Bytes, Bytes> raw;
    public final NavigableMap<Bytes, VersionedValue> cas;
    public final List<RegionContext> contexts = new CopyOnWriteArrayList<>();

    /** The request ID of every write attempt. */
    public final List<RequestId> ids = new CopyOnWriteArrayList<>();

    /** The number of commands in each stream message. */
    public final List<Integer> messageSizes = new CopyOnWriteArrayList<>();

    /** The limit of each scan request. */
    public final List<Integer> scanLimits = new CopyOnWriteArrayList<>();

    public final AtomicInteger streams = new AtomicInteger();
    public final AtomicInteger endedStreams = new AtomicInteger();

    private final ScriptedSessionTable requests;

    /** The maximum number of entries in a scan or batch get response. */
    public volatile int maxResponseEntries = 10_000;

    private final Queue<Step> script = new ConcurrentLinkedQueue<>();
    private volatile Step defaultStep = new Step.Respond(); // used when the script is empty

    public ScriptedStore() {
        this.raw = new ConcurrentSkipListMap<>();
        this.cas = new ConcurrentSkipListMap<>();
        this.requests = new ScriptedSessionTable();
    }

    /** Creates another replica that shares the same data. */
    ScriptedStore(ScriptedStore replica) {
        this.raw = replica.raw;
        this.cas = replica.cas;
        this.requests = replica.requests;
    }

    public void then(Step... steps) {
        script.addAll(List.of(steps));
    }

    public void hangFromNowOn() {
        fromNowOn(new Step.ApplyAndHang());
    }

    /**
     * Sets the default step to reject calls with this error, or to respond normally if it is null.
     */
    public void rejectFromNowOn(@Nullable RegionError error) {
        fromNowOn(error == null ? new Step.Respond() : new Step.Reject(error));
    }

    /** Sets the step to use when the script is empty. */
    public void fromNowOn(Step step) {
        defaultStep = step;
    }

    public int calls() {
        return contexts.size();
    }

    /** Returns the number of distinct writes received. A hedged attempt does not change it. */
    public long writes() {
        return ids.stream().distinct().count();
    }

    private <A> void serve(
            RegionContext context,
            StreamObserver<A> out,
            Function<RegionError, A> rejection,
            Supplier<A> apply) {
        serve(context, null, out, rejection, apply, duplicate -> duplicate);
    }

    /**
     * Handles one call.
     *
     * @param id null for a read
     * @param duplicate derives the response to a duplicate from the original response
     */
    private synchronized <A> void serve(
            RegionContext context,
            @Nullable RequestId id,
            StreamObserver<A> out,
            Function<RegionError, A> rejection,
            Supplier<A> apply,
            UnaryOperator<A> duplicate) {
        contexts.add(context);
        if (id != null) {
            ids.add(id);
        }
        Step step = script.poll();
        if (step == null) {
            step = defaultStep;
        }
        switch (step) {
            case Step.Reject reject -> respond(out, rejection.apply(reject.error()));
            case Step.RejectAfter late ->
                    late.event().thenRun(() -> respond(out, rejection.apply(late.error())));
            case Step.Fail fail -> out.onError(fail.status().asRuntimeException());
            case Step.Pushback _ -> {
                Metadata trailers = new Metadata();
                trailers.put(
                        Metadata.Key.of("grpc-retry-pushback-ms", Metadata.ASCII_STRING_MARSHALLER),
                        "20");
                out.onError(
                        Status.RESOURCE_EXHAUSTED
                                .withDescription(RejectionReason.MESSAGE_MEMORY.message())
                                .asRuntimeException(trailers));
            }
            default -> {
                A applied =
                        id == null ? apply.get() : requests.apply(id, rejection, apply, duplicate);
                if (step instanceof Step.ApplyAndFail fail) {
                    out.onError(fail.status().asRuntimeException());
                } else if (step instanceof Step.Respond) {
                    respond(out, applied);
                } else if (step instanceof Step.RespondAfter late) {
                    late.event().thenRun(() -> respond(out, applied));
                } else if (step instanceof Step.RespondWithoutValue) {
                    respond(out, duplicate.apply(applied));
                }
            }
        }
    }

    /** Returns the service of the batch stream. */
    public BindableService internalService() {
        return () -> FlareKvInternalGrpc.bindService(this);
    }

    @Override
    public StreamObserver<BatchCommandsRequest> batchCommands(
            StreamObserver<BatchCommandsResponse> out) {
        return new ScriptedStream(this, out);
    }

    private static <A> void respond(StreamObserver<A> out, A response) {
        out.onNext(response);
        out.onCompleted();
    }

    @Override
    public void rawPut(RawPutRequest request, StreamObserver<RawPutResponse> out) {
        serve(
                request.getContext(),
                request.getRequestId(),
                out,
                error -> RawPutResponse.newBuilder().setRegionError(error).build(),
                () -> {
                    raw.put(
                            KvMessageMapper.toBytes(request.getKey()),
                            KvMessageMapper.toBytes(request.getValue()));
                    return RawPutResponse.getDefaultInstance();
                },
                duplicate -> duplicate);
    }

    @Override
    public void rawDelete(RawDeleteRequest request, StreamObserver<RawDeleteResponse> out) {
        serve(
                request.getContext(),
                request.getRequestId(),
                out,
                error -> RawDeleteResponse.newBuilder().setRegionError(error).build(),
                () -> {
                    raw.remove(KvMessageMapper.toBytes(request.getKey()));
                    return RawDeleteResponse.getDefaultInstance();
                },
                duplicate -> duplicate);
    }

    @Override
    public void rawDeleteRange(
            DeleteRangeRequest request, StreamObserver<DeleteRangeResponse> out) {
        KeyRange range =
                new KeyRange(
                        KvMessageMapper.toBytes(request.getStartKey()),
                        KvMessageMapper.toBytes(request.getEndKey()));
        serve(
                request.getContext(),
                request.getRequestId(),
                out,
                KvMethod.RAW_DELETE_RANGE::errorResponse,
                () -> {
                    raw.keySet().removeIf(range::contains);
                    return DeleteRangeResponse.getDefaultInstance();
                },
                duplicate -> duplicate);
    }

    @Override
    public void rawGet(RawGetRequest request, StreamObserver<RawGetResponse> out) {
        serve(
                request.getContext(),
                out,
                error -> RawGetResponse.newBuilder().setRegionError(error).build(),
                () -> {
                    RawGetResponse.Builder response = RawGetResponse.newBuilder();
                    Bytes value = raw.get(KvMessageMapper.toBytes(request.getKey()));
                    if (value != null) {
                        response.setValue(KvMessageMapper.toProto(value));
                    }
                    return response.build();
                });
    }

    @Override
    public void rawScan(RawScanRequest request, StreamObserver<RawScanResponse> out) {
        scanLimits.add(request.getLimit());
        serve(
                request.getContext(),
                out,
                error -> RawScanResponse.newBuilder().setRegionError(error).build(),
                () -> {
                    KeyRange range =
                            new KeyRange(
                                    KvMessageMapper.toBytes(request.getStartKey()),
                                    KvMessageMapper.toBytes(request.getEndKey()));
                    RawScanResponse.Builder response = RawScanResponse.newBuilder();
                    for (var entry :
                            (request.getReverse() ? raw.descendingMap() : raw).entrySet()) {
                        if (!range.contains(entry.getKey())) {
                            continue;
                        }
                        if (response.getEntriesCount()
                                == Math.min(maxResponseEntries, request.getLimit())) {
                            Bytes resumeKey =
                                    request.getReverse() ? entry.getKey().next() : entry.getKey();
                            response.setResumeKey(KvMessageMapper.toProto(resumeKey));
                            break;
                        }
                        response.addEntries(keyValue(entry.getKey(), entry.getValue()));
                    }
                    return response.build();
                });
    }

    @Override
    public void rawBatchGet(RawBatchGetRequest request, StreamObserver<RawBatchGetResponse> out) {
        serve(
                request.getContext(),
                out,
                error -> RawBatchGetResponse.newBuilder().setRegionError(error).build(),
                () -> {
                    int done = Math.min(maxResponseEntries, request.getKeysCount());
                    RawBatchGetResponse.Builder response =
                            RawBatchGetResponse.newBuilder().setKeysDone(done);
                    for (var wireKey : request.getKeysList().subList(0, done)) {
                        Bytes value = raw.get(KvMessageMapper.toBytes(wireKey));
                        if (value != null) {
                            response.addEntries(keyValue(KvMessageMapper.toBytes(wireKey), value));
                        }
                    }
                    return response.build();
                });
    }

    @Override
    public void rawBatchPut(RawBatchPutRequest request, StreamObserver<RawBatchPutResponse> out) {
        serve(
                request.getContext(),
                request.getRequestId(),
                out,
                error -> RawBatchPutResponse.newBuilder().setRegionError(error).build(),
                () -> {
                    for (KeyValue entry : request.getEntriesList()) {
                        raw.put(
                                KvMessageMapper.toBytes(entry.getKey()),
                                KvMessageMapper.toBytes(entry.getValue()));
                    }
                    return RawBatchPutResponse.getDefaultInstance();
                },
                duplicate -> duplicate);
    }

    @Override
    public void compareAndSwap(
            CompareAndSwapRequest request, StreamObserver<CompareAndSwapResponse> out) {
        serve(
                request.getContext(),
                request.getRequestId(),
                out,
                error -> CompareAndSwapResponse.newBuilder().setRegionError(error).build(),
                () -> ScriptedCasEvaluator.swap(cas, request),
                ScriptedCasEvaluator::withoutValue);
    }

    @Override
    public void compareAndDelete(
            CompareAndDeleteRequest request, StreamObserver<CompareAndSwapResponse> out) {
        serve(
                request.getContext(),
                request.getRequestId(),
                out,
                error -> CompareAndSwapResponse.newBuilder().setRegionError(error).build(),
                () -> {
                    // regardless of its version
                    cas.remove(KvMessageMapper.toBytes(request.getKey()));
                    return CompareAndSwapResponse.newBuilder()
                            .setSwapped(Swapped.getDefaultInstance())
                            .build();
                },
                duplicate -> duplicate);
    }

    @Override
    public void casBatch(CasBatchRequest request, StreamObserver<CasBatchResponse> out) {
        serve(
                request.getContext(),
                request.getRequestId(),
                out,
                error -> CasBatchResponse.newBuilder().setRegionError(error).build(),
                () -> ScriptedCasEvaluator.batch(cas, request),
                duplicate -> duplicate);
    }

    @Override
    public void resolveWrite(
            ResolveWriteRequest request, StreamObserver<ResolveWriteResponse> out) {
        serve(
                request.getContext(),
                out,
                error -> ResolveWriteResponse.newBuilder().setRegionError(error).build(),
                () -> requests.resolve(request.getRequestId()));
    }

    @Override
    public void casGet(CasGetRequest request, StreamObserver<CasGetResponse> out) {
        serve(
                request.getContext(),
                out,
                error -> CasGetResponse.newBuilder().setRegionError(error).build(),
                () -> {
                    VersionedValue current = cas.get(KvMessageMapper.toBytes(request.getKey()));
                    return current == null
                            ? CasGetResponse.getDefaultInstance()
                            : CasGetResponse.newBuilder()
                                    .setVersion(current.version())
                                    .setValue(KvMessageMapper.toProto(current.value()))
                                    .build();
                });
    }

    private static KeyValue keyValue(Bytes key, Bytes value) {
        return KeyValue.newBuilder()
                .setKey(KvMessageMapper.toProto(key))
                .setValue(KvMessageMapper.toProto(value))
                .build();
    }
}
