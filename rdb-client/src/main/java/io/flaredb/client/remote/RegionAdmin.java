package io.flaredb.client.remote;

import io.flaredb.client.ConsistencyReport;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.retry.Deadline;
import io.flaredb.client.retry.RetryLoop;
import io.flaredb.client.retry.RetryableException;
import io.flaredb.client.routing.RegionLocator;
import io.flaredb.client.routing.Route;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.AddPeerRequest;
import io.flaredb.proto.region.ComputeHashRequest;
import io.flaredb.proto.region.ComputeHashResponse;
import io.flaredb.proto.region.GetHashRequest;
import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.proto.region.RemovePeerRequest;
import io.flaredb.proto.region.TransferLeaderRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** What an operator does to a region by hand, through its leader. Thread-safe. */
final class RegionAdmin {
    /** Longest time in which a leader is looked for that starts a check. */
    private static final Duration CHECK_START = Duration.ofSeconds(10);

    /** Longest time in which a replica is asked anew that cannot be reached or is not ready. */
    private static final Duration CHECK_RETRIES = Duration.ofSeconds(2);

    private final RegionLocator router;
    private final RegionRequestSender regions;
    private final StoreRpcClient stores;
    private final RetryLoop retry;

    RegionAdmin(
            RegionLocator router,
            RegionRequestSender regions,
            StoreRpcClient stores,
            RetryLoop retry) {
        this.router = router;
        this.regions = regions;
        this.stores = stores;
        this.retry = retry;
    }

    CompletableFuture<Void> transferLeader(long regionId, long storeId, Deadline deadline) {
        return regions.sendByRegionId(
                        regionId,
                        RegionMethods.TRANSFER_LEADER,
                        route ->
                                TransferLeaderRequest.newBuilder()
                                        .setContext(route.context())
                                        .setStoreId(storeId)
                                        .build(),
                        deadline)
                .thenAccept(done -> {});
    }

    CompletableFuture<Void> addPeer(long regionId, long storeId, Deadline deadline) {
        return regions.sendByRegionId(
                        regionId,
                        RegionMethods.ADD_PEER,
                        route ->
                                AddPeerRequest.newBuilder()
                                        .setContext(route.context())
                                        .setStoreId(storeId)
                                        .build(),
                        deadline)
                .thenAccept(done -> {});
    }

    CompletableFuture<Void> removePeer(long regionId, long storeId, Deadline deadline) {
        return regions.sendByRegionId(
                        regionId,
                        RegionMethods.REMOVE_PEER,
                        route ->
                                RemovePeerRequest.newBuilder()
                                        .setContext(route.context())
                                        .setStoreId(storeId)
                                        .build(),
                        deadline)
                .thenAccept(done -> {});
    }

    CompletableFuture<ConsistencyReport> checkRegion(long regionId, Deadline deadline) {
        return regions.sendByRegionId(
                        regionId,
                        RegionMethods.START_CHECK,
                        route ->
                                ComputeHashRequest.newBuilder().setContext(route.context()).build(),
                        atMost(CHECK_START, deadline))
                .thenCompose(started -> collect(started, deadline));
    }

    private CompletableFuture<ConsistencyReport> collect(
            ComputeHashResponse started, Deadline deadline) {
        // Less than there is, so that one replica that hangs does not cost what the others said.
        Deadline within = Deadline.after(Duration.ofNanos(deadline.remainingNanos() / 10 * 9));
        List<CompletableFuture<Answer>> answers =
                started.getRegion().getPeersList().stream()
                        .map(peer -> ask(started, peer, within))
                        .toList();
        return CompletableFuture.allOf(answers.toArray(CompletableFuture<?>[]::new))
                .thenApply(all ->
                        put(
                                started.getRegion(),
                                answers.stream().map(CompletableFuture::join).toList()));
    }

    /** What a replica answered, or the reason why it did not. */
    private record Answer(long storeId, GetHashResponse response, String problem) {}

    private CompletableFuture<Answer> ask(
            ComputeHashResponse started, Peer peer, Deadline deadline) {
        long storeId = peer.getStoreId();
        return retry.run(
                        atMost(CHECK_RETRIES, deadline), // an attempt may take longer
                        () ->
                                router.replica(started.getRegion(), storeId, deadline)
                                        .thenCompose(route -> once(route, started, peer, deadline)))
                .handle((response, error) -> {
                    if (error == null) {
                        return new Answer(storeId, response, "");
                    }
                    return new Answer(storeId, GetHashResponse.getDefaultInstance(), reason(error));
                });
    }

    private static String reason(Throwable error) {
        Throwable cause = Futures.unwrap(error);
        if (cause instanceof UnavailableException
                && cause.getCause() instanceof RetryableException last) {
            return String.valueOf(last.getMessage()); // not how long it was tried again
        }
        return cause instanceof FlareDbException known ? known.getMessage() : cause.toString();
    }

    private static Deadline atMost(Duration limit, Deadline deadline) {
        return deadline.remainingNanos() < limit.toNanos() ? deadline : Deadline.after(limit);
    }

    private CompletableFuture<GetHashResponse> once(
            Route route, ComputeHashResponse started, Peer peer, Deadline deadline) {
        return stores.askReplica(
                route,
                RegionMethods.GET_CHECK,
                GetHashRequest.newBuilder()
                        .setContext(route.context())
                        .setCheckId(started.getCheckId())
                        .setPeer(peer)
                        .build(),
                deadline);
    }

    private static ConsistencyReport put(Region region, List<Answer> answers) {
        long index =
                answers.stream()
                        .filter(answer -> answer.problem().isEmpty())
                        .findFirst()
                        .map(answer -> answer.response().getIndex())
                        .orElse(0L);
        List<ConsistencyReport.Replica> replicas = new ArrayList<>();
        for (Answer answer : answers) {
            replicas.add(replica(answer, index));
        }
        return new ConsistencyReport(region.getId(), index, replicas);
    }

    private static ConsistencyReport.Replica replica(Answer answer, long index) {
        if (!answer.problem().isEmpty()) {
            return new ConsistencyReport.Missing(answer.storeId(), answer.problem());
        }
        GetHashResponse response = answer.response();
        return response.getIndex() == index
                ? new ConsistencyReport.Computed(
                        answer.storeId(),
                        response.getChecksum(),
                        response.getRawKeys(),
                        response.getCasKeys())
                : new ConsistencyReport.Missing(
                        answer.storeId(),
                        "looked at log index "
                                + Long.toUnsignedString(response.getIndex())
                                + ", another replica at "
                                + Long.toUnsignedString(index));
    }
}
