package io.flaredb.raft.snapshot;

import io.flaredb.proto.raft.FetchRegionRequest;
import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.JRaftExecutors;
import io.flaredb.raft.transport.ConnectionPool;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.shaded.jraft.error.RemotingException;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.ReplicaStorage;
import java.io.IOException;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Fetches a region's records from another replica. Thread-safe. */
public final class SnapshotFetcher implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotFetcher.class);

    /** The sender copies all records before it can tell how large they are. */
    private static final long ASK_AGAIN_NANOS = TimeUnit.MINUTES.toNanos(1);

    private final RegionId region;
    private final RaftPeer self;
    private final RaftOptions options;
    private final ReplicaStorage replicas;
    private final ConnectionPool links;

    // Guarded by this.
    private @Nullable SnapshotReceiver last; // of those that the library asked for
    private long tooLargeBytes; // of records for which there was no room; 0: there was
    private long tooLargeNanos; // when that was, of System.nanoTime

    public SnapshotFetcher(
            RegionId region,
            RaftPeer self,
            RaftOptions options,
            ReplicaStorage replicas,
            ConnectionPool links) {
        this.region = region;
        this.self = self;
        this.options = options;
        this.replicas = replicas;
        this.links = links;
    }

    RaftPeer self() {
        return self;
    }

    /**
     * Starts to fetch what goes with a snapshot, or goes on with what was cancelled a moment ago;
     * never blocks.
     */
    synchronized SnapshotReceiver start(MetadataSnapshot.At wanted) {
        SnapshotReceiver before = last;
        if (before != null) {
            if (before.resume(wanted)) {
                return before;
            }
            before.giveUp();
            if (!before.hasEnded()) { // its files are where the next ones go
                SnapshotReceiver refused = newReceiver(wanted.peer(), wanted.meta());
                refused.onError(new IOException("another copy is being given up"));
                return refused;
            }
        }
        SnapshotReceiver next =
                start(wanted.peer(), wanted.meta(), wanted.meta().getLastIncludedIndex());
        last = next;
        return next;
    }

    /** Starts to fetch what the replica has, with its own snapshot; never blocks. */
    SnapshotReceiver startAny(RaftPeer from, long minIndex) {
        return start(from, null, minIndex);
    }

    /** Ends what goes on, and waits for it. */
    @Override
    public void close() {
        SnapshotReceiver running;
        synchronized (this) {
            running = last;
        }
        if (running == null) {
            return;
        }
        running.giveUp();
        try {
            running.awaitEnd();
        } catch (InterruptedException e) { // only files may be left, which nobody looks at
            Thread.currentThread().interrupt();
        }
    }

    /** Refuses records for which there is no room; once that is known before any are sent. */
    private void checkSpace(long bytes) {
        try {
            replicas.refuseUnlessRoomFor(bytes);
        } catch (NotWritableException e) {
            synchronized (this) {
                if (bytes > 0) {
                    LOG.warn("region {} is not copied to this store: {}", region, e.getMessage());
                    tooLargeBytes = bytes;
                    tooLargeNanos = System.nanoTime();
                }
            }
            throw e;
        }
    }

    private synchronized void refuseIfKnownToBeTooLarge() {
        if (tooLargeBytes > 0 && System.nanoTime() - tooLargeNanos < ASK_AGAIN_NANOS) {
            replicas.refuseUnlessRoomFor(tooLargeBytes);
        }
        tooLargeBytes = 0;
    }

    private SnapshotReceiver newReceiver(RaftPeer from, @Nullable SnapshotMeta exactly) {
        return new SnapshotReceiver(
                from, exactly, () -> replicas.staging("in-" + self), this::checkSpace);
    }

    private SnapshotReceiver start(RaftPeer from, @Nullable SnapshotMeta exactly, long minIndex) {
        SnapshotReceiver receiver = newReceiver(from, exactly);
        try {
            refuseIfKnownToBeTooLarge();
            RaftGrpc.RaftStub stub =
                    links.stub(from.storeId()).withExecutor(JRaftExecutors::execute);
            stub.fetchRegion(
                    FetchRegionRequest.newBuilder()
                            .setClusterId(options.clusterId())
                            .setRegionId(region.value())
                            .setPeerId(from.peerId())
                            .setMinIndex(minIndex)
                            .build(),
                    receiver);
        } catch (RemotingException | NotWritableException e) {
            receiver.onError(e);
        }
        return receiver;
    }
}
