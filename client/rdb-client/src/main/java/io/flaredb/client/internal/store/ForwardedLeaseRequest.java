package io.flaredb.client.internal.store;

import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;
import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.operation.LeaseRequests;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.store.ClusterClient.PageLimit;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGetResponse;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseGrantResponse;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeepAliveResponse;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.LeaseKeysResponse;
import io.flaredb.proto.kv.LeaseListRequest;
import io.flaredb.proto.kv.LeaseListResponse;
import io.flaredb.proto.kv.LeaseReleaseRequest;
import io.flaredb.proto.kv.LeaseReleaseResponse;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.LeaseRevokeResponse;
import io.flaredb.proto.kv.RequestId;
import java.security.SecureRandom;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Executes one validated lease request that names no region. */
record ForwardedLeaseRequest(LeaseRequests requests, PageLimit allowance) {
    private static final SecureRandom RANDOM = new SecureRandom();

    CompletableFuture<LeaseGrantResponse> grant(LeaseGrantRequest request) {
        return requests.grant(idPrefix(request), request.getTtlMs());
    }

    /**
     * A retry must reach the same region through any node, so its request ID determines the prefix.
     */
    private static Bytes idPrefix(LeaseGrantRequest request) {
        if (!request.getIdPrefix().isEmpty()) {
            return toBytes(request.getIdPrefix());
        }
        RequestId id = request.getRequestId();
        long seed =
                id.equals(RequestId.getDefaultInstance()) ? RANDOM.nextLong() : id.getClientId();
        byte[] hash =
                Hashing.sha256()
                        .newHasher()
                        .putLong(seed)
                        .putLong(id.getSequence())
                        .hash()
                        .asBytes();
        return Bytes.wrap(Arrays.copyOf(hash, ExpiryLimits.LEASE_ID_PREFIX_BYTES));
    }

    CompletableFuture<LeaseKeepAliveResponse> keepAlive(LeaseKeepAliveRequest request) {
        return requests.keepAlive(ids(request.getLeaseIdsList()))
                .thenApply(ttls -> LeaseKeepAliveResponse.newBuilder().addAllTtlMs(ttls).build());
    }

    CompletableFuture<LeaseRevokeResponse> revoke(LeaseRevokeRequest request) {
        return requests.revoke(toBytes(request.getLeaseId()));
    }

    CompletableFuture<LeaseGetResponse> get(LeaseGetRequest request) {
        return requests.get(ids(request.getLeaseIdsList()))
                .thenApply(leases -> LeaseGetResponse.newBuilder().addAllLeases(leases).build());
    }

    CompletableFuture<LeaseReleaseResponse> release(LeaseReleaseRequest request) {
        KeyRange range = new KeyRange(toBytes(request.getStartKey()), toBytes(request.getEndKey()));
        return requests.release(toBytes(request.getLeaseId()), range)
                .thenApply(unused -> LeaseReleaseResponse.getDefaultInstance());
    }

    CompletableFuture<LeaseListResponse> list(LeaseListRequest request) {
        KeyRange range = new KeyRange(toBytes(request.getStartKey()), toBytes(request.getEndKey()));
        return requests.listPage(request.hasOwner() ? request.getOwner() : null, range)
                .thenApply(page -> {
                    var response = LeaseListResponse.newBuilder().addAllLeases(page.entries());
                    KeyRange remaining = page.remaining();
                    if (remaining != null) {
                        response.setResumeKey(toProto(remaining.startInclusive()));
                    }
                    return response.build();
                });
    }

    CompletableFuture<LeaseKeysResponse> keys(LeaseKeysRequest request) {
        KeyRange range = new KeyRange(toBytes(request.getStartKey()), toBytes(request.getEndKey()));
        return fillPage(
                toBytes(request.getLeaseId()), range, LeaseKeysResponse.getDefaultInstance());
    }

    /** Appends the pages of consecutive regions until the range or the allowance ends. */
    private CompletableFuture<LeaseKeysResponse> fillPage(
            Bytes id, KeyRange range, LeaseKeysResponse found) {
        return requests.keysPage(id, range)
                .thenCompose(page -> {
                    LeaseKeysResponse extended =
                            found.toBuilder()
                                    .addAllKeys(
                                            page.entries().stream()
                                                    .map(KvMessageMapper::toProto)
                                                    .toList())
                                    .build();
                    if (found.getKeysCount() > 0 && !allowance.fits(extended.getSerializedSize())) {
                        return resumeAt(found, range);
                    }
                    KeyRange remaining = page.remaining();
                    if (remaining == null) {
                        return CompletableFuture.completedFuture(extended);
                    }
                    return allowance.tryContinue(extended.getSerializedSize())
                            ? fillPage(id, remaining, extended)
                            : resumeAt(extended, remaining);
                });
    }

    private static CompletableFuture<LeaseKeysResponse> resumeAt(
            LeaseKeysResponse found, KeyRange remaining) {
        return CompletableFuture.completedFuture(
                found.toBuilder().setResumeKey(toProto(remaining.startInclusive())).build());
    }

    private static List<Bytes> ids(List<ByteString> ids) {
        return ids.stream().map(KvMessageMapper::toBytes).toList();
    }
}
