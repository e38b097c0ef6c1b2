package io.flaredb.raft.transport;

import com.google.protobuf.Message;
import io.flaredb.proto.raft.FrameType;
import io.flaredb.shaded.jraft.ReplicatorGroup;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.error.RemotingException;
import io.flaredb.shaded.jraft.option.RpcOptions;
import io.flaredb.shaded.jraft.rpc.InvokeCallback;
import io.flaredb.shaded.jraft.rpc.InvokeContext;
import io.flaredb.shaded.jraft.rpc.RpcClient;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.ErrorResponse;
import io.flaredb.shaded.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.InstallSnapshotResponse;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.flaredb.shaded.jraft.util.Endpoint;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/**
 * What the library takes for a group's connections: really those of the whole store, so nothing a
 * group does closes them.
 */
final class GroupClient implements RpcClient {
    private volatile @Nullable TransportOptions options;

    @Override
    public boolean init(RpcOptions options) {
        this.options = (TransportOptions) options;
        return true;
    }

    @Override
    public void shutdown() {
        // The links belong to the store.
    }

    /**
     * Always true: a link is made with the first call. Saying no, the library would ask for a sign
     * of life and wait for it while it holds the group's lock; a call that fails at once because
     * nobody is there does no harm.
     */
    @Override
    public boolean checkConnection(Endpoint endpoint) {
        return true;
    }

    @Override
    public boolean checkConnection(Endpoint endpoint, boolean createIfAbsent) {
        return true;
    }

    @Override
    public void closeConnection(Endpoint endpoint) {
        // Others use it.
    }

    /**
     * Ignored: it is for followers that could not be reached when the leader began, of which there
     * are none, as {@link #checkConnection} lets it begin with all of them.
     */
    @Override
    public void registerConnectEventListener(ReplicatorGroup replicators) {}

    @Override
    public Object invokeSync(
            Endpoint endpoint, Object request, @Nullable InvokeContext context, long timeoutMillis)
            throws RemotingException {
        throw new RemotingException("no call between stores is waited for");
    }

    @Override
    public void invokeAsync(
            Endpoint endpoint,
            Object request,
            @Nullable InvokeContext context,
            InvokeCallback callback,
            long timeoutMillis)
            throws RemotingException {
        TransportOptions started = options;
        if (started == null) {
            throw new RemotingException("the group has not started");
        }
        StoreConnection store = started.links().to(storeOf(endpoint));
        if (request instanceof InstallSnapshotRequest install) {
            install(store, install, callback, timeoutMillis, started.installing());
        } else if (request instanceof AppendEntriesRequest entries
                && !FrameTypes.isHeartbeat(entries)) {
            if (RemovalNotice.isPremature(entries)) {
                throw new RemotingException("who is removed is told when that is committed");
            }
            store.call(
                    FrameType.FRAME_TYPE_APPEND_ENTRIES,
                    entries,
                    new Sent(callback, started.installing()),
                    timeoutMillis);
        } else {
            store.call(
                    typeOf(request, started.elections()),
                    (Message) request,
                    callback,
                    timeoutMillis);
        }
    }

    private static FrameType typeOf(Object request, LeaseVoteGuard elections)
            throws RemotingException {
        if (request instanceof RequestVoteRequest vote) {
            if (!vote.getPreVote()
                    && elections.followsHandOver(vote.getGroupId(), vote.getTerm())) {
                return FrameType.FRAME_TYPE_TRANSFER_VOTE;
            }
            if (elections.hasLeader(vote.getGroupId())) {
                throw new RemotingException("the group's leader is back");
            }
        }
        return FrameTypes.ofRequest(request);
    }

    /** The log is kept for a follower that is too busy to take entries, or it would need a copy. */
    private record Sent(InvokeCallback callback, AtomicInteger installing)
            implements InvokeCallback {
        private static final long KEPT_SECONDS = 30;

        @Override
        public void complete(@Nullable Object answer, @Nullable Throwable failure) {
            if (answer instanceof ErrorResponse error
                    && error.getErrorCode() == RaftError.EBUSY.getNumber()) {
                installing.incrementAndGet();
                CompletableFuture.delayedExecutor(KEPT_SECONDS, TimeUnit.SECONDS)
                        .execute(installing::decrementAndGet);
            }
            callback.complete(answer, failure);
        }

        @Override
        public Executor executor() {
            return callback.executor();
        }
    }

    /** The answer comes when the follower has all records. */
    private static void install(
            StoreConnection store,
            InstallSnapshotRequest request,
            InvokeCallback callback,
            long timeoutMillis,
            AtomicInteger installing)
            throws RemotingException {
        installing.incrementAndGet();
        boolean asked = false;
        try {
            store.call(
                    FrameType.FRAME_TYPE_INSTALL_SNAPSHOT,
                    request,
                    new Installed(callback, installing, System.nanoTime()),
                    timeoutMillis);
            asked = true;
        } finally {
            if (!asked) {
                installing.decrementAndGet();
            }
        }
    }

    /**
     * The log is kept for a follower while it is sent the records, and once more as long: for it to
     * fetch what has been written since that began. Else it would need all records again. So it
     * would if the log were cut before the follower goes on with a copy that was cancelled.
     */
    private record Installed(InvokeCallback callback, AtomicInteger installing, long begunNanos)
            implements InvokeCallback {
        private static final long MOST_FOR_RETRY_NANOS = TimeUnit.SECONDS.toNanos(5);

        @Override
        public void complete(@Nullable Object answer, @Nullable Throwable failure) {
            boolean hasAll = answer instanceof InstallSnapshotResponse done && done.getSuccess();
            long tookNanos = System.nanoTime() - begunNanos;
            long keptNanos =
                    hasAll
                            ? tookNanos
                            : failure == null ? Math.min(tookNanos, MOST_FOR_RETRY_NANOS) : 0;
            CompletableFuture.delayedExecutor(keptNanos, TimeUnit.NANOSECONDS)
                    .execute(installing::decrementAndGet);
            callback.complete(answer, failure);
        }

        @Override
        public Executor executor() {
            return callback.executor();
        }
    }

    /** Endpoints are named STORE-PEER. */
    private static long storeOf(Endpoint endpoint) throws RemotingException {
        try {
            String name = endpoint.getIp();
            return Long.parseUnsignedLong(name, 0, name.indexOf('-'), 10);
        } catch (NumberFormatException | IndexOutOfBoundsException e) {
            throw new RemotingException("no peer is called " + endpoint, e);
        }
    }
}
