package io.flaredb.storage.raftlog.segment;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.ReadFailedException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.datadir.GroupSync;
import io.flaredb.storage.datadir.SlowSyncLog;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.storage.raftlog.RaftLogStore;
import io.flaredb.storage.raftlog.RegionLog;
import io.flaredb.storage.raftlog.segment.OffsetIndex.RecordLocation;
import io.flaredb.storage.raftlog.segment.RecordHeader.Kind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.LongConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores the Raft log entries, terms and votes of all regions in shared segment files. An append
 * normally takes one write, and concurrent appends share one sync (group commit).
 *
 * <p>This design has two advantages over storing the log in RocksDB. The RocksDB WAL grows, so each
 * sync must also persist the file size, whereas segments are preallocated and overwritten. In
 * addition, a RocksDB write stall cannot block a vote.
 *
 * <pre>
 * 0000000016.log  START  STATE of region 1, 2...  ENTRY  ENTRY  TRUNCATE_PREFIX  ENTRY...
 * 0000000017.log  START  STATE of region 1, 2...  MOVED_ENTRY...  ENTRY  ENTRY  SYNCED  zeros
 * </pre>
 *
 * <p>Records are immutable. Replaying them in order yields each region's {@link RegionLogIndex}.
 * Every segment starts with a checkpoint of all regions ({@link Kind#STATE}), so the oldest segment
 * can be retired once it has no live entries. Live entries of idle regions are relocated to the
 * newest segment ({@link Kind#MOVED_ENTRY}). Space amplification is about 2, and up to 5 if most
 * entries belong to idle regions.
 *
 * <p>Thread-safe. A change is durable when its method returns. A failed change may have taken
 * effect, and all later changes fail until the log is reopened.
 */
public final class SegmentedLog implements RaftLogStore {
    private static final Logger LOG = LoggerFactory.getLogger(SegmentedLog.class);

    /** The name of the log's subdirectory in the data directory. */
    public static final String DIRECTORY = "raft-log";

    /** The segment size that a store uses, in bytes. */
    public static final int SEGMENT_BYTES = 16 << 20;

    /** The maximum number of segments read in one relocation pass, which blocks all writes. */
    private static final int MAX_SEGMENTS_PER_RELOCATION = 4;

    /** The current segment and one older segment with live entries. */
    private static final int USUAL_SEGMENTS = 2;

    private final int segmentBytes;
    private final SegmentDirectory directory; // guarded by lock
    private final Map<RegionId, RegionLogIndex> regions;
    private final SegmentWriter writer; // guarded by lock
    private final SlowSyncLog slowSyncs = new SlowSyncLog();
    private final GroupSync<DiskWriteException> sync =
            new GroupSync<>(this::syncNewest, DiskWriteException::of);
    private volatile LongConsumer fsyncObserver = _ -> {};

    private final ReentrantLock lock = new ReentrantLock();

    private final LogSegments segments; // modified under lock
    private volatile boolean closed; // modified under lock
    private volatile long durablePosition; // modified by the syncing thread
    private @Nullable DiskWriteException failure; // guarded by lock
    private volatile long lockedNanos; // System.nanoTime() at acquisition; 0 if unlocked

    private SegmentedLog(LogRecovery recovered, SegmentDirectory directory, int segmentBytes)
            throws IOException {
        this.segmentBytes = segmentBytes;
        this.directory = directory;
        this.regions = recovered.regions();
        this.segments = new LogSegments(directory, recovered.segments());
        this.writer = new SegmentWriter(segments.newest());
        segments.newest().sync(); // persist records that a killed process left unsynced
        durablePosition = position(segments.newest());
        if (!recovered.isMarkedSynced()) {
            writer.markSynced(segments.newest());
        }
        regions.values().forEach(segments::addLiveBytes);
    }

    /**
     * Creates an empty log in a data directory and deletes any existing log files.
     *
     * @throws DataDirectoryUnusableException if the log cannot be created
     */
    public static void create(Path dataDirectory, int segmentBytes) {
        Path path = dataDirectory.resolve(DIRECTORY);
        try {
            SegmentDirectory.createOrClear(path);
            SegmentDirectory.sync(dataDirectory);
            LogSegment first = new SegmentDirectory(path, segmentBytes).create(1);
            SegmentWriter writer = new SegmentWriter(first);
            writer.begin(first);
            writer.add(Kind.START, 0, 0);
            writer.end();
            first.sync();
            first.file().close();
        } catch (IOException e) {
            throw DataDirectory.unusable(path, e);
        }
    }

    /** Returns whether the data directory contains a log that has ever been written to. */
    public static boolean isInUse(Path dataDirectory) {
        Path path = dataDirectory.resolve(DIRECTORY);
        if (!Files.isDirectory(path)) {
            return false;
        }
        try {
            SegmentDirectory directory = new SegmentDirectory(path, SEGMENT_BYTES);
            for (int number : directory.numbers()) {
                try (SegmentReader bytes = new SegmentReader(number, directory.file(number))) {
                    RecordHeader second = bytes.record(RecordHeader.HEADER_BYTES);
                    if (second != null && second.kind() != Kind.SYNCED) {
                        return true;
                    }
                }
            }
            return false;
        } catch (IOException e) {
            throw DataDirectory.unusable(path, e);
        }
    }

    /**
     * Opens and recovers the log in a data directory.
     *
     * @param segmentBytes the segment size; a single large append can exceed it
     * @throws DataCorruptionException if the log is missing or corrupt
     */
    public static SegmentedLog open(Path dataDirectory, int segmentBytes) {
        Path path = dataDirectory.resolve(DIRECTORY);
        if (!Files.isDirectory(path)) {
            throw new DataCorruptionException(
                    "data directory " + dataDirectory + " is corrupt: it has no " + DIRECTORY,
                    null);
        }
        try {
            SegmentDirectory directory = new SegmentDirectory(path, segmentBytes);
            return new SegmentedLog(LogRecovery.of(directory), directory, segmentBytes);
        } catch (IOException e) {
            throw DataDirectory.unusable(path, e);
        }
    }

    @Override
    public RegionLog log(RegionId region) {
        return new SegmentRegionLog(this, entries(region));
    }

    @Override
    public boolean hasReclaimableSpace() {
        return segments.all().size() > USUAL_SEGMENTS;
    }

    @Override
    public long sizeBytes() {
        return segments.all().stream().mapToLong(LogSegment::end).sum();
    }

    @Override
    public void reclaimSpace() {
        // The write that deletes the last live entry of the oldest segment also retires it.
    }

    @Override
    public void abandon() {
        // Only writes create or delete files, and the storage engine has suspended them.
    }

    /** Returns the index of a region's log, creating it if necessary. */
    RegionLogIndex entries(RegionId region) {
        return regions.computeIfAbsent(region, RegionLogIndex::new);
    }

    /** Reads an entry; see {@link LogSegments#read}. */
    byte @Nullable [] read(RegionLogIndex log, long index) {
        checkOpen();
        try {
            return segments.read(log, index);
        } catch (ReadFailedException e) {
            checkOpen(); // the log may have been closed during the read
            throw e;
        }
    }

    /**
     * Appends entries to a region's log.
     *
     * @param beforeSync runs after the entries are written and before the sync is awaited
     */
    void append(RegionLogIndex log, List<RaftLog.Entry> entries, Runnable beforeSync)
            throws DiskWriteException {
        long bytes = 0;
        for (RaftLog.Entry entry : entries) {
            bytes += RecordHeader.sizeBytes(entry.bytes().length);
        }
        change(
                bytes,
                () -> {
                    long index = log.lastIndex();
                    long position =
                            RecordHeader.position(
                                    segments.newest().number(), segments.newest().end());
                    for (RaftLog.Entry entry : entries) {
                        Kind kind = Kind.ofEntry(entry.configuration());
                        writer.add(kind, log.region().value(), ++index, entry.bytes());
                    }
                    writer.end();
                    for (RaftLog.Entry entry : entries) {
                        int size = RecordHeader.sizeBytes(entry.bytes().length);
                        log.append(position, size, entry.configuration());
                        segments.addLiveBytes(position, size);
                        position += size;
                    }
                },
                beforeSync);
    }

    /** Persists the term and vote of a region's replica. */
    void save(RegionLogIndex log, HardState state) throws DiskWriteException {
        byte[] bytes = state.encode();
        change(
                RecordHeader.sizeBytes(bytes.length),
                () -> {
                    writer.add(Kind.HARD_STATE, log.region().value(), 0, bytes);
                    writer.end();
                    log.hardState(state);
                });
    }

    /** Persists and applies {@link RegionLogIndex#truncatePrefix}. */
    void truncatePrefix(RegionLogIndex log, long firstKept) throws DiskWriteException {
        truncate(
                Kind.TRUNCATE_PREFIX, log, firstKept, () -> List.of(log.truncatePrefix(firstKept)));
    }

    /** Persists and applies {@link RegionLogIndex#truncateSuffix}. */
    void truncateSuffix(RegionLogIndex log, long lastKept) throws DiskWriteException {
        truncate(Kind.TRUNCATE_SUFFIX, log, lastKept, () -> List.of(log.truncateSuffix(lastKept)));
    }

    /** Persists and applies {@link RegionLogIndex#reset}. */
    void reset(RegionLogIndex log, long next) throws DiskWriteException {
        truncate(Kind.RESET, log, next, () -> log.reset(next));
    }

    private void truncate(
            Kind kind, RegionLogIndex log, long index, Supplier<List<OffsetIndex>> truncate)
            throws DiskWriteException {
        change(
                RecordHeader.HEADER_BYTES,
                () -> {
                    writer.add(kind, log.region().value(), index);
                    writer.end();
                    for (OffsetIndex discarded : truncate.get()) {
                        discarded.forEach(
                                (each, position, size) -> segments.addLiveBytes(position, -size));
                    }
                });
    }

    private interface Change {
        void write() throws IOException;
    }

    private void change(long bytes, Change change) throws DiskWriteException {
        change(bytes, change, () -> {});
    }

    /**
     * Writes a change, waits until it is durable, and retires obsolete segments.
     *
     * @param bytes the total size of the change's records
     */
    private void change(long bytes, Change change, Runnable beforeSync) throws DiskWriteException {
        int firstNeeded;
        lock.lock();
        lockedNanos = System.nanoTime();
        try {
            checkOpen();
            if (failure != null) {
                throw failure;
            }
            firstNeeded = write(bytes, change);
        } finally {
            lockedNanos = 0;
            lock.unlock();
        }
        long ticket = sync.ticket();
        beforeSync.run();
        sync.await(ticket);
        if (segments.oldest().number() < firstNeeded) {
            retireBelow(firstNeeded);
        }
    }

    /**
     * Writes a change and returns the number of the oldest segment that is still needed once the
     * change is durable.
     */
    private int write(long bytes, Change change) throws DiskWriteException {
        try {
            if (segments.newest().end() + bytes + RecordHeader.HEADER_BYTES > segmentBytes) {
                startSegment();
            }
            writer.begin(segments.newest());
            change.write();
            return segments.firstNeeded();
        } catch (IOException | RuntimeException | Error e) {
            // Partial records may follow the end of the log. A later write could make them valid,
            // so reject all further writes.
            failure = DiskWriteException.of(e, e instanceof IOException && directory.isFull());
            throw failure;
        }
    }

    private void startSegment() throws IOException, DiskWriteException {
        sync.await(); // ensures that only the newest segment can end with a torn record
        List<RegionLogIndex> logs =
                regions.values().stream().filter(log -> !log.isEmpty()).toList();
        LogSegment next = directory.create(segments.newest().number() + 1);
        writer.begin(next);
        writer.add(Kind.START, logs.size(), segments.newest().end());
        for (RegionLogIndex log : logs) {
            writer.add(Kind.STATE, log.region().value(), log.firstIndex(), log.state());
        }
        writer.end();
        segments.add(next);
        relocateFromOldest();
    }

    /**
     * Relocates live entries from the oldest segments while the old segments take more than twice
     * the live bytes. One pass is bounded because it blocks writes; the next segment rollover
     * continues the work.
     */
    private void relocateFromOldest() throws IOException {
        long needed = segments.all().stream().mapToLong(LogSegment::liveBytes).sum();
        long end = (long) segments.newest().end() + segmentBytes / 4;
        int read = 0;
        for (LogSegment from : segments.all()) {
            long old = (long) segments.newest().number() - from.number();
            if (old * segmentBytes <= 2 * needed
                    || segments.newest().end() >= end
                    || read == MAX_SEGMENTS_PER_RELOCATION) {
                return;
            }
            if (from.liveBytes() > 0) {
                read++;
                // Load the entire file: reading the entries individually is many times slower.
                try (SegmentReader bytes =
                        new SegmentReader(from.number(), directory.file(from.number()))) {
                    for (RegionLogIndex log : regions.values()) {
                        long remainingBytes = end - segments.newest().end();
                        move(log, log.indexesIn(from.number(), remainingBytes), bytes);
                    }
                }
            }
        }
    }

    private void move(RegionLogIndex log, List<Long> indexes, SegmentReader from)
            throws IOException {
        List<Long> configurations = log.configurations();
        List<Long> positions = new ArrayList<>(indexes.size());
        writer.begin(segments.newest());
        for (long index : indexes) {
            RecordLocation location = Objects.requireNonNull(log.find(index));
            byte[] entry =
                    from.entry(log.region(), index, RecordHeader.offset(location.position()));
            Kind kind = Kind.ofMovedEntry(configurations.contains(index));
            positions.add(writer.add(kind, log.region().value(), index, entry));
        }
        writer.end();
        for (int i = 0; i < positions.size(); i++) {
            RecordLocation before = log.move(indexes.get(i), positions.get(i));
            segments.addLiveBytes(before.position(), -before.sizeBytes());
            segments.addLiveBytes(positions.get(i), before.sizeBytes());
        }
    }

    /**
     * Retires the segments below {@code firstNeeded}. The changes that made them obsolete must be
     * durable.
     */
    private void retireBelow(int firstNeeded) throws DiskWriteException {
        lock.lock();
        lockedNanos = System.nanoTime();
        try {
            while (!closed && failure == null && segments.oldest().number() < firstNeeded) {
                directory.retire(segments.removeOldest());
            }
        } catch (IOException e) {
            failure = DiskWriteException.of(e, directory.isFull());
            throw failure;
        } finally {
            lockedNanos = 0;
            lock.unlock();
        }
    }

    private void syncNewest() throws DiskWriteException {
        LogSegment segment = segments.newest(); // older segments were synced at rollover
        long startNanos = System.nanoTime();
        try {
            slowSyncs.<IOException>run(
                    directory.path(),
                    () -> {
                        if (segment.sync()) {
                            durablePosition = position(segment);
                            fsyncObserver.accept(System.nanoTime() - startNanos);
                            markSynced(segment);
                        }
                    });
        } catch (IOException e) {
            throw DiskWriteException.of(e, directory.isFull());
        }
    }

    /**
     * Writes a SYNCED marker so that recovery can distinguish a corrupt last record from a torn
     * write. The marker is not synced and may not survive a power loss. It is skipped during a
     * concurrent write, because the next record carries the same information.
     */
    private void markSynced(LogSegment segment) throws IOException {
        if (lock.tryLock()) {
            try {
                if (!closed
                        && failure == null
                        && segment == segments.newest()
                        && segment.syncedTo() == segment.end()) {
                    writer.markSynced(segment);
                }
            } finally {
                lock.unlock();
            }
        }
    }

    @Override
    public void observeFsyncs(LongConsumer observer) {
        fsyncObserver = observer;
    }

    @Override
    public long busyNanos() {
        long since = lockedNanos;
        return Math.max(sync.runningNanos(), since == 0 ? 0 : System.nanoTime() - since);
    }

    @Override
    public long durablePosition() {
        return durablePosition;
    }

    private static long position(LogSegment synced) {
        return RecordHeader.position(synced.number(), synced.syncedTo());
    }

    private void checkOpen() {
        if (closed) {
            throw new IllegalStateException("the log in " + directory.path() + " is closed");
        }
    }

    /** Waits for in-flight writes and closes the log. Idempotent. */
    @Override
    public void close() {
        lock.lock();
        try {
            if (closed) {
                return;
            }
            sync.await(); // completes writes that are still waiting for a sync
            segments.newest().file().sync(); // persists the SYNCED marker
        } catch (IOException | DiskWriteException e) {
            LOG.warn("failed to close the log in {} cleanly: {}", directory.path(), e.getMessage());
        } finally {
            if (!closed) {
                closed = true;
                segments.close();
            }
            lock.unlock();
        }
    }
}
