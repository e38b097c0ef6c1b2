package io.flaredb.storage.engine;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.file.Path;
import java.util.List;

/**
 * A process that acts as a single replica until it is killed. It appends a log entry, prints an
 * acknowledgement and applies the entry in memory. Each entry writes its index to a raw key and a
 * CAS key, and adds padding to cause periodic memtable flushes.
 */
final class ReplicaWriterProcess {
    static final RegionId REGION = new RegionId(7);
    static final Bytes RAW_KEY = Bytes.utf8("raw");
    static final Bytes CAS_KEY = Bytes.utf8("cas");
    private static final int PADDING_BYTES = 4_096;

    private ReplicaWriterProcess() {}

    public static void main(String[] args) {
        try (StorageEngine engine = StorageEngine.open(Path.of(args[0]), EngineFixture.SMALL)) {
            RaftLog log = engine.raftLogs().log(REGION);
            log.save(new HardState(Long.parseLong(args[1]), "voted"));
            System.out.println("vote " + args[1]);
            replay(engine, log);
            for (long index = log.lastIndex() + 1; !System.out.checkError(); index++) {
                log.append(index, List.of(entry(index)));
                System.out.println("entry " + index);
                apply(engine, index);
                if (index % 100 == 0) {
                    log.truncatePrefix(applied(engine.replicas().flushedIndex(REGION)) + 1);
                }
            }
        }
    }

    static RaftLog.Entry entry(long index) {
        return new RaftLog.Entry(Long.toString(index).getBytes(UTF_8), false);
    }

    /** Reapplies the entries whose effects were lost in a crash. */
    static void replay(StorageEngine engine, RaftLog log) {
        for (long i = applied(engine.appliedIndex(REGION)) + 1; i <= log.lastIndex(); i++) {
            byte[] stored = log.read(i);
            if (stored == null || Long.parseLong(new String(stored, UTF_8)) != i) {
                throw new AssertionError("entry " + i + " is lost");
            }
            apply(engine, i);
        }
    }

    /** Applies an entry as two commands in one batch, at indexes 2 * index - 1 and 2 * index. */
    private static void apply(StorageEngine engine, long index) {
        Bytes value = Bytes.utf8(Long.toString(index));
        CasValue record = engine.getVersioned(CAS_KEY);
        long version = record == null ? 0 : record.version();
        RawEntry padding =
                new RawEntry(
                        Bytes.utf8("padding" + index % 100), Bytes.wrap(new byte[PADDING_BYTES]));
        try (StorageBatch batch = engine.replicas().newBatch(REGION)) {
            EngineFixture.at(batch, 2 * index - 1)
                    .putAll(List.of(new RawEntry(RAW_KEY, value), padding));
            EngineFixture.at(batch, 2 * index).compareAndSwap(CAS_KEY, version, value);
            batch.commit();
        }
    }

    /** Converts an applied index to the index of the last applied log entry. */
    static long applied(long appliedIndex) {
        return appliedIndex / 2;
    }
}
