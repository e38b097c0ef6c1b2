package io.flaredb.client.internal.remote;

import io.flaredb.client.internal.remote.StoreMethod.Effect;
import io.flaredb.proto.region.AddPeerRequest;
import io.flaredb.proto.region.AddPeerResponse;
import io.flaredb.proto.region.CheckWritableRequest;
import io.flaredb.proto.region.CheckWritableResponse;
import io.flaredb.proto.region.ComputeHashRequest;
import io.flaredb.proto.region.ComputeHashResponse;
import io.flaredb.proto.region.FlareRegionGrpc;
import io.flaredb.proto.region.GetHashRequest;
import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.proto.region.MergeRegionRequest;
import io.flaredb.proto.region.MergeRegionResponse;
import io.flaredb.proto.region.RemovePeerRequest;
import io.flaredb.proto.region.RemovePeerResponse;
import io.flaredb.proto.region.SplitRegionRequest;
import io.flaredb.proto.region.SplitRegionResponse;
import io.flaredb.proto.region.TransferLeaderRequest;
import io.flaredb.proto.region.TransferLeaderResponse;

/** The descriptions of a store's region administration RPCs. */
final class RegionMethods {
    static final StoreMethod<TransferLeaderRequest, TransferLeaderResponse> TRANSFER_LEADER =
            new StoreMethod<>(
                    FlareRegionGrpc.getTransferLeaderMethod(),
                    Effect.CHANGE,
                    r -> r.hasRegionError() ? r.getRegionError() : null);

    static final StoreMethod<AddPeerRequest, AddPeerResponse> ADD_PEER =
            new StoreMethod<>(
                    FlareRegionGrpc.getAddPeerMethod(),
                    Effect.CHANGE,
                    r -> r.hasRegionError() ? r.getRegionError() : null);

    static final StoreMethod<RemovePeerRequest, RemovePeerResponse> REMOVE_PEER =
            new StoreMethod<>(
                    FlareRegionGrpc.getRemovePeerMethod(),
                    Effect.CHANGE,
                    r -> r.hasRegionError() ? r.getRegionError() : null);

    static final StoreMethod<SplitRegionRequest, SplitRegionResponse> SPLIT =
            new StoreMethod<>(
                    FlareRegionGrpc.getSplitRegionMethod(),
                    Effect.CHANGE,
                    r -> r.hasRegionError() ? r.getRegionError() : null);
    static final StoreMethod<MergeRegionRequest, MergeRegionResponse> MERGE =
            new StoreMethod<>(
                    FlareRegionGrpc.getMergeRegionMethod(),
                    Effect.CHANGE,
                    r -> r.hasRegionError() ? r.getRegionError() : null);
    static final StoreMethod<ComputeHashRequest, ComputeHashResponse> COMPUTE_HASH =
            new StoreMethod<>(
                    FlareRegionGrpc.getComputeHashMethod(),
                    Effect.NONE, // a duplicate check is harmless
                    r -> r.hasRegionError() ? r.getRegionError() : null);

    static final StoreMethod<GetHashRequest, GetHashResponse> GET_HASH =
            new StoreMethod<>(
                    FlareRegionGrpc.getGetHashMethod(),
                    Effect.NONE,
                    r -> r.hasRegionError() ? r.getRegionError() : null);

    static final StoreMethod<CheckWritableRequest, CheckWritableResponse> CHECK_WRITABLE =
            new StoreMethod<>(
                    FlareRegionGrpc.getCheckWritableMethod(),
                    Effect.NONE,
                    r -> r.hasRegionError() ? r.getRegionError() : null);

    private RegionMethods() {}
}
