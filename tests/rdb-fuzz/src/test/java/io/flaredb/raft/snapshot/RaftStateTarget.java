package io.flaredb.raft.snapshot;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.fuzz.harness.Finding;
import io.flaredb.fuzz.harness.FuzzFields;
import io.flaredb.fuzz.harness.FuzzHarness;
import io.flaredb.fuzz.harness.FuzzTarget;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.log.EngineLogStorage;
import io.flaredb.raft.log.EngineMetaStorage;
import io.flaredb.shaded.jraft.entity.EnumOutter.EntryType;
import io.flaredb.shaded.jraft.entity.LogEntry;
import io.flaredb.shaded.jraft.entity.LogId;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.shaded.jraft.entity.codec.v2.V2Encoder;
import io.flaredb.shaded.jraft.option.RaftMetaStorageOptions;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/**
 * Fuzzes the stored state that a replica passes to JRaft. The first three fields of an input are a
 * log entry, a vote and snapshot metadata. Each is reported as corrupt, or is usable.
 */
public final class RaftStateTarget implements FuzzTarget {
    static final SnapshotMeta SNAPSHOT =
            SnapshotMeta.newBuilder()
                    .setLastIncludedIndex(9)
                    .setLastIncludedTerm(2)
                    .addPeers("1-1:0")
                    .addOldPeers("2-2:0")
                    .build();

    private final StorageEngine engine;
    private final RaftLog log;

    public RaftStateTarget(Path directory) {
        engine = StorageEngine.open(directory, STORAGE);
        log = engine.raftLogs().log(new RegionId(1));
    }

    @Override
    public List<byte[]> seeds() {
        LogEntry data = new LogEntry(EntryType.ENTRY_TYPE_DATA);
        data.setData(ByteBuffer.wrap("command".getBytes(UTF_8)));
        LogEntry configuration = new LogEntry(EntryType.ENTRY_TYPE_CONFIGURATION);
        configuration.setPeers(List.of(PeerIdCodec.of(new RaftPeer(1, 1))));
        configuration.setOldPeers(List.of(PeerIdCodec.of(new RaftPeer(2, 2))));
        return Stream.of(data, configuration)
                .map(entry -> {
                    entry.setId(new LogId(1, 2));
                    return FuzzFields.join(
                            V2Encoder.INSTANCE.encode(entry),
                            "1-1:0".getBytes(UTF_8),
                            SNAPSHOT.toByteArray());
                })
                .toList();
    }

    @Override
    public boolean logsRejections() {
        return true;
    }

    @Override
    public void run(byte[] input) {
        List<byte[]> fields = FuzzFields.split(input, 3);
        unlessCorrupt(() -> checkEntry(fields.get(0)));
        unlessCorrupt(() -> checkVote(new String(fields.get(1), UTF_8)));
        unlessCorrupt(() -> PeerIdCodec.members(MetadataSnapshot.parse(fields.get(2))));
    }

    private void checkEntry(byte[] stored) {
        log.reset(1);
        log.append(1, List.of(new RaftLog.Entry(stored, false)));
        LogEntry entry = new EngineLogStorage(log, corruption -> {}).getEntry(1);
        if (entry == null) {
            throw new Finding("missing entry", "a stored entry is reported as absent");
        }
        assertThat(entry.getId().getIndex()).isEqualTo(1);
        if (entry.getPeers() != null) {
            entry.getPeers().forEach(PeerIdCodec::peer);
        }
        assertThat(V2Encoder.INSTANCE.encode(entry)).isNotEmpty();
    }

    private void checkVote(String vote) {
        log.save(new HardState(2, vote));
        EngineMetaStorage storage = new EngineMetaStorage(log, FuzzHarness::report);
        if (storage.init(new RaftMetaStorageOptions())) {
            assertThat(storage.getVotedFor()).isNotNull();
        }
    }

    private static void unlessCorrupt(Runnable check) {
        try {
            check.run();
        } catch (DataCorruptionException e) {
            // This is the documented rejection.
        }
    }

    @Override
    public void close() {
        engine.close();
    }
}
