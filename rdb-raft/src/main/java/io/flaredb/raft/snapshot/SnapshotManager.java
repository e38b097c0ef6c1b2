package io.flaredb.raft.snapshot;

import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.StateMachine;
import io.flaredb.raft.jraft.JRaftExecutors;
import io.flaredb.shaded.jraft.Closure;
import io.flaredb.shaded.jraft.Status;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.option.SnapshotCopierOptions;
import io.flaredb.shaded.jraft.storage.SnapshotStorage;
import io.flaredb.shaded.jraft.storage.SnapshotThrottle;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotCopier;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotReader;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotWriter;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.raftlog.RaftLog;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Snapshots of one region without copies: the records lie in the engine already, so saving one is
 * to flush them and to note index, term and members. Only a replica that needs one is sent records.
 */
public final class SnapshotManager implements SnapshotStorage {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotManager.class);

    /** Applied bytes after which the log is cut again, however few entries they are. */
    static final long AFTER_BYTES = 64L << 20;

    /** Applied bytes that are worth the two syncs of a cut. */
    private static final long LEAST_BYTES = 1 << 20;

    /** Waits a moment: regions that are cut at the same time then need one flush. */
    private static final Executor FLUSH_SOON =
            CompletableFuture.delayedExecutor(20, TimeUnit.MILLISECONDS, JRaftExecutors::flush);

    /** As many times what is usual may the log become while a follower is sent the records. */
    private static final int MOST_HELD = 64;

    private final RegionId region;
    private final RaftLog log;
    private final ReplicaStorage replicas;
    private final RaftOptions options;
    private final SnapshotFetcher fetch;
    private final LogCompactionScheduler jointCuts;
    private final Consumer<Throwable> onFatal;
    private final AtomicInteger installing = new AtomicInteger();
    private Runnable saveSoon = () -> {};

    // Guarded by this.
    private boolean asked;
    private long entriesSince;
    private long bytesSince;

    /**
     * @param onFatal told if what was noted of the last snapshot cannot be read
     */
    public SnapshotManager(
            RegionId region,
            ReplicaStorage replicas,
            RaftOptions options,
            SnapshotFetcher fetch,
            LogCompactionScheduler jointCuts,
            Consumer<Throwable> onFatal) {
        this.region = region;
        this.log = replicas.log(region);
        this.replicas = replicas;
        this.options = options;
        this.fetch = fetch;
        this.jointCuts = jointCuts;
        this.onFatal = onFatal;
    }

    /**
     * @param save asks the library for a snapshot and calls {@link #saved} in the end
     */
    public void whenDue(Runnable save) {
        saveSoon = save;
    }

    /** How many followers need the log as it is: they are being copied, or are too busy for it. */
    public AtomicInteger installing() {
        return installing;
    }

    /** Counts what was applied and asks for a snapshot when enough has come together. */
    public void applied(int entries, long bytes) {
        synchronized (this) {
            entriesSince += entries;
            bytesSince += bytes;
            if (isSince(1)) {
                cut();
            }
        }
        jointCuts.applied(bytes);
    }

    /** Asks for a snapshot before it is due, unless next to nothing was applied since the last. */
    synchronized void cutEarly() {
        if (bytesSince >= LEAST_BYTES) {
            cut();
        }
    }

    /**
     * Not while a follower is being sent the records, unless much more than usual has come together
     * or the disk is short: the log would be cut behind what it is sent, so that it would need all
     * of it again, and under load for ever.
     */
    private void cut() {
        if (!asked && (installing.get() == 0 || isSince(MOST_HELD) || !replicas.hasAmpleSpace())) {
            asked = true;
            entriesSince = 0;
            bytesSince = 0;
            // Not from here: the library would wait for this very thread.
            JRaftExecutors.execute(saveSoon);
        }
    }

    private boolean isSince(int times) {
        return entriesSince / times >= options.snapshotAfterEntries()
                || bytesSince / times >= AFTER_BYTES;
    }

    public synchronized void saved() {
        asked = false;
    }

    /** Makes everything up to {@code index} durable, then lets the library note it. */
    public void save(long index, Closure done) {
        FLUSH_SOON.execute(() -> done.run(flushed(index)));
    }

    private Status flushed(long index) {
        try {
            replicas.flush(region, index);
            return Status.OK();
        } catch (RuntimeException e) {
            LOG.error("records of region {} could not be flushed: {}", region, e.getMessage());
            return new Status(RaftError.EIO, "%s", String.valueOf(e.getMessage()));
        } catch (Error e) { // the program that this is part of has no memory just now, say
            LOG.warn("records of region {} will be flushed later", region, e);
            return new Status(RaftError.EINTERNAL, "%s", String.valueOf(e));
        }
    }

    public void load(SnapshotReader reader, StateMachine<?> machine) {
        if (reader instanceof ReceivedSnapshot fetched) {
            fetched.install(replicas, region, machine);
        }
        // Else it is this replica's own, and the records are where they were.
    }

    @Override
    public boolean init(Void nothing) {
        return true;
    }

    @Override
    public void shutdown() {
        // Nothing is held.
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
            byte[] noted = log.snapshot();
            return noted == null
                    ? null
                    : new MetadataSnapshot.Reader(
                            new MetadataSnapshot.At(fetch.self(), MetadataSnapshot.parse(noted)));
        } catch (RuntimeException e) { // the library drops it, and the follower in need of it
            onFatal.accept(e);
            throw e;
        }
    }

    @Override
    public SnapshotReader copyFrom(String uri, SnapshotCopierOptions copierOptions) {
        throw new UnsupportedOperationException("snapshots are fetched in the background");
    }

    @Override
    public SnapshotCopier startToCopyFrom(String uri, SnapshotCopierOptions copierOptions) {
        return fetch.start(MetadataSnapshot.At.fromUri(uri));
    }

    @Override
    public void setSnapshotThrottle(SnapshotThrottle throttle) {
        throw new UnsupportedOperationException("the sender throttles");
    }
}
