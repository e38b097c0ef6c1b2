package io.flaredb.raft.transport;

import io.flaredb.proto.raft.FetchRegionRequest;
import io.flaredb.proto.raft.FetchRegionResponse;
import io.grpc.stub.ServerCallStreamObserver;

/** Serves snapshots to replicas that cannot catch up from the log. */
public interface SnapshotSource {
    /**
     * Starts sending a snapshot. The implementation must not block and must always terminate the
     * response stream.
     */
    void send(FetchRegionRequest request, ServerCallStreamObserver<FetchRegionResponse> responses);
}
