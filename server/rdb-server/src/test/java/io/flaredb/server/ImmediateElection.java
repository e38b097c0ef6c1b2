package io.flaredb.server;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.raft.Frame;
import io.flaredb.proto.raft.FrameType;
import io.flaredb.proto.raft.Frames;
import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.rpc.RpcChannel;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.shaded.jraft.rpc.RpcRequests.TimeoutNowRequest;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.StatusException;

/** Makes a follower campaign without an election timeout, as a leadership transfer does. */
final class ImmediateElection {
    private ImmediateElection() {}

    static void start(long clusterId, RegionPeer candidate, HostAndPort address) {
        RaftPeer self = RegionDescriptors.raftPeer(candidate.self());
        RaftPeer sender =
                candidate.descriptor().getPeersList().stream()
                        .map(RegionDescriptors::raftPeer)
                        .filter(peer -> !peer.equals(self))
                        .findFirst()
                        .orElseThrow();
        TimeoutNowRequest request =
                TimeoutNowRequest.newBuilder()
                        .setGroupId(PeerIdCodec.groupId(clusterId, candidate.id()))
                        .setServerId(PeerIdCodec.of(sender).toString())
                        .setPeerId(PeerIdCodec.of(self).toString())
                        .setTerm(Math.max(1, candidate.term()))
                        .build();
        var frame =
                Frame.newBuilder()
                        .setType(FrameType.FRAME_TYPE_TIMEOUT_NOW)
                        .setMessage(request.toByteString());
        ManagedChannel channel =
                RpcChannel.to(address, InsecureChannelCredentials.create()).build();
        try {
            var stream = RaftGrpc.newBlockingV2Stub(channel).heartbeat();
            // In a new group, the first request only raises the term from 0 to 1.
            for (int call = 1; call <= 2; call++) {
                stream.write(Frames.newBuilder().addFrames(frame.setCall(call)).build());
                stream.read();
            }
        } catch (InterruptedException | StatusException e) {
            throw new AssertionError(e);
        } finally {
            channel.shutdownNow();
        }
    }
}
