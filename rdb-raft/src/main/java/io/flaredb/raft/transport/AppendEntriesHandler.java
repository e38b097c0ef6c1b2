package io.flaredb.raft.transport;

import com.google.protobuf.Message;
import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.rpc.RaftServerService;
import io.flaredb.shaded.jraft.rpc.RpcRequestClosure;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesResponse;
import io.flaredb.shaded.jraft.rpc.impl.core.NodeRequestProcessor;
import io.flaredb.shaded.jraft.util.RpcFactoryHelper;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Hands entries and heartbeats to their group, and each answer back as soon as there is one: the
 * leader puts them in order. The library's own processor does so too, with a thread for each leader
 * of each group; and when a connection ends it waits for these on the connection's thread, while
 * they wait for a lock that it holds.
 */
final class AppendEntriesHandler extends NodeRequestProcessor<AppendEntriesRequest> {
    /** Of the heap, what all replicas together may have logged and not applied. */
    private static final int HEAP_PART = 4;

    /** A replica that has less is not what fills the heap. */
    private static final long FEW_BYTES = 4L << 20;

    private final long mostBytes = Runtime.getRuntime().maxMemory() / HEAP_PART;

    /** A leader sends 32 requests once one is taken: after a refusal there is room for them. */
    private final long mostBytesToGoOn = mostBytes / 4 * 3;

    private final Map<String, ApplyBacklog> unapplied = new ConcurrentHashMap<>(); // by peer

    AppendEntriesHandler(Executor executor) {
        super(executor, AppendEntriesResponse.getDefaultInstance());
    }

    @Override
    protected @Nullable Message processRequest0(
            RaftServerService group, AppendEntriesRequest request, RpcRequestClosure answer) {
        if (!FrameTypes.isHeartbeat(request) && isTooFarBehind((Node) group, request)) {
            return RpcFactoryHelper.responseFactory()
                    .newResponse(
                            AppendEntriesResponse.getDefaultInstance(),
                            RaftError.EBUSY,
                            "too much waits to be applied");
        }
        return group.handleAppendEntriesRequest(request, answer); // null: it answers later
    }

    /**
     * A replica whose RocksDB is behind would fill the heap: it takes no more entries until it has
     * caught up. But whoever has applied all that is committed needs more to get on, be it only to
     * be told that these are committed; else a region could be without a leader for good.
     *
     * @param request without entries if the leader, once refused, asks whether it may go on
     */
    private boolean isTooFarBehind(Node replica, AppendEntriesRequest request) {
        ApplyBacklog own = unapplied(replica, request);
        boolean asks = request.getEntriesCount() == 0;
        if (own.bytes() > FEW_BYTES
                && unappliedBytes() > (asks ? mostBytesToGoOn : mostBytes)
                && replica.getLastCommittedIndex() > replica.getLastAppliedLogIndex()) {
            return true;
        }
        if (!asks) {
            own.add(request.getPrevLogIndex(), request.getEntriesCount(), request.getData().size());
        }
        return false;
    }

    private ApplyBacklog unapplied(Node replica, AppendEntriesRequest request) {
        String name = request.getGroupId() + '/' + request.getPeerId();
        ApplyBacklog known = unapplied.get(name);
        if (known != null && !known.haveStopped()) {
            return known;
        }
        unapplied.values().removeIf(ApplyBacklog::haveStopped); // they would hold the replica
        ApplyBacklog made = new ApplyBacklog(replica::getLastAppliedLogIndex);
        unapplied.put(name, made); // a group's requests come one after the other
        return made;
    }

    private long unappliedBytes() {
        return unapplied.values().stream().mapToLong(ApplyBacklog::bytes).sum();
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
