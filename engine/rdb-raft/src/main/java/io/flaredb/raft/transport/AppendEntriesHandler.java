package io.flaredb.raft.transport;

import com.google.protobuf.Message;
import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.entity.RaftOutter.EntryMeta;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.rpc.RaftServerService;
import io.flaredb.shaded.jraft.rpc.RpcRequestClosure;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesResponse;
import io.flaredb.shaded.jraft.rpc.impl.core.NodeRequestProcessor;
import io.flaredb.shaded.jraft.util.RpcFactoryHelper;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Passes AppendEntries requests to their group and applies backpressure when too many entries are
 * unapplied. Responses are sent as soon as they are ready; the leader reorders them.
 *
 * <p>This class replaces JRaft's processor, which creates a thread per leader and group. That
 * processor also deadlocks when a connection closes: it joins those threads while holding a lock
 * that they need.
 */
final class AppendEntriesHandler extends NodeRequestProcessor<AppendEntriesRequest> {

    /**
     * A replica with a smaller backlog is throttled only if it exceeds an equal share of the
     * budget.
     */
    private static final long MIN_THROTTLED_BYTES = 4L << 20;

    private final long maxBacklogBytes;

    /**
     * The lower threshold for resuming. After one successful probe the leader sends up to 32
     * requests, which must fit.
     */
    private final long resumeBacklogBytes;

    // keyed by group and peer ID
    private final Map<String, ApplyBacklog> backlogs = new ConcurrentHashMap<>();

    AppendEntriesHandler(Executor executor, long maxBacklogBytes) {
        super(executor, AppendEntriesResponse.getDefaultInstance());
        this.maxBacklogBytes = maxBacklogBytes;
        this.resumeBacklogBytes = maxBacklogBytes / 4 * 3;
    }

    @Override
    protected @Nullable Message processRequest0(
            RaftServerService group, AppendEntriesRequest request, RpcRequestClosure done) {
        if (!FrameTypes.isHeartbeat(request)
                && ((Node) group).getOptions() instanceof TransportOptions options
                && !options.hasSpaceFor(request)) {
            // Not EBUSY, which would make the leader retain its log for this replica.
            return error(RaftError.EAGAIN, "the disk is full");
        }
        if (!FrameTypes.isHeartbeat(request) && isTooFarBehind((Node) group, request)) {
            return error(RaftError.EBUSY, "too many entries are waiting to be applied");
        }
        // null if the response is asynchronous
        Message response = group.handleAppendEntriesRequest(request, done);
        if (response instanceof AppendEntriesResponse rejection
                && !rejection.getSuccess()
                && rejection.hasLastLogIndex()) {
            long appliedIndex = ((Node) group).getLastAppliedLogIndex();
            if (request.getPrevLogIndex() < appliedIndex) {
                return group.handleAppendEntriesRequest(skipApplied(request, appliedIndex), done);
            }
        }
        return response;
    }

    private static Message error(RaftError code, String message) {
        return RpcFactoryHelper.responseFactory()
                .newResponse(AppendEntriesResponse.getDefaultInstance(), code, message);
    }

    /**
     * Removes the applied entries from a request. They are committed, so they match the leader's
     * log. JRaft reports a mismatch if they are compacted, and a leader with an older snapshot than
     * this replica's would retry forever.
     */
    static AppendEntriesRequest skipApplied(AppendEntriesRequest request, long appliedIndex) {
        AppendEntriesRequest.Builder rest = request.toBuilder().clearEntries();
        if (request.getPrevLogIndex() + request.getEntriesCount() <= appliedIndex) {
            return rest.setPrevLogIndex(0).setPrevLogTerm(0).clearData().build(); // always matches
        }
        int count = (int) (appliedIndex - request.getPrevLogIndex());
        List<EntryMeta> applied = request.getEntriesList().subList(0, count);
        long appliedBytes = applied.stream().mapToLong(EntryMeta::getDataLen).sum();
        return rest.setPrevLogIndex(appliedIndex)
                .setPrevLogTerm(applied.getLast().getTerm())
                .addAllEntries(request.getEntriesList().subList(count, request.getEntriesCount()))
                .setData(request.getData().substring(Math.toIntExact(appliedBytes)))
                .build();
    }

    /**
     * Returns whether to reject the request because unapplied entries would fill the heap, for
     * example during a RocksDB write stall.
     *
     * <p>A replica that has applied all committed entries is never throttled. It needs further
     * requests to advance its commit index, and rejecting them could leave the region without a
     * leader permanently.
     *
     * @param request the request; it has no entries if the leader is probing after a rejection
     */
    boolean isTooFarBehind(Node replica, AppendEntriesRequest request) {
        ApplyBacklog backlog = backlogOf(replica, request);
        long shareBytes = maxBacklogBytes / Math.max(1, backlogs.size());
        boolean isProbe = request.getEntriesCount() == 0;
        if (backlog.bytes() > Math.min(MIN_THROTTLED_BYTES, shareBytes)
                && totalBacklogBytes() > (isProbe ? resumeBacklogBytes : maxBacklogBytes)
                && replica.getLastCommittedIndex() > replica.getLastAppliedLogIndex()) {
            return true;
        }
        if (!isProbe) {
            backlog.add(
                    request.getPrevLogIndex(), request.getEntriesCount(), request.getData().size());
        }
        return false;
    }

    private ApplyBacklog backlogOf(Node replica, AppendEntriesRequest request) {
        String key = request.getGroupId() + '/' + request.getPeerId();
        ApplyBacklog existing = backlogs.get(key);
        if (existing != null && !existing.isStopped()) {
            return existing;
        }
        // Release the references to stopped replicas.
        backlogs.values().removeIf(ApplyBacklog::isStopped);
        ApplyBacklog created = new ApplyBacklog(replica::getLastAppliedLogIndex);
        backlogs.put(key, created); // no race: a group's appends are serialized
        return created;
    }

    private long totalBacklogBytes() {
        return backlogs.values().stream().mapToLong(ApplyBacklog::bytes).sum();
    }

    @Override
    protected String getPeerId(AppendEntriesRequest request) {
        return request.getPeerId();
    }

    @Override
    protected String getGroupId(AppendEntriesRequest request) {
        return request.getGroupId();
    }

    @Override
    public String interest() {
        return AppendEntriesRequest.class.getName();
    }
}
