package io.flaredb.etcd.service;

import io.flaredb.etcd.auth.KeySpaceUser;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.proto.AlarmRequest;
import io.flaredb.etcd.proto.AlarmResponse;
import io.flaredb.etcd.proto.AlarmType;
import io.flaredb.etcd.proto.DefragmentRequest;
import io.flaredb.etcd.proto.DefragmentResponse;
import io.flaredb.etcd.proto.DowngradeInfo;
import io.flaredb.etcd.proto.HashKVRequest;
import io.flaredb.etcd.proto.HashKVResponse;
import io.flaredb.etcd.proto.HashPage;
import io.flaredb.etcd.proto.HashRequest;
import io.flaredb.etcd.proto.HashResponse;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.MaintenanceGrpc;
import io.flaredb.etcd.proto.StatusRequest;
import io.flaredb.etcd.proto.StatusResponse;
import io.flaredb.etcd.request.MaintenanceReads;
import io.flaredb.server.request.RequestContext;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;
import io.grpc.stub.ServerCalls;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/**
 * Serves etcd's {@code Maintenance} service. As in etcd, the status and the hashes describe the
 * replica on this node. A node without a replica asks the leader. Thread-safe.
 */
public final class EtcdMaintenanceService implements BindableService {
    /** The release of etcd whose behavior FlareDB has. Kubernetes selects features by it. */
    public static final String ETCD_VERSION = "3.7.1";

    /** etcd reports the versions of its cluster and its storage without a patch level. */
    public static final String MINOR_VERSION = "3.7.0";

    /** Not 0, which clients cannot tell from a missing hash. */
    private static final int EMPTY_HASH = 1;

    private final KeySpaceClient keySpace;
    private final CallBinder binder;
    private final EtcdSnapshotSender snapshots;
    private final EtcdLeaderMover mover;

    public EtcdMaintenanceService(
            KeySpaceClient keySpace,
            CallBinder binder,
            EtcdSnapshotSender snapshots,
            EtcdLeaderMover mover) {
        this.keySpace = keySpace;
        this.binder = binder;
        this.snapshots = snapshots;
        this.mover = mover;
    }

    @Override
    public ServerServiceDefinition bindService() {
        return UnofferedMethods.addTo(
                ServerServiceDefinition.builder(MaintenanceGrpc.getServiceDescriptor())
                        .addMethod(MaintenanceGrpc.getStatusMethod(), binder.unary(this::status))
                        .addMethod(MaintenanceGrpc.getAlarmMethod(), binder.unary(this::alarm))
                        .addMethod(MaintenanceGrpc.getHashMethod(), binder.unary(this::hash))
                        .addMethod(MaintenanceGrpc.getHashKVMethod(), binder.unary(this::hashKv))
                        .addMethod(MaintenanceGrpc.getMoveLeaderMethod(), binder.unary(mover::move))
                        .addMethod(
                                MaintenanceGrpc.getSnapshotMethod(),
                                ServerCalls.asyncServerStreamingCall(snapshots))
                        .addMethod(
                                MaintenanceGrpc.getDefragmentMethod(),
                                binder.unary(this::defragment)),
                Map.of(
                        MaintenanceGrpc.getDowngradeMethod(),
                        "'flaredb store list' shows the versions of the nodes"));
    }

    private CompletableFuture<DefragmentResponse> defragment(
            DefragmentRequest request, RequestContext context) {
        return keySpace.readReplica(KeySpaceClient.STATE, context)
                .thenApply(_ -> {
                    keySpace.access()
                            .require("EtcdDefragment", context.caller(), KeySpaceUser::isAdmin);
                    return DefragmentResponse.getDefaultInstance();
                });
    }

    private CompletableFuture<StatusResponse> status(
            StatusRequest request, RequestContext context) {
        return keySpace.readReplica(
                        KeySpaceRequest.newBuilder().setStatus(request).build(), context)
                .thenApply(response -> {
                    var status =
                            response.getStatus().toBuilder()
                                    .setHeader(keySpace.header(response.getRevision()))
                                    .setVersion(ETCD_VERSION)
                                    .setStorageVersion(MINOR_VERSION)
                                    .setDowngradeInfo(DowngradeInfo.getDefaultInstance());
                    status.setRaftTerm(status.getHeader().getRaftTerm());
                    keySpace.corruptAlarms()
                            .forEach(alarm -> status.addErrors(MaintenanceReads.describe(alarm)));
                    if (status.getLeader() == 0) {
                        status.addErrors(
                                String.valueOf(EtcdError.NO_LEADER.status().getDescription()));
                    }
                    return status.build();
                });
    }

    public CompletableFuture<AlarmResponse> alarm(AlarmRequest request, RequestContext context) {
        if (request.getAction() == AlarmRequest.AlarmAction.ACTIVATE
                && request.getAlarm() == AlarmType.CORRUPT) {
            throw UnofferedMethods.failure(
                    "activating the alarm CORRUPT", "use 'flaredb region check-consistency'");
        }
        boolean isGet = request.getAction() == AlarmRequest.AlarmAction.GET;
        KeySpaceRequest call = KeySpaceRequest.newBuilder().setAlarm(request).build();
        // A key space whose replicas differ rejects linearizable reads.
        boolean isStale = isGet && !keySpace.corruptAlarms().isEmpty();
        return (isStale ? keySpace.readReplica(call, context) : keySpace.execute(call, context))
                .thenApply(response -> {
                    boolean isFiltered = request.getAlarm() != AlarmType.NONE;
                    var alarms =
                            AlarmResponse.newBuilder()
                                    .setHeader(keySpace.header(response.getRevision()));
                    // CORRUPT cannot be deactivated. It ends when the replicas agree.
                    Stream.concat(
                                    response.getAlarm().getAlarmsList().stream(),
                                    isGet ? keySpace.corruptAlarms().stream() : Stream.empty())
                            .filter(each -> !isFiltered || each.getAlarm() == request.getAlarm())
                            .forEach(alarms::addAlarms);
                    return alarms.build();
                });
    }

    private CompletableFuture<HashResponse> hash(HashRequest request, RequestContext context) {
        return hashKv(HashKVRequest.getDefaultInstance(), context)
                .thenApply(response ->
                        HashResponse.newBuilder()
                                .setHeader(response.getHeader())
                                .setHash(response.getHash())
                                .build());
    }

    private CompletableFuture<HashKVResponse> hashKv(
            HashKVRequest request, RequestContext context) {
        CompletableFuture<HashKVResponse> result = new CompletableFuture<>();
        hashFrom(
                HashPage.newBuilder().setRevision(request.getRevision()).build(),
                EMPTY_HASH,
                context,
                result);
        return result;
    }

    /** Uses no chain of futures, whose length would grow with the key space. */
    private void hashFrom(
            HashPage page,
            int sumBefore,
            RequestContext context,
            CompletableFuture<HashKVResponse> result) {
        keySpace.readReplica(KeySpaceRequest.newBuilder().setHash(page).build(), context)
                .whenComplete((response, error) -> {
                    if (error != null) {
                        result.completeExceptionally(error);
                        return;
                    }
                    int sum = sumBefore + response.getHash().getSum();
                    if (response.getResumeKey().isEmpty()) {
                        result.complete(
                                HashKVResponse.newBuilder()
                                        .setHeader(keySpace.header(response.getRevision()))
                                        .setHash(sum)
                                        .setHashRevision(
                                                page.getRevision() > 0
                                                        ? page.getRevision()
                                                        : response.getRevision())
                                        .setCompactRevision(response.getHash().getCompactRevision())
                                        .build());
                    } else {
                        var next =
                                page.toBuilder()
                                        .setStartKey(response.getResumeKey())
                                        .setVersionBase(response.getHash().getVersionBase());
                        if (page.getRevision() <= 0) {
                            next.setRevision(response.getRevision());
                        }
                        hashFrom(next.build(), sum, context, result);
                    }
                });
    }
}
