package io.flaredb.client.internal.pd;

import static io.flaredb.client.internal.concurrent.AdminThreads.join;

import com.google.common.collect.Lists;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.internal.concurrent.AdminThreads;
import io.flaredb.client.internal.spi.ClusterInfoMapper;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.MemberProbe;
import io.flaredb.client.internal.spi.MemberProbe.Result;
import io.flaredb.client.internal.transport.CallFailedException;
import io.flaredb.client.internal.transport.ErrorClassifier;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.auth.CreateTokenResponse;
import io.flaredb.proto.auth.PolicyChangeResponse;
import io.flaredb.proto.kv.EmptyMessages;
import io.flaredb.proto.limit.ProtocolTimeouts;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.ListStoresRequest;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RecoverRegionsResponse;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.ScanRegionsRequest;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.LongFunction;
import org.jspecify.annotations.Nullable;

/** Calls the administrative RPCs of the placement driver. Methods block. Thread-safe. */
public final class PdAdmin {
    private static final long MEMBER_PROBE_NANOS = Duration.ofSeconds(1).toNanos();

    /** Allows a second for the commit that precedes the confirmation. */
    private static final Duration MIN_POLICY_ATTEMPT =
            ProtocolTimeouts.POLICY_CONFIRMATION.plusSeconds(1);

    /** The leader waits several seconds for the stores that do not respond. */
    private static final Duration MIN_RECOVERY_ATTEMPT = Duration.ofSeconds(15);

    private final PdConnection connection;
    private final PlacementClient placement;

    public PdAdmin(PdConnection connection, PlacementClient placement) {
        this.connection = connection;
        this.placement = placement;
    }

    /**
     * Calls a read-only RPC of the leader with the request for its cluster ID, and retries it until
     * a response arrives.
     */
    public <Q, R> R query(
            MethodDescriptor<Q, R> method, LongFunction<Q> request, Deadline deadline) {
        return join(
                placement.callWithRetry(
                        deadline,
                        minAttempt(method),
                        attempt -> connection.callLeader(method, request, attempt)));
    }

    /**
     * Like {@link #query}, for an idempotent RPC that changes metadata.
     *
     * @param unknownOutcome for example "the store may have been removed"
     * @throws OutcomeUnknownException that starts with {@code unknownOutcome}, if no response
     *     arrives although the leader may have received the request
     */
    public <Q, R> R change(
            MethodDescriptor<Q, R> method,
            LongFunction<Q> request,
            String unknownOutcome,
            Deadline deadline) {
        AtomicReference<@Nullable RuntimeException> unresolved = new AtomicReference<>();
        try {
            return join(
                    placement.callWithRetry(
                            deadline,
                            minAttempt(method),
                            attempt ->
                                    AdminThreads.start(() ->
                                            changeOnce(
                                                    method, request, attempt, unresolved::set))));
        } catch (UnavailableException | AccessDeniedException e) {
            RuntimeException sent = unresolved.get();
            if (sent == null) {
                throw e;
            }
            // A later attempt may not have been sent, which says nothing about the outcome.
            String reason =
                    e instanceof UnavailableException
                            ? sent.getMessage() + deadline.remoteTimeoutSuffix()
                            : e.getMessage();
            throw new OutcomeUnknownException(unknownOutcome + ": " + reason, e);
        }
    }

    private <Q, R> R changeOnce(
            MethodDescriptor<Q, R> method,
            LongFunction<Q> request,
            Deadline deadline,
            Consumer<RuntimeException> onUnresolved) {
        var leader = join(connection.locator().leader(deadline.remainingNanos()));
        Q addressed = request.apply(leader.info().getClusterId());
        try {
            return join(connection.callLeaderAt(leader.address(), method, addressed, deadline));
        } catch (RuntimeException e) {
            if (e.getCause() instanceof CallFailedException failed
                    && failed.maybeSent()
                    && !ErrorClassifier.isDenial(failed.status())) {
                onUnresolved.accept(e);
            }
            throw e;
        }
    }

    /**
     * Returns how long an attempt must be able to wait, because the leader waits for other servers.
     */
    private static Duration minAttempt(MethodDescriptor<?, ?> method) {
        Object response = EmptyMessages.responseOf(method);
        if (response instanceof PolicyChangeResponse || response instanceof CreateTokenResponse) {
            return MIN_POLICY_ATTEMPT;
        }
        return response instanceof RecoverRegionsResponse ? MIN_RECOVERY_ATTEMPT : Duration.ZERO;
    }

    /** Asks each known member whether it responds as that member. */
    public List<MemberProbe> probeMembers(Deadline deadline) {
        GetClusterInfoResponse info = join(placement.clusterInfo(deadline));
        return AdminThreads.mapAll(
                info.getMembersList(),
                member ->
                        member.getId() == info.getResponder().getId()
                                ? resultOf(member, info)
                                : probeAnyRoute(member, deadline));
    }

    /** A member that only this client cannot reach is not a problem of the cluster. */
    private MemberProbe probeAnyRoute(PdMember member, Deadline deadline) {
        MemberProbe first = probe(member, deadline);
        return !first.isUp() && join(connection.searchRoute(member.getAddress(), deadline))
                ? probe(member, deadline)
                : first;
    }

    private MemberProbe probe(PdMember member, Deadline deadline) {
        long timeoutNanos = Math.min(MEMBER_PROBE_NANOS, deadline.remainingNanos());
        try {
            return resultOf(
                    member, join(connection.clusterInfo(member.getAddress(), timeoutNanos)));
        } catch (RuntimeException _) {
            return new MemberProbe(member.getId(), member.getAddress(), Result.SILENT, "");
        }
    }

    private static MemberProbe resultOf(PdMember member, GetClusterInfoResponse response) {
        Result result =
                response.getResponder().getId() == member.getId() ? Result.UP : Result.WIPED;
        return new MemberProbe(
                member.getId(), member.getAddress(), result, response.getImpairment());
    }

    public List<StoreInfo> stores(Deadline deadline) {
        List<StoreInfo> found = new ArrayList<>();
        var request = ListStoresRequest.newBuilder();
        do {
            var page =
                    query(
                            PlacementDriverGrpc.getListStoresMethod(),
                            id -> request.clone().setClusterId(id).build(),
                            deadline);
            placement.checkClusterId(page.getClusterId());
            page.getStoresList().forEach(store -> found.add(ClusterInfoMapper.store(store)));
            request.setStartStoreId(page.getNextStoreId());
        } while (request.getStartStoreId() != 0);
        return List.copyOf(found);
    }

    public List<RegionInfo> regions(Deadline deadline) {
        List<RegionInfo> found = new ArrayList<>();
        var request = ScanRegionsRequest.newBuilder().setListing(true);
        do {
            List<RegionRoute> routes = scan(request.build(), deadline);
            if (routes.isEmpty()) { // the cluster has no regions yet
                break;
            }
            removeFrom(found, routes.getFirst().getRegion().getId());
            routes.forEach(route -> append(found, ClusterInfoMapper.region(route)));
            // An older PD ignores the ID, and continues at the key.
            request.setStartRegionId(found.getLast().id())
                    .setStartKey(KvMessageMapper.toProto(found.getLast().range().endExclusive()));
        } while (!request.getStartKey().isEmpty());
        return List.copyOf(found);
    }

    private List<RegionRoute> scan(ScanRegionsRequest request, Deadline deadline) {
        return join(placement.callWithRetry(
                        deadline,
                        Duration.ZERO,
                        attempt -> placement.scanRegions(request, attempt)))
                .getRoutesList();
    }

    /** Removes the regions of earlier pages that a page repeats. */
    private static void removeFrom(List<RegionInfo> found, long regionId) {
        int index = Lists.transform(found, RegionInfo::id).lastIndexOf(regionId);
        if (index >= 0) {
            found.subList(index, found.size()).clear();
        }
    }

    /** Replaces the regions of earlier pages that have since been merged into {@code region}. */
    private static void append(List<RegionInfo> found, RegionInfo region) {
        while (!found.isEmpty()
                && !found.getLast().range().isEmpty()
                && region.range().contains(found.getLast().range().startInclusive())) {
            found.removeLast();
        }
        found.add(region);
    }
}
