package io.flaredb.raft.group;

import static io.flaredb.raft.testing.TestCluster.REGION;
import static io.flaredb.raft.testing.TestCluster.eventually;
import static io.flaredb.raft.testing.TestCluster.peer;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertAll;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.flaredb.proto.raft.Frame;
import io.flaredb.proto.raft.FrameType;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.log.RaftLogEditor;
import io.flaredb.raft.testing.RaftFrames;
import io.flaredb.raft.testing.RaftGates;
import io.flaredb.raft.testing.RaftGates.Gate;
import io.flaredb.raft.testing.TestCluster;
import io.flaredb.shaded.jraft.entity.EnumOutter.EntryType;
import io.flaredb.shaded.jraft.entity.RaftOutter.EntryMeta;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.ReadIndexRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteResponse;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Verifies what a peer can do in elections and reads during and after its removal. */
@Execution(ExecutionMode.CONCURRENT)
class RemovedPeerTest {
    private static final long REMOVED = 4;

    private final RaftGates gates = new RaftGates();
    @TempDir Path dir;
    private TestCluster cluster;
    private String groupId;

    @BeforeEach
    void create() {
        cluster = new TestCluster(dir, 1_000_000);
        groupId = PeerIdCodec.groupId(cluster.clusterId, REGION);
    }

    @AfterEach
    void stop() {
        cluster.close();
    }

    /** Peer 3 has missed the removal too, so it cannot know that the candidate is no member. */
    @ParameterizedTest
    @CsvSource({"true, true", "true, false", "false, true", "false, false"})
    void removedPeerThatCampaignsRaisesNoTerm(boolean hasJointEntry, boolean hasLeader) {
        gates.set(groupId, new Gate(candidate -> candidate == 1, (peer, entry) -> true));
        LongStream.rangeClosed(1, 4).forEach(store -> cluster.open(store, gates::wrap));
        cluster.startAll(REGION, 1, 2, 3, REMOVED);
        cluster.pinLeader();
        long straggler = hasJointEntry ? 3 : 0; // otherwise the joint entry needs peer 3
        Gate removal =
                new Gate(
                        candidate -> false,
                        (peer, entry) ->
                                entry.getOldPeersCount() > 0
                                        ? peer != straggler && (hasJointEntry || peer != REMOVED)
                                        : entry.getPeersCount() != 3 || peer < 3);
        gates.set(groupId, removal);
        cluster.group(1).removePeer(peer(REMOVED)).join();
        long term = termOf(1);
        if (!hasLeader) {
            cluster.stop(1);
        }
        AtomicInteger requests = new AtomicInteger();
        gates.set(
                groupId,
                new Gate(
                        candidate -> candidate == REMOVED && requests.incrementAndGet() > 0,
                        removal.receives()));

        restart(REMOVED); // restores its short election timeout
        eventually().until(() -> requests.get() > 9);

        assertThat(cluster.stores.keySet()).allMatch(store -> termOf(store) == term);
    }

    /** The log is a configuration, the joint entry, a write, and the final configuration. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void onlyThePeerThatIsBeingRemovedWaivesTheEntriesAfterTheJointOne(boolean preVote)
            throws Exception {
        for (long voter : List.of(3L, REMOVED)) {
            cluster.open(voter).start(REGION, voter, RaftConfiguration.UNKNOWN);
            call(
                    voter,
                    FrameType.FRAME_TYPE_APPEND_ENTRIES,
                    uncommittedRemoval(voter, 1, 2, 3, REMOVED));
            eventually().until(() -> isGranted(voter, true, 4)); // the leader's lease has expired
        }

        assertThat(isGranted(3, preVote, 3)).isFalse();
        assertThat(isGranted(REMOVED, preVote, 1)).isFalse();
        assertThat(isGranted(REMOVED, preVote, 2)).isTrue();
    }

    /** At a start with one new voter, JRaft takes the whole log for committed. */
    @Test
    void restartedPeerCanLeadAfterTheEntryOfItsRemovalIsTruncated() throws Exception {
        gates.set(groupId, new Gate(candidate -> false, (peer, entry) -> true));
        for (long voter : List.of(1L, 2L)) {
            cluster.open(voter, gates::wrap).start(REGION, voter, RaftConfiguration.UNKNOWN);
        }
        // Peer 1 has sent the last two entries and crashed before it stored them.
        AppendEntriesRequest.Builder removal = uncommittedRemoval(2, 1, 2).toBuilder();
        call(2, FrameType.FRAME_TYPE_APPEND_ENTRIES, removal.build());
        removal.setServerId(id(2)).setPeerId(id(1)).removeEntries(3).removeEntries(2).clearData();
        call(1, FrameType.FRAME_TYPE_APPEND_ENTRIES, removal.build());
        restart(2);

        gates.set(
                groupId,
                new Gate(
                        candidate -> candidate == 1,
                        (peer, entry) -> true,
                        (peer, entry) -> false));
        eventually().until(() -> logOf(2).lastTerm() > 1);
        gates.set(groupId, new Gate(candidate -> false, (peer, entry) -> false));
        cluster.group(1).close();
        gates.set(groupId, new Gate(candidate -> candidate == 2, (peer, entry) -> true));
        cluster.store(1).start(REGION, 1, RaftConfiguration.UNKNOWN);

        cluster.put("key", "value");
    }

    /** JRaft counts the leader among the new voters when it confirms a read. */
    @Test
    void leaderThatIsBeingRemovedConfirmsNoReadAfterItsSuccessorHasWritten() throws Exception {
        gates.set(groupId, new Gate(candidate -> candidate == 1, (peer, entry) -> true));
        LongStream.of(1, 2).forEach(store -> cluster.open(store, gates::wrap));
        cluster.startAll(REGION, 1, 2);
        cluster.pinLeader();
        gates.set(
                groupId,
                new Gate(
                        candidate -> false,
                        (peer, entry) -> true,
                        (peer, entry) ->
                                entry.getPeersCount() != 1 || entry.getOldPeersCount() > 0));
        var _ = cluster.group(1).removePeer(peer(1));
        eventually().until(() -> logOf(2).voters().size() + logOf(2).oldVoters().size() == 1);
        gates.open(groupId, termOf(1));
        restart(2);
        eventually().until(() -> cluster.leader().self().equals(peer(2)));
        cluster.put("key", "value");

        ReadIndexRequest ofFollower =
                ReadIndexRequest.newBuilder()
                        .setGroupId(groupId)
                        .setServerId(id(2))
                        .setPeerId(id(1))
                        .build();
        Frame response =
                RaftFrames.call(
                        cluster.store(1).server.address(),
                        FrameType.FRAME_TYPE_READ_INDEX,
                        ofFollower);
        assertAll(
                () -> assertThat(response.getType()).isEqualTo(FrameType.FRAME_TYPE_ERROR),
                () ->
                        assertThat(Consistency.values())
                                .allSatisfy(consistency ->
                                        assertThatThrownBy(() ->
                                                        cluster.group(1)
                                                                .readIndex(consistency)
                                                                .join())
                                                .hasCauseInstanceOf(NotLeaderException.class)));
    }

    /** The new peer lacks the joint entry, so only the former leader can be elected. */
    @Test
    void onlyOldVoterCampaignsAfterItStepsDownInAJointConfiguration() {
        gates.set(groupId, new Gate(peer -> true, (peer, entry) -> entry.getOldPeersCount() == 0));
        cluster.startAll(REGION, 1);
        cluster.pinLeader();
        cluster.put("key", "before");
        cluster.open(2, gates::wrap);
        var _ = cluster.group(1).addPeer(peer(2));
        cluster.store(2).start(REGION, 2, RaftConfiguration.UNKNOWN);
        eventually().until(() -> !logOf(1).oldVoters().isEmpty());
        cluster.group(2).close();
        cluster.setElectionTimeout(TestCluster.FAST_ELECTIONS.electionTimeout());
        eventually().until(() -> !cluster.group(1).isElected());

        gates.open(groupId, termOf(1));
        cluster.store(2).start(REGION, 2, RaftConfiguration.UNKNOWN);

        cluster.put("key", "after");
    }

    private void restart(long store) {
        cluster.group(store).close();
        cluster.store(store).start(REGION, store, RaftConfiguration.UNKNOWN);
    }

    private RaftLogEditor.Summary logOf(long store) {
        return new RaftLogEditor(cluster.store(store).engine, REGION).summarize();
    }

    /** Returns the entries with which peer 1 removes the last of the voters. */
    private AppendEntriesRequest uncommittedRemoval(long follower, long... voters) {
        EntryMeta empty =
                EntryMeta.newBuilder()
                        .setTerm(1)
                        .setType(EntryType.ENTRY_TYPE_CONFIGURATION)
                        .build();
        List<String> before = LongStream.of(voters).mapToObj(RemovedPeerTest::id).toList();
        List<String> after = before.subList(0, voters.length - 1);
        return AppendEntriesRequest.newBuilder()
                .setGroupId(groupId)
                .setServerId(id(1))
                .setPeerId(id(follower))
                .setTerm(1)
                .setPrevLogTerm(0)
                .setPrevLogIndex(0)
                .setCommittedIndex(2)
                .addEntries(empty.toBuilder().addAllPeers(before))
                .addEntries(empty.toBuilder().addAllPeers(after).addAllOldPeers(before))
                .addEntries(empty.toBuilder().setType(EntryType.ENTRY_TYPE_DATA).setDataLen(3))
                .addEntries(empty.toBuilder().addAllPeers(after))
                .setData(ByteString.copyFromUtf8("k=v"))
                .build();
    }

    private boolean isGranted(long voter, boolean preVote, long lastIndex) throws Exception {
        RequestVoteRequest request =
                RequestVoteRequest.newBuilder()
                        .setGroupId(groupId)
                        .setServerId(id(2))
                        .setPeerId(id(voter))
                        .setTerm(2)
                        .setLastLogTerm(1)
                        .setLastLogIndex(lastIndex)
                        .setPreVote(preVote)
                        .build();
        return RequestVoteResponse.parseFrom(call(voter, FrameType.FRAME_TYPE_VOTE, request))
                .getGranted();
    }

    private ByteString call(long store, FrameType type, Message request) throws Exception {
        return RaftFrames.call(cluster.store(store).server.address(), type, request).getMessage();
    }

    private long termOf(long store) {
        return cluster.store(store).engine.raftLogs().log(REGION).hardState().term();
    }

    private static String id(long store) {
        return PeerIdCodec.of(peer(store)).toString();
    }
}
