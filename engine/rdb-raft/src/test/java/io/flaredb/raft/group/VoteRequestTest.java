package io.flaredb.raft.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.raft.Frame;
import io.flaredb.proto.raft.FrameType;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.testing.RaftFrames;
import io.flaredb.raft.testing.TestCluster;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteResponse;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Verifies that followers protect the leader's lease by rejecting vote requests. */
class VoteRequestTest {
    @TempDir Path dir;
    private TestCluster cluster;

    @BeforeEach
    void start() {
        cluster = new TestCluster(dir, 1_000_000);
        cluster.startAll(TestCluster.REGION, 1, 2, 3);
        cluster.pinLeader();
        // Only the contact for this write is recent, however long the test takes.
        long later = System.nanoTime() + TimeUnit.HOURS.toNanos(1);
        cluster.stores.values().forEach(store -> store.voteClock = () -> later);
        cluster.put("a", "1");
        cluster.stores.keySet().forEach(id -> cluster.awaitValue(id, "a", "1"));
    }

    @AfterEach
    void stop() {
        cluster.close();
    }

    @Test
    void rejectsVoteWhileLeaderIsActive() throws Exception {
        assertThat(isGranted(FrameType.FRAME_TYPE_VOTE)).isFalse();
    }

    @Test
    void grantsVoteDuringLeadershipTransfer() throws Exception {
        assertThat(isGranted(FrameType.FRAME_TYPE_TRANSFER_VOTE)).isTrue();
    }

    /**
     * Sends one follower a vote request for the other follower, as if the pre-vote had succeeded.
     */
    private boolean isGranted(FrameType type) throws Exception {
        JRaftGroup<Long> leader = cluster.leader();
        long leaderId = leader.self().storeId();
        RaftPeer voter = TestCluster.peer(leaderId % 3 + 1);
        RaftPeer candidate = TestCluster.peer(voter.storeId() % 3 + 1);
        RequestVoteRequest request =
                RequestVoteRequest.newBuilder()
                        .setGroupId(PeerIdCodec.groupId(cluster.clusterId, TestCluster.REGION))
                        .setPeerId(PeerIdCodec.of(voter).toString())
                        .setServerId(PeerIdCodec.of(candidate).toString())
                        .setTerm(leader.state().term() + 10)
                        .setLastLogTerm(leader.state().term() + 1)
                        .setLastLogIndex(1_000_000)
                        .setPreVote(false)
                        .build();
        HostAndPort address = cluster.store(voter.storeId()).server.address();
        Frame response = RaftFrames.call(address, type, request);
        return RequestVoteResponse.parseFrom(response.getMessage()).getGranted();
    }
}
