package io.flaredb.raft.transport;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.flaredb.proto.raft.FetchRegionRequest;
import io.flaredb.proto.raft.FetchRegionResponse;
import io.flaredb.proto.raft.Frame;
import io.flaredb.proto.raft.Frames;
import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.raft.scheduler.BatchingExecutor;
import io.flaredb.raft.scheduler.LimitedExecutor;
import io.flaredb.raft.scheduler.RaftScheduler;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.rpc.Connection;
import io.flaredb.shaded.jraft.rpc.RpcContext;
import io.flaredb.shaded.jraft.rpc.RpcProcessor;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.ErrorResponse;
import io.flaredb.shaded.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.ReadIndexRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteResponse;
import io.flaredb.shaded.jraft.rpc.RpcRequests.TimeoutNowRequest;
import io.flaredb.shaded.jraft.rpc.impl.core.InstallSnapshotRequestProcessor;
import io.flaredb.shaded.jraft.rpc.impl.core.ReadIndexRequestProcessor;
import io.flaredb.shaded.jraft.rpc.impl.core.RequestVoteRequestProcessor;
import io.flaredb.shaded.jraft.rpc.impl.core.TimeoutNowRequestProcessor;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Takes what other stores say to the groups of this one.
 *
 * <p>Each group takes entries one after the other, and beside them a few signs of life; votes,
 * which wait for the disk, have threads of their own. The library's remote administration is not
 * served.
 */
public final class RaftService extends RaftGrpc.RaftImplBase implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RaftService.class);

    private static final int VOTING_THREADS = 4;

    /** A vote that finds the queue full is not answered: it will be asked for again. */
    private static final int MAX_VOTES_WAITING = 16_384;

    /**
     * Of a group: it may be held up, by a term that waits for the disk say, and the leader goes on
     * to send them.
     */
    private static final int SIGNS_OF_LIFE_AT_ONCE = 3;

    private static final int MAX_INSTALLING = 64;
    private static final long IDLE_SECONDS = 30;

    private final SnapshotSource sender;
    private final LeaseVoteGuard elections;
    private final ThreadPoolExecutor voting = votingThreads();

    /** A replica that installs a snapshot holds its thread until it has everything. */
    private final ThreadPoolExecutor installing;

    private final AppendEntriesHandler entries = new AppendEntriesHandler(RaftScheduler::run);
    private final RpcProcessor<InstallSnapshotRequest> install;
    private final RequestVoteRequestProcessor vote = new RequestVoteRequestProcessor(voting);
    private final TimeoutNowRequestProcessor timeoutNow = new TimeoutNowRequestProcessor(voting);
    private final ReadIndexRequestProcessor readIndex =
            new ReadIndexRequestProcessor(RaftScheduler::run);
    private final Map<String, Lanes> groups = new ConcurrentHashMap<>(); // by name
    private volatile boolean closed;
    private volatile boolean dropping; // since a frame was taken last

    /** In which a group's own requests wait for each other, and nobody else's. */
    private record Lanes(LimitedExecutor entries, LimitedExecutor signsOfLife) {}

    /**
     * @param sender answers who wants the records of a region
     * @param elections the store's
     */
    public RaftService(SnapshotSource sender, LeaseVoteGuard elections) {
        this(
                sender,
                elections,
                new ThreadPoolExecutor(
                        0,
                        MAX_INSTALLING,
                        IDLE_SECONDS,
                        TimeUnit.SECONDS,
                        new SynchronousQueue<>(),
                        threads("raft-install")));
    }

    /** The same with a pool to install in, for tests of what happens when it is busy. */
    RaftService(SnapshotSource sender, LeaseVoteGuard elections, ThreadPoolExecutor installing) {
        this.sender = sender;
        this.elections = elections;
        this.installing = installing;
        this.install = new InstallSnapshotRequestProcessor(installing);
    }

    @Override
    public StreamObserver<Frames> replicate(StreamObserver<Frames> answers) {
        return inbound(answers);
    }

    @Override
    public StreamObserver<Frames> heartbeat(StreamObserver<Frames> answers) {
        return inbound(answers);
    }

    @Override
    public void fetchRegion(
            FetchRegionRequest request, StreamObserver<FetchRegionResponse> answers) {
        sender.send(request, (ServerCallStreamObserver<FetchRegionResponse>) answers);
    }

    /** Takes no more. */
    @Override
    public void close() {
        closed = true;
        voting.shutdown();
        installing.shutdown();
    }

    private StreamObserver<Frames> inbound(StreamObserver<Frames> answers) {
        ((ServerCallStreamObserver<Frames>) answers)
                .setOnCancelHandler(() -> {}); // without one, an answer to a gone stream throws
        FrameSender out = new FrameSender(answers);
        BatchingExecutor turns = new BatchingExecutor();
        return new StreamObserver<>() {
            private boolean over;

            @Override
            public void onNext(Frames frames) {
                turns.handOver(() -> frames.getFramesList().forEach(this::take));
            }

            private void take(Frame frame) {
                if (over) {
                    return;
                }
                try {
                    RaftService.this.take(frame, out);
                } catch (InvalidProtocolBufferException e) {
                    LOG.warn("a store sent what is no request: {}", e.getMessage());
                    over = true;
                    out.end();
                    answers.onError(
                            Status.INVALID_ARGUMENT.withDescription("no request").asException());
                }
            }

            @Override
            public void onError(Throwable cause) {
                out.end();
            }

            @Override
            public void onCompleted() {
                if (!over) {
                    out.end();
                    answers.onCompleted();
                }
            }
        };
    }

    private void take(Frame frame, FrameSender out) throws InvalidProtocolBufferException {
        Message request = FrameTypes.parseRequest(frame.getType(), frame.getMessage());
        RpcContext context = new Answering(frame, out);
        try {
            switch (frame.getType()) {
                case FRAME_TYPE_APPEND_ENTRIES ->
                        takeEntries((AppendEntriesRequest) request, context);
                case FRAME_TYPE_VOTE -> {
                    String group = ((RequestVoteRequest) request).getGroupId();
                    hand(vote, new Voting(context, group, elections), request);
                }
                case FRAME_TYPE_TRANSFER_VOTE -> hand(vote, context, request);
                case FRAME_TYPE_TIMEOUT_NOW -> {
                    TimeoutNowRequest handOver = (TimeoutNowRequest) request;
                    elections.handOver(handOver.getGroupId(), handOver.getTerm());
                    hand(timeoutNow, context, request);
                }
                case FRAME_TYPE_READ_INDEX -> {
                    ReadIndexRequest asked = (ReadIndexRequest) request;
                    lanes(asked.getGroupId())
                            .signsOfLife()
                            .execute(() -> readIndex.handleRequest(context, asked));
                }
                case FRAME_TYPE_INSTALL_SNAPSHOT -> takeSnapshot(request, context);
                case FRAME_TYPE_ERROR, FRAME_TYPE_UNSPECIFIED, UNRECOGNIZED ->
                        throw new IllegalStateException("parsed as a request: " + frame.getType());
            }
            dropping = false;
        } catch (RejectedExecutionException e) {
            // Once, not for each: what it follows from must stay in sight.
            if (!dropping && !closed) {
                dropping = true;
                LOG.warn("too much waits: a {} is dropped, and more", frame.getType());
            }
        }
    }

    private void takeEntries(AppendEntriesRequest request, RpcContext context) {
        elections.heard(request.getGroupId());
        Lanes lanes = lanes(request.getGroupId());
        (FrameTypes.isHeartbeat(request) ? lanes.signsOfLife() : lanes.entries())
                .execute(() -> entries.handleRequest(context, request));
    }

    private Lanes lanes(String group) {
        return groups.computeIfAbsent(
                group,
                name ->
                        new Lanes(
                                new LimitedExecutor(1),
                                new LimitedExecutor(SIGNS_OF_LIFE_AT_ONCE)));
    }

    /** One too many is told so: whoever asks waits for the answer as long as a copy may take. */
    private void takeSnapshot(Message request, RpcContext context) {
        try {
            hand(install, context, request);
        } catch (RejectedExecutionException e) {
            context.sendResponse(
                    ErrorResponse.newBuilder()
                            .setErrorCode(RaftError.EBUSY.getNumber())
                            .setErrorMsg("as many regions are being copied as may be")
                            .build());
        }
    }

    @SuppressWarnings("unchecked") // the frame's type says which
    private static <T> void hand(RpcProcessor<T> processor, RpcContext context, Message request) {
        Executor executor = processor.executor();
        executor.execute(() -> processor.handleRequest(context, (T) request));
    }

    private static ThreadPoolExecutor votingThreads() {
        ThreadPoolExecutor pool =
                new ThreadPoolExecutor(
                        VOTING_THREADS,
                        VOTING_THREADS,
                        IDLE_SECONDS,
                        TimeUnit.SECONDS,
                        new LinkedBlockingQueue<>(MAX_VOTES_WAITING),
                        threads("raft-votes"));
        pool.allowCoreThreadTimeOut(true);
        return pool;
    }

    private static ThreadFactory threads(String name) {
        return Thread.ofPlatform().daemon().name(name + "-", 1).factory();
    }

    /** Where the answer to a request goes. */
    private record Answering(Frame request, FrameSender out) implements RpcContext {
        @Override
        public void sendResponse(Object answer) {
            out.send(
                    Frame.newBuilder()
                            .setCall(request.getCall())
                            .setType(FrameTypes.ofAnswer(request.getType(), answer))
                            .setMessage(((Message) answer).toByteString())
                            .build());
        }

        @Override
        public @Nullable Connection getConnection() {
            return null; // only the library's processor of entries asks
        }

        @Override
        public String getRemoteAddress() {
            return "";
        }
    }

    /** Does not tell a candidate of a vote that it was given while there is a leader. */
    private record Voting(RpcContext candidate, String group, LeaseVoteGuard elections)
            implements RpcContext {
        @Override
        public void sendResponse(Object answer) {
            // Only now: what the leader was answered before the vote was given is known by now.
            boolean isVoid =
                    answer instanceof RequestVoteResponse vote
                            && vote.getGranted()
                            && elections.hasLeader(group);
            candidate.sendResponse(
                    isVoid
                            ? ((RequestVoteResponse) answer).toBuilder().setGranted(false).build()
                            : answer);
        }

        @Override
        public @Nullable Connection getConnection() {
            return candidate.getConnection();
        }

        @Override
        public String getRemoteAddress() {
            return candidate.getRemoteAddress();
        }
    }
}
