package io.flaredb.raft.log;

import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.scheduler.RaftScheduler;
import io.flaredb.shaded.jraft.conf.Configuration;
import io.flaredb.shaded.jraft.conf.ConfigurationEntry;
import io.flaredb.shaded.jraft.conf.ConfigurationManager;
import io.flaredb.shaded.jraft.entity.EnumOutter.EntryType;
import io.flaredb.shaded.jraft.entity.LogEntry;
import io.flaredb.shaded.jraft.entity.PeerId;
import io.flaredb.shaded.jraft.entity.codec.v2.V2Decoder;
import io.flaredb.shaded.jraft.entity.codec.v2.V2Encoder;
import io.flaredb.shaded.jraft.option.LogStorageOptions;
import io.flaredb.shaded.jraft.storage.LogStorage;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.raftlog.RaftLog;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Implements JRaft's {@link LogStorage} on the storage engine's Raft log.
 *
 * <p>A failed write is reported to JRaft, which stops the replica. Failed reads and writes are also
 * fatal for the store, because all groups share the disk.
 */
public final class EngineLogStorage implements LogStorage {
    private final RaftLog log;
    private final Consumer<Throwable> onFatal;
    private final EntryCache cache = new EntryCache(this::read);

    public EngineLogStorage(RaftLog log, Consumer<Throwable> onFatal) {
        this.log = log;
        this.onFatal = onFatal;
    }

    @Override
    public boolean init(LogStorageOptions options) {
        ConfigurationManager configurations = options.getConfigurationManager();
        for (long index : log.configurations()) {
            LogEntry entry = getEntry(index);
            if (entry == null) {
                return false;
            }
            ConfigurationEntry configuration = new ConfigurationEntry();
            configuration.setId(entry.getId().copy());
            configuration.setConf(new Configuration(entry.getPeers(), entry.getLearners()));
            if (entry.getOldPeers() != null) {
                configuration.setOldConf(
                        new Configuration(entry.getOldPeers(), entry.getOldLearners()));
            }
            configurations.add(configuration);
        }
        // Cache the last entry, or every heartbeat would read it until the next append.
        LogEntry last = getEntry(log.lastIndex());
        if (last != null) {
            cache.add(last);
        }
        return true;
    }

    @Override
    public void shutdown() {
        // The storage engine outlives its groups.
    }

    @Override
    public long getFirstLogIndex() {
        return log.firstIndex();
    }

    @Override
    public long getLastLogIndex() {
        return log.lastIndex();
    }

    @Override
    public @Nullable LogEntry getEntry(long index) {
        LogEntry cached = cache.get(index);
        return cached != null ? cached : read(index);
    }

    private @Nullable LogEntry read(long index) {
        try {
            byte[] stored = log.read(index);
            return stored == null ? null : decode(index, stored);
        } catch (RuntimeException e) {
            // Otherwise a follower would wait forever for an entry that is corrupt on this store.
            onFatal.accept(e);
            throw e;
        }
    }

    /** JRaft's decoder returns null or throws for invalid bytes, and null would mean "absent". */
    static LogEntry decode(long index, byte[] stored) {
        RuntimeException cause = null;
        try {
            LogEntry entry = V2Decoder.INSTANCE.decode(stored);
            if (entry != null && entry.getId().getIndex() == index) {
                checkPeers(entry.getPeers());
                checkPeers(entry.getOldPeers());
                return entry;
            }
        } catch (RuntimeException e) {
            cause = e;
        }
        throw new DataCorruptionException(
                "Raft log entry " + Long.toUnsignedString(index) + " is corrupt", cause);
    }

    private static void checkPeers(@Nullable List<PeerId> peers) {
        if (peers != null) {
            peers.forEach(PeerIdCodec::peer);
        }
    }

    @Override
    @Deprecated
    public long getTerm(long index) {
        LogEntry entry = getEntry(index);
        return entry == null ? 0 : entry.getId().getTerm();
    }

    @Override
    public boolean appendEntry(LogEntry entry) {
        return appendEntries(List.of(entry)) == 1;
    }

    @Override
    public int appendEntries(List<LogEntry> entries) {
        if (entries.isEmpty()) {
            return 0;
        }
        long first = entries.get(0).getId().getIndex();
        if (!tryWrite(() -> log.append(first, encode(entries), RaftScheduler::runNextLog))) {
            return 0;
        }
        entries.forEach(cache::add);
        return entries.size();
    }

    static List<RaftLog.Entry> encode(List<LogEntry> entries) {
        List<RaftLog.Entry> encoded = new ArrayList<>(entries.size());
        for (LogEntry entry : entries) {
            encoded.add(
                    new RaftLog.Entry(
                            V2Encoder.INSTANCE.encode(entry),
                            entry.getType() == EntryType.ENTRY_TYPE_CONFIGURATION));
        }
        return encoded;
    }

    @Override
    public boolean truncatePrefix(long firstIndexKept) {
        return tryWrite(() -> log.truncatePrefix(firstIndexKept));
    }

    @Override
    public boolean truncateSuffix(long lastIndexKept) {
        cache.clear();
        return tryWrite(() -> log.truncateSuffix(lastIndexKept));
    }

    @Override
    public boolean reset(long nextLogIndex) {
        cache.clear();
        return tryWrite(() -> log.reset(nextLogIndex));
    }

    private boolean tryWrite(Runnable write) {
        try {
            write.run();
            return true;
        } catch (RuntimeException | Error e) { // JRaft would ignore the exception and continue.
            onFatal.accept(e);
            return false;
        }
    }
}
