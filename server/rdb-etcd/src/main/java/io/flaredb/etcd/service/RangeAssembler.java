package io.flaredb.etcd.service;

import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import com.google.protobuf.ByteString;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.LargeRequestMemory;
import io.flaredb.etcd.mvcc.RangeQuery;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.proxy.KvProxy;
import io.flaredb.server.request.RequestContext;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Reads a range in pages at one revision, and joins them into one response. Thread-safe.
 *
 * <p>Each response must count its whole range. A client that pages by itself, as Kubernetes does,
 * would make that quadratic, so the count of the expected next request is cached.
 */
final class RangeAssembler {
    private static final int COUNT_CACHE_BYTES = 1 << 20;
    private static final int COUNT_OVERHEAD_BYTES = 200;

    /** The objects of a decoded entry, whose key and value refer to the encoded page. */
    private static final int ENTRY_OVERHEAD_BYTES = 136;

    /** No budget counts a request while it waits here. */
    private static final int MAX_WAITING_REQUEST_BYTES = 2_048;

    private static final Duration MAX_SEND_WAIT = Duration.ofSeconds(1);

    private static final class MemoryInUseException extends RuntimeException {
        private static final long serialVersionUID = 1;
        final long neededBytes;

        MemoryInUseException(long neededBytes) {
            super(null, null, false, false);
            this.neededBytes = neededBytes;
        }
    }

    /**
     * The context of a page that a reservation covers, and that therefore need not wait for the
     * transport.
     */
    private record PageContext(RequestContext call) implements RequestContext {
        @Override
        public CallerIdentity caller() {
            return call.caller();
        }

        @Override
        public boolean isCancelled() {
            return call.isCancelled();
        }

        @Override
        public @Nullable Duration remainingTime() {
            return call.remainingTime();
        }
    }

    private record CountedRange(ByteString key, ByteString rangeEnd, long revision) {}

    private final KeySpaceClient keySpace;
    private final LargeRequestMemory memory;

    private final Cache<CountedRange, Long> counts =
            CacheBuilder.newBuilder()
                    .maximumWeight(COUNT_CACHE_BYTES)
                    .<CountedRange, Long>weigher((range, _) ->
                            COUNT_OVERHEAD_BYTES + range.key().size() + range.rangeEnd().size())
                    .build();

    RangeAssembler(KeySpaceClient keySpace, LargeRequestMemory memory) {
        this.keySpace = keySpace;
        this.memory = memory;
    }

    CompletableFuture<RangeResponse> read(RangeRequest request, RequestContext context) {
        var held = memory.newReservation();
        return readInTurn(
                        request,
                        context,
                        held,
                        Deadline.after(
                                KvProxy.timeoutFor(context.remainingTime()), context::isCancelled))
                .whenComplete((_, _) -> held.close());
    }

    /**
     * A read that finds no memory drops its pages, because waiting with them could cause a
     * deadlock. It starts again when it has reserved twice as much.
     */
    private CompletableFuture<RangeResponse> readInTurn(
            RangeRequest request,
            RequestContext context,
            LargeRequestMemory.Reservation held,
            Deadline deadline) {
        return assemble(request, context, held)
                .exceptionallyCompose(error -> {
                    if (!(Futures.unwrap(error) instanceof MemoryInUseException inUse)) {
                        return CompletableFuture.failedFuture(error);
                    }
                    long wantedBytes = Math.min(2 * inUse.neededBytes, memory.maxBytes());
                    boolean mayWait = request.getSerializedSize() <= MAX_WAITING_REQUEST_BYTES;
                    return Futures.poll(() ->
                                    !mayWait
                                            || deadline.isExpired()
                                            || (context.hasResponseCapacity()
                                                    && held.tryAdd(wantedBytes)))
                            .thenCompose(_ -> {
                                if (held.sizeBytes() == 0) {
                                    throw EtcdException.limitExceeded(
                                            "earlier responses are unread, or the large requests in progress need more than %d bytes of memory; retry, or set a limit"
                                                    .formatted(memory.maxBytes()));
                                }
                                return readInTurn(request, context, held, deadline);
                            });
                });
    }

    private CompletableFuture<RangeResponse> assemble(
            RangeRequest request, RequestContext context, LargeRequestMemory.Reservation held) {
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
        return keySpace.execute(first, held.sizeBytes() == 0 ? context : new PageContext(context))
                .thenCompose(page -> {
                    RangeResponse.Builder response =
                            page.getRange().toBuilder()
                                    .setHeader(keySpace.header(page.getRevision()));
                    if (knownCount != null) {
                        response.setCount(knownCount);
                    }
                    long revision =
                            request.getRevision() > 0 ? request.getRevision() : page.getRevision();
                    return new Assembly(request, revision, response, context, held)
                            .continueAfter(page);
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
        private final LargeRequestMemory.Reservation held;
        private long heldBytes;

        Assembly(
                RangeRequest request,
                long revision,
                RangeResponse.Builder response,
                RequestContext context,
                LargeRequestMemory.Reservation held) {
            this.held = held;
            this.request = request;
            this.revision = revision;
            this.response = response;
            this.context = context;
        }

        private CompletableFuture<RangeResponse> continueAfter(KeySpaceResponse page) {
            boolean isLast = page.getResumeKey().isEmpty();
            if (!isLast || held.sizeBytes() > 0) {
                hold(
                        page.getSerializedSize()
                                + ENTRY_OVERHEAD_BYTES * page.getRange().getKvsCount());
            }
            if (isLast) {
                return finishWhenSendable();
            }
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
            return keySpace.execute(next, new PageContext(context))
                    .thenCompose(following -> {
                        response.addAllKvs(following.getRange().getKvsList())
                                .setMore(following.getRange().getMore());
                        return continueAfter(following);
                    });
        }

        /** Waits only briefly, so that a client that does not read cannot keep the memory. */
        private CompletableFuture<RangeResponse> finishWhenSendable() {
            if (held.sizeBytes() == 0 || context.hasResponseCapacity()) {
                return CompletableFuture.completedFuture(finish());
            }
            Deadline wait = Deadline.after(MAX_SEND_WAIT, context::isCancelled);
            return Futures.poll(() -> context.hasResponseCapacity() || wait.isExpired())
                    .thenApply(_ -> {
                        if (wait.isExpired()) {
                            held.close();
                            throw new MemoryInUseException(heldBytes / 2 + 1);
                        }
                        return finish();
                    });
        }

        private void hold(int sizeBytes) {
            heldBytes += sizeBytes;
            if (heldBytes > memory.maxBytes()) {
                throw EtcdException.limitExceeded(
                        "the response needs more than %d bytes of memory; set a limit, or give the node a larger heap"
                                .formatted(memory.maxBytes()));
            }
            if (heldBytes > held.sizeBytes() && !held.tryAdd(heldBytes - held.sizeBytes())) {
                throw new MemoryInUseException(heldBytes);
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
