package io.flaredb.client.internal.operation;

import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;
import static io.flaredb.proto.kv.KeyDeletion.KEY_DELETION_FINISHED;
import static io.flaredb.proto.kv.KeyDeletion.KEY_DELETION_UNSPECIFIED;
import static io.flaredb.proto.kv.KeyDeletion.KEY_DELETION_WAITING;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.spi.ExpiryMapper;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KeyDeletion;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseGrantResponse;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.LeaseKeysResponse;
import io.flaredb.proto.kv.LeaseListRequest;
import io.flaredb.proto.kv.LeaseListResponse;
import io.flaredb.proto.kv.LeaseReleaseRequest;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.LeaseRevokeResponse;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.proto.kv.ListedLease;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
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
        var request =
                LeaseGrantRequest.newBuilder()
                        .setIdPrefix(toProto(idPrefix))
                        .setTtlMs(ttlMs)
                        .build();
        return kv.write(
                KvMethod.LEASE_GRANT,
                List.of(idPrefix),
                request,
                ExpiryMapper::toOutcome,
                deadline);
    }

    /** Renews leases. Returns the TTL of each in milliseconds, or 0 if the lease has ended. */
    public CompletableFuture<List<Long>> keepAlive(List<Bytes> ids) {
        return inOrder(ids, renewals());
    }

    /** Renews distinct leases, and reports each TTL as soon as its region has responded. */
    public CompletableFuture<Void> keepAlive(List<Bytes> ids, BiConsumer<Bytes, Long> each) {
        return renewals().readAll(ids, each);
    }

    /** Returns the state of each lease. */
    public CompletableFuture<List<LeaseStatus>> get(List<Bytes> ids, boolean withKeyRanges) {
        return inOrder(ids, statuses(withKeyRanges));
    }

    /** Reports the state of each lease as soon as its region has responded. */
    public CompletableFuture<Void> get(
            List<Bytes> ids, boolean withKeyRanges, BiConsumer<Bytes, LeaseStatus> each) {
        return statuses(withKeyRanges).readAll(ids, each);
    }

    /**
     * Ends a lease. Its region waits a moment for the deletion of the keys, and reports its state.
     */
    public CompletableFuture<LeaseRevokeResponse> end(Bytes id) {
        var request = LeaseRevokeRequest.newBuilder().setLeaseId(toProto(id)).build();
        return kv.write(
                KvMethod.LEASE_REVOKE, List.of(id), request, LeaseRequests::outcomeOf, deadline);
    }

    /** Ends a lease, and waits until its keys are deleted, even if it had already ended. */
    public CompletableFuture<LeaseRevokeResponse> revoke(Bytes id) {
        return revoke(id, KeyRange.ALL);
    }

    /** Like {@link #revoke(Bytes)}, for a lease whose keys are all in a range. */
    public CompletableFuture<LeaseRevokeResponse> revoke(Bytes id, KeyRange keys) {
        return Futures.mapFailure(end(id), failure -> releasingOnResolve(id, keys, failure))
                .thenCompose(response ->
                        releaseEnded(
                                        requests ->
                                                requests.awaitDeletion(
                                                        id, keys, response.getKeyDeletion()),
                                        outcomeOf(response))
                                .thenApply(_ ->
                                        response.toBuilder()
                                                .setKeyDeletion(KEY_DELETION_FINISHED)
                                                .build()));
    }

    private static WriteOutcome outcomeOf(LeaseRevokeResponse response) {
        return response.hasLeaseEnded()
                ? new WriteOutcome.NotApplied()
                : new WriteOutcome.Written();
    }

    /**
     * Makes the resolution of a revocation also delete the keys if the lease has ended. It reads
     * the lease first, because it must not repeat the revocation of a live one.
     */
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
                    return Futures.mapFailure(
                                    unknown.resolveAsync(Runnable::run),
                                    again -> releasingOnResolve(id, keys, again))
                            .thenCompose(outcome ->
                                    resolution.releaseEnded(
                                            requests -> requests.awaitDeletionIfEnded(id, keys),
                                            outcome));
                });
    }

    private CompletableFuture<Void> awaitDeletionIfEnded(Bytes id, KeyRange keys) {
        return get(List.of(id), /* withKeyRanges= */ false)
                .thenCompose(leases ->
                        leases.get(0).getTtlMs() == 0
                                ? awaitDeletion(id, keys, KEY_DELETION_WAITING)
                                : CompletableFuture.completedFuture(null));
    }

    /** Waits until the lease's keys are deleted, if it has ended, and returns {@code outcome}. */
    private CompletableFuture<WriteOutcome> releaseEnded(
            Function<LeaseRequests, CompletableFuture<Void>> deletion, WriteOutcome outcome) {
        return deletion.apply(this)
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
                                    new LeaseRequests(kv, deadline.forResolution())
                                            .releaseEnded(deletion, outcome));
                });
    }

    /** The timeout restarts whenever keys have been deleted, so it does not limit their number. */
    private CompletableFuture<Void> awaitDeletion(Bytes id, KeyRange keys, KeyDeletion state) {
        return switch (state) {
            case KEY_DELETION_FINISHED -> CompletableFuture.completedFuture(null);
            case KEY_DELETION_ADVANCING -> renewed().awaitDeletion(id, keys, KEY_DELETION_WAITING);
            case KEY_DELETION_WAITING ->
                    end(id).thenCompose(
                                    response -> awaitDeletion(id, keys, response.getKeyDeletion()));
            case KEY_DELETION_UNSPECIFIED, UNRECOGNIZED -> release(id, keys);
        };
    }

    private LeaseRequests renewed() {
        return new LeaseRequests(kv, deadline.renewed());
    }

    /**
     * Deletes the keys of an ended lease in all regions of a range concurrently. Each page gets the
     * full timeout.
     */
    public CompletableFuture<Void> release(Bytes id, KeyRange range) {
        var request = LeaseReleaseRequest.newBuilder().setLeaseId(toProto(id)).build();
        Function<KeyRange, CompletableFuture<Page<Bytes>>> pages =
                rest ->
                        renewed()
                                .readPage(
                                        KvMethod.LEASE_RELEASE,
                                        request,
                                        rest,
                                        new ScanPager.PageDecoder<>(
                                                response -> List.of(),
                                                r -> r.hasResumeKey() ? r.getResumeKey() : null));
        return KeyPartitioner.split(kv, range, deadline)
                .thenCompose(parts ->
                        Futures.forEach(parts, part -> ScanPager.all(pages, part, Long.MAX_VALUE)));
    }

    /** Reads the first page of the leases with IDs in a range. A null owner selects all leases. */
    public CompletableFuture<Page<ListedLease>> listPage(@Nullable String owner, KeyRange range) {
        var request = LeaseListRequest.newBuilder();
        if (owner != null) {
            request.setOwner(owner);
        }
        return readPage(
                KvMethod.LEASE_LIST,
                request.build(),
                range,
                new ScanPager.PageDecoder<>(
                        LeaseListResponse::getLeasesList,
                        r -> r.hasResumeKey() ? r.getResumeKey() : null));
    }

    /** Reads the first page of the keys in a range that are attached to a lease. */
    public CompletableFuture<Page<ByteString>> keysPage(Bytes id, KeyRange range) {
        var request = LeaseKeysRequest.newBuilder().setLeaseId(toProto(id)).build();
        return readPage(
                KvMethod.LEASE_KEYS,
                request,
                range,
                new ScanPager.PageDecoder<>(
                        LeaseKeysResponse::getKeysList,
                        r -> r.hasResumeKey() ? r.getResumeKey() : null));
    }

    private <Q, R, E> CompletableFuture<Page<E>> readPage(
            KvMethod<Q, R> method, Q request, KeyRange range, ScanPager.PageDecoder<R, E> decoder) {
        return ScanPager.readPage(
                kv, method, _ -> request, range, /* reverse= */ false, decoder, deadline);
    }

    /** Reads the first keys of a lease within some ranges. Each page gets the full timeout. */
    CompletableFuture<List<Bytes>> keys(Bytes id, List<KeyRange> ranges, int limit) {
        List<Bytes> found = new ArrayList<>();
        CompletableFuture<Void> read = CompletableFuture.completedFuture(null);
        for (KeyRange range : ranges) {
            read =
                    read.thenCompose(_ ->
                                    ScanPager.all(
                                            rest -> renewed().keysPage(id, rest),
                                            range,
                                            limit - found.size()))
                            .thenAccept(keys ->
                                    keys.forEach(key -> found.add(KvMessageMapper.toBytes(key))));
        }
        return read.thenApply(_ -> found.stream().limit(limit).toList());
    }

    private BatchReader<?, ?, Long> renewals() {
        return new BatchReader<>(
                kv,
                KvMethod.LEASE_KEEP_ALIVE,
                ids ->
                        LeaseKeepAliveRequest.newBuilder()
                                .setAllowPartial(true)
                                .addAllLeaseIds(ids)
                                .build(),
                (ids, response) -> byId(ids, response.getTtlMsList(), response.getPendingList()),
                deadline);
    }

    private BatchReader<?, ?, LeaseStatus> statuses(boolean withKeyRanges) {
        return new BatchReader<>(
                kv,
                KvMethod.LEASE_GET,
                ids ->
                        LeaseGetRequest.newBuilder()
                                .setWithKeyRanges(withKeyRanges)
                                .addAllLeaseIds(ids)
                                .build(),
                (ids, response) -> byId(ids, response.getLeasesList(), List.of()),
                deadline);
    }

    /** Pairs lease IDs with their results, except at the pending positions. */
    private static <T> BatchReader.Part<T> byId(
            List<Bytes> ids, List<T> values, List<Integer> pending) {
        if (values.size() != ids.size()) {
            throw new CorruptionException(
                    "the store returned "
                            + values.size()
                            + " results for "
                            + ids.size()
                            + " leases");
        }
        Map<Bytes, T> found = new HashMap<>();
        for (int i = 0; i < ids.size(); i++) {
            found.put(ids.get(i), values.get(i));
        }
        pending.forEach(position -> found.remove(ids.get(position)));
        return new BatchReader.Part<>(List.copyOf(found.keySet()), found);
    }

    private static <T> CompletableFuture<List<T>> inOrder(
            List<Bytes> ids, BatchReader<?, ?, T> reader) {
        Map<Bytes, T> results = new ConcurrentHashMap<>();
        return reader.readAll(ids.stream().distinct().toList(), results::put)
                .thenApply(done ->
                        ids.stream().map(id -> Objects.requireNonNull(results.get(id))).toList());
    }
}
