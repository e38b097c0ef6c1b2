package io.flaredb.raft.snapshot;

import io.flaredb.proto.raft.FetchRegionRequest;
import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.JRaftExecutors;
import io.flaredb.raft.jraft.SnapshotLocation;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.shaded.jraft.error.RemotingException;
import io.flaredb.storage.NotWritableException;
import java.io.IOException;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Fetches snapshots of one region from other replicas. Thread-safe. */
public final class SnapshotFetcher implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotFetcher.class);

    /**
     * How long to reuse the size of a snapshot that did not fit. Requesting it again is expensive,
     * because the sender must export all data to learn the size.
     */
    private static final long SIZE_CACHE_NANOS = TimeUnit.MINUTES.toNanos(1);

    private final ReplicaContext replica;

    private volatile @Nullable SnapshotReceiver lastReceiver; // the latest one that JRaft requested

    // Guarded by this.
    private long tooLargeBytes; // The size of the last snapshot that did not fit on the disk, or 0.
    private long tooLargeReplacedBytes; // the size of the data that it would have replaced
    private long tooLargeNanos; // System.nanoTime() at that rejection

    public SnapshotFetcher(ReplicaContext replica) {
        this.replica = replica;
    }

    /** Starts fetching a snapshot, or resumes a recently cancelled transfer. Never blocks. */
    synchronized SnapshotReceiver start(SnapshotLocation requested) {
        SnapshotReceiver previous = lastReceiver;
        if (previous != null) {
            if (previous.resume(requested)) {
                return previous;
            }
            previous.abort();
            if (!previous.hasEnded()) { // the previous transfer still uses the staging directory
                SnapshotReceiver rejected = newReceiver(requested.peer(), requested.meta());
                rejected.onError(
                        new IOException("the previous snapshot transfer is still being aborted"));
                return rejected;
            }
        }
        SnapshotReceiver next =
                start(requested.peer(), requested.meta(), requested.meta().getLastIncludedIndex());
        lastReceiver = next;
        return next;
    }

    /**
     * Starts fetching the peer's own latest snapshot, at {@code minIndex} or later. Never blocks.
     */
    SnapshotReceiver startAny(RaftPeer from, long minIndex) {
        return start(from, null, minIndex);
    }

    /** Returns whether a transfer that the leader has requested is running. Never blocks. */
    public boolean isFetching() {
        SnapshotReceiver receiver = lastReceiver;
        return receiver != null && receiver.isAwaited();
    }

    /** Aborts the current transfer and waits for it to end. */
    @Override
    public void close() {
        SnapshotReceiver running;
        synchronized (this) {
            running = lastReceiver;
        }
        if (running == null) {
            return;
        }
        running.abort();
        try {
            running.awaitEnd();
        } catch (InterruptedException e) { // at most unused staging files remain
            Thread.currentThread().interrupt();
        }
    }

    /**
     * Rejects a snapshot that does not fit on the disk. The size is recorded so that the next
     * attempt can fail before it contacts the sender.
     */
    private void checkSpace(long bytes) {
        long replacedBytes =
                bytes == 0 ? 0 : replica.engine().approximateSizeBytes(replica.machine().range());
        try {
            replica.engine().spaceGuard().checkSpaceForSnapshot(bytes, replacedBytes);
        } catch (NotWritableException e) {
            synchronized (this) {
                if (bytes > 0) {
                    LOG.warn(
                            "region {}: rejected a snapshot: {}", replica.region(), e.getMessage());
                    tooLargeBytes = bytes;
                    tooLargeReplacedBytes = replacedBytes;
                    tooLargeNanos = System.nanoTime();
                }
            }
            throw e;
        }
    }

    private synchronized void rejectIfKnownTooLarge() {
        if (tooLargeBytes > 0 && System.nanoTime() - tooLargeNanos < SIZE_CACHE_NANOS) {
            replica.engine()
                    .spaceGuard()
                    .checkSpaceForSnapshot(tooLargeBytes, tooLargeReplacedBytes);
        }
        tooLargeBytes = 0;
    }

    private SnapshotReceiver newReceiver(RaftPeer from, @Nullable SnapshotMeta expectedMeta) {
        return new SnapshotReceiver(
                from,
                expectedMeta,
                () -> replica.engine().staging("in-" + replica.self()),
                this::checkSpace,
                replica.engine().diskSpace()::hasSpaceForHistory,
                replica.machine()::checkSnapshot);
    }

    private SnapshotReceiver start(
            RaftPeer from, @Nullable SnapshotMeta expectedMeta, long minIndex) {
        SnapshotReceiver receiver = newReceiver(from, expectedMeta);
        try {
            rejectIfKnownTooLarge();
            RaftGrpc.RaftStub stub =
                    replica.connections()
                            .stub(from.storeId())
                            .withExecutor(JRaftExecutors.of(replica.options().role())::execute);
            stub.fetchRegion(
                    FetchRegionRequest.newBuilder()
                            .setClusterId(replica.options().clusterId())
                            .setRegionId(replica.region().value())
                            .setPeerId(from.peerId())
                            .setMinIndex(minIndex)
                            .setReceiverStoreId(replica.self().storeId())
                            .setRecovering(expectedMeta == null)
                            .build(),
                    receiver);
        } catch (RemotingException | NotWritableException e) {
            receiver.onError(e);
        }
        return receiver;
    }
}
