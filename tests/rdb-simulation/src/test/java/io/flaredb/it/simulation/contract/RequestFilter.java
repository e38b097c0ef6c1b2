package io.flaredb.it.simulation.contract;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.flaredb.proto.raft.Frame;
import io.flaredb.proto.raft.Frames;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.shaded.jraft.entity.RaftOutter.EntryMeta;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.ReadIndexRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.TimeoutNowRequest;
import io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Blocks the Raft requests that real stores receive. A blocked request fails at once, as if the
 * replica were not running, so that the connections stay healthy.
 */
final class RequestFilter implements ServerInterceptor {
    private static final long NO_CALL = Long.MAX_VALUE;

    final Set<Long> isolated = ConcurrentHashMap.newKeySet();

    /** The stores whose pre-vote requests are delivered. */
    final Set<Long> candidates = ConcurrentHashMap.newKeySet();

    final Map<Long, Long> maxAcceptedIndexes = new ConcurrentHashMap<>();

    @Override
    public <Q, A> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, A> call, Metadata headers, ServerCallHandler<Q, A> next) {
        return new SimpleForwardingServerCallListener<>(next.startCall(call, headers)) {
            @Override
            @SuppressWarnings("unchecked") // the message is replaced by one of the same class
            public void onMessage(Q message) {
                super.onMessage(message instanceof Frames frames ? (Q) filter(frames) : message);
            }
        };
    }

    private Frames filter(Frames frames) {
        Frames.Builder filtered = frames.toBuilder().clearFrames();
        frames.getFramesList().forEach(frame -> filtered.addAllFrames(filter(frame)));
        return filtered.build();
    }

    private List<Frame> filter(Frame frame) {
        Message request = parse(frame);
        long from = storeOf(request, "server_id");
        long to = storeOf(request, "peer_id");
        if (isolated.contains(from)
                || isolated.contains(to)
                || (request instanceof RequestVoteRequest vote
                        && vote.getPreVote()
                        && !candidates.contains(from))) {
            return List.of(blocked(frame, request));
        }
        if (request instanceof AppendEntriesRequest append) {
            long accepted =
                    Math.max(
                            0,
                            maxAcceptedIndexes.getOrDefault(to, Long.MAX_VALUE)
                                    - append.getPrevLogIndex());
            if (accepted < append.getEntriesCount()) {
                return List.of(prefix(frame, append, (int) accepted), blocked(frame, request));
            }
        }
        return List.of(frame);
    }

    /** The entries before a blocked one arrive, however the leader has batched them. */
    private static Frame prefix(Frame frame, AppendEntriesRequest append, int count) {
        List<EntryMeta> entries = append.getEntriesList().subList(0, count);
        int bytes = (int) entries.stream().mapToLong(EntryMeta::getDataLen).sum();
        AppendEntriesRequest prefix =
                append.toBuilder()
                        .clearEntries()
                        .addAllEntries(entries)
                        .setData(append.getData().substring(0, bytes))
                        .build();
        return frame.toBuilder().setCall(NO_CALL).setMessage(prefix.toByteString()).build();
    }

    private static Frame blocked(Frame frame, Message request) {
        var groupId = request.getDescriptorForType().findFieldByName("group_id");
        Message misaddressed = request.toBuilder().setField(groupId, "blocked").build();
        return frame.toBuilder().setMessage(misaddressed.toByteString()).build();
    }

    private static long storeOf(Message request, String field) {
        Object id = request.getField(request.getDescriptorForType().findFieldByName(field));
        return PeerIdCodec.parse((String) id).storeId();
    }

    private static Message parse(Frame frame) {
        try {
            return switch (frame.getType()) {
                case FRAME_TYPE_APPEND_ENTRIES, FRAME_TYPE_CHECK_TERM ->
                        AppendEntriesRequest.parseFrom(frame.getMessage());
                case FRAME_TYPE_VOTE, FRAME_TYPE_TRANSFER_VOTE ->
                        RequestVoteRequest.parseFrom(frame.getMessage());
                case FRAME_TYPE_TIMEOUT_NOW -> TimeoutNowRequest.parseFrom(frame.getMessage());
                case FRAME_TYPE_READ_INDEX -> ReadIndexRequest.parseFrom(frame.getMessage());
                case FRAME_TYPE_INSTALL_SNAPSHOT ->
                        InstallSnapshotRequest.parseFrom(frame.getMessage());
                default -> throw new IllegalArgumentException("not a request: " + frame.getType());
            };
        } catch (InvalidProtocolBufferException e) {
            throw new UncheckedIOException(e);
        }
    }
}
