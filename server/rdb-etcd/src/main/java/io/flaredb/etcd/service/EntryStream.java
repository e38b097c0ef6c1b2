package io.flaredb.etcd.service;

import com.google.common.io.ByteStreams;
import com.google.protobuf.ByteString;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.RangeQuery;
import io.flaredb.etcd.proto.DeferredEntries;
import io.flaredb.etcd.proto.EntryPage;
import io.flaredb.etcd.proto.EntryPageRequest;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.net.flow.Deadline;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.server.proxy.KvProxy;
import io.flaredb.server.request.RequestContext;
import io.grpc.Status;
import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.Nullable;

/**
 * The encoding of a deferred list of entries. Reading it blocks for one page at a time. Not
 * thread-safe.
 */
final class EntryStream extends InputStream {
    /** A page exists as objects and encoded while it is built. */
    private static final int PAGE_COPIES = 2;

    private static final Duration RETRY_DELAY = Duration.ofMillis(20);

    /**
     * A page has its memory, and need not wait for the transport. It has no deadline, so it fails
     * soon in an outage, and leaves that memory to other key spaces.
     */
    private record PageCall(CallerIdentity caller, RequestContext call) implements RequestContext {

        @Override
        public boolean isCancelled() {
            return call.isCancelled();
        }
    }

    private final KeySpaceClient keySpace;
    private final MemoryBudget memory;
    private final RequestContext context;
    private final EntryPageRequest.Builder request; // for the current page
    private MemoryBudget.@Nullable Reservation permit;
    private @Nullable EntryPage page;
    private int offset;

    EntryStream(
            KeySpaceClient keySpace,
            MemoryBudget memory,
            RequestContext context,
            EntryPageRequest first) {
        this.keySpace = keySpace;
        this.memory = memory;
        this.context = new PageCall(context.caller(), context);
        this.request = first.toBuilder();
    }

    /** Returns the size of an unread stream. This may have to read all its pages. */
    long sizeBytes() throws IOException {
        if (request.getEntries().getEncodedBytes() > 0) {
            return request.getEntries().getEncodedBytes();
        }
        try (var copy = new EntryStream(keySpace, memory, context, request.build())) {
            return ByteStreams.exhaust(copy);
        }
    }

    @Override
    public int read() {
        byte[] one = new byte[1];
        return read(one, 0, 1) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
    }

    @Override
    public int read(byte[] target, int start, int length) {
        long remaining = request.getEntries().getCount();
        if (remaining == 0) {
            return -1;
        }
        EntryPage current = loadPage();
        ByteString encoded = current.getEncoded();
        int size = Math.min(length, encoded.size() - offset);
        encoded.substring(offset, offset + size).copyTo(target, start);
        offset += size;
        if (offset == encoded.size()) {
            request.getEntriesBuilder().setCount(remaining - current.getCount());
            // A copy does not retain the page.
            request.setAfterKey(ByteString.copyFrom(current.getLastKey().toByteArray()));
            offset = 0;
            close();
        }
        return size;
    }

    /** Returns the page of the next byte. A caller that keeps it defeats {@link #yieldMemory}. */
    EntryPage loadPage() {
        if (page == null) {
            page = fetch();
        }
        return page;
    }

    boolean isAtLastPage() {
        return loadPage().getCount() == request.getEntries().getCount();
    }

    private EntryPage fetch() {
        DeferredEntries list = request.getEntries();
        long sizeBytes =
                PAGE_COPIES
                        * Math.max(
                                RangeQuery.pageBytesOf(list.getRange()),
                                list.getLargestEntryBytes());
        var read = KeySpaceRequest.newBuilder().setEntryPage(request).build();
        Deadline deadline = Deadline.after(KvProxy.MAX_TIMEOUT);
        while (!context.isCancelled()) {
            permit = memory.reserveInTurn(context.caller().userName(), sizeBytes).join();
            // Only the leader can hold the history.
            boolean usesReplica = list.getRange().getSerializable() && !keySpace.knowsLeader();
            try {
                EntryPage fetched =
                        (usesReplica
                                        ? keySpace.readReplica(read, context)
                                        : keySpace.execute(read, context))
                                .join()
                                .getEntryPage();
                if (fetched.getEncoded().size() <= offset) {
                    throw EtcdError.COMPACTED.exception(); // a recovery has lost the revision
                }
                return fetched;
            } catch (CompletionException e) {
                close();
                boolean isUnavailable =
                        Status.fromThrowable(e).getCode() == Status.Code.UNAVAILABLE;
                if (deadline.isExpired()
                        || !(isUnavailable || EtcdError.TOO_MANY_REQUESTS.isCauseOf(e))) {
                    throw e;
                }
                keySpace.scheduler()
                        .completeOnTimeout(new CompletableFuture<>(), true, RETRY_DELAY)
                        .join();
                if (isUnavailable && !list.getRange().getSerializable()) {
                    // Waits without the memory.
                    keySpace.state(LongRequestContext.of(context)).join();
                }
            }
        }
        throw new EtcdException(Status.CANCELLED);
    }

    /** Drops the page if another call needs its memory. Reading then fetches the page again. */
    void yieldMemory() {
        if (permit != null && memory.hasWaiters()) {
            close();
        }
    }

    @Override
    public void close() {
        page = null;
        if (permit != null) {
            permit.close();
            permit = null;
        }
    }
}
