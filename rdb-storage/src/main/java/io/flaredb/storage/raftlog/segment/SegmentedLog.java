package io.flaredb.storage.raftlog.segment;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.ReadFailedException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.datadir.GroupSync;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.storage.raftlog.RaftLogStore;
import io.flaredb.storage.raftlog.RegionLog;
import io.flaredb.storage.raftlog.segment.OffsetIndex.Place;
import io.flaredb.storage.raftlog.segment.RecordHeader.Kind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The entries of all regions' logs, and their replicas' terms and votes, in files that they share:
 * one write for what a region appends, and one sync for all who wait. RocksDB's own log grows, so
 * that each of its syncs must make the file's length durable too; these files are overwritten. And
 * RocksDB stops writes while it cannot keep up, which must not keep anyone from voting.
 *
 * <pre>
 * 0000000016.log  START  STATE of region 1, 2...  ENTRY  ENTRY  PREFIX_CUT  ENTRY...
 * 0000000017.log  START  STATE of region 1, 2...  MOVED_ENTRY...  ENTRY  ENTRY  SYNCED  zeros
 * </pre>
 *
 * <p>Records are never changed. A region's log is what they come to, one after the other, see
 * {@link RegionLogIndex}; what it came to is repeated at the beginning of each file ({@link
 * Kind#STATE}), so that the oldest can go once nobody needs an entry of it. One that a region at
 * rest still needs is written again where the log goes on ({@link Kind#MOVED_ENTRY}): so the files
 * hold about twice what is needed, up to five times where most of it rests.
 *
 * <p>Thread-safe. Changes are durable when the method returns. One that fails may have had an
 * effect, and all later ones fail until the log is opened anew.
 */
public final class SegmentedLog implements RaftLogStore {
    private static final Logger LOG = LoggerFactory.getLogger(SegmentedLog.class);

    /** Where it is in a data folder. */
    public static final String DIRECTORY = "raft-log";

    /** What its files are long in a store. */
    public static final int SEGMENT_BYTES = 16 << 20;

    /** Files that are read at a time to move entries out of them: nobody can write meanwhile. */
    private static final int MOST_READ = 4;

    /** The current segment and one older segment with live entries. */
    private static final int USUAL_SEGMENTS = 2;

    private final int segmentBytes;
    private final SegmentDirectory folder; // guarded by lock
    private final Map<RegionId, RegionLogIndex> regions;
    private final SegmentWriter writer; // guarded by lock
    private final GroupSync<DiskWriteException> sync =
            new GroupSync<>(this::syncNewest, DiskWriteException::of);
    private final ReentrantLock lock = new ReentrantLock();

    private final LogSegments segments; // changed by who holds the lock
    private volatile boolean closed; // the same
    private volatile long durablePosition; // changed by who syncs
    private @Nullable DiskWriteException failure; // guarded by lock
    private volatile long lockedNanos; // since when, of System.nanoTime; 0: lock is free

    private SegmentedLog(LogRecovery recovered, SegmentDirectory folder, int segmentBytes)
            throws IOException {
        this.segmentBytes = segmentBytes;
        this.folder = folder;
        this.regions = recovered.regions();
        this.segments = new LogSegments(folder, recovered.segments());
        this.writer = new SegmentWriter(segments.newest());
        segments.newest().sync(); // what a process left that was killed counts from now on
        durablePosition = position(segments.newest());
        if (!recovered.isMarkedSynced()) {
            writer.markSynced(segments.newest());
        }
        regions.values().forEach(segments::need);
    }

    /**
     * Makes an empty log in a data folder, in place of what is left of one.
     *
     * @throws DataDirectoryUnusableException if that is not possible
     */
    public static void create(Path dataFolder, int segmentBytes) {
        Path path = dataFolder.resolve(DIRECTORY);
        try {
            SegmentDirectory.empty(path);
            SegmentDirectory.sync(dataFolder);
            LogSegment first = new SegmentDirectory(path, segmentBytes).begin(1);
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

    /** Whether a data folder has a log that anything was ever written to. */
    public static boolean isInUse(Path dataFolder) {
        Path path = dataFolder.resolve(DIRECTORY);
        if (!Files.isDirectory(path)) {
            return false;
        }
        try {
            SegmentDirectory folder = new SegmentDirectory(path, SEGMENT_BYTES);
            for (int number : folder.numbers()) {
                try (SegmentReader bytes = new SegmentReader(number, folder.file(number))) {
                    RecordHeader second = bytes.record(RecordHeader.HEAD_BYTES);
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
     * Opens the log in a data folder.
     *
     * @param segmentBytes length of its files, unless more is appended at once
     * @throws DataCorruptionException if it is damaged
     */
    public static SegmentedLog open(Path dataFolder, int segmentBytes) {
        Path path = dataFolder.resolve(DIRECTORY);
        if (!Files.isDirectory(path)) {
            throw new DataCorruptionException(
                    "data directory " + dataFolder + " is corrupt: it has no " + DIRECTORY, null);
        }
        try {
            SegmentDirectory folder = new SegmentDirectory(path, segmentBytes);
            return new SegmentedLog(LogRecovery.of(folder), folder, segmentBytes);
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
    public void abandon() {
        // Only writes create or delete files, and the storage engine has suspended them.
    }

    /** What is known of a region's log. */
    RegionLogIndex entries(RegionId region) {
        return regions.computeIfAbsent(region, RegionLogIndex::new);
    }

    /** As {@link LogSegments#read}. */
    byte @Nullable [] read(RegionLogIndex log, long index) {
        refuseIfClosed();
        try {
            return segments.read(log, index);
        } catch (ReadFailedException e) {
            refuseIfClosed(); // since then
            throw e;
        }
    }

    /**
     * Appends entries behind the last one.
     *
     * @param beforeSync run once they are written, before the disk is waited for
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
                        segments.need(position, size);
                        position += size;
                    }
                },
                beforeSync);
    }

    /** Notes term and vote of a region's replica. */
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

    /** As {@link RegionLogIndex#cutPrefix}. */
    void cutPrefix(RegionLogIndex log, long firstKept) throws DiskWriteException {
        cut(Kind.PREFIX_CUT, log, firstKept, () -> List.of(log.cutPrefix(firstKept)));
    }

    /** As {@link RegionLogIndex#cutSuffix}. */
    void cutSuffix(RegionLogIndex log, long lastKept) throws DiskWriteException {
        cut(Kind.SUFFIX_CUT, log, lastKept, () -> List.of(log.cutSuffix(lastKept)));
    }

    /** As {@link RegionLogIndex#reset}. */
    void reset(RegionLogIndex log, long next) throws DiskWriteException {
        cut(Kind.RESET, log, next, () -> log.reset(next));
    }

    private void cut(Kind kind, RegionLogIndex log, long index, Supplier<List<OffsetIndex>> cut)
            throws DiskWriteException {
        change(
                RecordHeader.HEAD_BYTES,
                () -> {
                    writer.add(kind, log.region().value(), index);
                    writer.end();
                    for (OffsetIndex forgotten : cut.get()) {
                        forgotten.forEach((each, position, size) -> segments.need(position, -size));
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
     * @param bytes of the records that it writes
     */
    private void change(long bytes, Change change, Runnable beforeSync) throws DiskWriteException {
        int firstNeeded;
        lock.lock();
        lockedNanos = System.nanoTime();
        try {
            refuseIfClosed();
            if (failure != null) {
                throw failure;
            }
            firstNeeded = write(bytes, change);
        } finally {
            lockedNanos = 0;
            lock.unlock();
        }
        long covering = sync.ticket();
        beforeSync.run();
        sync.await(covering);
        if (segments.oldest().number() < firstNeeded) {
            retireBelow(firstNeeded);
        }
    }

    /** Returns the number of the first segment that is needed once all is durable. */
    private int write(long bytes, Change change) throws DiskWriteException {
        try {
            if (segments.newest().end() + bytes + RecordHeader.HEAD_BYTES > segmentBytes) {
                startSegment();
            }
            writer.begin(segments.newest());
            change.write();
            return segments.firstNeeded();
        } catch (IOException | RuntimeException | Error e) {
            // Something may be written behind the end: whatever followed might make it count.
            failure = DiskWriteException.of(e, e instanceof IOException && folder.isFull());
            throw failure;
        }
    }

    private void startSegment() throws IOException, DiskWriteException {
        sync.await(); // so only the newest segment can end in a record that is torn
        List<RegionLogIndex> logs =
                regions.values().stream().filter(log -> !log.isEmpty()).toList();
        LogSegment next = folder.begin(segments.newest().number() + 1);
        writer.begin(next);
        writer.add(Kind.START, logs.size(), segments.newest().end());
        for (RegionLogIndex log : logs) {
            writer.add(Kind.STATE, log.region().value(), log.firstIndex(), log.state());
        }
        writer.end();
        segments.add(next);
        moveFromOldest();
    }

    /**
     * Moves entries out of the oldest segments as long as the old ones could hold more than twice
     * what is needed; not many at once, since others wait meanwhile. The next segment goes on.
     */
    private void moveFromOldest() throws IOException {
        long needed = segments.all().stream().mapToLong(LogSegment::neededBytes).sum();
        long end = (long) segments.newest().end() + segmentBytes / 4;
        int read = 0;
        for (LogSegment from : segments.all()) {
            long old = (long) segments.newest().number() - from.number();
            if (old * segmentBytes <= 2 * needed
                    || segments.newest().end() >= end
                    || read == MOST_READ) {
                return;
            }
            if (from.neededBytes() > 0) {
                read++;
                // All of it at once: to read each entry by itself takes many times as long.
                try (SegmentReader bytes =
                        new SegmentReader(from.number(), folder.file(from.number()))) {
                    for (RegionLogIndex log : regions.values()) {
                        long room = end - segments.newest().end();
                        move(log, log.indexesIn(from.number(), room), bytes);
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
            Place place = Objects.requireNonNull(log.find(index));
            byte[] entry = from.entry(log.region(), index, RecordHeader.offset(place.position()));
            Kind kind = Kind.ofMovedEntry(configurations.contains(index));
            positions.add(writer.add(kind, log.region().value(), index, entry));
        }
        writer.end();
        for (int i = 0; i < positions.size(); i++) {
            Place before = log.move(indexes.get(i), positions.get(i));
            segments.need(before.position(), -before.sizeBytes());
            segments.need(positions.get(i), before.sizeBytes());
        }
    }

    /** To be called when all that has made them useless is durable. */
    private void retireBelow(int firstNeeded) throws DiskWriteException {
        lock.lock();
        lockedNanos = System.nanoTime();
        try {
            while (!closed && failure == null && segments.oldest().number() < firstNeeded) {
                folder.retire(segments.removeOldest());
            }
        } catch (IOException e) {
            failure = DiskWriteException.of(e, folder.isFull());
            throw failure;
        } finally {
            lockedNanos = 0;
            lock.unlock();
        }
    }

    private void syncNewest() throws DiskWriteException {
        LogSegment segment = segments.newest(); // older ones were synced before it was begun
        try {
            if (segment.sync()) {
                durablePosition = position(segment);
                markSynced(segment);
            }
        } catch (IOException e) {
            throw DiskWriteException.of(e, folder.isFull());
        }
    }

    /**
     * So that damage to the last record is told from a torn write, at least if no power was lost:
     * the note itself is not synced. If somebody writes just now, the next record says the same.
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

    private void refuseIfClosed() {
        if (closed) {
            throw new IllegalStateException("the log in " + folder.path() + " is closed");
        }
    }

    /** Waits for what is running. Closing again does nothing. */
    @Override
    public void close() {
        lock.lock();
        try {
            if (closed) {
                return;
            }
            sync.await(); // so that who has written and not synced yet has nothing left to do
            segments.newest().file().sync(); // the note that all is durable
        } catch (IOException | DiskWriteException e) {
            LOG.warn("the log in {} was not closed properly: {}", folder.path(), e.getMessage());
        } finally {
            if (!closed) {
                closed = true;
                segments.close();
            }
            lock.unlock();
        }
    }
}
