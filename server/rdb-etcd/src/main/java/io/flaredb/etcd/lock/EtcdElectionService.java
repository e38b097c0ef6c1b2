package io.flaredb.etcd.lock;

import io.flaredb.etcd.lock.ContenderQueue.Contender;
import io.flaredb.etcd.proto.CampaignRequest;
import io.flaredb.etcd.proto.CampaignResponse;
import io.flaredb.etcd.proto.ElectionGrpc;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.LeaderKey;
import io.flaredb.etcd.proto.LeaderRequest;
import io.flaredb.etcd.proto.LeaderResponse;
import io.flaredb.etcd.proto.ProclaimRequest;
import io.flaredb.etcd.proto.ProclaimResponse;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.ResignRequest;
import io.flaredb.etcd.proto.ResignResponse;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.TxnResponse;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchCreateRequest.FilterType;
import io.flaredb.etcd.proto.WatchResponse;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;
import java.util.function.Consumer;

/** Serves etcd's {@code Election} service. Thread-safe. */
public final class EtcdElectionService implements BindableService {
    private static final String NOT_LEADER = "election: not leader";

    private final RecipeRunner runner;

    public EtcdElectionService(RecipeRunner runner) {
        this.runner = runner;
    }

    @Override
    public ServerServiceDefinition bindService() {
        return ServerServiceDefinition.builder(ElectionGrpc.getServiceDescriptor())
                .addMethod(
                        ElectionGrpc.getCampaignMethod(),
                        runner.waiting(EtcdElectionService::campaign))
                .addMethod(
                        ElectionGrpc.getProclaimMethod(),
                        runner.brief(EtcdElectionService::proclaim))
                .addMethod(
                        ElectionGrpc.getLeaderMethod(), runner.brief(EtcdElectionService::leader))
                .addMethod(
                        ElectionGrpc.getObserveMethod(),
                        runner.streaming(EtcdElectionService::observe))
                .addMethod(
                        ElectionGrpc.getResignMethod(), runner.brief(EtcdElectionService::resign))
                .build();
    }

    private static CampaignResponse campaign(CampaignRequest request, RecipeCall call) {
        ContenderQueue queue = new ContenderQueue(call, request.getName());
        long lease = call.leaseOrNew(request.getLease());
        Contender own = queue.join(lease, request.getValue());
        LeaderKey leader =
                LeaderKey.newBuilder()
                        .setName(request.getName())
                        .setKey(own.key())
                        .setRev(own.createRevision())
                        .setLease(lease)
                        .build();
        if (queue.awaitTurn(own) == null) {
            throw RecipeCall.error(NOT_LEADER); // etcd would report a second leader
        }
        return CampaignResponse.newBuilder().setHeader(own.header()).setLeader(leader).build();
    }

    static ProclaimResponse proclaim(ProclaimRequest request, RecipeCall call) {
        requireLeader(request.hasLeader());
        LeaderKey leader = request.getLeader();
        TxnResponse response =
                call.txn(
                        ContenderQueue.ifCreatedAt(leader.getKey(), leader.getRev())
                                .addSuccess(
                                        ContenderQueue.put(
                                                leader.getKey(),
                                                request.getValue(),
                                                call.leaseOrNew(leader.getLease()))));
        if (!response.getSucceeded()) {
            throw RecipeCall.error(NOT_LEADER);
        }
        return ProclaimResponse.newBuilder().setHeader(response.getHeader()).build();
    }

    static ResignResponse resign(ResignRequest request, RecipeCall call) {
        requireLeader(request.hasLeader());
        LeaderKey leader = request.getLeader();
        return ResignResponse.newBuilder()
                .setHeader(
                        ContenderQueue.leave(
                                call, leader.getKey(), created -> created == leader.getRev()))
                .build();
    }

    private static void requireLeader(boolean isProvided) {
        if (!isProvided) {
            throw RecipeCall.error("\"leader\" field must be provided");
        }
    }

    private static LeaderResponse leader(LeaderRequest request, RecipeCall call) {
        RangeResponse first = call.range(new ContenderQueue(call, request.getName()).first());
        if (first.getKvsCount() == 0) {
            throw RecipeCall.error("election: no leader");
        }
        return response(first.getHeader(), first.getKvs(0));
    }

    private static void observe(
            LeaderRequest request, RecipeCall call, Consumer<LeaderResponse> responses) {
        ContenderQueue queue = new ContenderQueue(call, request.getName());
        while (true) {
            LeaderResponse leader = awaitLeader(queue, call);
            responses.accept(leader);
            followLeader(leader, call, responses);
        }
    }

    private static LeaderResponse awaitLeader(ContenderQueue queue, RecipeCall call) {
        while (true) {
            RangeResponse first = call.rangeWithRetries(queue.first());
            if (first.getKvsCount() > 0) {
                return response(first.getHeader(), first.getKvs(0));
            }
            try (RecipeWatch puts =
                    call.watch(
                            WatchCreateRequest.newBuilder()
                                    .setKey(queue.start())
                                    .setRangeEnd(queue.end())
                                    .setStartRevision(first.getHeader().getRevision() + 1)
                                    .addFilters(FilterType.NODELETE))) {
                WatchResponse response = puts.next();
                if (response != null) {
                    KeyValue entry = response.getEvents(0).getKv();
                    return response(
                            response.getHeader().toBuilder()
                                    .setRevision(entry.getModRevision())
                                    .build(),
                            entry);
                }
            }
        }
    }

    /** Reports a leader's values until its key is deleted or the watch is compacted. */
    private static void followLeader(
            LeaderResponse leader, RecipeCall call, Consumer<LeaderResponse> responses) {
        try (RecipeWatch changes =
                call.watch(
                        WatchCreateRequest.newBuilder()
                                .setKey(leader.getKv().getKey())
                                .setStartRevision(leader.getHeader().getRevision() + 1))) {
            for (var response = changes.next(); response != null; response = changes.next()) {
                for (Event event : response.getEventsList()) {
                    if (event.getType() == Event.EventType.DELETE) {
                        return;
                    }
                    responses.accept(response(response.getHeader(), event.getKv()));
                }
            }
        }
    }

    private static LeaderResponse response(ResponseHeader header, KeyValue entry) {
        return LeaderResponse.newBuilder().setHeader(header).setKv(entry).build();
    }
}
