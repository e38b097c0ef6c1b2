package io.flaredb.pd.server;

import io.flaredb.pd.membership.MembershipManager;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.pd.AddMemberRequest;
import io.flaredb.proto.pd.AddMemberResponse;
import io.flaredb.proto.pd.CreateMemberRequest;
import io.flaredb.proto.pd.CreateMemberResponse;
import io.flaredb.proto.pd.ListMembersRequest;
import io.flaredb.proto.pd.ListMembersResponse;
import io.flaredb.proto.pd.PdMembershipGrpc;
import io.flaredb.proto.pd.ProbeMemberRequest;
import io.flaredb.proto.pd.ProbeMemberResponse;
import io.flaredb.proto.pd.RemoveMemberRequest;
import io.flaredb.proto.pd.RemoveMemberResponse;
import io.flaredb.proto.pd.TransferPdLeaderRequest;
import io.flaredb.proto.pd.TransferPdLeaderResponse;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.Semaphore;
import java.util.function.BooleanSupplier;
import java.util.function.Function;

/**
 * Implements the PdMembership service of pdpb.proto, and the member RPCs of the PlacementDriver
 * service. These calls wait for other processes, so each runs on its own thread.
 */
final class MembershipService extends PdMembershipGrpc.PdMembershipImplBase {
    private static final int MAX_CALLS_IN_FLIGHT = 32;

    private final Semaphore calls = new Semaphore(MAX_CALLS_IN_FLIGHT);
    private final PdNode node;
    private final MembershipManager manager;

    MembershipService(PdNode node, MembershipManager manager) {
        this.node = node;
        this.manager = manager;
    }

    @Override
    public void probeMember(
            ProbeMemberRequest request, StreamObserver<ProbeMemberResponse> observer) {
        PlacementDriverService.complete(observer, () -> manager.probe(request));
    }

    @Override
    public void createMember(
            CreateMemberRequest request, StreamObserver<CreateMemberResponse> observer) {
        offload(
                observer,
                unused -> {
                    manager.createMember(request);
                    return CreateMemberResponse.getDefaultInstance();
                });
    }

    void list(ListMembersRequest request, StreamObserver<ListMembersResponse> observer) {
        onLeader(request.getClusterId(), observer, unused -> manager.list());
    }

    void add(AddMemberRequest request, StreamObserver<AddMemberResponse> observer) {
        onLeader(
                request.getClusterId(),
                observer,
                isCancelled ->
                        AddMemberResponse.newBuilder()
                                .setMember(manager.add(request.getAddress(), isCancelled))
                                .build());
    }

    void remove(RemoveMemberRequest request, StreamObserver<RemoveMemberResponse> observer) {
        onLeader(
                request.getClusterId(),
                observer,
                isCancelled -> {
                    manager.remove(request.getMemberId(), isCancelled);
                    return RemoveMemberResponse.getDefaultInstance();
                });
    }

    void transferLeader(
            TransferPdLeaderRequest request, StreamObserver<TransferPdLeaderResponse> observer) {
        onLeader(
                request.getClusterId(),
                observer,
                isCancelled -> {
                    manager.transferLeadership(request.getMemberId(), isCancelled);
                    return TransferPdLeaderResponse.getDefaultInstance();
                });
    }

    private <T> void onLeader(
            long clusterId, StreamObserver<T> observer, Function<BooleanSupplier, T> work) {
        offload(
                observer,
                isCancelled -> {
                    node.confirmLeadership().join().requireCluster(clusterId);
                    return work.apply(isCancelled);
                });
    }

    private <T> void offload(StreamObserver<T> observer, Function<BooleanSupplier, T> work) {
        if (!calls.tryAcquire()) {
            observer.onError(
                    Status.RESOURCE_EXHAUSTED
                            .withDescription(
                                    "too many membership requests are in flight; retry later")
                            .asRuntimeException());
            return;
        }
        ServerCallStreamObserver<T> call = PlacementDriverService.cancellable(observer);
        Thread.ofPlatform()
                .daemon()
                .name("pd-member-request")
                .start(() -> {
                    try {
                        PlacementDriverService.complete(call, () -> work.apply(call::isCancelled));
                    } finally {
                        calls.release();
                    }
                });
    }
}
