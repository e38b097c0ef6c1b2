package io.flaredb.storage.engine;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateKey.Kind;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.storage.raftlog.RaftLogStore;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The Raft logs of a store's regions, and the statistics of the {@link RaftLogStore} that they
 * share. Log writes are durable on return. Thread-safe.
 */
public final class RaftLogRegistry {
    private final StorageEngine engine;
    private final RocksHandle rocks;
    private final RaftLogStore log;
    private final WriteFailureGuard guard;
    private final DiskSpaceMonitor space;
    private final Map<RegionId, RaftLog> logs = new ConcurrentHashMap<>();

    RaftLogRegistry(
            StorageEngine engine,
            RocksHandle rocks,
            RaftLogStore log,
            WriteFailureGuard guard,
            DiskSpaceMonitor space) {
        this.engine = engine;
        this.rocks = rocks;
        this.log = log;
        this.guard = guard;
        this.space = space;
    }

    /** Returns the Raft log of a region. The log of a new region is empty. */
    public RaftLog log(RegionId region) {
        return logs.computeIfAbsent(region, id -> new RaftLog(id, log, new LogHost()));
    }

    /** Returns whether compacting the Raft logs may free disk space. */
    public boolean hasReclaimableSpace() {
        return log.hasReclaimableSpace();
    }

    /**
     * Returns how long the current Raft log write or fsync has been running, or 0 if there is none.
     * Never blocks.
     */
    public long busyNanos() {
        return log.busyNanos();
    }

    /** Returns the approximate disk space of the Raft logs. */
    public long sizeBytes() {
        return log.sizeBytes();
    }

    /** See {@link RaftLogStore#observeFsyncs}. */
    public Runnable observeFsyncs(LongConsumer observer) {
        return log.observeFsyncs(observer);
    }

    /**
     * Returns the durable position of the Raft logs of all regions, which increases with every
     * change. A data directory that restarts with a lower position has lost acknowledged writes.
     */
    public long durablePosition() {
        return log.durablePosition();
    }

    /** Forgets the log of a region that has been removed. */
    void remove(RegionId region) {
        logs.remove(region);
    }

    /** Connects a Raft log to the write failure guard and to the data instance. */
    private final class LogHost implements RaftLog.Host {
        @Override
        public void write(RaftLog.Write write) {
            guard.checkNotSuspended();
            space.makeRoomFor(0);
            try {
                write.run();
            } catch (DiskWriteException e) {
                guard.disableRecovery(); // a failed log recovers only when the engine is reopened
                throw guard.failed(e);
            }
        }

        @Override
        public byte @Nullable [] snapshot(RegionId region) {
            return rocks.get(new StateKey(region, Kind.SNAPSHOT));
        }

        @Override
        public void saveSnapshot(RegionId region, byte[] snapshot) {
            byte[] key = new StateKey(region, Kind.SNAPSHOT).encode();
            engine.writeSynced((store, batch) ->
                    batch.put(store.handle(ColumnFamily.RAFT_STATE), key, snapshot));
        }
    }
}
