package io.flaredb.etcd.service;

import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.proto.MoveLeaderRequest;
import io.flaredb.etcd.proto.MoveLeaderResponse;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.rpc.auth.AuditLog;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.StoreNode;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.request.RequestFailure;
import io.grpc.Status;
import java.util.concurrent.CompletableFuture;

/** Serves {@code Maintenance.MoveLeader}. As in etcd, only the leader accepts it. Thread-safe. */
public final class EtcdLeaderMover {
    private static final String OPERATION = "EtcdMoveLeader";

    private final StoreNode node;
    private final KeySpaceClient keySpace;
    private final AuditLog audit;

    public EtcdLeaderMover(StoreNode node, KeySpaceClient keySpace, AuditLog audit) {
        this.node = node;
        this.keySpace = keySpace;
        this.audit = audit;
    }

    CompletableFuture<MoveLeaderResponse> move(MoveLeaderRequest request, RequestContext context) {
        CallerIdentity caller = context.caller();
        long target = request.getTargetID();
        String arguments =
                "key_space=%s target=%s"
                        .formatted(keySpace.namespace().name(), Long.toUnsignedString(target));
        return Futures.after(
                keySpace.requireAdmin(OPERATION, context),
                () -> {
                    audit.started(caller, OPERATION, arguments);
                    return Futures.whenEnded(
                            Futures.started(() -> transferTo(target)),
                            error ->
                                    audit.finished(
                                            caller,
                                            OPERATION,
                                            arguments,
                                            error == null
                                                    ? Status.OK
                                                    : Status.fromThrowable(error)));
                });
    }

    private CompletableFuture<MoveLeaderResponse> transferTo(long storeId) {
        RegionPeer replica = keySpace.replica();
        if (replica == null || !replica.isLeader()) {
            throw EtcdError.NOT_LEADER.exception();
        }
        EtcdError.BAD_LEADER_TRANSFEREE.throwIf(
                replica.committedVoters().stream().noneMatch(voter -> voter.storeId() == storeId));
        if (storeId == replica.self().getStoreId()) {
            return CompletableFuture.completedFuture(MoveLeaderResponse.getDefaultInstance());
        }
        if (!replica.range().startInclusive().equals(keySpace.namespace().prefix())) {
            throw rejection("the key space has no region of its own yet; retry later");
        }
        var transfer = Futures.started(() -> node.confChanges().transferLeader(replica, storeId));
        return Futures.thenReturn(
                Futures.mapFailure(transfer, EtcdLeaderMover::translate),
                MoveLeaderResponse.getDefaultInstance());
    }

    private static EtcdException translate(Throwable failure) {
        RegionError error = RequestFailure.regionErrorOf(failure);
        if (error == null) {
            return rejection(RequestFailure.of(failure).message());
        }
        if (error.hasNotLeader() || error.hasRegionNotFound()) {
            return EtcdError.NOT_LEADER.exception();
        }
        return rejection(
                "cannot move the leader: %s; retry later"
                        .formatted(Futures.unwrap(failure).getMessage()));
    }

    private static EtcdException rejection(String reason) {
        return new EtcdException(Status.FAILED_PRECONDITION, "flaredb: " + reason);
    }
}
