package io.flaredb.pd.server;

import com.google.protobuf.Message;
import io.flaredb.pd.membership.MembershipManager;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.server.PdServiceBuilder.CallLimit;
import io.flaredb.proto.pd.PdMembershipGrpc;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.grpc.BindableService;
import io.grpc.MethodDescriptor;
import io.grpc.ServerServiceDefinition;
import java.util.concurrent.Semaphore;
import java.util.function.BiFunction;
import java.util.function.BooleanSupplier;

/**
 * Implements the PdMembership service of pdpb.proto, and the member RPCs of the PlacementDriver
 * service. These calls wait for other processes, so each runs on its own thread.
 */
final class MembershipService implements BindableService {
    private static final int MAX_CALLS_IN_FLIGHT = 32;

    private final CallLimit calls =
            new CallLimit(
                    Thread.ofPlatform().daemon().name("pd-member-request").factory(),
                    new Semaphore(MAX_CALLS_IN_FLIGHT),
                    "too many membership requests are in flight");
    private final PdNode node;
    private final MembershipManager manager;

    MembershipService(PdNode node, MembershipManager manager) {
        this.node = node;
        this.manager = manager;
    }

    @Override
    public ServerServiceDefinition bindService() {
        var service = new PdServiceBuilder(node, PdMembershipGrpc.getServiceDescriptor());
        service.local(PdMembershipGrpc.getProbeMemberMethod(), manager::probe);
        service.blocking(
                PdMembershipGrpc.getCreateMemberMethod(),
                calls,
                call -> manager.createMember(call.request()));
        return service.build();
    }

    /** Binds the member RPCs of the PlacementDriver service. */
    void bindTo(PdServiceBuilder service) {
        onLeader(
                service,
                PlacementDriverGrpc.getListMembersMethod(),
                (request, isCancelled) -> manager.list());
        onLeader(service, PlacementDriverGrpc.getAddMemberMethod(), manager::add);
        onLeader(service, PlacementDriverGrpc.getRemoveMemberMethod(), manager::remove);
        onLeader(
                service,
                PlacementDriverGrpc.getTransferPdLeaderMethod(),
                manager::transferLeadership);
    }

    private <Q extends Message, R> void onLeader(
            PdServiceBuilder service,
            MethodDescriptor<Q, R> method,
            BiFunction<Q, BooleanSupplier, R> work) {
        service.blockingOnLeader(
                method, calls, (driver, call) -> work.apply(call.request(), call.isCancelled()));
    }
}
