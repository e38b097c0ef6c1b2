package io.flaredb.client.internal.operation;

import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.spi.ExpiryMapper;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGetResponse;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseGrantResponse;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeepAliveResponse;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.LeaseListRequest;
import io.flaredb.proto.kv.LeaseReleaseRequest;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.LeaseRevokeResponse;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.proto.kv.ListedLease;
import io.flaredb.proto.kv.RegionContext;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Sends validated lease requests to their regions and combines the responses. The Java API and the
 * store's forwarding share this class.
 */
public final class LeaseRequests {
    private final KvSender kv;
    private final Deadline deadline;

    public LeaseRequests(KvSender kv, Deadline deadline) {
        this.kv = kv;
        this.deadline = deadline;
    }

    /** Grants a lease in the region that contains {@code idPrefix}. */
    public CompletableFuture<LeaseGrantResponse> grant(Bytes idPrefix, long ttlMs) {
        return kv.write(
                new KvWrite<>(
                        KvMethod.LEASE_GRANT,
                        List.of(idPrefix),
                        (region, id) ->
                                LeaseGrantRequest.newBuilder()
                                        .setContext(region.context())
                                        .setRequestId(id)
                                        .setIdPrefix(toProto(idPrefix))
                                        .setTtlMs(ttlMs)
                                        .build(),
                        response -> response,
                        ExpiryMapper::toOutcome),
                deadline);
    }

    /** Renews leases. Returns the TTL of each in milliseconds, or 0 if the lease has ended. */
    public CompletableFuture<List<Long>> keepAlive(List<Bytes> ids) {
        return new PerLeaseRequest<>(
                        KvMethod.LEASE_KEEP_ALIVE,
                        (context, part) ->
                                LeaseKeepAliveRequest.newBuilder()
                                        .setContext(context)
                                        .addAllLeaseIds(part)
                                        .build(),
                        LeaseKeepAliveResponse::getTtlMsList)
                .send(ids);
    }

    /** Returns the state of each lease. */
    public CompletableFuture<List<LeaseStatus>> get(List<Bytes> ids) {
        return statusRequest().send(ids);
    }

    /** Reports the state of each lease as soon as its region has responded. */
    public CompletableFuture<Void> get(List<Bytes> ids, BiConsumer<Bytes, LeaseStatus> each) {
        return statusRequest().sendByRegion(ids, each);
    }

    private PerLeaseRequest<LeaseGetRequest, LeaseGetResponse, LeaseStatus> statusRequest() {
        return new PerLeaseRequest<>(
                KvMethod.LEASE_GET,
                (context, part) ->
                        LeaseGetRequest.newBuilder()
                                .setContext(context)
                                .addAllLeaseIds(part)
                                .build(),
                LeaseGetResponse::getLeasesList);
    }

    /** Ends a lease, and then deletes its keys in all regions, even if it had already ended. */
    public CompletableFuture<LeaseRevokeResponse> revoke(Bytes id) {
        return revoke(id, KeyRange.ALL);
    }

    /** Like {@link #revoke(Bytes)}, but waits only for the keys in a range. */
    public CompletableFuture<LeaseRevokeResponse> revoke(Bytes id, KeyRange keys) {
        return kv.write(
                        new KvWrite<>(
                                KvMethod.LEASE_REVOKE,
                                List.of(id),
                                (region, requestId) ->
                                        LeaseRevokeRequest.newBuilder()
                                                .setContext(region.context())
                                                .setRequestId(requestId)
                                                .setLeaseId(toProto(id))
                                                .build(),
                                response -> response,
                                LeaseRequests::outcomeOf),
                        deadline)
                .exceptionallyCompose(error ->
                        CompletableFuture.failedFuture(
                                releasingOnResolve(id, keys, Futures.unwrap(error))))
                .thenCompose(response ->
                        releaseEnded(id, keys, outcomeOf(response)).thenApply(outcome -> response));
    }

    private static WriteOutcome outcomeOf(LeaseRevokeResponse response) {
        return response.hasLeaseEnded()
                ? new WriteOutcome.NotApplied()
                : new WriteOutcome.Written();
    }

    /** Makes the resolution of a revocation also delete the keys if the lease has ended. */
    private Throwable releasingOnResolve(Bytes id, KeyRange keys, Throwable failure) {
        if (!(failure instanceof OutcomeUnknownException unknown)) {
            return failure;
        }
        return new OutcomeUnknownException(
                unknown.getMessage(),
                unknown,
                () -> {
                    var resolution =
                            new LeaseRequests(kv, deadline.forResolution()); // for both steps
                    return unknown.resolveAsync(Runnable::run)
                            .exceptionallyCompose(error ->
                                    CompletableFuture.failedFuture(
                                            releasingOnResolve(id, keys, Futures.unwrap(error))))
                            .thenCompose(outcome -> resolution.releaseEnded(id, keys, outcome));
                });
    }

    /** Waits until the lease's keys are deleted, if it has ended, and returns {@code outcome}. */
    private CompletableFuture<WriteOutcome> releaseEnded(
            Bytes id, KeyRange keys, WriteOutcome outcome) {
        return release(id, keys)
                .handle((released, error) -> {
                    if (error == null) {
                        return outcome;
                    }
                    Throwable cause = Futures.unwrap(error);
                    throw new OutcomeUnknownException(
                            "some keys of the lease may exist until their regions are available: "
                                    + cause.getMessage(),
                            cause,
                            () ->
                                    new LeaseRequests(kv, deadline.renewed())
                                            .releaseEnded(id, keys, outcome));
                });
    }

    /** Deletes the keys of an ended lease in a range, in all its regions concurrently. */
    public CompletableFuture<Void> release(Bytes id, KeyRange range) {
        ScanPager.PageReader<Bytes> pages =
                (remaining, unusedLimit, unusedDeadline) -> releasePage(id, remaining);
        return KeyPartitioner.split(kv, range, deadline)
                .thenCompose(parts ->
                        CompletableFuture.allOf(
                                parts.stream()
                                        .map(part ->
                                                ScanPager.all(
                                                        pages, part, Long.MAX_VALUE, deadline))
                                        .toArray(CompletableFuture<?>[]::new)));
    }

    private CompletableFuture<Page<Bytes>> releasePage(Bytes id, KeyRange range) {
        return ScanPager.readPage(
                kv,
                KvMethod.LEASE_RELEASE,
                range,
                false,
                (context, part) ->
                        LeaseReleaseRequest.newBuilder()
                                .setContext(context)
                                .setLeaseId(toProto(id))
                                .setStartKey(toProto(part.startInclusive()))
                                .setEndKey(toProto(part.endExclusive()))
                                .build(),
                response ->
                        new ScanPager.Chunk<Bytes>(
                                List.of(), response.hasResumeKey(), response.getResumeKey()),
                deadline);
    }

    /** Reads the first page of the leases with IDs in a range. A null owner selects all leases. */
    public CompletableFuture<Page<ListedLease>> listPage(@Nullable String owner, KeyRange range) {
        return ScanPager.readPage(
                kv,
                KvMethod.LEASE_LIST,
                range,
                false,
                (context, part) -> {
                    var request =
                            LeaseListRequest.newBuilder()
                                    .setContext(context)
                                    .setStartKey(toProto(part.startInclusive()))
                                    .setEndKey(toProto(part.endExclusive()));
                    return (owner == null ? request : request.setOwner(owner)).build();
                },
                response ->
                        new ScanPager.Chunk<>(
                                response.getLeasesList(),
                                response.hasResumeKey(),
                                response.getResumeKey()),
                deadline);
    }

    /** Reads the first page of the keys in a range that are attached to a lease. */
    public CompletableFuture<Page<Bytes>> keysPage(Bytes id, KeyRange range) {
        return ScanPager.readPage(
                kv,
                KvMethod.LEASE_KEYS,
                range,
                false,
                (context, part) ->
                        LeaseKeysRequest.newBuilder()
                                .setContext(context)
                                .setLeaseId(toProto(id))
                                .setStartKey(toProto(part.startInclusive()))
                                .setEndKey(toProto(part.endExclusive()))
                                .build(),
                response ->
                        new ScanPager.Chunk<>(
                                response.getKeysList().stream()
                                        .map(KvMessageMapper::toBytes)
                                        .toList(),
                                response.hasResumeKey(),
                                response.getResumeKey()),
                deadline);
    }

    /** Reads the first keys of a lease. Each page gets the full timeout. */
    CompletableFuture<List<Bytes>> keys(Bytes id, int limit) {
        return ScanPager.all(
                        (remaining, unusedLimit, first) ->
                                new LeaseRequests(kv, first.renewed()).keysPage(id, remaining),
                        KeyRange.ALL,
                        limit,
                        deadline)
                .thenApply(keys -> keys.stream().limit(limit).toList());
    }

    /** A request that has one result for each of its lease IDs, which may be in several regions. */
    private final class PerLeaseRequest<Q, R, T> {
        private final KvMethod<Q, R> method;
        private final BiFunction<RegionContext, List<ByteString>, Q> request;
        private final Function<R, List<T>> decoder;

        PerLeaseRequest(
                KvMethod<Q, R> method,
                BiFunction<RegionContext, List<ByteString>, Q> request,
                Function<R, List<T>> decoder) {
            this.method = method;
            this.request = request;
            this.decoder = decoder;
        }

        /** Returns the results in the order of the IDs. */
        CompletableFuture<List<T>> send(List<Bytes> ids) {
            Map<Bytes, T> results = new ConcurrentHashMap<>();
            return sendByRegion(ids.stream().distinct().toList(), results::put)
                    .thenApply(done ->
                            ids.stream()
                                    .map(id -> Objects.requireNonNull(results.get(id)))
                                    .toList());
        }

        private CompletableFuture<Void> sendByRegion(List<Bytes> ids, BiConsumer<Bytes, T> each) {
            return KeyPartitioner.group(kv, ids, id -> id, deadline)
                    .thenCompose(groups ->
                            CompletableFuture.allOf(
                                    groups.stream()
                                            .map(group -> sendGroup(group, each))
                                            .toArray(CompletableFuture<?>[]::new)));
        }

        /** Sends the IDs that are in the region of the first one, and then any others. */
        private CompletableFuture<Void> sendGroup(List<Bytes> ids, BiConsumer<Bytes, T> each) {
            return kv.read(
                            method,
                            ids.get(0),
                            region ->
                                    request.apply(
                                            region.context(),
                                            idsIn(region, ids).stream()
                                                    .map(KvMessageMapper::toProto)
                                                    .toList()),
                            (region, response) -> byId(idsIn(region, ids), decoder.apply(response)),
                            deadline)
                    .thenCompose(part -> {
                        part.forEach(each);
                        return sendByRegion(
                                ids.stream().filter(id -> !part.containsKey(id)).toList(), each);
                    });
        }

        private List<Bytes> idsIn(RegionRef region, List<Bytes> ids) {
            return ids.stream().filter(region.range()::contains).toList();
        }

        private Map<Bytes, T> byId(List<Bytes> ids, List<T> values) {
            if (values.size() != ids.size()) {
                throw new CorruptionException(
                        "the store returned "
                                + values.size()
                                + " results for "
                                + ids.size()
                                + " leases");
            }
            Map<Bytes, T> part = new HashMap<>();
            for (int i = 0; i < ids.size(); i++) {
                part.put(ids.get(i), values.get(i));
            }
            return part;
        }
    }
}
