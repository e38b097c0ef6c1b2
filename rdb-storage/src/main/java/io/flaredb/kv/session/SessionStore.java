package io.flaredb.kv.session;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.RocksHandle;
import io.flaredb.storage.rocks.RocksStore;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksIterator;
import org.rocksdb.Slice;

/** The request tables of all regions: read when they are first asked for. Thread-safe. */
public final class SessionStore {
    private final RocksHandle live;
    private final Map<RegionId, SessionTable> tables = new ConcurrentHashMap<>();

    public SessionStore(RocksHandle live) {
        this.live = live;
    }

    public SessionTable of(RegionId region) {
        return tables.computeIfAbsent(
                region,
                id ->
                        live.use(database -> {
                            try (ReadOptions options = new ReadOptions()) {
                                return read(database, options, id);
                            }
                        }));
    }

    /** What is stored has been changed by others than the table, or the table in vain. */
    public void reload(RegionId region) {
        tables.remove(region);
    }

    /** As {@link #reload(RegionId)}, of all. */
    public void reload() {
        tables.clear();
    }

    /**
     * @throws DataCorruptionException if what is stored is none of what {@link SessionKeys} draws
     */
    public static SessionTable read(RocksStore database, ReadOptions options, RegionId region) {
        Reading reading = new Reading();
        byte[] end = SessionKeys.range(region).endExclusive().unsafeArray();
        try (Slice bound = new Slice(end);
                ReadOptions bounded = new ReadOptions(options).setIterateUpperBound(bound);
                RocksIterator stored = database.iterator(ColumnFamily.REQUESTS, bounded)) {
            stored.seek(SessionKeys.range(region).startInclusive().unsafeArray());
            for (; stored.isValid(); stored.next()) {
                reading.take(ByteBuffer.wrap(stored.key()), ByteBuffer.wrap(stored.value()));
            }
            database.checkEnd(stored);
        } catch (BufferUnderflowException e) {
            throw ResultCodec.corrupt();
        }
        return reading.table();
    }

    /** Takes the records in the order of their keys: sessions before their outcomes. */
    private static final class Reading {
        private final Map<SessionId, SessionState> sessions = new LinkedHashMap<>();
        private long clockMillis;
        private long rememberedFromMillis;

        void take(ByteBuffer key, ByteBuffer value) {
            key.getLong(); // the region
            byte kind = key.get();
            switch (kind) {
                case SessionKeys.CLOCK -> {
                    clockMillis = value.getLong();
                    rememberedFromMillis = value.getLong();
                }
                case SessionKeys.SESSION -> {
                    SessionId id = new SessionId(key.getLong(), key.getLong());
                    sessions.put(
                            id,
                            new SessionState(
                                    id, value.getLong(), value.getLong(), value.getLong()));
                }
                case SessionKeys.BLOCK -> {
                    SessionState session = session(key);
                    ResultBlock.decode(
                            key.getInt(),
                            value,
                            (outcome, sequence) -> {
                                if (sequence >= session.lowest()) {
                                    session.remember(sequence, outcome);
                                }
                            });
                }
                default -> throw ResultCodec.corrupt();
            }
        }

        private SessionState session(ByteBuffer key) {
            SessionState session = sessions.get(new SessionId(key.getLong(), key.getLong()));
            if (session == null) {
                throw ResultCodec.corrupt();
            }
            return session;
        }

        SessionTable table() {
            List<SessionState> byActivity = new ArrayList<>(sessions.values());
            byActivity.sort(Comparator.comparingLong(SessionState::lastPlace));
            return new SessionTable(clockMillis, rememberedFromMillis, byActivity);
        }
    }
}
