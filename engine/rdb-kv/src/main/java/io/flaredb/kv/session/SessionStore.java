package io.flaredb.kv.session;

import io.flaredb.kv.command.ResultCodec;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.mutation.WriteSet;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Loads a region's {@link SessionTable} from storage on first use and caches it. The table is
 * reloaded after a snapshot has replaced the region's data. Thread-safe.
 */
public final class SessionStore {
    private final ReplicaStorage storage;
    private final RegionId region;
    private @Nullable SessionTable table; // guarded by this
    private long generation; // of the data that the table was loaded from; guarded by this

    public SessionStore(ReplicaStorage storage, RegionId region) {
        this.storage = storage;
        this.region = region;
    }

    /** Starts tracking the session changes of one batch. Apply thread only. */
    public SessionDelta newDelta() {
        return new SessionDelta(region, table());
    }

    /**
     * Returns the changes that add the sessions of another region. Call {@link #invalidate} after
     * their commit.
     */
    public WriteSet mergeWith(RegionId source) {
        return SessionMerger.merge(region, table(), new SessionStore(storage, source).table());
    }

    /** Discards the cached table. Call it if a batch that had a delta is not committed. */
    public synchronized void invalidate() {
        table = null;
    }

    /**
     * Returns when the least recently used session was last active, by the clock in the log, or
     * {@link Long#MAX_VALUE} if there is no session. May read from disk.
     */
    public long idleSinceMillis() {
        return table().idleSinceMillis();
    }

    /**
     * Returns the earliest start time with which a new session of every owner is accepted. May read
     * from disk.
     */
    public long retainedFromMillis() {
        return table().retainedFromMillis();
    }

    /**
     * @throws DataCorruptionException if the stored entries do not match {@link SessionKeys}
     */
    synchronized SessionTable table() {
        long current = storage.generation(region);
        if (table == null || generation != current) {
            table = storage.readRegionState(ColumnFamily.REQUESTS, region, SessionStore::decode);
            generation = current;
        }
        return table;
    }

    /**
     * Passes the logical content of stored sessions to a checksum. The stored form differs between
     * replicas: result blocks keep expired results, and which ones depends on batch boundaries.
     */
    public static void canonicalize(Stream<RawEntry> stored, Consumer<byte[]> checksum) {
        SessionTable decoded = decode(stored);
        checksum.accept(u64(decoded.clockMillis()));
        checksum.accept(u64(decoded.floors().shared()));
        decoded.floors()
                .byOwner()
                .forEach((owner, floor) -> {
                    checksum.accept(u64(owner));
                    checksum.accept(u64(floor));
                });
        for (SessionState session : decoded.sessions()) {
            checksum.accept(u64(session.id().owner()));
            checksum.accept(u64(session.id().clientId()));
            checksum.accept(u64(session.id().startMillis()));
            checksum.accept(u64(session.lowest()));
            checksum.accept(u64(session.lastActiveMillis()));
            session.forEach((result, sequence) -> {
                checksum.accept(u64(sequence));
                checksum.accept(result);
            });
        }
    }

    private static byte[] u64(long value) {
        return ByteBuffer.allocate(Long.BYTES).putLong(value).array();
    }

    private static SessionTable decode(Stream<RawEntry> stored) {
        TableDecoder decoder = new TableDecoder();
        try {
            stored.forEachOrdered(decoder::add);
        } catch (BufferUnderflowException e) {
            throw ResultCodec.corrupt();
        }
        return decoder.build();
    }

    /** Expects entries in key order, in which every session precedes its result blocks. */
    private static final class TableDecoder {
        private final Map<SessionId, SessionState> sessions = new LinkedHashMap<>();
        private long clockMillis;
        private final Map<Long, Long> ownerFloors = new HashMap<>();
        private long sharedFloor;

        void add(RawEntry entry) {
            ByteBuffer key = ByteBuffer.wrap(entry.key().unsafeArray());
            ByteBuffer value = ByteBuffer.wrap(entry.value().unsafeArray());
            key.getLong(); // the region ID
            switch (key.get()) {
                case SessionKeys.CLOCK -> {
                    clockMillis = value.getLong();
                    sharedFloor = value.getLong();
                }
                case SessionKeys.OWNER_FLOOR -> ownerFloors.put(key.getLong(), value.getLong());
                case SessionKeys.SESSION -> {
                    SessionId id = sessionId(key);
                    sessions.put(
                            id,
                            new SessionState(
                                    id, value.getLong(), value.getLong(), value.getLong()));
                }
                case SessionKeys.BLOCK -> addBlock(sessionId(key), key, value);
                default -> throw ResultCodec.corrupt();
            }
        }

        private static SessionId sessionId(ByteBuffer key) {
            long owner = key.getLong();
            return new SessionId(key.getLong(), key.getLong(), owner);
        }

        private void addBlock(SessionId id, ByteBuffer key, ByteBuffer value) {
            SessionState session = sessions.get(id);
            if (session == null) {
                throw ResultCodec.corrupt();
            }
            ResultBlock.decode(
                    key.getInt(),
                    value,
                    (result, sequence) -> {
                        if (sequence >= session.lowest()) {
                            session.put(sequence, result);
                        }
                    });
        }

        SessionTable build() {
            List<SessionState> byActivity = new ArrayList<>(sessions.values());
            byActivity.sort(Comparator.comparingLong(SessionState::lastPosition));
            return new SessionTable(
                    clockMillis, new SessionFloors(sharedFloor, ownerFloors), byActivity);
        }
    }
}
