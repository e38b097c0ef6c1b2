package io.flaredb.raft.transport;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.flaredb.proto.raft.FetchRegionRequest;
import io.flaredb.proto.raft.FetchRegionResponse;
import io.flaredb.proto.raft.Frame;
import io.flaredb.proto.raft.Frames;
import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.scheduler.BatchingExecutor;
import io.flaredb.raft.scheduler.LimitedExecutor;
import io.flaredb.raft.scheduler.RaftScheduler;
import io.flaredb.rpc.InboundProgress;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.rpc.Connection;
import io.flaredb.shaded.jraft.rpc.RpcContext;
import io.flaredb.shaded.jraft.rpc.RpcProcessor;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.ErrorResponse;
import io.flaredb.shaded.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.ReadIndexRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteResponse;
import io.flaredb.shaded.jraft.rpc.RpcRequests.TimeoutNowRequest;
import io.flaredb.shaded.jraft.rpc.impl.core.InstallSnapshotRequestProcessor;
import io.flaredb.shaded.jraft.rpc.impl.core.ReadIndexRequestProcessor;
import io.flaredb.shaded.jraft.rpc.impl.core.TimeoutNowRequestProcessor;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.IntSupplier;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The gRPC service that dispatches Raft requests from other stores to the local groups.
 *
 * <p>Each group processes its appends serially, and a few heartbeats and ReadIndex requests
 * concurrently with them. Votes wait for the disk and therefore use a separate pool. JRaft's remote
 * administration service is not exposed.
 */
public final class RaftService extends RaftGrpc.RaftImplBase implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RaftService.class);

    private static final int VOTE_THREADS = 4;

    /** Vote requests beyond this limit are dropped. The candidate retries. */
    private static final int MAX_QUEUED_VOTES = 16_384;

    /**
     * The limit per group. It bounds the number of threads used when the leader keeps sending
     * heartbeats to a blocked group, for example one that is persisting its term.
     */
    private static final int MAX_CONCURRENT_HEARTBEATS = 3;

    /** Further requests for a blocked group are dropped. A leader has only a few in flight. */
    private static final int MAX_QUEUED_APPENDS = 64;

    private static final int MAX_QUEUED_HEARTBEATS = 4_096;

    /** A stream fails if its sender makes this many requests without reading the responses. */
    private static final int MAX_UNREAD_RESPONSES = 100_000;

    private static final int MAX_CONCURRENT_INSTALLS = 64;
    private static final long IDLE_SECONDS = 30;

    private final SnapshotSource sender;
    private final LeaseVoteGuard voteGuard;
    private final ThreadPoolExecutor votePool =
            TaskScheduler.SYSTEM.newPool("raft-votes", VOTE_THREADS, MAX_QUEUED_VOTES);

    /** Each snapshot install occupies a thread for the whole transfer. */
    private final ThreadPoolExecutor installPool;

    private final AppendEntriesHandler entries =
            new AppendEntriesHandler(
                    RaftScheduler::run,
                    // Beyond the handler's limit, each replica may still fill an equal share of it.
                    HeapBudget.UNAPPLIED_ENTRIES.bytes() / 2);
    private final BatchingExecutor logWrites = new BatchingExecutor();
    private final RpcProcessor<InstallSnapshotRequest> install;
    private final TimeoutNowRequestProcessor timeoutNow = new TimeoutNowRequestProcessor(votePool);
    private final ReadIndexRequestProcessor readIndex =
            new ReadIndexRequestProcessor(RaftScheduler::run);
    // keyed by group ID; contains only the groups that run on this store
    private final Map<String, InboundGroup> groups = new ConcurrentHashMap<>();
    private final LogRateLimiter rejectionLogLimiter = new LogRateLimiter();
    private volatile BooleanSupplier lowDiskSpace = () -> false;
    private volatile IntSupplier lagMillis = () -> 0;
    private volatile boolean closed;
    private volatile boolean dropping; // true from a dropped frame until the next accepted one

    /** A local replica and the executors that isolate its requests from those of other groups. */
    private record InboundGroup(
            LocalReplica replica,
            String peerId,
            BooleanSupplier mayConfirmReads,
            VoteHandler votes,
            LimitedExecutor entries,
            LimitedExecutor heartbeats,
            AtomicLong leaderCommitIndex,
            AtomicReference<IntSupplier> leaderLagMillis) {}

    /**
     * Creates the service.
     *
     * @param sender serves snapshot requests
     * @param voteGuard the store's vote guard
     */
    public RaftService(SnapshotSource sender, LeaseVoteGuard voteGuard) {
        this(
                sender,
                voteGuard,
                new ThreadPoolExecutor(
                        0,
                        MAX_CONCURRENT_INSTALLS,
                        IDLE_SECONDS,
                        TimeUnit.SECONDS,
                        new SynchronousQueue<>(),
                        Thread.ofPlatform().daemon().name("raft-install-", 1).factory()));
    }

    /** Creates the service with a custom snapshot install pool, so that tests can saturate it. */
    RaftService(SnapshotSource sender, LeaseVoteGuard voteGuard, ThreadPoolExecutor installPool) {
        this.sender = sender;
        this.voteGuard = voteGuard;
        this.installPool = installPool;
        this.install = new InstallSnapshotRequestProcessor(installPool);
    }

    /** Starts accepting requests for a replica. */
    public void register(String groupId, LocalReplica replica, BooleanSupplier mayConfirmReads) {
        groups.put(
                groupId,
                new InboundGroup(
                        replica,
                        PeerIdCodec.of(replica.self()).toString(),
                        mayConfirmReads,
                        new VoteHandler(votePool, replica),
                        new LimitedExecutor(1, MAX_QUEUED_APPENDS),
                        new LimitedExecutor(MAX_CONCURRENT_HEARTBEATS, MAX_QUEUED_HEARTBEATS),
                        new AtomicLong(),
                        new AtomicReference<>(() -> 0)));
    }

    /** Returns the commit index in the last append or heartbeat that a replica received, or 0. */
    public long leaderCommitIndex(String groupId) {
        InboundGroup group = groups.get(groupId);
        return group == null ? 0 : group.leaderCommitIndex().get();
    }

    /**
     * Returns the higher lag of this store and a replica's leader, or 0 if the leader's stream has
     * ended, as after a crash.
     */
    public int leaderLagMillis(String groupId) {
        InboundGroup group = groups.get(groupId);
        return group == null ? 0 : Objects.requireNonNull(group.leaderLagMillis().get()).getAsInt();
    }

    /** Sets the source of the lag that every response reports. */
    public void reportLag(IntSupplier millis) {
        lagMillis = millis;
    }

    /** Stops accepting requests for a replica that has stopped. */
    public void unregister(String groupId) {
        groups.remove(groupId);
        voteGuard.remove(groupId);
    }

    @Override
    public StreamObserver<Frames> replicate(StreamObserver<Frames> responses) {
        FrameSender out = new FrameSender(responses);
        AtomicLong receivedCall = new AtomicLong();
        InboundProgress.listen(
                () -> out.send(Frame.newBuilder().setReceivedCall(receivedCall.get()).build()));
        return inbound(responses, out, logWrites, receivedCall::set);
    }

    @Override
    public StreamObserver<Frames> heartbeat(StreamObserver<Frames> responses) {
        return inbound(responses, new FrameSender(responses), new BatchingExecutor(), call -> {});
    }

    @Override
    public void fetchRegion(
            FetchRegionRequest request, StreamObserver<FetchRegionResponse> responses) {
        sender.send(request, (ServerCallStreamObserver<FetchRegionResponse>) responses);
    }

    /** Returns the executor whose batches write the entries of all groups with one fsync. */
    public Executor logWrites() {
        return logWrites;
    }

    /** Sets the source of the disk state that every response reports to the leader. */
    public void reportLowDiskSpace(BooleanSupplier isLow) {
        lowDiskSpace = isLow;
    }

    /** Stops accepting vote and snapshot install requests. */
    @Override
    public void close() {
        closed = true;
        votePool.shutdown();
        installPool.shutdown();
    }

    private StreamObserver<Frames> inbound(
            StreamObserver<Frames> responses,
            FrameSender out,
            BatchingExecutor batcher,
            LongConsumer onReceived) {
        ServerCallStreamObserver<Frames> call = (ServerCallStreamObserver<Frames>) responses;
        // Without a cancel handler, responding on a cancelled stream throws.
        call.setOnCancelHandler(() -> {});
        return new StreamObserver<>() {
            private boolean failed;
            private int unreadResponses;

            @Override
            public void onNext(Frames frames) {
                unreadResponses = call.isReady() ? 0 : unreadResponses + frames.getFramesCount();
                if (unreadResponses > MAX_UNREAD_RESPONSES && !failed) {
                    fail(
                            Status.RESOURCE_EXHAUSTED.withDescription(
                                    "the sender does not read its responses"));
                }
                if (isOverfilled(frames) && !failed) {
                    fail(
                            Status.INVALID_ARGUMENT.withDescription(
                                    "the frames before the last one exceed "
                                            + FrameSender.MAX_MESSAGE_BYTES
                                            + " bytes"));
                }
                batcher.dispatch(() -> frames.getFramesList().forEach(this::dispatch));
            }

            private void dispatch(Frame frame) {
                if (failed) {
                    return;
                }
                onReceived.accept(frame.getCall());
                try {
                    RaftService.this.dispatch(frame, out);
                } catch (InvalidProtocolBufferException e) {
                    logRejection(e);
                    fail(Status.INVALID_ARGUMENT.withDescription("malformed Raft request"));
                }
            }

            private void fail(Status status) {
                failed = true;
                out.end();
                responses.onError(status.asException());
            }

            @Override
            public void onError(Throwable cause) {
                out.end();
            }

            @Override
            public void onCompleted() {
                if (!failed) {
                    out.end();
                    responses.onCompleted();
                }
            }
        };
    }

    /**
     * Returns whether a message holds more than {@link FrameSender} puts into one. Each frame is
     * decoded within its own limits, so many large frames could still fill the heap.
     */
    private static boolean isOverfilled(Frames frames) {
        long bytes = 0;
        for (int i = 0; i < frames.getFramesCount() - 1; i++) {
            bytes += frames.getFrames(i).getMessage().size();
        }
        return bytes > FrameSender.MAX_MESSAGE_BYTES;
    }

    private void dispatch(Frame frame, FrameSender out) throws InvalidProtocolBufferException {
        Message request = FrameTypes.parseRequest(frame.getType(), frame.getMessage());
        RpcContext context = responderOf(frame, out);
        FrameTypes.Recipient recipient = FrameTypes.recipientOf(request);
        InboundGroup group = groups.get(recipient.groupId());
        if (group == null || !group.peerId().equals(recipient.peerId())) {
            // Normal while a replica is being added or removed, so it is not logged.
            respond(context, RaftError.ENOENT, "the replica is not on this store");
            return;
        }
        try {
            RaftMessageValidator.validateRequest(request, group.replica());
            if (request instanceof AppendEntriesRequest append && FrameTypes.isHeartbeat(append)) {
                int lag = frame.getLagMs();
                group.leaderLagMillis()
                        .set(() -> out.hasEnded() ? 0 : Math.max(lag, lagMillis.getAsInt()));
            }
            switch (frame.getType()) {
                case FRAME_TYPE_APPEND_ENTRIES ->
                        dispatchAppendEntries((AppendEntriesRequest) request, group, context);
                case FRAME_TYPE_CHECK_TERM ->
                        context.sendResponse(
                                LeadershipCheck.respond(
                                        (AppendEntriesRequest) request, group.replica().term()));
                case FRAME_TYPE_VOTE -> {
                    Responder guarded = vote -> context.sendResponse(guardLease(vote, recipient));
                    submit(group.votes(), guarded, request);
                }
                case FRAME_TYPE_TRANSFER_VOTE -> submit(group.votes(), context, request);
                case FRAME_TYPE_TIMEOUT_NOW -> {
                    TimeoutNowRequest transfer = (TimeoutNowRequest) request;
                    voteGuard.recordTransfer(transfer.getGroupId(), transfer.getTerm());
                    submit(timeoutNow, context, request);
                }
                case FRAME_TYPE_READ_INDEX -> {
                    ReadIndexRequest read = (ReadIndexRequest) request;
                    if (group.mayConfirmReads().getAsBoolean()) {
                        group.heartbeats().execute(() -> readIndex.handleRequest(context, read));
                    } else {
                        respond(context, RaftError.EAGAIN, "the replica cannot confirm reads now");
                    }
                }
                case FRAME_TYPE_INSTALL_SNAPSHOT -> dispatchInstallSnapshot(request, context);
                case FRAME_TYPE_ERROR, FRAME_TYPE_UNSPECIFIED, UNRECOGNIZED ->
                        throw new IllegalStateException(
                                "unexpected request frame type: " + frame.getType());
            }
            dropping = false;
        } catch (InvalidRaftMessageException e) {
            reject(context, e);
        } catch (RejectedExecutionException e) {
            // Log once per overload, so that the warnings do not bury its cause.
            if (!dropping && !closed) {
                dropping = true;
                LOG.warn(
                        "dropping Raft requests because the queue is full, starting with a {}",
                        frame.getType());
            }
        }
    }

    private void dispatchAppendEntries(
            AppendEntriesRequest request, InboundGroup group, RpcContext context) {
        voteGuard.recordLeaderContact(request.getGroupId());
        group.leaderCommitIndex().lazySet(request.getCommittedIndex());
        (FrameTypes.isHeartbeat(request) ? group.heartbeats() : group.entries())
                .execute(() -> append(request, group.replica(), context));
    }

    private void append(AppendEntriesRequest request, LocalReplica replica, RpcContext context) {
        try {
            RaftMessageValidator.validateEntries(request, replica);
            entries.handleRequest(context, request);
        } catch (InvalidRaftMessageException e) {
            reject(context, e);
        }
    }

    private void reject(RpcContext context, InvalidRaftMessageException cause) {
        logRejection(cause);
        respond(context, RaftError.EINVAL, String.valueOf(cause.getMessage()));
    }

    private void logRejection(Exception cause) {
        if (rejectionLogLimiter.isDue()) {
            LOG.warn("rejected an invalid Raft request: {}", cause.getMessage());
        }
    }

    private static void respond(RpcContext context, RaftError error, String message) {
        context.sendResponse(
                ErrorResponse.newBuilder()
                        .setErrorCode(error.getNumber())
                        .setErrorMsg(message)
                        .build());
    }

    /**
     * Dispatches an InstallSnapshot request, or responds with EBUSY if the pool is full. The
     * request must not be dropped, because the leader's timeout for it is very long.
     */
    private void dispatchInstallSnapshot(Message request, RpcContext context) {
        try {
            submit(install, context, request);
        } catch (RejectedExecutionException e) {
            respond(context, RaftError.EBUSY, "too many snapshot installs are in progress");
        }
    }

    @SuppressWarnings("unchecked") // the frame type determines the request class
    private static <T> void submit(RpcProcessor<T> processor, RpcContext context, Message request) {
        Executor executor = processor.executor();
        executor.execute(() -> processor.handleRequest(context, (T) request));
    }

    /** Returns a context that sends the response on the stream that delivered the request. */
    private Responder responderOf(Frame request, FrameSender out) {
        int lag = lagMillis.getAsInt();
        return response ->
                out.send(
                        Frame.newBuilder()
                                .setCall(request.getCall())
                                .setLagMs(lag)
                                .setLowDiskSpace(lowDiskSpace.getAsBoolean())
                                .setType(FrameTypes.ofResponse(request.getType(), response))
                                .setMessage(((Message) response).toByteString())
                                .build());
    }

    /**
     * Turns a granted vote into a rejection if the group has an active leader. The check follows
     * the vote, so that every earlier response to the leader is taken into account.
     */
    private Object guardLease(Object response, FrameTypes.Recipient voter) {
        return response instanceof RequestVoteResponse vote
                        && vote.getGranted()
                        && voteGuard.hasActiveLeader(voter.groupId())
                ? vote.toBuilder().setGranted(false).build()
                : response;
    }

    /** The part of JRaft's context that its request processors use here. */
    @FunctionalInterface
    private interface Responder extends RpcContext {
        @Override
        default @Nullable Connection getConnection() {
            return null; // used only by JRaft's AppendEntries processor, which is replaced
        }

        @Override
        default String getRemoteAddress() {
            return "";
        }
    }
}
