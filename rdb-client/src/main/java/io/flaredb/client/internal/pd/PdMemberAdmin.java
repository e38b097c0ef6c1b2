package io.flaredb.client.internal.pd;

import io.flaredb.client.admin.PdMemberInfo;
import io.flaredb.client.internal.retry.Deadline;
import io.flaredb.client.internal.spi.ClusterInfoMapper;
import io.flaredb.proto.pd.AddMemberRequest;
import io.flaredb.proto.pd.ListMembersRequest;
import io.flaredb.proto.pd.PdMemberStatus;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RemoveMemberRequest;
import io.flaredb.proto.pd.TransferPdLeaderRequest;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/** Lists and changes the members of the placement driver. Thread-safe. */
public final class PdMemberAdmin {
    private final PlacementClient placement;

    public PdMemberAdmin(PlacementClient placement) {
        this.placement = placement;
    }

    public CompletableFuture<List<PdMemberInfo>> list(Deadline deadline) {
        return placement
                .call(
                        PlacementDriverGrpc.getListMembersMethod(),
                        cluster -> ListMembersRequest.newBuilder().setClusterId(cluster).build(),
                        deadline)
                .thenApply(response ->
                        response.getMembersList().stream().map(PdMemberAdmin::info).toList());
    }

    public CompletableFuture<Long> add(String address, Deadline deadline) {
        return placement
                .change(
                        PlacementDriverGrpc.getAddMemberMethod(),
                        cluster ->
                                AddMemberRequest.newBuilder()
                                        .setClusterId(cluster)
                                        .setAddress(address)
                                        .build(),
                        "the member may have been added",
                        deadline)
                .thenApply(response -> response.getMember().getId());
    }

    public CompletableFuture<Void> remove(long memberId, Deadline deadline) {
        return placement
                .change(
                        PlacementDriverGrpc.getRemoveMemberMethod(),
                        cluster ->
                                RemoveMemberRequest.newBuilder()
                                        .setClusterId(cluster)
                                        .setMemberId(memberId)
                                        .build(),
                        "the member may have been removed",
                        deadline)
                .thenAccept(done -> {});
    }

    public CompletableFuture<Void> transferLeader(long memberId, Deadline deadline) {
        return placement
                .change(
                        PlacementDriverGrpc.getTransferPdLeaderMethod(),
                        cluster ->
                                TransferPdLeaderRequest.newBuilder()
                                        .setClusterId(cluster)
                                        .setMemberId(memberId)
                                        .build(),
                        "the leadership may have been transferred",
                        deadline)
                .thenAccept(done -> {});
    }

    private static PdMemberInfo info(PdMemberStatus status) {
        PdMemberInfo.State state =
                switch (status.getState()) {
                    case PD_MEMBER_STATE_UP -> PdMemberInfo.State.UP;
                    case PD_MEMBER_STATE_JOINING -> PdMemberInfo.State.JOINING;
                    case PD_MEMBER_STATE_UNREACHABLE -> PdMemberInfo.State.UNREACHABLE;
                    case PD_MEMBER_STATE_WIPED -> PdMemberInfo.State.WIPED;
                    case PD_MEMBER_STATE_UNSPECIFIED, UNRECOGNIZED -> PdMemberInfo.State.UNKNOWN;
                };
        return new PdMemberInfo(
                status.getMember().getId(),
                status.getMember().getAddress(),
                status.getLeader(),
                state,
                status.getProblem(),
                status.hasVersion()
                        ? Optional.of(ClusterInfoMapper.version(status.getVersion()))
                        : Optional.empty());
    }
}
