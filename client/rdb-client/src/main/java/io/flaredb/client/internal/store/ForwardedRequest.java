package io.flaredb.client.internal.store;

import static com.google.protobuf.CodedOutputStream.computeMessageSize;
import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;
import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.operation.BatchWriter;
import io.flaredb.client.internal.operation.LeaseRequests;
import io.flaredb.client.internal.operation.Page;
import io.flaredb.client.internal.operation.RangeDeleter;
import io.flaredb.client.internal.operation.ScanPager;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.internal.store.BatchGetPage.Found;
import io.flaredb.client.internal.store.ClusterClient.PageLimit;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.CasBatchGetRequest;
import io.flaredb.proto.kv.CasBatchGetResponse;
import io.flaredb.proto.kv.CasBatchRequest;
import io.flaredb.proto.kv.CasScanRequest;
import io.flaredb.proto.kv.CasScanResponse;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.CountRequest;
import io.flaredb.proto.kv.CountResponse;
import io.flaredb.proto.kv.DeleteRangeRequest;
import io.flaredb.proto.kv.DeleteRangeResponse;
import io.flaredb.proto.kv.KeyValue;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.LeaseListRequest;
import io.flaredb.proto.kv.LeaseReleaseRequest;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.RawBatchGetRequest;
import io.flaredb.proto.kv.RawBatchGetResponse;
import io.flaredb.proto.kv.RawBatchPutRequest;
import io.flaredb.proto.kv.RawBatchPutResponse;
import io.flaredb.proto.kv.RawScanRequest;
import io.flaredb.proto.kv.RawScanResponse;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.ResolveWriteResponse;
import io.flaredb.proto.kv.VersionedEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.ToIntFunction;

/**
 * Executes one validated request with the Java client's operations, and builds the response that a
 * single region with all keys would give.
 */
record ForwardedRequest(KvSender kv, Deadline deadline, PageLimit allowance) {
    /** Starts the request. Every operation that is not listed here has one key. */
    @SuppressWarnings("unchecked") // the type of a request determines the type of its response
    <Q, R> CompletableFuture<R> start(KvMethod<Q, R> method, Q request) {
        return (CompletableFuture<R>) dispatch(method, request);
    }

    @SuppressWarnings("unchecked") // the type of a request determines the type of its method
    private <Q, R> CompletableFuture<?> dispatch(KvMethod<Q, R> method, Q request) {
        if (request instanceof RawScanRequest scan) {
            return rawScan(scan);
        } else if (request instanceof CasScanRequest scan) {
            return casScan(scan);
        } else if (request instanceof CountRequest count) {
            return count(
                    (KvMethod<CountRequest, CountResponse>) method,
                    range(count.getStartKey(), count.getEndKey()),
                    0);
        } else if (request instanceof RawBatchGetRequest get) {
            return rawBatchGet(get);
        } else if (request instanceof CasBatchGetRequest get) {
            return casBatchGet(get);
        } else if (request instanceof RawBatchPutRequest put) {
            return new BatchWriter(kv, deadline)
                    .putAll(put.getEntriesList().stream().map(KvMessageMapper::toEntry).toList())
                    .thenApply(unused -> RawBatchPutResponse.getDefaultInstance());
        } else if (request instanceof CasBatchRequest batch) {
            return new BatchWriter(kv, deadline)
                    .swapAll(
                            batch.getOperationsList().stream()
                                    .map(operation -> toBytes(operation.getKey()))
                                    .toList(),
                            batch.getOperationsList());
        } else if (request instanceof DeleteRangeRequest delete) {
            return new RangeDeleter(
                            kv,
                            (KvMethod<DeleteRangeRequest, DeleteRangeResponse>) method,
                            deadline)
                    .delete(range(delete.getStartKey(), delete.getEndKey()))
                    .thenApply(unused -> DeleteRangeResponse.getDefaultInstance());
        } else if (request instanceof LeaseGrantRequest grant) {
            return leases().grant(grant);
        } else if (request instanceof LeaseKeepAliveRequest keepAlive) {
            return leases().keepAlive(keepAlive);
        } else if (request instanceof LeaseRevokeRequest revoke) {
            return leases().revoke(revoke);
        } else if (request instanceof LeaseGetRequest get) {
            return leases().get(get);
        } else if (request instanceof LeaseListRequest list) {
            return leases().list(list);
        } else if (request instanceof LeaseKeysRequest keys) {
            return leases().keys(keys);
        } else if (request instanceof LeaseReleaseRequest release) {
            return leases().release(release);
        } else if (request instanceof ResolveWriteRequest resolve) {
            return resolve(resolve);
        }
        Bytes key =
                request instanceof CommitRequest commit
                        ? KvMessageMapper.anchorOf(commit)
                        : RequestFields.key(request);
        return sendByKey(kv, method, request, key, RegionRef::context, deadline);
    }

    private ForwardedLeaseRequest leases() {
        return new ForwardedLeaseRequest(new LeaseRequests(kv, deadline), allowance);
    }

    /** Sends a whole request to the region that contains a key. */
    static <Q, R> CompletableFuture<R> sendByKey(
            KvSender kv,
            KvMethod<Q, R> method,
            Q request,
            Bytes key,
            Function<RegionRef, RegionContext> context,
            Deadline deadline) {
        if (method.kind() != KvMethod.Kind.WRITE) {
            return kv.read(
                    method,
                    key,
                    region -> RequestFields.withContext(request, context.apply(region)),
                    (unused, response) -> response,
                    deadline);
        }
        return kv.write(
                new KvWrite<>(
                        method,
                        List.of(key),
                        (region, id) ->
                                RequestFields.withRequestId(
                                        RequestFields.withContext(request, context.apply(region)),
                                        id),
                        response -> response,
                        unused -> {
                            throw new IllegalStateException(
                                    "only an embedded store converts a late result");
                        }),
                deadline);
    }

    private CompletableFuture<ResolveWriteResponse> resolve(ResolveWriteRequest request) {
        AtomicInteger attempts = new AtomicInteger();
        return kv.read(
                        KvMethod.RESOLVE_WRITE,
                        toBytes(request.getKey()),
                        region -> {
                            // Any region but the write's own would report that it was not applied.
                            if (!request.hasKey() && !region.range().equals(KeyRange.ALL)) {
                                throw new InvalidRequestException(
                                        "key is missing, and the cluster has several regions; set it to one of the write's keys");
                            }
                            attempts.incrementAndGet();
                            return request.toBuilder().setContext(region.context()).build();
                        },
                        (unused, response) -> response,
                        deadline)
                .exceptionallyCompose(error ->
                        CompletableFuture.failedFuture(
                                resolveFailure(Futures.unwrap(error), attempts.get())));
    }

    /**
     * Replaces a denial if an earlier attempt may have fenced the write. The proxy reports the
     * replacement as an unknown outcome. A failed handshake can also end the route lookup that
     * follows the first attempt.
     */
    private static Throwable resolveFailure(Throwable cause, int attempts) {
        return cause instanceof AccessDeniedException denied
                        && (attempts > 1
                                || denied.reason() == AccessDeniedException.Reason.TLS_HANDSHAKE)
                ? new UnavailableException(String.valueOf(denied.getMessage()), denied)
                : cause;
    }

    private CompletableFuture<RawScanResponse> rawScan(RawScanRequest scan) {
        return fillPage(
                        ScanPager.rawPages(
                                kv, scan.getReverse(), scan.getKeysOnly(), entry -> entry),
                        range(scan.getStartKey(), scan.getEndKey()),
                        scan.getLimit(),
                        new ArrayList<>(),
                        0)
                .thenApply(page -> {
                    var response = RawScanResponse.newBuilder().addAllEntries(page.entries());
                    resumeKey(page, scan.getReverse()).ifPresent(response::setResumeKey);
                    return response.build();
                });
    }

    private CompletableFuture<CasScanResponse> casScan(CasScanRequest scan) {
        return fillPage(
                        ScanPager.casPages(
                                kv, scan.getReverse(), scan.getKeysOnly(), entry -> entry),
                        range(scan.getStartKey(), scan.getEndKey()),
                        scan.getLimit(),
                        new ArrayList<>(),
                        0)
                .thenApply(page -> {
                    var response = CasScanResponse.newBuilder().addAllEntries(page.entries());
                    resumeKey(page, scan.getReverse()).ifPresent(response::setResumeKey);
                    return response.build();
                });
    }

    /**
     * Appends the pages of consecutive regions until the range, the limit or the allowance ends.
     *
     * @param sizeBytes the size of {@code entries}
     */
    private <E extends MessageLite> CompletableFuture<Page<E>> fillPage(
            ScanPager.PageReader<E> reader,
            KeyRange range,
            int limit,
            List<E> entries,
            long sizeBytes) {
        return reader.read(range, limit - entries.size(), deadline)
                .thenCompose(next -> {
                    long totalBytes =
                            sizeBytes
                                    + next.entries().stream()
                                            .mapToLong(entry -> computeMessageSize(1, entry))
                                            .sum();
                    if (!entries.isEmpty() && !allowance.fits(totalBytes)) {
                        return CompletableFuture.completedFuture(new Page<>(entries, range));
                    }
                    entries.addAll(next.entries());
                    KeyRange remaining = next.remaining();
                    // The next page of a region is usually as large as its last one.
                    return remaining != null
                                    && entries.size() < limit
                                    && allowance.fits(2 * totalBytes - sizeBytes)
                                    && allowance.tryContinue(totalBytes)
                            ? fillPage(reader, remaining, limit, entries, totalBytes)
                            : CompletableFuture.completedFuture(new Page<>(entries, remaining));
                });
    }

    private CompletableFuture<CountResponse> count(
            KvMethod<CountRequest, CountResponse> method, KeyRange range, long counted) {
        return ScanPager.countPage(kv, method, range, deadline)
                .thenCompose(page -> {
                    long total = counted + page.entries().stream().mapToLong(Long::longValue).sum();
                    KeyRange remaining = page.remaining();
                    if (remaining != null && allowance.tryContinue(0)) {
                        return count(method, remaining, total);
                    }
                    var response = CountResponse.newBuilder().setCount(total);
                    resumeKey(page, false).ifPresent(response::setResumeKey);
                    return CompletableFuture.completedFuture(response.build());
                });
    }

    private CompletableFuture<RawBatchGetResponse> rawBatchGet(RawBatchGetRequest get) {
        return batchGet(
                        KvMethod.RAW_BATCH_GET,
                        get.getKeysList(),
                        (context, keys) ->
                                RawBatchGetRequest.newBuilder()
                                        .setContext(context)
                                        .addAllKeys(keys)
                                        .build(),
                        RawBatchGetResponse::getKeysDone,
                        RawBatchGetResponse::getEntriesList,
                        KeyValue::getKey)
                .thenApply(page ->
                        RawBatchGetResponse.newBuilder()
                                .addAllEntries(page.entries())
                                .setKeysDone(page.keysDone().size())
                                .build());
    }

    private CompletableFuture<CasBatchGetResponse> casBatchGet(CasBatchGetRequest get) {
        return batchGet(
                        KvMethod.CAS_BATCH_GET,
                        get.getKeysList(),
                        (context, keys) ->
                                CasBatchGetRequest.newBuilder()
                                        .setContext(context)
                                        .addAllKeys(keys)
                                        .build(),
                        CasBatchGetResponse::getKeysDone,
                        CasBatchGetResponse::getEntriesList,
                        VersionedEntry::getKey)
                .thenApply(page ->
                        CasBatchGetResponse.newBuilder()
                                .addAllEntries(page.entries())
                                .setKeysDone(page.keysDone().size())
                                .build());
    }

    private <Q, R, E extends MessageLite> CompletableFuture<Found<E>> batchGet(
            KvMethod<Q, R> method,
            List<ByteString> keys,
            BiFunction<RegionContext, List<ByteString>, Q> request,
            ToIntFunction<R> keysDone,
            Function<R, List<E>> entries,
            Function<E, ByteString> keyOf) {
        Function<List<Bytes>, CompletableFuture<Found<E>>> reader =
                pending ->
                        kv.read(
                                method,
                                pending.get(0),
                                region ->
                                        request.apply(
                                                region.context(),
                                                keysIn(region, pending).stream()
                                                        .map(KvMessageMapper::toProto)
                                                        .toList()),
                                (region, response) ->
                                        new Found<>(
                                                keysIn(region, pending)
                                                        .subList(0, keysDone.applyAsInt(response)),
                                                entries.apply(response)),
                                deadline);
        return new BatchGetPage<>(
                        keys.stream().map(KvMessageMapper::toBytes).toList(),
                        reader,
                        keyOf,
                        allowance)
                .read();
    }

    private static List<Bytes> keysIn(RegionRef region, List<Bytes> keys) {
        return keys.stream().filter(region.range()::contains).toList();
    }

    private static KeyRange range(ByteString start, ByteString end) {
        return new KeyRange(toBytes(start), toBytes(end));
    }

    private static Optional<ByteString> resumeKey(Page<?> page, boolean reverse) {
        return Optional.ofNullable(page.remaining())
                .map(range -> toProto(reverse ? range.endExclusive() : range.startInclusive()));
    }
}
