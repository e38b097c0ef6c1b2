package io.flaredb.fuzz.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.flaredb.bytes.KeyRange;
import io.flaredb.fuzz.harness.Finding;
import io.flaredb.fuzz.harness.FuzzHarness;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.raft.Frame;
import io.flaredb.proto.raft.FrameType;
import io.flaredb.proto.raft.Frames;
import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.raft.Entry;
import io.flaredb.raft.HostRole;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.RaftTiming;
import io.flaredb.raft.StateMachine;
import io.flaredb.raft.group.JRaftGroup;
import io.flaredb.raft.group.JRaftHost;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.jraft.SnapshotLocation;
import io.flaredb.rpc.RpcServer;
import io.flaredb.shaded.jraft.entity.EnumOutter.EntryType;
import io.flaredb.shaded.jraft.entity.RaftOutter.EntryMeta;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesResponse;
import io.flaredb.shaded.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.ReadIndexRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.TimeoutNowRequest;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/**
 * Fuzzes the Raft service, {@code raftpb.proto}, and the JRaft messages inside its frames. The
 * receiver is a follower with a short log. After each input it must still accept a new leader.
 *
 * <p>The state machine ignores the entries. The {@code raft-command} target covers their content.
 */
public final class RaftRpcTarget extends RpcTarget {
    private static final RegionId REGION = new RegionId(1);
    private static final String GROUP = PeerIdCodec.groupId(CLUSTER_ID, REGION);
    private static final List<RaftPeer> VOTERS =
            List.of(new RaftPeer(1, 1), new RaftPeer(2, 2), new RaftPeer(3, 3));
    private static final String SELF = "1-1:0";
    private static final String LEADER = "2-2:0";
    private static final String OTHER = "3-3:0";
    private static final long TERM = 2;
    private static final long LAST_INDEX = 3;

    /** The server may drop a Raft request, so a missing response is not a finding. */
    private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(2);

    private @Nullable Follower follower;

    public RaftRpcTarget(Path directory) {
        super(RaftGrpc.getServiceDescriptor(), directory);
    }

    @Override
    HostAndPort start(Path dataDirectory) {
        follower = new Follower(dataDirectory);
        return follower.server.address();
    }

    @Override
    void stop() {
        Objects.requireNonNull(follower).close();
    }

    @Override
    public void prepare() throws Exception {
        super.prepare();
        Follower running = Objects.requireNonNull(follower);
        if (running.hasChanged()) {
            running.restartEmpty();
            AppendEntriesRequest.Builder initial =
                    append(TERM, 0, 0)
                            .addEntries(configuration(TERM))
                            .addEntries(data(TERM))
                            .addEntries(data(TERM))
                            .setData(ByteString.copyFromUtf8("ab"));
            assertThat(send(initial).getSuccess()).isTrue();
            running.applied.set(0);
        }
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests)
            throws InvalidProtocolBufferException {
        if (method.getType().clientSendsOneMessage()) {
            checkedCall(method, requests);
        } else {
            int frames = countFrames(requests);
            Status status =
                    client().call(
                                    method,
                                    requests,
                                    RESPONSE_TIMEOUT,
                                    responses -> countFrames(responses) >= frames)
                            .status();
            if (status.getCode() != Status.Code.DEADLINE_EXCEEDED
                    && status.getCode() != Status.Code.CANCELLED) {
                checkStatus(method, status);
            }
        }
        Follower running = Objects.requireNonNull(follower);
        long term = running.log.hardState().term() + (running.hasChanged() ? 1 : 0);
        AppendEntriesResponse response = send(append(term, 0, 0));
        if (!response.getSuccess()) { // TimeoutNow raises the term after its response
            term = response.getTerm() + 1;
            response = send(append(term, 0, 0));
        }
        if (!response.getSuccess()) {
            throw new Finding("leader rejected", "term " + term + ": " + response);
        }
    }

    private AppendEntriesResponse send(AppendEntriesRequest.Builder request)
            throws InvalidProtocolBufferException {
        byte[] frames = frames(FrameType.FRAME_TYPE_APPEND_ENTRIES, request).toByteArray();
        RawRpcClient.Reply reply =
                client().call(
                                RaftGrpc.getReplicateMethod(),
                                List.of(frames),
                                TIMEOUT,
                                responses -> !responses.isEmpty());
        if (reply.messages().isEmpty()) {
            throw new Finding("no response to the leader", reply.status().toString());
        }
        Frame response = Frames.parseFrom(reply.messages().getFirst()).getFrames(0);
        if (response.getType() == FrameType.FRAME_TYPE_ERROR) {
            throw new Finding("error response to the leader", response.getMessage().toStringUtf8());
        }
        return AppendEntriesResponse.parseFrom(response.getMessage());
    }

    private static int countFrames(List<byte[]> messages) {
        int count = 0;
        try {
            for (byte[] message : messages) {
                count += Frames.parseFrom(message).getFramesCount();
            }
        } catch (InvalidProtocolBufferException e) {
            // The server ends the stream at this message.
        }
        return count;
    }

    @Override
    List<? extends Message> samples(MethodDescriptor<?, ?> method) {
        if (method.getType().clientSendsOneMessage()) {
            return SampleRequests.of(method, Map.of("cluster_id", CLUSTER_ID));
        }
        RequestVoteRequest.Builder vote =
                RequestVoteRequest.newBuilder()
                        .setGroupId(GROUP)
                        .setServerId(OTHER)
                        .setPeerId(SELF)
                        .setTerm(TERM + 1)
                        .setLastLogTerm(TERM)
                        .setLastLogIndex(LAST_INDEX);
        SnapshotMeta meta =
                SnapshotMeta.newBuilder()
                        .setLastIncludedIndex(9)
                        .setLastIncludedTerm(TERM)
                        .addAllPeers(List.of(SELF, LEADER, OTHER))
                        .build();
        String uri = new SnapshotLocation(VOTERS.get(1), meta).uri();
        return List.of(
                frames(
                        FrameType.FRAME_TYPE_APPEND_ENTRIES,
                        append(TERM, TERM, LAST_INDEX).setCommittedIndex(2)),
                frames(
                        FrameType.FRAME_TYPE_APPEND_ENTRIES,
                        append(TERM, TERM, LAST_INDEX)
                                .addEntries(data(TERM))
                                .addEntries(configuration(TERM).addOldPeers(LEADER))
                                .setData(ByteString.copyFromUtf8("c"))
                                .setCommittedIndex(5)),
                frames(
                        FrameType.FRAME_TYPE_APPEND_ENTRIES,
                        append(TERM + 1, TERM, 2)
                                .setServerId(OTHER)
                                .addEntries(data(TERM + 1))
                                .setData(ByteString.copyFromUtf8("c"))),
                frames(FrameType.FRAME_TYPE_VOTE, vote.setPreVote(true)),
                frames(FrameType.FRAME_TYPE_VOTE, vote.setPreVote(false)),
                frames(FrameType.FRAME_TYPE_TRANSFER_VOTE, vote),
                frames(FrameType.FRAME_TYPE_CHECK_TERM, append(TERM, 0, 0)),
                frames(
                        FrameType.FRAME_TYPE_TIMEOUT_NOW,
                        TimeoutNowRequest.newBuilder()
                                .setGroupId(GROUP)
                                .setServerId(LEADER)
                                .setPeerId(SELF)
                                .setTerm(TERM)),
                frames(
                        FrameType.FRAME_TYPE_READ_INDEX,
                        ReadIndexRequest.newBuilder()
                                .setGroupId(GROUP)
                                .setServerId(OTHER)
                                .setPeerId(SELF)
                                .addEntries(ByteString.EMPTY)),
                frames(
                        FrameType.FRAME_TYPE_INSTALL_SNAPSHOT,
                        InstallSnapshotRequest.newBuilder()
                                .setGroupId(GROUP)
                                .setServerId(LEADER)
                                .setPeerId(SELF)
                                .setTerm(TERM)
                                .setMeta(meta)
                                .setUri(uri)));
    }

    private static Frames frames(FrameType type, Message.Builder request) {
        return Frames.newBuilder()
                .addFrames(
                        Frame.newBuilder()
                                .setCall(1)
                                .setType(type)
                                .setMessage(request.build().toByteString()))
                .build();
    }

    private static AppendEntriesRequest.Builder append(
            long term, long previousTerm, long previousIndex) {
        return AppendEntriesRequest.newBuilder()
                .setGroupId(GROUP)
                .setServerId(LEADER)
                .setPeerId(SELF)
                .setTerm(term)
                .setPrevLogTerm(previousTerm)
                .setPrevLogIndex(previousIndex)
                .setCommittedIndex(0);
    }

    private static EntryMeta.Builder data(long term) {
        return EntryMeta.newBuilder()
                .setType(EntryType.ENTRY_TYPE_DATA)
                .setTerm(term)
                .setDataLen(1);
    }

    private static EntryMeta.Builder configuration(long term) {
        return EntryMeta.newBuilder()
                .setType(EntryType.ENTRY_TYPE_CONFIGURATION)
                .setTerm(term)
                .addAllPeers(List.of(SELF, LEADER, OTHER));
    }

    /** One replica and its server. It knows no other store's address, so it sends nothing. */
    private static final class Follower implements StateMachine<Entry> {
        final StorageEngine engine;
        final RaftLog log;
        final JRaftHost host;
        final RpcServer server;
        final AtomicInteger applied = new AtomicInteger();
        @Nullable JRaftGroup<Entry> group;

        Follower(Path dataDirectory) {
            engine = StorageEngine.open(dataDirectory, STORAGE);
            log = engine.raftLogs().log(REGION);
            RaftOptions options =
                    new RaftOptions(
                            CLUSTER_ID,
                            1,
                            RaftTiming.of(RaftTiming.MAX_TIMEOUT),
                            Long.MAX_VALUE,
                            HostRole.STORE);
            host =
                    JRaftHost.open(
                            engine,
                            options,
                            store -> null,
                            InsecureChannelCredentials.create(),
                            FuzzHarness::report);
            server =
                    RpcServer.start(
                            ANY_PORT,
                            InsecureServerCredentials.create(),
                            List.of(),
                            Duration.ofSeconds(1));
            server.add(host.service());
        }

        boolean hasChanged() {
            return log.hardState().term() != TERM
                    || log.lastIndex() != LAST_INDEX
                    || applied.get() > 0;
        }

        void restartEmpty() {
            if (group != null) {
                group.close();
            }
            log.reset(1);
            log.save(HardState.NONE);
            group = host.start(REGION, 1, new RaftConfiguration(VOTERS), this);
        }

        @Override
        public List<Entry> apply(List<Entry> entries) {
            applied.addAndGet(entries.size());
            return entries;
        }

        @Override
        public KeyRange range() {
            return KeyRange.ALL;
        }

        void close() {
            host.close();
            server.close();
            engine.close();
        }
    }
}
