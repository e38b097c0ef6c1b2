package io.flaredb.etcd.service;

import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import com.google.protobuf.ByteString;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.RangeQuery;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.net.flow.Futures;
import io.flaredb.server.request.RequestContext;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Reads a range in pages at one revision, and joins them into one response. Thread-safe.
 *
 * <p>Each response must count its whole range. A client that pages by itself, as Kubernetes does,
 * would make that quadratic, so the count of the expected next request is cached.
 */
final class RangeAssembler {
    private static final int COUNT_CACHE_BYTES = 1 << 20;
    private static final int COUNT_OVERHEAD_BYTES = 200;

    /** All key spaces share the heap. */
    private static final AtomicLong ASSEMBLED_BYTES = new AtomicLong();

    private record CountedRange(ByteString key, ByteString rangeEnd, long revision) {}

    private final KeySpaceClient keySpace;
    private final long maxBytes;

    private final Cache<CountedRange, Long> counts =
            CacheBuilder.newBuilder()
                    .maximumWeight(COUNT_CACHE_BYTES)
                    .<CountedRange, Long>weigher((range, _) ->
                            COUNT_OVERHEAD_BYTES + range.key().size() + range.rangeEnd().size())
                    .build();

    /**
     * @param maxBytes the maximum total size of the responses that are being joined
     */
    RangeAssembler(KeySpaceClient keySpace, long maxBytes) {
        this.keySpace = keySpace;
        this.maxBytes = maxBytes;
    }

    CompletableFuture<RangeResponse> read(RangeRequest request, RequestContext context) {
        Long knownCount =
                request.getRevision() > 0 && isPlainPage(request)
                        ? counts.getIfPresent(
                                new CountedRange(
                                        request.getKey(),
                                        request.getRangeEnd(),
                                        request.getRevision()))
                        : null;
        var first =
                KeySpaceRequest.newBuilder()
                        .setRange(request)
                        .setOmitCount(knownCount != null)
                        .build();
        return keySpace.execute(first, context)
                .thenCompose(page -> {
                    RangeResponse.Builder response =
                            page.getRange().toBuilder()
                                    .setHeader(keySpace.header(page.getRevision()));
                    if (knownCount != null) {
                        response.setCount(knownCount);
                    }
                    long revision =
                            request.getRevision() > 0 ? request.getRevision() : page.getRevision();
                    return new Assembly(request, revision, response, context).start(page);
                });
    }

    private static boolean isPlainPage(RangeRequest request) {
        return request.getLimit() > 0
                && !request.getCountOnly()
                && RangeQuery.isInKeyOrder(request)
                && !RangeQuery.hasFilter(request);
    }

    /** One response. Its pages arrive one after another, so the fields need no lock. */
    private final class Assembly {
        private final RangeRequest request;
        private final long revision;
        private final RangeResponse.Builder response;
        private final RequestContext context;
        private long heldBytes;

        Assembly(
                RangeRequest request,
                long revision,
                RangeResponse.Builder response,
                RequestContext context) {
            this.request = request;
            this.revision = revision;
            this.response = response;
            this.context = context;
        }

        CompletableFuture<RangeResponse> start(KeySpaceResponse first) {
            return first.getResumeKey().isEmpty()
                    ? CompletableFuture.completedFuture(finish())
                    : Futures.started(() -> continueAfter(first))
                            .whenComplete((_, _) -> ASSEMBLED_BYTES.addAndGet(-heldBytes));
        }

        private CompletableFuture<RangeResponse> continueAfter(KeySpaceResponse page) {
            if (page.getResumeKey().isEmpty()) {
                return CompletableFuture.completedFuture(finish());
            }
            hold(page.getSerializedSize());
            RangeRequest.Builder rest =
                    request.toBuilder().setKey(page.getResumeKey()).setRevision(revision);
            if (request.getLimit() > 0) {
                rest.setLimit(request.getLimit() - response.getKvsCount());
            }
            rest.setSerializable(false); // another replica may not have reached the revision
            var next =
                    KeySpaceRequest.newBuilder()
                            .setRange(rest)
                            .setOmitCount(true)
                            .setNextPage(true)
                            .build();
            return keySpace.execute(next, context)
                    .thenCompose(following -> {
                        response.addAllKvs(following.getRange().getKvsList())
                                .setMore(following.getRange().getMore());
                        return continueAfter(following);
                    });
        }

        private void hold(int sizeBytes) {
            heldBytes += sizeBytes;
            if (ASSEMBLED_BYTES.addAndGet(sizeBytes) > maxBytes) {
                throw heldBytes > maxBytes
                        ? EtcdException.limitExceeded(
                                "the response exceeds %d bytes; set a limit, or give the node a larger heap"
                                        .formatted(maxBytes))
                        : EtcdError.TOO_MANY_REQUESTS.exception();
            }
        }

        private RangeResponse finish() {
            if (response.getMore() && isPlainPage(request)) {
                int returned = response.getKvsCount();
                counts.put( // copies, because the originals keep their messages in memory
                        new CountedRange(
                                ByteString.copyFrom(
                                        response.getKvs(returned - 1)
                                                .getKey()
                                                .concat(KeySpaceLayout.ZERO_BYTE)
                                                .toByteArray()),
                                ByteString.copyFrom(request.getRangeEnd().toByteArray()),
                                revision),
                        response.getCount() - returned);
            }
            return response.build();
        }
    }
}
