package io.flaredb.storage.raftlog.segment;

import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.storage.raftlog.RegionLog;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Presents one region of a {@link SegmentedLog} as a {@link RegionLog}. */
record SegmentRegionLog(SegmentedLog log, RegionLogIndex index) implements RegionLog {
    @Override
    public long firstIndex() {
        return index.firstIndex();
    }

    @Override
    public long lastIndex() {
        return index.lastIndex();
    }

    @Override
    public List<Long> configurations() {
        return index.configurations();
    }

    @Override
    public HardState hardState() {
        return index.hardState();
    }

    @Override
    public boolean hasRetainedEntries() {
        return index.hasRetainedEntries();
    }

    @Override
    public byte @Nullable [] read(long entryIndex) {
        return log.read(index, entryIndex);
    }

    @Override
    public void append(List<RaftLog.Entry> entries, Runnable beforeSync) throws DiskWriteException {
        log.append(index, entries, beforeSync);
    }

    @Override
    public void truncatePrefix(long firstKept) throws DiskWriteException {
        log.truncatePrefix(index, firstKept);
    }

    @Override
    public void truncateSuffix(long lastKept) throws DiskWriteException {
        log.truncateSuffix(index, lastKept);
    }

    @Override
    public void reset(long next) throws DiskWriteException {
        log.reset(index, next);
    }

    @Override
    public void save(HardState state) throws DiskWriteException {
        log.save(index, state);
    }
}
