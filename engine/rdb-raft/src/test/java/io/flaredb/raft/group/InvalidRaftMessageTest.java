package io.flaredb.raft.group;

import static io.flaredb.proto.raft.FrameType.FRAME_TYPE_APPEND_ENTRIES;
import static io.flaredb.proto.raft.FrameType.FRAME_TYPE_ERROR;
import static io.flaredb.proto.raft.FrameType.FRAME_TYPE_INSTALL_SNAPSHOT;
import static io.flaredb.proto.raft.FrameType.FRAME_TYPE_TIMEOUT_NOW;
import static io.flaredb.proto.raft.FrameType.FRAME_TYPE_TRANSFER_VOTE;
import static io.flaredb.proto.raft.FrameType.FRAME_TYPE_VOTE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.flaredb.proto.raft.Frame;
import io.flaredb.proto.raft.FrameType;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.jraft.SnapshotLocation;
import io.flaredb.raft.testing.RaftFrames;
import io.flaredb.raft.testing.TestCluster;
import io.flaredb.raft.testing.TestStore;
import io.flaredb.shaded.jraft.entity.EnumOutter.EntryType;
import io.flaredb.shaded.jraft.entity.RaftOutter.EntryMeta;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.ErrorResponse;
import io.flaredb.shaded.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.TimeoutNowRequest;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Sends a follower Raft requests that no correct replica sends, and checks that they do no harm.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class InvalidRaftMessageTest {
    private TestCluster cluster;
    private RaftPeer leader;
    private TestStore follower;
    private String group;
    private String followerId;
    private long term;
    private int writes;

    @BeforeAll
    void start(@TempDir Path dir) {
        cluster = new TestCluster(dir, 1_000_000);
        cluster.startAll(TestCluster.REGION, 1, 2, 3);
        cluster.pinLeader();
        leader = cluster.leader().self();
        term = cluster.leader().state().term();
        follower = cluster.store(leader.storeId() % 3 + 1);
        followerId = PeerIdCodec.of(TestCluster.peer(leader.storeId() % 3 + 1)).toString();
        group = PeerIdCodec.groupId(cluster.clusterId, TestCluster.REGION);
        checkFollowerIsUnharmed();
    }

    @AfterEach
    void checkFollowerIsUnharmed() {
        String value = String.valueOf(++writes);
        cluster.put("a", value);
        cluster.awaitValue(leader.storeId() % 3 + 1, "a", value);
        assertThat(follower.fatal).isEmpty();
        assertThat(follower.engine.raftLogs().log(TestCluster.REGION).hardState().term())
                .isEqualTo(term);
    }

    @AfterAll
    void stop() {
        cluster.close();
    }

    @ParameterizedTest
    @ValueSource(longs = {Long.MAX_VALUE, 1L << 32, -1})
    void rejectsImplausibleTermInEveryRequest(long forged) throws Exception {
        String sender = PeerIdCodec.of(leader).toString();
        RequestVoteRequest vote =
                RequestVoteRequest.newBuilder()
                        .setGroupId(group)
                        .setServerId(sender)
                        .setPeerId(followerId)
                        .setTerm(forged)
                        .setLastLogTerm(0)
                        .setLastLogIndex(0)
                        .setPreVote(false)
                        .build();
        TimeoutNowRequest transfer =
                TimeoutNowRequest.newBuilder()
                        .setGroupId(group)
                        .setServerId(sender)
                        .setPeerId(followerId)
                        .setTerm(forged)
                        .build();
        String message = "term is " + forged;
        assertInvalid(FRAME_TYPE_VOTE, vote, message);
        assertInvalid(FRAME_TYPE_TRANSFER_VOTE, vote, message);
        assertInvalid(FRAME_TYPE_TIMEOUT_NOW, transfer, message);
        assertInvalid(FRAME_TYPE_INSTALL_SNAPSHOT, install(5).setTerm(forged).build(), message);
        assertInvalid(heartbeat().setTerm(forged), message);
    }

    @Test
    void rejectsCommitOfEntriesThatTheLogLacks() throws Exception {
        assertInvalid(
                heartbeat().setPrevLogIndex(1_000_000).setCommittedIndex(1_000_000),
                "prev_log_term is 0");
    }

    @Test
    void rejectsEntryLongerThanTheData() throws Exception {
        assertInvalid(
                heartbeat()
                        .addEntries(entry(EntryType.ENTRY_TYPE_DATA).setDataLen(2_000_000_000))
                        .setData(ByteString.copyFromUtf8("x")),
                "entry length is 2000000000");
    }

    @Test
    void rejectsEntryThatTheStateMachineCannotDecode() throws Exception {
        assertInvalid(
                heartbeat()
                        .addEntries(entry(EntryType.ENTRY_TYPE_DATA).setDataLen(1))
                        .setData(ByteString.copyFromUtf8("x")),
                "not a valid command");
    }

    @Test
    void rejectsEntryFromALaterTermThanItsLeader() throws Exception {
        assertInvalid(
                heartbeat().addEntries(entry(EntryType.ENTRY_TYPE_NO_OP).setTerm(Long.MAX_VALUE)),
                "entry term is");
    }

    @Test
    void rejectsEntriesThatReplaceAppliedOnes() throws Exception {
        AppendEntriesRequest.Builder append = heartbeat().setTerm(term + 1);
        for (int i = 0; i < 500; i++) {
            append.addEntries(entry(EntryType.ENTRY_TYPE_NO_OP).setTerm(term + 1));
        }
        assertInvalid(append, "the applied entry at that index");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "host:80", "0-1:0", "01-1:0", "1-1:0:5", "1-:0", "1:0-:0"})
    void rejectsMalformedPeerId(String id) throws Exception {
        assertInvalid(heartbeat().setServerId(id), "STORE-PEER:0");
        assertInvalid(
                heartbeat().addEntries(entry(EntryType.ENTRY_TYPE_CONFIGURATION).addPeers(id)),
                "STORE-PEER:0");
    }

    @Test
    void rejectsImplausibleSnapshot() throws Exception {
        assertInvalid(
                FRAME_TYPE_INSTALL_SNAPSHOT,
                install(Long.MAX_VALUE).build(),
                "last_included_index");
        assertInvalid(
                FRAME_TYPE_INSTALL_SNAPSHOT,
                install(1_000_000).setUri(install(5).getUri()).build(),
                "URI does not match");
    }

    @Test
    void rejectsUnknownGroupWithoutRepeatingItsName() throws Exception {
        ErrorResponse error =
                errorFor(
                        FRAME_TYPE_APPEND_ENTRIES,
                        heartbeat().setGroupId("g".repeat(1 << 20)).build());
        assertThat(error.getErrorCode()).isEqualTo(RaftError.ENOENT.getNumber());
        assertThat(error.getErrorMsg()).isEqualTo("the replica is not on this store");
    }

    @Test
    void rejectsRequestForAReplicaOnAnotherStore() throws Exception {
        AppendEntriesRequest misdirected =
                heartbeat()
                        .setServerId(followerId)
                        .setPeerId(PeerIdCodec.of(leader).toString())
                        .build();
        assertThat(errorFor(FRAME_TYPE_APPEND_ENTRIES, misdirected).getErrorCode())
                .isEqualTo(RaftError.ENOENT.getNumber());
    }

    @Test
    void rejectsFrameThatWouldExpandInMemory() {
        AppendEntriesRequest.Builder append = heartbeat();
        EntryMeta entry = entry(EntryType.ENTRY_TYPE_NO_OP).build();
        for (int i = 0; i < 100_000; i++) {
            append.addEntries(entry);
        }
        assertThatThrownBy(() -> errorFor(FRAME_TYPE_APPEND_ENTRIES, append.build()))
                .hasMessageContaining("INVALID_ARGUMENT");
    }

    private AppendEntriesRequest.Builder heartbeat() {
        return AppendEntriesRequest.newBuilder()
                .setGroupId(group)
                .setServerId(PeerIdCodec.of(leader).toString())
                .setPeerId(followerId)
                .setTerm(term)
                .setPrevLogIndex(0)
                .setPrevLogTerm(0)
                .setCommittedIndex(0);
    }

    private EntryMeta.Builder entry(EntryType type) {
        return EntryMeta.newBuilder().setTerm(term).setType(type);
    }

    private InstallSnapshotRequest.Builder install(long index) {
        SnapshotMeta meta =
                SnapshotMeta.newBuilder()
                        .setLastIncludedIndex(index)
                        .setLastIncludedTerm(term)
                        .addPeers(followerId)
                        .build();
        return InstallSnapshotRequest.newBuilder()
                .setGroupId(group)
                .setServerId(PeerIdCodec.of(leader).toString())
                .setPeerId(followerId)
                .setTerm(term)
                .setMeta(meta)
                .setUri(new SnapshotLocation(leader, meta).uri());
    }

    private void assertInvalid(AppendEntriesRequest.Builder append, String message)
            throws Exception {
        assertInvalid(FRAME_TYPE_APPEND_ENTRIES, append.build(), message);
    }

    private void assertInvalid(FrameType type, Message request, String message) throws Exception {
        ErrorResponse error = errorFor(type, request);
        assertThat(error.getErrorMsg()).contains(message);
        assertThat(error.getErrorCode()).isEqualTo(RaftError.EINVAL.getNumber());
    }

    private ErrorResponse errorFor(FrameType type, Message request) throws Exception {
        Frame response = RaftFrames.call(follower.server.address(), type, request);
        assertThat(response.getType()).isEqualTo(FRAME_TYPE_ERROR);
        return ErrorResponse.parseFrom(response.getMessage());
    }
}
