package io.flaredb.server.cluster;

import static com.google.protobuf.CodedOutputStream.computeBytesSize;
import static com.google.protobuf.CodedOutputStream.computeMessageSize;
import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;
import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import com.google.common.hash.HashCode;
import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.LockLeaseIds;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.operation.BatchReader;
import io.flaredb.client.internal.operation.BatchWriter;
import io.flaredb.client.internal.operation.LeaseRequests;
import io.flaredb.client.internal.operation.Page;
import io.flaredb.client.internal.operation.RangeDeleter;
import io.flaredb.client.internal.operation.ScanPager;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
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
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGetResponse;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.LeaseKeysResponse;
import io.flaredb.proto.kv.LeaseListRequest;
import io.flaredb.proto.kv.LeaseListResponse;
import io.flaredb.proto.kv.LeaseReleaseRequest;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.RawBatchGetRequest;
import io.flaredb.proto.kv.RawBatchGetResponse;
import io.flaredb.proto.kv.RawBatchPutRequest;
import io.flaredb.proto.kv.RawScanRequest;
import io.flaredb.proto.kv.RawScanResponse;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.ResolveWriteResponse;
import io.flaredb.server.cluster.ClusterClient.PageLimit;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.ToLongFunction;

/**
 * Executes one validated request with the Java client's operations, and builds the response that a
 * single region with all keys would give.
 */
final class ForwardedRequest {
    private static final SecureRandom RANDOM = new SecureRandom();

    private final KvSender kv;
    private final Deadline deadline;
    private final PageLimit allowance;
    private final Timer timer;

    ForwardedRequest(KvSender kv, Deadline deadline, PageLimit allowance, Timer timer) {
        this.kv = kv;
        this.deadline = deadline;
        this.allowance = allowance;
        this.timer = timer;
    }

    /** Starts the request. Every operation that is not listed here has one key. */
    @SuppressWarnings("unchecked") // the type of a request determines the type of its response
    <Q, R> CompletableFuture<R> start(KvMethod<Q, R> method, Q request) {
        return (CompletableFuture<R>) dispatch(method, request);
    }

    @SuppressWarnings("unchecked") // the type of a request determines the type of its method
    private <Q, R> CompletableFuture<?> dispatch(KvMethod<Q, R> method, Q request) {
        LeaseRequests leases = new LeaseRequests(kv, deadline);
        return switch (request) {
            case RawScanRequest scan -> rawScan(scan);
            case CasScanRequest scan -> casScan(scan);
            case CountRequest _ ->
                    count(
                            (KvMethod<CountRequest, CountResponse>) method,
                            rangeOf(method, request),
                            0);
            case RawBatchGetRequest get ->
                    new BatchGetPage<>(
                                    toKeys(get.getKeysList()),
                                    BatchReader.ofRawKeys(kv, deadline),
                                    allowance)
                            .read((entries, done) ->
                                    RawBatchGetResponse.newBuilder()
                                            .addAllEntries(entries)
                                            .setKeysDone(done)
                                            .build());
            case CasBatchGetRequest get ->
                    new BatchGetPage<>(
                                    toKeys(get.getKeysList()),
                                    BatchReader.ofCasKeys(kv, get.getKeysOnly(), deadline),
                                    allowance)
                            .read((entries, done) ->
                                    CasBatchGetResponse.newBuilder()
                                            .addAllEntries(entries)
                                            .setKeysDone(done)
                                            .build());
            case RawBatchPutRequest put -> {
                var entries = put.getEntriesList().stream().map(KvMessageMapper::toEntry).toList();
                yield emptyAfter(new BatchWriter(kv, deadline).putAll(entries), method);
            }
            case CasBatchRequest batch -> {
                var keys = batch.getOperationsList().stream().map(each -> toBytes(each.getKey()));
                yield new BatchWriter(kv, deadline)
                        .swapAll(keys.toList(), batch.getOperationsList());
            }
            case DeleteRangeRequest _ -> {
                var delete = (KvMethod<DeleteRangeRequest, DeleteRangeResponse>) method;
                yield emptyAfter(
                        new RangeDeleter(kv, delete, deadline).delete(rangeOf(method, request)),
                        method);
            }
            case LeaseGrantRequest grant -> leases.grant(idPrefix(grant), grant.getTtlMs());
            case LeaseKeepAliveRequest keepAlive ->
                    new ForwardedRenewal(keepAlive).send(leases::keepAlive, deadline, timer);
            // A client that follows routes waits for the keys itself.
            case LeaseRevokeRequest revoke when KvMethod.isInGap(revoke.getContext()) ->
                    leases.end(toBytes(revoke.getLeaseId()));
            case LeaseRevokeRequest revoke -> leases.revoke(toBytes(revoke.getLeaseId()));
            case LeaseGetRequest get ->
                    leases.get(toKeys(get.getLeaseIdsList()), get.getWithKeyRanges())
                            .thenApply(found ->
                                    LeaseGetResponse.newBuilder().addAllLeases(found).build());
            case LeaseListRequest list -> leaseList(list);
            case LeaseKeysRequest keys -> leaseKeys(keys);
            case LeaseReleaseRequest release ->
                    emptyAfter(
                            leases.release(toBytes(release.getLeaseId()), rangeOf(method, request)),
                            method);
            case ResolveWriteRequest resolve -> resolve(resolve);
            default -> sendByKey(kv, method, request, deadline);
        };
    }

    private static <R> CompletableFuture<R> emptyAfter(
            CompletableFuture<Void> write, KvMethod<?, R> method) {
        return write.thenApply(done -> method.emptyResponse());
    }

    /**
     * A retry must reach the same region through any node, so its request ID determines the prefix.
     */
    static Bytes idPrefix(LeaseGrantRequest request) {
        if (!request.getIdPrefix().isEmpty()) {
            return toBytes(request.getIdPrefix());
        }
        RequestId id = request.getRequestId();
        long seed =
                id.equals(RequestId.getDefaultInstance()) ? RANDOM.nextLong() : id.getClientId();
        HashCode hash = Hashing.sha256().newHasher().putLong(seed).putLong(id.getSequence()).hash();
        return LockLeaseIds.prefixOf(hash.asBytes(), /* isForLock= */ false);
    }

    private static <Q> Bytes keyOf(KvMethod<Q, ?> method, Q request) {
        return request instanceof CommitRequest commit
                ? KvMessageMapper.anchorOf(commit)
                : toBytes(method.key(request));
    }

    /** Sends a whole request to the region that contains its key. */
    static <Q, R> CompletableFuture<R> sendByKey(
            KvSender kv, KvMethod<Q, R> method, Q request, Deadline deadline) {
        Function<R, WriteOutcome> noOutcome =
                late -> {
                    throw new IllegalStateException(
                            "only an embedded store converts a late result");
                };
        return method.kind() == KvMethod.Kind.WRITE
                ? kv.write(method, List.of(keyOf(method, request)), request, noOutcome, deadline)
                : kv.read(method, keyOf(method, request), request, deadline);
    }

    private CompletableFuture<ResolveWriteResponse> resolve(ResolveWriteRequest request) {
        if (KvMethod.isInGap(request.getContext())
                && !(request.getAtomic() || request.getLease() || request.getCommit())) {
            throw new InvalidRequestException(
                    "the write may span regions that its user cannot see; send it again, or upgrade the client");
        }
        AtomicInteger attempts = new AtomicInteger();
        var resolved =
                kv.read(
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
                        (region, response) -> response,
                        deadline);
        return Futures.mapFailure(resolved, failure -> resolveFailure(failure, attempts.get()));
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

    private CompletableFuture<RawScanResponse> rawScan(RawScanRequest request) {
        var reader = ScanPager.scan(kv, request, RawScanResponse::getEntriesList);
        return scan(reader, rangeOf(KvMethod.RAW_SCAN, request), request.getLimit())
                .thenApply(page -> {
                    var response = RawScanResponse.newBuilder().addAllEntries(page.entries());
                    resumeKeyOf(page, request.getReverse()).ifPresent(response::setResumeKey);
                    return response.build();
                });
    }

    private CompletableFuture<CasScanResponse> casScan(CasScanRequest request) {
        var reader = ScanPager.scan(kv, request, CasScanResponse::getEntriesList);
        return scan(reader, rangeOf(KvMethod.CAS_SCAN, request), request.getLimit())
                .thenApply(page -> {
                    var response = CasScanResponse.newBuilder().addAllEntries(page.entries());
                    resumeKeyOf(page, request.getReverse()).ifPresent(response::setResumeKey);
                    return response.build();
                });
    }

    private <E extends MessageLite> CompletableFuture<Page<E>> scan(
            ScanPager.PageReader<E> reader, KeyRange range, int limit) {
        return fillPage(
                reader, entry -> computeMessageSize(1, entry), range, limit, new ArrayList<>(), 0);
    }

    private CompletableFuture<LeaseListResponse> leaseList(LeaseListRequest request) {
        return new LeaseRequests(kv, deadline)
                .listPage(
                        request.hasOwner() ? request.getOwner() : null,
                        rangeOf(KvMethod.LEASE_LIST, request))
                .thenApply(page -> {
                    var response = LeaseListResponse.newBuilder().addAllLeases(page.entries());
                    resumeKeyOf(page, false).ifPresent(response::setResumeKey);
                    return response.build();
                });
    }

    private CompletableFuture<LeaseKeysResponse> leaseKeys(LeaseKeysRequest request) {
        ScanPager.PageReader<ByteString> reader =
                (range, limit, until) ->
                        new LeaseRequests(kv, until).keysPage(toBytes(request.getLeaseId()), range);
        return fillPage(
                        reader,
                        key -> computeBytesSize(1, key),
                        rangeOf(KvMethod.LEASE_KEYS, request),
                        Integer.MAX_VALUE,
                        new ArrayList<>(),
                        0)
                .thenApply(page -> {
                    var response = LeaseKeysResponse.newBuilder().addAllKeys(page.entries());
                    resumeKeyOf(page, false).ifPresent(response::setResumeKey);
                    return response.build();
                });
    }

    /**
     * Appends the pages of consecutive regions until the range, the limit or the allowance ends.
     *
     * @param sizeBytes the size of {@code entries}
     */
    private <E> CompletableFuture<Page<E>> fillPage(
            ScanPager.PageReader<E> reader,
            ToLongFunction<E> sizeOf,
            KeyRange range,
            int limit,
            List<E> entries,
            long sizeBytes) {
        return reader.read(range, limit - entries.size(), deadline)
                .thenCompose(next -> {
                    long totalBytes = sizeBytes + next.entries().stream().mapToLong(sizeOf).sum();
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
                            ? fillPage(reader, sizeOf, remaining, limit, entries, totalBytes)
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
                    resumeKeyOf(page, false).ifPresent(response::setResumeKey);
                    return CompletableFuture.completedFuture(response.build());
                });
    }

    private static List<Bytes> toKeys(List<ByteString> keys) {
        return keys.stream().map(KvMessageMapper::toBytes).toList();
    }

    private static <Q> KeyRange rangeOf(KvMethod<Q, ?> method, Q request) {
        return KvMessageMapper.toRange(method.key(request), method.endKey(request));
    }

    private static Optional<ByteString> resumeKeyOf(Page<?> page, boolean reverse) {
        return Optional.ofNullable(page.remaining())
                .map(rest -> toProto(reverse ? rest.endExclusive() : rest.startInclusive()));
    }
}
