package io.flaredb.raft.snapshot;

import io.flaredb.raft.jraft.JRaftExecutors;
import io.flaredb.raft.jraft.SnapshotLocation;
import io.flaredb.shaded.jraft.Closure;
import io.flaredb.shaded.jraft.Status;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.option.SnapshotCopierOptions;
import io.flaredb.shaded.jraft.storage.SnapshotStorage;
import io.flaredb.shaded.jraft.storage.SnapshotThrottle;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotCopier;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotReader;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotWriter;
import io.flaredb.storage.raftlog.RaftLog;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements JRaft's {@link SnapshotStorage} for one region and decides when to compact its log.
 *
 * <p>The data is already in the storage engine, so taking a snapshot only flushes it and saves the
 * index, term and configuration. Data is copied only when another replica requests a snapshot.
 */
public final class SnapshotManager implements SnapshotStorage {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotManager.class);

    /** The number of applied bytes that triggers log compaction regardless of the entry count. */
    static final long COMPACTION_THRESHOLD_BYTES = 64L << 20;

    /**
     * Slow entries also trigger compaction, because a restart would take as long to apply them
     * again.
     */
    private static final long MAX_REPLAY_NANOS = TimeUnit.SECONDS.toNanos(10);

    private static final long SLOW_ENTRY_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    /** On a small disk, the threshold is the disk's capacity divided by this number. */
    private static final int THRESHOLDS_PER_DISK = 32;

    /** The minimum number of applied bytes that justifies the two fsyncs of an early compaction. */
    private static final long MIN_EARLY_COMPACTION_BYTES = 1 << 20;

    /** Delays flushes briefly, so that regions that compact at the same time share one flush. */
    private static final long FLUSH_DELAY_MILLIS = 20;

    /**
     * The multiple of the compaction threshold up to which the log may grow while followers hold
     * it.
     */
    private static final int MAX_HELD_LOG_FACTOR = 64;

    private final ReplicaContext replica;
    private final RaftLog log;
    private final SnapshotFetcher fetcher;
    private final LogCompactionScheduler compactionScheduler;
    private final AtomicInteger compactionHolds = new AtomicInteger();
    private final long thresholdBytes;
    private Runnable snapshotTask = () -> {};

    // Guarded by this.
    private boolean snapshotRequested;
    private long entriesSinceSnapshot;
    private long bytesSinceSnapshot;
    private long slowNanosSinceSnapshot;

    /** Creates the snapshot storage of one region. */
    public SnapshotManager(
            ReplicaContext replica,
            SnapshotFetcher fetcher,
            LogCompactionScheduler compactionScheduler) {
        this.replica = replica;
        this.log = replica.log();
        this.thresholdBytes =
                Math.clamp(
                        replica.engine().diskSpace().diskBytes() / THRESHOLDS_PER_DISK,
                        MIN_EARLY_COMPACTION_BYTES,
                        COMPACTION_THRESHOLD_BYTES);
        this.fetcher = fetcher;
        this.compactionScheduler = compactionScheduler;
    }

    /**
     * Sets the task that takes a snapshot when one is due.
     *
     * @param save requests a snapshot from JRaft and calls {@link #onSnapshotFinished} when it has
     *     finished
     */
    public void setSnapshotTask(Runnable save) {
        snapshotTask = save;
    }

    /**
     * Returns the number of holds that delay log compaction. The transport takes a hold for a
     * follower that is installing a snapshot or is too busy to accept entries.
     */
    public AtomicInteger compactionHolds() {
        return compactionHolds;
    }

    /** Records applied entries and requests a snapshot when a threshold is reached. */
    public void applied(int entries, long bytes, long nanos) {
        synchronized (this) {
            slowNanosSinceSnapshot += Math.max(0, nanos - entries * SLOW_ENTRY_NANOS);
            entriesSinceSnapshot += entries;
            bytesSinceSnapshot += bytes;
            if (exceedsThreshold(1)) {
                requestSnapshot();
            }
        }
        compactionScheduler.applied(bytes);
    }

    /** Requests a snapshot before it is due, unless very little was applied since the last one. */
    synchronized void compactEarly() {
        if (bytesSinceSnapshot >= MIN_EARLY_COMPACTION_BYTES) {
            requestSnapshot();
        }
    }

    /**
     * Requests a snapshot unless a follower holds the log. Compacting past a snapshot in transfer
     * would force another transfer, and under load the follower would never catch up. Holds are
     * ignored if the log is far above its threshold or disk space is low.
     */
    private void requestSnapshot() {
        if (!snapshotRequested
                && (compactionHolds.get() == 0
                        || exceedsThreshold(MAX_HELD_LOG_FACTOR)
                        || !replica.engine().spaceGuard().hasAmpleSpace())) {
            snapshotRequested = true;
            entriesSinceSnapshot = 0;
            bytesSinceSnapshot = 0;
            slowNanosSinceSnapshot = 0;
            // Use another thread, because JRaft would wait for the apply thread.
            JRaftExecutors.of(replica.options().role()).execute(snapshotTask);
        }
    }

    private boolean exceedsThreshold(int factor) {
        return entriesSinceSnapshot / factor >= replica.options().snapshotAfterEntries()
                || bytesSinceSnapshot / factor >= thresholdBytes
                || slowNanosSinceSnapshot / factor >= MAX_REPLAY_NANOS;
    }

    public synchronized void onSnapshotFinished() {
        snapshotRequested = false;
    }

    /**
     * Flushes the data up to {@code index}, then runs {@code done} so that JRaft saves the snapshot
     * metadata.
     */
    public void save(long index, Closure done) {
        CompletableFuture.delayedExecutor(
                        FLUSH_DELAY_MILLIS,
                        TimeUnit.MILLISECONDS,
                        JRaftExecutors.of(replica.options().role())::flush)
                .execute(() -> done.run(flush(index)));
    }

    private Status flush(long index) {
        try {
            replica.engine().replicas().flush(replica.region(), index);
            return Status.OK();
        } catch (RuntimeException e) {
            LOG.error(
                    "region {}: failed to flush applied data: {}",
                    replica.region(),
                    e.getMessage());
            return new Status(RaftError.EIO, "%s", String.valueOf(e.getMessage()));
        } catch (Error e) { // For example, the embedding application is temporarily out of memory.
            LOG.warn(
                    "region {}: failed to flush applied data; the next snapshot will retry",
                    replica.region(),
                    e);
            return new Status(RaftError.EINTERNAL, "%s", String.valueOf(e));
        }
    }

    public void load(SnapshotReader reader) {
        if (reader instanceof ReceivedSnapshot fetched) {
            fetched.install(replica);
        }
        // A local snapshot needs no loading: its data is already in the storage engine.
    }

    @Override
    public boolean init(Void unused) {
        return true;
    }

    @Override
    public void shutdown() {
        // There are no resources to release.
    }

    @Override
    public boolean setFilterBeforeCopyRemote() {
        return false;
    }

    @Override
    public SnapshotWriter create() {
        return new MetadataSnapshot.Writer(log);
    }

    @Override
    public @Nullable SnapshotReader open() {
        try {
            byte[] encodedMeta = log.snapshot();
            return encodedMeta == null
                    ? null
                    : new MetadataSnapshot.Reader(
                            new SnapshotLocation(
                                    replica.self(), MetadataSnapshot.parse(encodedMeta)));
        } catch (RuntimeException e) {
            // JRaft would ignore the exception and abandon the follower that needs the snapshot.
            replica.onFatal().accept(e);
            throw e;
        }
    }

    @Override
    public SnapshotReader copyFrom(String uri, SnapshotCopierOptions copierOptions) {
        throw new UnsupportedOperationException("synchronous snapshot copying is not supported");
    }

    @Override
    public SnapshotCopier startToCopyFrom(String uri, SnapshotCopierOptions copierOptions) {
        return fetcher.start(SnapshotLocation.fromUri(uri));
    }

    @Override
    public void setSnapshotThrottle(SnapshotThrottle throttle) {
        throw new UnsupportedOperationException("snapshots are rate-limited by the sender");
    }
}
