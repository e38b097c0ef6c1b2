package io.flaredb.kv.session;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.ResultCodec;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.mutation.WriteSet;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * Gives access to a region's deduplication records. Confined to the apply thread, unless a method
 * says otherwise.
 */
public final class SessionStore {
    private final ReplicaStorage storage;
    private final RegionId region;
    private final SessionCache cache;
    private final SessionCache.Slot slot = new SessionCache.Slot();
    private long generation; // of the data that the cached table was read from

    public SessionStore(ReplicaStorage storage, RegionId region, SessionCache cache) {
        this.storage = storage;
        this.region = region;
        this.cache = cache;
    }

    /**
     * Starts tracking the session changes of one batch. {@link #committed} or {@link #invalidate}
     * must follow.
     */
    public SessionDelta newDelta() {
        SessionTable table = cache.take(slot);
        long current = storage.generation(region);
        if (table == null || generation != current) {
            invalidate();
            table = SessionTable.open(storage, region);
            generation = current;
        }
        return new SessionDelta(table);
    }

    /** Returns the table of a committed batch to the cache. */
    public void committed(SessionDelta delta) {
        delta.table().committed();
        cache.put(slot, delta.table());
    }

    /** Discards the cached table. Call it if a batch that had a delta is not committed. */
    public void invalidate() {
        cache.remove(slot);
    }

    /**
     * Copies all records to the child of a split. Call it immediately before the split's commit.
     */
    public void copyTo(RegionId child) {
        ColumnFamily family = ColumnFamily.REQUESTS;
        StagingWriter writer = new StagingWriter(storage, family.rangeOf(child, KeyRange.ALL));
        storage.scanRegionState(
                family,
                family.rangeOf(region, KeyRange.ALL),
                entry -> writer.put(child.replaceIn(entry.key()), entry.value().unsafeArray()));
        writer.flush();
    }

    /**
     * Returns the changes that add the sessions of another region. Call {@link #invalidate} after
     * their commit.
     */
    public WriteSet mergeWith(RegionId source) {
        return SessionMerger.merge(
                SessionTable.open(storage, region), SessionTable.open(storage, source));
    }

    /**
     * Returns a time, by the clock in the log, since which every session has been active, or {@link
     * Long#MAX_VALUE} if there is no session. Only {@link SessionDelta#expireIdle} advances it. Any
     * thread; may read from disk.
     */
    public long idleSinceMillis() {
        return SessionSummary.read(storage, region).idleSinceMillis();
    }

    /**
     * Returns the earliest start time with which a new session of every owner is accepted. Any
     * thread; may read from disk.
     */
    public long retainedFromMillis() {
        return SessionSummary.read(storage, region).highestFloor();
    }

    /**
     * Passes the logical content of stored sessions to a checksum. The stored form differs between
     * replicas: result blocks keep expired results, and which ones depends on batch boundaries.
     */
    public static void canonicalize(Stream<RawEntry> stored, Consumer<byte[]> checksum) {
        try {
            stored.forEachOrdered(new CanonicalForm(checksum)::add);
        } catch (BufferUnderflowException e) {
            throw ResultCodec.corrupt();
        }
    }

    /** Expects entries in key order: the summary first, and sessions before result blocks. */
    private static final class CanonicalForm {
        private final Consumer<byte[]> checksum;
        private final Map<SessionId, Long> lowestBySession = new HashMap<>();
        private byte currentArea = SessionKeys.FIRST_AREA;

        CanonicalForm(Consumer<byte[]> checksum) {
            this.checksum = checksum;
        }

        void add(RawEntry entry) {
            ByteBuffer key = ByteBuffer.wrap(entry.key().unsafeArray());
            ByteBuffer value = ByteBuffer.wrap(entry.value().unsafeArray());
            key.getLong(); // the region ID
            byte area = key.get();
            if (area == SessionKeys.SUMMARY) {
                currentArea = SessionSummary.decode(entry.value().unsafeArray()).area();
                addAsStored(entry);
            } else if (area == currentArea) {
                switch (key.get()) {
                    case SessionKeys.OWNER_FLOOR, SessionKeys.OWNER_USAGE -> addAsStored(entry);
                    case SessionKeys.SESSION -> {
                        lowestBySession.put(SessionKeys.sessionId(key), value.getLong());
                        addAsStored(entry);
                    }
                    case SessionKeys.BLOCK -> addBlock(entry, key, value);
                    default -> throw ResultCodec.corrupt();
                }
            }
        }

        private void addAsStored(RawEntry entry) {
            if (entry.value().isEmpty()) {
                throw ResultCodec.corrupt();
            }
            checksum.accept(entry.key().unsafeArray());
            checksum.accept(entry.value().unsafeArray());
        }

        private void addBlock(RawEntry entry, ByteBuffer key, ByteBuffer value) {
            Long lowest = lowestBySession.get(SessionKeys.sessionId(key));
            if (lowest == null) {
                throw ResultCodec.corrupt();
            }
            ResultBlock.decode(
                    key.getInt(),
                    value,
                    (result, sequence) -> {
                        if (sequence >= lowest) {
                            checksum.accept(entry.key().unsafeArray());
                            checksum.accept(
                                    ByteBuffer.allocate(Long.BYTES).putLong(sequence).array());
                            checksum.accept(result);
                        }
                    });
        }
    }
}
