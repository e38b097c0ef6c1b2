package io.flaredb.client.scripted;

import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.AddPeerRequest;
import io.flaredb.proto.region.AddPeerResponse;
import io.flaredb.proto.region.ComputeHashRequest;
import io.flaredb.proto.region.ComputeHashResponse;
import io.flaredb.proto.region.FlareRegionGrpc;
import io.flaredb.proto.region.GetHashRequest;
import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.proto.region.MergeRegionRequest;
import io.flaredb.proto.region.MergeRegionResponse;
import io.flaredb.proto.region.RemovePeerRequest;
import io.flaredb.proto.region.RemovePeerResponse;
import io.flaredb.proto.region.TransferLeaderRequest;
import io.flaredb.proto.region.TransferLeaderResponse;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;

/** A region administration service that records requests without executing them. */
public final class ScriptedRegionService extends FlareRegionGrpc.FlareRegionImplBase {
    /** The accepted requests, such as "transfer 2", "add 4", "remove 3" or "start". */
    public final List<String> requests = new CopyOnWriteArrayList<>();

    public final List<RegionContext> contexts = new CopyOnWriteArrayList<>();

    public volatile @Nullable RegionError rejection;
    public volatile @Nullable Status failure;
    public volatile Runnable beforeFailure = () -> {};
    public volatile Region region = Region.getDefaultInstance();
    public final List<Peer> checked =
            new CopyOnWriteArrayList<>(); // peers whose checksum was requested
    public volatile @Nullable GetHashResponse check = // null: do not respond
            GetHashResponse.getDefaultInstance();

    private <A> void serve(
            String description, RegionContext context, StreamObserver<A> out, A rejected, A done) {
        contexts.add(context);
        Status failed = failure;
        if (failed != null) {
            requests.add(description);
            beforeFailure.run();
            out.onError(failed.asRuntimeException());
            return;
        }
        if (rejection == null) {
            requests.add(description);
        }
        out.onNext(rejection == null ? done : rejected);
        out.onCompleted();
    }

    private RegionError error() {
        RegionError error = rejection;
        return error == null ? RegionError.getDefaultInstance() : error;
    }

    @Override
    public void transferLeader(
            TransferLeaderRequest request, StreamObserver<TransferLeaderResponse> out) {
        serve(
                "transfer " + request.getStoreId(),
                request.getContext(),
                out,
                TransferLeaderResponse.newBuilder().setRegionError(error()).build(),
                TransferLeaderResponse.getDefaultInstance());
    }

    @Override
    public void addPeer(AddPeerRequest request, StreamObserver<AddPeerResponse> out) {
        serve(
                "add " + request.getStoreId(),
                request.getContext(),
                out,
                AddPeerResponse.newBuilder().setRegionError(error()).build(),
                AddPeerResponse.getDefaultInstance());
    }

    @Override
    public void removePeer(RemovePeerRequest request, StreamObserver<RemovePeerResponse> out) {
        serve(
                "remove " + request.getStoreId(),
                request.getContext(),
                out,
                RemovePeerResponse.newBuilder().setRegionError(error()).build(),
                RemovePeerResponse.getDefaultInstance());
    }

    @Override
    public void mergeRegion(MergeRegionRequest request, StreamObserver<MergeRegionResponse> out) {
        serve(
                "merge " + request.getSourceRegionId(),
                request.getContext(),
                out,
                MergeRegionResponse.newBuilder().setRegionError(error()).build(),
                MergeRegionResponse.newBuilder().setRegion(region).build());
    }

    @Override
    public void computeHash(ComputeHashRequest request, StreamObserver<ComputeHashResponse> out) {
        serve(
                "start",
                request.getContext(),
                out,
                ComputeHashResponse.newBuilder().setRegionError(error()).build(),
                ComputeHashResponse.newBuilder().setCheckId(5).setRegion(region).build());
    }

    @Override
    public void getHash(GetHashRequest request, StreamObserver<GetHashResponse> out) {
        checked.add(request.getPeer());
        GetHashResponse response = check;
        if (request.getCheckId() != 5) {
            out.onError(Status.INVALID_ARGUMENT.asRuntimeException());
        } else if (response != null) {
            out.onNext(response);
            out.onCompleted();
        }
    }
}
